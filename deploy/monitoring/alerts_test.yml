# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a full disk is reported after two minutes
    interval: 1m
    input_series:
      - series: 'alertmanager_store_degraded{job="am",instance="a"}'
        values: 0 0 1x10
    alert_rule_test:
      - eval_time: 3m
        alertname: CarillonStoreDegraded
      - eval_time: 4m
        alertname: CarillonStoreDegraded
        exp_alerts:
          - exp_labels: {severity: critical, job: am, instance: a}
            exp_annotations:
              summary: a cannot write to its disk
              description: Notifications go on, but new silences are answered with an error and a crash would lose what was not written. Free space, or mend the volume.
              manual: docs/troubleshooting.md#a-node-is-in-trouble

  - name: a node that sees two of three is reported, those of a whole cluster are not
    interval: 1m
    input_series:
      - series: 'alertmanager_cluster_members{job="am",instance="a"}'
        values: 3x20
      - series: 'alertmanager_cluster_members{job="am",instance="b"}'
        values: 3x20
      - series: 'alertmanager_cluster_members{job="am",instance="c"}'
        values: 3 3 2x18
      - series: 'alertmanager_cluster_enabled{job="am",instance="a"}'
        values: 1x20
      - series: 'alertmanager_cluster_enabled{job="am",instance="b"}'
        values: 1x20
      - series: 'alertmanager_cluster_enabled{job="am",instance="c"}'
        values: 1x20
    alert_rule_test:
      - eval_time: 2m
        alertname: CarillonMembersMissing
      - eval_time: 12m
        alertname: CarillonMembersMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: am, instance: c}
            exp_annotations:
              summary: c does not see all nodes
              description: "It sees 2. Nodes that do not see each other each do the whole work: notifications may come twice."
              manual: docs/troubleshooting.md#nodes-do-not-join

  - name: one integration that delivers nothing is reported, one that fails now and then is not
    interval: 1m
    input_series:
      - series: 'alertmanager_notification_requests_total{job="am",instance="a",integration="email"}'
        values: 0+10x60
      - series: 'alertmanager_notification_requests_failed_total{job="am",instance="a",integration="email"}'
        values: 0+10x60
      - series: 'alertmanager_notification_requests_total{job="am",instance="a",integration="webhook"}'
        values: 0+100x60
      - series: 'alertmanager_notification_requests_failed_total{job="am",instance="a",integration="webhook"}'
        values: 0+1x60
    alert_rule_test:
      - eval_time: 45m
        alertname: CarillonNothingDelivered
        exp_alerts:
          - exp_labels: {severity: critical, job: am, integration: email}
            exp_annotations:
              summary: Nothing is delivered by email
              description: For 15 minutes, notifications have failed and no node has delivered them. The Status page names the receiver and the error.
              manual: docs/troubleshooting.md#no-page-came
      - eval_time: 45m
        alertname: CarillonNotificationsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: am, instance: a, integration: email}
            exp_annotations:
              summary: email fails on a
              description: Over a tenth of the attempts to deliver by email fail. Undelivered notifications are retried while their alerts fire; the log says why it fails.
              manual: docs/troubleshooting.md#no-page-came

  - name: two configurations in one cluster are reported
    interval: 1m
    input_series:
      - series: 'alertmanager_config_hash{job="am",instance="a"}'
        values: 1.5e13x40
      - series: 'alertmanager_config_hash{job="am",instance="b"}'
        values: 2.5e13x40
    alert_rule_test:
      - eval_time: 30m
        alertname: CarillonConfigurationsDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: am}
            exp_annotations:
              summary: The nodes of am have different configurations
              description: Groups of one are not those of another, and notifications may come twice.
              manual: docs/troubleshooting.md#a-page-came-twice

  - name: a refusal is reported at once, and memory that stays nearly full if it has a limit
    interval: 1m
    input_series:
      - {series: 'alertmanager_alerts_refused_total{job="am",instance="a"}', values: 0x4 500x20}
      - {series: 'alertmanager_alerts_evicted_total{job="am",instance="a"}', values: 0x25}
      - {series: 'alertmanager_alerts_memory_bytes{job="am",instance="a"}', values: 90x25}
      - {series: 'alertmanager_alerts_memory_limit_bytes{job="am",instance="a"}', values: 100x25}
      - {series: 'alertmanager_alerts_memory_bytes{job="am",instance="b"}', values: 90x25}
      - {series: 'alertmanager_alerts_memory_limit_bytes{job="am",instance="b"}', values: 0x25}
    alert_rule_test:
      - eval_time: 4m
        alertname: CarillonAlertsRefused
      - eval_time: 5m
        alertname: CarillonAlertsRefused
        exp_alerts:
          - exp_labels: {severity: critical, job: am, instance: a}
            exp_annotations:
              summary: a has no room for all alerts
              description: The memory for alerts is full, so some alerts are not notified. The Alerts page and the log name the alertname that takes the most. Mend its rule, or raise the memory limit or --alerts.max-memory.
              manual: docs/troubleshooting.md#alerts-are-refused
      - eval_time: 16m
        alertname: CarillonAlertMemoryNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: am, instance: a}
            exp_annotations:
              summary: Alerts take over 80% of their memory on a
              description: Beyond it, alerts of the largest alertname are refused. Raise the memory limit or --alerts.max-memory.
              manual: docs/troubleshooting.md#alerts-are-refused

  - name: one forced notification is reported at once, and for half an hour
    interval: 1m
    input_series:
      - series: 'alertmanager_notifications_forced_total{job="am",instance="a"}'
        values: 0x4 1x40
      - series: 'alertmanager_notifications_forced_total{job="am",instance="b"}'
        values: 0x45
    alert_rule_test:
      - eval_time: 4m
        alertname: CarillonNotificationsForced
      - eval_time: 5m
        alertname: CarillonNotificationsForced
        exp_alerts:
          - exp_labels: {severity: warning, job: am, instance: a}
            exp_annotations:
              summary: a had to force a notification
              description: An Alertmanager would have sent it by then, and something in the cluster still said wait. It may have come late or twice. This never happens in a healthy cluster; look at the log and at the other nodes.
              manual: docs/troubleshooting.md#a-page-came-twice
      - eval_time: 36m
        alertname: CarillonNotificationsForced

  - name: alerts that are not taken for a quarter of an hour are reported, those of a rolling change are not
    interval: 1m
    input_series:
      - series: 'alertmanager_foreign_alerts_total{job="am",instance="a"}'
        values: 0+3x30
      - series: 'alertmanager_foreign_alerts_total{job="am",instance="b"}'
        values: 0 40 80x28
    alert_rule_test:
      - eval_time: 15m
        alertname: CarillonAlertsNotShared
      - eval_time: 16m
        alertname: CarillonAlertsNotShared
        exp_alerts:
          - exp_labels: {severity: warning, job: am, instance: a}
            exp_annotations:
              summary: a does not take the alerts of a peer
              description: The peer has another configuration, so each node notifies only the alerts that are posted to it. The log names the peer. Give both the same file, or separate them with --cluster.label.
              manual: docs/troubleshooting.md#a-page-came-twice

  - name: a firing that all nodes gave up is reported once, for an hour
    interval: 1m
    input_series:
      - series: 'alertmanager_alerts_undelivered_total{job="am",instance="a"}'
        values: 0x4 1x70
      - series: 'alertmanager_alerts_undelivered_total{job="am",instance="b"}'
        values: 0x4 1x70
    alert_rule_test:
      - eval_time: 4m
        alertname: CarillonAlertsNeverDelivered
      - eval_time: 5m
        alertname: CarillonAlertsNeverDelivered
        exp_alerts:
          - exp_labels: {severity: warning, job: am}
            exp_annotations:
              summary: Some alerts were never delivered
              description: Alerts fired and ended before a receiver accepted them, and they are not sent any more. The Report page and the log name them. Check whether they need attention, and mend the receiver.
              manual: docs/troubleshooting.md#no-page-came
      - eval_time: 66m
        alertname: CarillonAlertsNeverDelivered

  - name: clocks that no majority corrects
    interval: 1m
    input_series:
      - series: 'alertmanager_cluster_peer_clock_offset_seconds{job="pair",instance="a",peer="b"}'
        values: '-45x10'
      - series: 'alertmanager_cluster_peer_clock_offset_seconds{job="three",instance="a",peer="b"}'
        values: '-45x10'
      - series: 'alertmanager_cluster_clock_correction_seconds{job="three",instance="b"}'
        values: '45x10'
    alert_rule_test:
      - eval_time: 8m
        alertname: CarillonClocksDisagree
        exp_alerts:
          - exp_labels: {severity: warning, job: pair, instance: a}
            exp_annotations:
              summary: The clocks of a and a peer differ
              description: By 45 s, and no majority says which is right. Notifications may be false or come twice; mend the time synchronisation.
              manual: docs/troubleshooting.md#a-page-came-twice
