"""SNS, with moto: a FIFO topic that feeds a queue, which drops messages whose id it knows."""

import time

import boto3
from harness import alert, free_port
from place import Place, one_receiver, until


def play(place: Place) -> None:
    port = free_port()
    place.start(place.servers / "python/bin/moto_server", "-H", "127.0.0.1", "-p", str(port), port=port)
    url = f"http://127.0.0.1:{port}"
    sns, sqs = (boto3.client(name, endpoint_url=url, region_name="eu-west-1", aws_access_key_id="a", aws_secret_access_key="s") for name in ("sns", "sqs"))
    topic = sns.create_topic(Name="alerts.fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    queue = sqs.create_queue(QueueName="alerts.fifo", Attributes={"FifoQueue": "true"})["QueueUrl"]

    def attribute(name: str) -> str:
        return sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=[name])["Attributes"][name]

    def queued(count: int) -> bool:
        return until(lambda: int(attribute("ApproximateNumberOfMessages")) >= count)

    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=attribute("QueueArn"))
    settings = f"api_url: '{url}', topic_arn: '{topic}', sigv4: {{region: eu-west-1, access_key: a, secret_key: s}}"
    down = alert("Down", starts=-600, ends=3600)
    for count in (1, 2):
        node = place.node(one_receiver("sns", settings))
        node.send(down)
        place.check(queued(count), f"start {count} with an empty directory: the notification is in the queue")
        time.sleep(1)
    node.send({**down, "endsAt": down["startsAt"]})
    place.check(queued(3), "so is the resolution")
    place.node(one_receiver("sns", settings, "group_interval: 1s, repeat_interval: 2s")).send(alert("Other", ends=3600))
    place.check(queued(6), "so are reminders")
