__subject (none):
  output: '[RESOLVED]  '
__subject (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
__subject (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
__subject (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
__alertmanager (firing2):
  output: Alertmanager
__alertmanagerURL (one):
  output: http://am.example.org:9093/#/alerts?receiver=team
__alertmanagerURL (firing2):
  output: http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29
slack.default.title (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
slack.default.title (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
slack.default.fallback (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api) | http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29'
slack.default.titlelink (none):
  output: http://am.example.org:9093/#/alerts?receiver=team
slack.default.titlelink (one):
  output: http://am.example.org:9093/#/alerts?receiver=team
slack.default.color (one):
  output: danger
slack.default.color (firing2):
  output: danger
slack.default.color (resolved):
  output: good
slack.default.pretext (firing2):
  output: ''
slack.default.footer (firing2):
  output: ''
slack.default.callbackid (firing2):
  output: ''
slack.default.iconemoji (firing2):
  output: ''
pagerduty.default.description (none):
  output: '[RESOLVED]  '
pagerduty.default.description (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
pagerduty.default.description (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
pagerduty.default.description (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
pagerduty.default.client (firing2):
  output: Alertmanager
pagerduty.default.clientURL (none):
  output: http://am.example.org:9093/#/alerts?receiver=team
pagerduty.default.clientURL (firing2):
  output: http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29
opsgenie.default.message (none):
  output: '[RESOLVED]  '
opsgenie.default.message (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
opsgenie.default.message (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
opsgenie.default.description (one):
  output: |+
    https://runbooks.example.org/latency?team=api&v=2 p99 latency is high
    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1

opsgenie.default.source (one):
  output: http://am.example.org:9093/#/alerts?receiver=team
opsgenie.default.source (firing2):
  output: http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29
opsgenie.default.source (resolved):
  output: https://mon.example.org/am/#/alerts?receiver=team
wechat.default.message (none):
  output: "[RESOLVED]  \n\n\n\nAlertmanagerUrl:\nhttp://am.example.org:9093/#/alerts?receiver=team"
wechat.default.message (one):
  output: |-
    [FIRING:1] HighLatency (eu-1 web-1:9100 api critical)
    https://runbooks.example.org/latency?team=api&v=2 p99 latency is high
    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1


    AlertmanagerUrl:
    http://am.example.org:9093/#/alerts?receiver=team
wechat.default.message (firing2):
  output: |-
    [FIRING:2] HighLatency eu-1 (api)
    p99 latency is high
    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b

    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c

    AlertmanagerUrl:
    http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29
wechat.default.to_user (firing2):
  output: ''
victorops.default.state_message (firing2):
  output: |
    p99 latency is high
    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b

    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c
victorops.default.state_message (resolved):
  output: "disk at 97% on /dev/sda1\n\nAlerts Resolved:\nLabels:\n - alertname = DiskFull\n - device = /dev/sda1\n - severity = warning\nAnnotations:\n - description = disk at 97% on /dev/sda1\nSource: \n"
victorops.default.entity_display_name (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
victorops.default.monitoring_tool (firing2):
  output: Alertmanager
pushover.default.title (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
pushover.default.message (none):
  output: |2+



pushover.default.message (one):
  output: |+
    https://runbooks.example.org/latency?team=api&v=2 p99 latency is high

    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1



pushover.default.message (firing2):
  output: |+
    p99 latency is high

    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b



    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c


pushover.default.url (none):
  output: http://am.example.org:9093/#/alerts?receiver=team
pushover.default.url (firing2):
  output: http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29
pushover.default.url (resolved):
  output: https://mon.example.org/am/#/alerts?receiver=team
sns.default.subject (none):
  output: '[RESOLVED]  '
sns.default.subject (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
sns.default.message (none):
  output: |2+



sns.default.message (one):
  output: |+
    https://runbooks.example.org/latency?team=api&v=2 p99 latency is high

    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1



sns.default.message (firing2):
  output: |+
    p99 latency is high

    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b



    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c


sns.default.message (resolved):
  output: "disk at 97% on /dev/sda1\n\n\nAlerts Resolved:\nLabels:\n - alertname = DiskFull\n - device = /dev/sda1\n - severity = warning\nAnnotations:\n - description = disk at 97% on /dev/sda1\nSource: \n\n\n"
telegram.default.message (one):
  output: |2+


    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1



telegram.default.message (firing2):
  output: |2+


    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b



    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c


discord.default.content (firing2):
  output: ''
discord.default.title (none):
  output: '[RESOLVED]  '
discord.default.title (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
discord.default.title (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
discord.default.message (none):
  output: |2+



discord.default.message (one):
  output: |2+


    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1



discord.default.message (firing2):
  output: |2+


    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b



    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c


webex.default.message (one):
  output: |+
    https://runbooks.example.org/latency?team=api&v=2 p99 latency is high

    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - runbook_url = https://runbooks.example.org/latency?team=api&v=2
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1



webex.default.message (firing2):
  output: |+
    p99 latency is high

    Alerts Firing:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b



    Alerts Resolved:
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-3:9100
     - job = api
     - severity = info
    Annotations:
     - summary = p99 latency is high
    Source: http://prom.example.org:9090/graph?g0.expr=c


webex.default.message (resolved):
  output: "disk at 97% on /dev/sda1\n\n\nAlerts Resolved:\nLabels:\n - alertname = DiskFull\n - device = /dev/sda1\n - severity = warning\nAnnotations:\n - description = disk at 97% on /dev/sda1\nSource: \n\n\n"
msteams.default.summary (none):
  output: '[RESOLVED]  '
msteams.default.summary (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
msteams.default.summary (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
msteams.default.summary (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
msteams.default.title (none):
  output: '[RESOLVED]  '
msteams.default.title (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
msteams.default.title (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
msteams.default.title (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
msteams.default.text (one):
  output: |2+


    # Alerts Firing:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-1:9100
      - job = api
      - severity = critical

    Annotations:
      - runbook_url = https://runbooks.example.org/latency?team=api&v=2
      - summary = p99 latency is high

    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1




msteamsv2.default.title (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
msteamsv2.default.title (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
msteamsv2.default.text (none):
  output: |2+



msteamsv2.default.text (one):
  output: |2+


    # Alerts Firing:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-1:9100
      - job = api
      - severity = critical

    Annotations:
      - runbook_url = https://runbooks.example.org/latency?team=api&v=2
      - summary = p99 latency is high

    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1




msteamsv2.default.text (firing2):
  output: |2+


    # Alerts Firing:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-1:9100
      - job = api
      - severity = critical

    Annotations:
      - summary = p99 latency is high
      - value = 2.31

    Source: http://prom.example.org:9090/graph?g0.expr=a

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-2:9100
      - job = api
      - severity = warning

    Annotations:
      - extra = only here
      - summary = p99 latency is high
      - value = 1.9

    Source: http://prom.example.org:9090/graph?g0.expr=b




    # Alerts Resolved:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-3:9100
      - job = api
      - severity = info

    Annotations:
      - summary = p99 latency is high

    Source: http://prom.example.org:9090/graph?g0.expr=c



jira.default.summary (none):
  output: '[RESOLVED]  '
jira.default.summary (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
jira.default.summary (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
jira.default.summary (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
jira.default.description (one):
  output: |2+


    # Alerts Firing:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-1:9100
      - job = api
      - severity = critical

    Annotations:
      - runbook_url = https://runbooks.example.org/latency?team=api&v=2
      - summary = p99 latency is high

    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1




jira.default.description (firing2):
  output: |2+


    # Alerts Firing:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-1:9100
      - job = api
      - severity = critical

    Annotations:
      - summary = p99 latency is high
      - value = 2.31

    Source: http://prom.example.org:9090/graph?g0.expr=a

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-2:9100
      - job = api
      - severity = warning

    Annotations:
      - extra = only here
      - summary = p99 latency is high
      - value = 1.9

    Source: http://prom.example.org:9090/graph?g0.expr=b




    # Alerts Resolved:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-3:9100
      - job = api
      - severity = info

    Annotations:
      - summary = p99 latency is high

    Source: http://prom.example.org:9090/graph?g0.expr=c



jira.default.priority (none):
  output: ''
jira.default.priority (one):
  output: High
jira.default.priority (firing2):
  output: High
rocketchat.default.title (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
rocketchat.default.titlelink (one):
  output: http://am.example.org:9093/#/alerts?receiver=team
rocketchat.default.emoji (firing2):
  output: ''
rocketchat.default.text (firing2):
  output: ''
mattermost.default.color (none):
  output: good
mattermost.default.color (one):
  output: danger
mattermost.default.color (firing2):
  output: danger
mattermost.default.color (resolved):
  output: good
mattermost.default.username (firing2):
  output: Alertmanager
mattermost.default.title (none):
  output: '[RESOLVED]  '
mattermost.default.title (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)'
mattermost.default.title (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
mattermost.default.title (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
mattermost.default.titlelink (none):
  output: http://am.example.org:9093/#/alerts?receiver=team
mattermost.default.titlelink (one):
  output: http://am.example.org:9093/#/alerts?receiver=team
mattermost.default.titlelink (firing2):
  output: http://am.example.org:9093/#/alerts?receiver=team+%5C%28eu%5C%29
mattermost.default.fallback (none):
  output: '[RESOLVED]   | http://am.example.org:9093/#/alerts?receiver=team'
mattermost.default.fallback (one):
  output: '[FIRING:1] HighLatency (eu-1 web-1:9100 api critical) | http://am.example.org:9093/#/alerts?receiver=team'
mattermost.default.text (none):
  output: |2+



mattermost.default.text (one):
  output: |2+


    # Alerts Firing:

    Labels:
      - alertname = HighLatency
      - cluster = eu-1
      - instance = web-1:9100
      - job = api
      - severity = critical

    Annotations:
      - runbook_url = https://runbooks.example.org/latency?team=api&v=2
      - summary = p99 latency is high

    Source: http://prom.example.org:9090/graph?g0.expr=up&g0.tab=1




mattermost.default.text (resolved):
  output: "\n\n\n# Alerts Resolved:\n\nLabels:\n  - alertname = DiskFull\n  - device = /dev/sda1\n  - severity = warning\n\nAnnotations:\n  - description = disk at 97% on /dev/sda1\n\nSource: \n\n\n\n"
email.default.subject (none):
  output: '[RESOLVED]  '
email.default.subject (firing2):
  output: '[FIRING:2] HighLatency eu-1 (api)'
email.default.subject (resolved):
  output: '[RESOLVED] DiskFull (/dev/sda1 warning)'
pagerduty.default.instances (firing2):
  output: |
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-1:9100
     - job = api
     - severity = critical
    Annotations:
     - summary = p99 latency is high
     - value = 2.31
    Source: http://prom.example.org:9090/graph?g0.expr=a
    Labels:
     - alertname = HighLatency
     - cluster = eu-1
     - instance = web-2:9100
     - job = api
     - severity = warning
    Annotations:
     - extra = only here
     - summary = p99 latency is high
     - value = 1.9
    Source: http://prom.example.org:9090/graph?g0.expr=b
__text_alert_list (evil):
  output: "Labels:\n - alertname = <script>alert('n')</script>\n - attr = \" onmouseover=\"x\n - close = </script><script>alert(2)</script>\n - colour = #ff0000\n - comment = --><b>x</b><!--\n - css = red;background:url(javascript:1)\n - good = https://x.example.org/a b?q=ä&r=\"1\"\n - js = ');alert(1);//\n - nul = a\0b\Lc\n - tick = `x` onload=1\n - unicode = žluťoučký \U0001F525\n - url = javascript:alert(1)\nAnnotations:\n - summary = <img src=x onerror=alert(1)> & 'q' \"d\"\nSource: javascript:alert('gen')\n"
email.default.html (none):
  output: "\n\n<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Transitional//EN\" \"http://www.w3.org/TR/xhtml1/DTD/xhtml1-transitional.dtd\">\n<html xmlns=\"http://www.w3.org/1999/xhtml\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n<head>\n<meta name=\"viewport\" content=\"width=device-width\">\n<meta http-equiv=\"Content-Type\" content=\"text/html; charset=UTF-8\">\n<title>[RESOLVED]  </title>\n<style>\n@media only screen and (max-width: 640px) {\n  body {\n    padding: 0 !important;\n  }\n\n  h1,\nh2,\nh3,\nh4 {\n    font-weight: 800 !important;\n    margin: 20px 0 5px !important;\n  }\n\n  h1 {\n    font-size: 22px !important;\n  }\n\n  h2 {\n    font-size: 18px !important;\n  }\n\n  h3 {\n    font-size: 16px !important;\n  }\n\n  .container {\n    padding: 0 !important;\n    width: 100% !important;\n  }\n\n  .content {\n    padding: 0 !important;\n  }\n\n  .content-wrap {\n    padding: 10px !important;\n  }\n\n  .invoice {\n    width: 100% !important;\n  }\n}\n</style>\n</head>\n\n<body itemscope itemtype=\"https://schema.org/EmailMessage\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; -webkit-font-smoothing: antialiased; -webkit-text-size-adjust: none; height: 100%; line-height: 1.6em; background-color: #f6f6f6; width: 100%;\">\n\n<table class=\"body-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #f6f6f6; width: 100%;\" width=\"100%\" bgcolor=\"#f6f6f6\">\n  <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n    <td class=\"container\" width=\"600\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; display: block; max-width: 600px; margin: 0 auto; clear: both;\" valign=\"top\">\n      <div class=\"content\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; max-width: 600px; margin: 0 auto; display: block; padding: 20px;\">\n        <table class=\"main\" width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #fff; border: 1px solid #e9e9e9; border-radius: 3px;\" bgcolor=\"#fff\">\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            \n            <td class=\"alert alert-good\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; font-size: 16px; color: #fff; font-weight: 500; padding: 20px; text-align: center; border-radius: 3px 3px 0 0; background-color: #68B90F;\" valign=\"top\" align=\"center\" bgcolor=\"#68B90F\">\n              0 alert for \n            </td>\n            \n          </tr>\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <td class=\"content-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 30px;\" valign=\"top\">\n              <table width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial,\
    \ sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <a href=\"http://am.example.org:9093/#/alerts?receiver=team\" class=\"btn-primary\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; text-decoration: none; color: #FFF; background-color: #348eda; border: solid #348eda; border-width: 10px 20px; line-height: 2em; font-weight: bold; text-align: center; cursor: pointer; display: inline-block; border-radius: 5px; text-transform: capitalize;\">View in Alertmanager</a>\n                  </td>\n                </tr>\n                \n                \n\n                \n                \n              </table>\n            </td>\n          </tr>\n        </table>\n\n        <div class=\"footer\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; width: 100%; clear: both; color: #999; padding: 20px;\">\n          <table width=\"100%\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n              <td class=\"aligncenter content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; padding: 0 0 20px; text-align: center; color: #999; font-size: 12px;\" valign=\"top\" align=\"center\"><a href=\"http://am.example.org:9093\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; text-decoration: underline; color: #999; font-size: 12px;\">Sent by Alertmanager</a></td>\n            </tr>\n          </table>\n        </div></div>\n    </td>\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n  </tr>\n</table>\n\n</body>\n</html>\n\n"
email.default.html (one):
  output: "\n\n<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Transitional//EN\" \"http://www.w3.org/TR/xhtml1/DTD/xhtml1-transitional.dtd\">\n<html xmlns=\"http://www.w3.org/1999/xhtml\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n<head>\n<meta name=\"viewport\" content=\"width=device-width\">\n<meta http-equiv=\"Content-Type\" content=\"text/html; charset=UTF-8\">\n<title>[FIRING:1] HighLatency (eu-1 web-1:9100 api critical)</title>\n<style>\n@media only screen and (max-width: 640px) {\n  body {\n    padding: 0 !important;\n  }\n\n  h1,\nh2,\nh3,\nh4 {\n    font-weight: 800 !important;\n    margin: 20px 0 5px !important;\n  }\n\n  h1 {\n    font-size: 22px !important;\n  }\n\n  h2 {\n    font-size: 18px !important;\n  }\n\n  h3 {\n    font-size: 16px !important;\n  }\n\n  .container {\n    padding: 0 !important;\n    width: 100% !important;\n  }\n\n  .content {\n    padding: 0 !important;\n  }\n\n  .content-wrap {\n    padding: 10px !important;\n  }\n\n  .invoice {\n    width: 100% !important;\n  }\n}\n</style>\n</head>\n\n<body itemscope itemtype=\"https://schema.org/EmailMessage\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; -webkit-font-smoothing: antialiased; -webkit-text-size-adjust: none; height: 100%; line-height: 1.6em; background-color: #f6f6f6; width: 100%;\">\n\n<table class=\"body-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #f6f6f6; width: 100%;\" width=\"100%\" bgcolor=\"#f6f6f6\">\n  <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n    <td class=\"container\" width=\"600\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; display: block; max-width: 600px; margin: 0 auto; clear: both;\" valign=\"top\">\n      <div class=\"content\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; max-width: 600px; margin: 0 auto; display: block; padding: 20px;\">\n        <table class=\"main\" width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #fff; border: 1px solid #e9e9e9; border-radius: 3px;\" bgcolor=\"#fff\">\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            \n            <td class=\"alert alert-warning\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; font-size: 16px; color: #fff; font-weight: 500; padding: 20px; text-align: center; border-radius: 3px 3px 0 0; background-color: #E6522C;\" valign=\"top\" align=\"center\" bgcolor=\"#E6522C\">\n              1 alert for \n                alertname=HighLatency\n              \n            </td>\n            \n          </tr>\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <td class=\"content-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 30px;\" valign=\"top\">\n              <table width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n         \
    \         <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <a href=\"http://am.example.org:9093/#/alerts?receiver=team\" class=\"btn-primary\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; text-decoration: none; color: #FFF; background-color: #348eda; border: solid #348eda; border-width: 10px 20px; line-height: 2em; font-weight: bold; text-align: center; cursor: pointer; display: inline-block; border-radius: 5px; text-transform: capitalize;\">View in Alertmanager</a>\n                  </td>\n                </tr>\n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">[1] Firing</strong>\n                  </td>\n                </tr>\n                \n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Labels</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    alertname = HighLatency<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">cluster = eu-1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">instance = web-1:9100<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">job = api<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">severity = critical<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Annotations</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    runbook_url = https://runbooks.example.org/latency?team=api&amp;v=2<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">summary = p99 latency is high<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <a href=\"http://prom.example.org:9090/graph?g0.expr=up&amp;g0.tab=1\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; color: #348eda; text-decoration: underline;\">Source</a><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                \n\n                \n                \n              </table>\n            </td>\n          </tr>\n        </table>\n\n        <div\
    \ class=\"footer\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; width: 100%; clear: both; color: #999; padding: 20px;\">\n          <table width=\"100%\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n              <td class=\"aligncenter content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; padding: 0 0 20px; text-align: center; color: #999; font-size: 12px;\" valign=\"top\" align=\"center\"><a href=\"http://am.example.org:9093\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; text-decoration: underline; color: #999; font-size: 12px;\">Sent by Alertmanager</a></td>\n            </tr>\n          </table>\n        </div></div>\n    </td>\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n  </tr>\n</table>\n\n</body>\n</html>\n\n"
email.default.html (firing2):
  output: "\n\n<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Transitional//EN\" \"http://www.w3.org/TR/xhtml1/DTD/xhtml1-transitional.dtd\">\n<html xmlns=\"http://www.w3.org/1999/xhtml\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n<head>\n<meta name=\"viewport\" content=\"width=device-width\">\n<meta http-equiv=\"Content-Type\" content=\"text/html; charset=UTF-8\">\n<title>[FIRING:2] HighLatency eu-1 (api)</title>\n<style>\n@media only screen and (max-width: 640px) {\n  body {\n    padding: 0 !important;\n  }\n\n  h1,\nh2,\nh3,\nh4 {\n    font-weight: 800 !important;\n    margin: 20px 0 5px !important;\n  }\n\n  h1 {\n    font-size: 22px !important;\n  }\n\n  h2 {\n    font-size: 18px !important;\n  }\n\n  h3 {\n    font-size: 16px !important;\n  }\n\n  .container {\n    padding: 0 !important;\n    width: 100% !important;\n  }\n\n  .content {\n    padding: 0 !important;\n  }\n\n  .content-wrap {\n    padding: 10px !important;\n  }\n\n  .invoice {\n    width: 100% !important;\n  }\n}\n</style>\n</head>\n\n<body itemscope itemtype=\"https://schema.org/EmailMessage\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; -webkit-font-smoothing: antialiased; -webkit-text-size-adjust: none; height: 100%; line-height: 1.6em; background-color: #f6f6f6; width: 100%;\">\n\n<table class=\"body-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #f6f6f6; width: 100%;\" width=\"100%\" bgcolor=\"#f6f6f6\">\n  <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n    <td class=\"container\" width=\"600\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; display: block; max-width: 600px; margin: 0 auto; clear: both;\" valign=\"top\">\n      <div class=\"content\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; max-width: 600px; margin: 0 auto; display: block; padding: 20px;\">\n        <table class=\"main\" width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #fff; border: 1px solid #e9e9e9; border-radius: 3px;\" bgcolor=\"#fff\">\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            \n            <td class=\"alert alert-warning\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; font-size: 16px; color: #fff; font-weight: 500; padding: 20px; text-align: center; border-radius: 3px 3px 0 0; background-color: #E6522C;\" valign=\"top\" align=\"center\" bgcolor=\"#E6522C\">\n              3 alerts for \n                alertname=HighLatency\n              \n                cluster=eu-1\n              \n            </td>\n            \n          </tr>\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <td class=\"content-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 30px;\" valign=\"top\">\n              <table width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size:\
    \ 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <a href=\"http://am.example.org:9093/#/alerts?receiver=team&#43;%5C%28eu%5C%29\" class=\"btn-primary\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; text-decoration: none; color: #FFF; background-color: #348eda; border: solid #348eda; border-width: 10px 20px; line-height: 2em; font-weight: bold; text-align: center; cursor: pointer; display: inline-block; border-radius: 5px; text-transform: capitalize;\">View in Alertmanager</a>\n                  </td>\n                </tr>\n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">[2] Firing</strong>\n                  </td>\n                </tr>\n                \n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Labels</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    alertname = HighLatency<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">cluster = eu-1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">instance = web-1:9100<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">job = api<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">severity = critical<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Annotations</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    summary = p99 latency is high<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">value = 2.31<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <a href=\"http://prom.example.org:9090/graph?g0.expr=a\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; color: #348eda; text-decoration: underline;\">Source</a><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n              \
    \    <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Labels</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    alertname = HighLatency<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">cluster = eu-1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">instance = web-2:9100<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">job = api<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">severity = warning<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Annotations</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    extra = only here<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">summary = p99 latency is high<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">value = 1.9<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <a href=\"http://prom.example.org:9090/graph?g0.expr=b\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; color: #348eda; text-decoration: underline;\">Source</a><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                \n\n                \n                  \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <hr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                  \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">[1] Resolved</strong>\n                  </td>\n                </tr>\n                \n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica,\
    \ Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Labels</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    alertname = HighLatency<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">cluster = eu-1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">instance = web-3:9100<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">job = api<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">severity = info<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Annotations</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    summary = p99 latency is high<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <a href=\"http://prom.example.org:9090/graph?g0.expr=c\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; color: #348eda; text-decoration: underline;\">Source</a><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                \n              </table>\n            </td>\n          </tr>\n        </table>\n\n        <div class=\"footer\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; width: 100%; clear: both; color: #999; padding: 20px;\">\n          <table width=\"100%\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n              <td class=\"aligncenter content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; padding: 0 0 20px; text-align: center; color: #999; font-size: 12px;\" valign=\"top\" align=\"center\"><a href=\"http://am.example.org:9093\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; text-decoration: underline; color: #999; font-size: 12px;\">Sent by Alertmanager</a></td>\n            </tr>\n          </table>\n        </div></div>\n    </td>\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n  </tr>\n</table>\n\n</body>\n</html>\n\n"
email.default.html (resolved):
  output: "\n\n<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Transitional//EN\" \"http://www.w3.org/TR/xhtml1/DTD/xhtml1-transitional.dtd\">\n<html xmlns=\"http://www.w3.org/1999/xhtml\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n<head>\n<meta name=\"viewport\" content=\"width=device-width\">\n<meta http-equiv=\"Content-Type\" content=\"text/html; charset=UTF-8\">\n<title>[RESOLVED] DiskFull (/dev/sda1 warning)</title>\n<style>\n@media only screen and (max-width: 640px) {\n  body {\n    padding: 0 !important;\n  }\n\n  h1,\nh2,\nh3,\nh4 {\n    font-weight: 800 !important;\n    margin: 20px 0 5px !important;\n  }\n\n  h1 {\n    font-size: 22px !important;\n  }\n\n  h2 {\n    font-size: 18px !important;\n  }\n\n  h3 {\n    font-size: 16px !important;\n  }\n\n  .container {\n    padding: 0 !important;\n    width: 100% !important;\n  }\n\n  .content {\n    padding: 0 !important;\n  }\n\n  .content-wrap {\n    padding: 10px !important;\n  }\n\n  .invoice {\n    width: 100% !important;\n  }\n}\n</style>\n</head>\n\n<body itemscope itemtype=\"https://schema.org/EmailMessage\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; -webkit-font-smoothing: antialiased; -webkit-text-size-adjust: none; height: 100%; line-height: 1.6em; background-color: #f6f6f6; width: 100%;\">\n\n<table class=\"body-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #f6f6f6; width: 100%;\" width=\"100%\" bgcolor=\"#f6f6f6\">\n  <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n    <td class=\"container\" width=\"600\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; display: block; max-width: 600px; margin: 0 auto; clear: both;\" valign=\"top\">\n      <div class=\"content\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; max-width: 600px; margin: 0 auto; display: block; padding: 20px;\">\n        <table class=\"main\" width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #fff; border: 1px solid #e9e9e9; border-radius: 3px;\" bgcolor=\"#fff\">\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            \n            <td class=\"alert alert-good\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; font-size: 16px; color: #fff; font-weight: 500; padding: 20px; text-align: center; border-radius: 3px 3px 0 0; background-color: #68B90F;\" valign=\"top\" align=\"center\" bgcolor=\"#68B90F\">\n              1 alert for \n                alertname=DiskFull \n              \n            </td>\n            \n          </tr>\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <td class=\"content-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 30px;\" valign=\"top\">\n              <table width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"\
    content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <a href=\"https://mon.example.org/am/#/alerts?receiver=team\" class=\"btn-primary\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; text-decoration: none; color: #FFF; background-color: #348eda; border: solid #348eda; border-width: 10px 20px; line-height: 2em; font-weight: bold; text-align: center; cursor: pointer; display: inline-block; border-radius: 5px; text-transform: capitalize;\">View in Alertmanager</a>\n                  </td>\n                </tr>\n                \n                \n\n                \n                  \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">[1] Resolved</strong>\n                  </td>\n                </tr>\n                \n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Labels</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    alertname = DiskFull<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">device = /dev/sda1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">severity = warning<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Annotations</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    description = disk at 97% on /dev/sda1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <a href=\"\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; color: #348eda; text-decoration: underline;\">Source</a><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                \n              </table>\n            </td>\n          </tr>\n        </table>\n\n        <div class=\"footer\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; width: 100%; clear: both; color: #999; padding: 20px;\">\n          <table width=\"100%\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n              <td class=\"aligncenter\
    \ content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; padding: 0 0 20px; text-align: center; color: #999; font-size: 12px;\" valign=\"top\" align=\"center\"><a href=\"https://mon.example.org/am\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; text-decoration: underline; color: #999; font-size: 12px;\">Sent by Alertmanager</a></td>\n            </tr>\n          </table>\n        </div></div>\n    </td>\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n  </tr>\n</table>\n\n</body>\n</html>\n\n"
email.default.html (evil):
  output: "\n\n<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Transitional//EN\" \"http://www.w3.org/TR/xhtml1/DTD/xhtml1-transitional.dtd\">\n<html xmlns=\"http://www.w3.org/1999/xhtml\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n<head>\n<meta name=\"viewport\" content=\"width=device-width\">\n<meta http-equiv=\"Content-Type\" content=\"text/html; charset=UTF-8\">\n<title>[FIRING:1] &lt;script&gt;alert(&#39;n&#39;)&lt;/script&gt; (&#34; onmouseover=&#34;x &lt;/script&gt;&lt;script&gt;alert(2)&lt;/script&gt; #ff0000 --&gt;&lt;b&gt;x&lt;/b&gt;&lt;!-- red;background:url(javascript:1) https://x.example.org/a b?q=ä&amp;r=&#34;1&#34; &#39;);alert(1);// a�b\Lc `x` onload=1 žluťoučký \U0001F525 javascript:alert(1))</title>\n<style>\n@media only screen and (max-width: 640px) {\n  body {\n    padding: 0 !important;\n  }\n\n  h1,\nh2,\nh3,\nh4 {\n    font-weight: 800 !important;\n    margin: 20px 0 5px !important;\n  }\n\n  h1 {\n    font-size: 22px !important;\n  }\n\n  h2 {\n    font-size: 18px !important;\n  }\n\n  h3 {\n    font-size: 16px !important;\n  }\n\n  .container {\n    padding: 0 !important;\n    width: 100% !important;\n  }\n\n  .content {\n    padding: 0 !important;\n  }\n\n  .content-wrap {\n    padding: 10px !important;\n  }\n\n  .invoice {\n    width: 100% !important;\n  }\n}\n</style>\n</head>\n\n<body itemscope itemtype=\"https://schema.org/EmailMessage\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; -webkit-font-smoothing: antialiased; -webkit-text-size-adjust: none; height: 100%; line-height: 1.6em; background-color: #f6f6f6; width: 100%;\">\n\n<table class=\"body-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #f6f6f6; width: 100%;\" width=\"100%\" bgcolor=\"#f6f6f6\">\n  <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n    <td class=\"container\" width=\"600\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; display: block; max-width: 600px; margin: 0 auto; clear: both;\" valign=\"top\">\n      <div class=\"content\" style=\"font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; max-width: 600px; margin: 0 auto; display: block; padding: 20px;\">\n        <table class=\"main\" width=\"100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; background-color: #fff; border: 1px solid #e9e9e9; border-radius: 3px;\" bgcolor=\"#fff\">\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            \n            <td class=\"alert alert-warning\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; font-size: 16px; color: #fff; font-weight: 500; padding: 20px; text-align: center; border-radius: 3px 3px 0 0; background-color: #E6522C;\" valign=\"top\" align=\"center\" bgcolor=\"#E6522C\">\n              1 alert for \n                alertname=&lt;script&gt;alert(&#39;n&#39;)&lt;/script&gt;\n              \n            </td>\n            \n          </tr>\n          <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <td class=\"content-wrap\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 30px;\" valign=\"top\">\n              <table width=\"\
    100%\" cellpadding=\"0\" cellspacing=\"0\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <a href=\"http://am.example.org:9093/?a=1&amp;b=%3c2%3e/#/alerts?receiver=te%27am%3Cb%3E\" class=\"btn-primary\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; text-decoration: none; color: #FFF; background-color: #348eda; border: solid #348eda; border-width: 10px 20px; line-height: 2em; font-weight: bold; text-align: center; cursor: pointer; display: inline-block; border-radius: 5px; text-transform: capitalize;\">View in Alertmanager</a>\n                  </td>\n                </tr>\n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">[1] Firing</strong>\n                  </td>\n                </tr>\n                \n                \n                <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  <td class=\"content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top; padding: 0 0 20px;\" valign=\"top\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Labels</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    alertname = &lt;script&gt;alert(&#39;n&#39;)&lt;/script&gt;<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">attr = &#34; onmouseover=&#34;x<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">close = &lt;/script&gt;&lt;script&gt;alert(2)&lt;/script&gt;<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">colour = #ff0000<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">comment = --&gt;&lt;b&gt;x&lt;/b&gt;&lt;!--<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">css = red;background:url(javascript:1)<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">good = https://x.example.org/a b?q=ä&amp;r=&#34;1&#34;<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">js = &#39;);alert(1);//<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">nul = a�b\Lc<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">tick = `x` onload=1<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">unicode = žluťoučký\
    \ \U0001F525<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">url = javascript:alert(1)<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <strong style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">Annotations</strong><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    summary = &lt;img src=x onerror=alert(1)&gt; &amp; &#39;q&#39; &#34;d&#34;<br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                    <a href=\"#ZgotmplZ\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; color: #348eda; text-decoration: underline;\">Source</a><br style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n                  </td>\n                </tr>\n                \n\n                \n                \n              </table>\n            </td>\n          </tr>\n        </table>\n\n        <div class=\"footer\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; width: 100%; clear: both; color: #999; padding: 20px;\">\n          <table width=\"100%\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n            <tr style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px;\">\n              <td class=\"aligncenter content-block\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; vertical-align: top; padding: 0 0 20px; text-align: center; color: #999; font-size: 12px;\" valign=\"top\" align=\"center\"><a href=\"http://am.example.org:9093/?a=1&amp;b=%3c2%3e\" style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; text-decoration: underline; color: #999; font-size: 12px;\">Sent by Alertmanager</a></td>\n            </tr>\n          </table>\n        </div></div>\n    </td>\n    <td style=\"margin: 0; font-family: 'Helvetica Neue', Helvetica, Arial, sans-serif; box-sizing: border-box; font-size: 14px; vertical-align: top;\" valign=\"top\"></td>\n  </tr>\n</table>\n\n</body>\n</html>\n\n"
