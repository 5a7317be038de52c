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
              description: Notifications go on, but new silences are answered with an error and a crash would lose what was not written. Free space, or fix the volume.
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
              manual: docs/troubleshooting.md#an-alert-did-not-notify
      - eval_time: 45m
        alertname: CarillonNotificationsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: am, instance: a, integration: email}
            exp_annotations:
              summary: email fails on a
              description: Over a tenth of the attempts to deliver by email fail, or over 1% of the notifications. Undelivered notifications are retried while their alerts fire; the log says why it fails.
              manual: docs/troubleshooting.md#an-alert-did-not-notify

  - name: with receivers' names in the metrics, only the receiver that fails is reported, by its name
    interval: 1m
    input_series:
      - series: 'alertmanager_notification_requests_total{job="am",instance="a",integration="webhook",receiver_name="db-pager"}'
        values: 0+1x60
      - series: 'alertmanager_notification_requests_failed_total{job="am",instance="a",integration="webhook",receiver_name="db-pager"}'
        values: 0+1x60
      - series: 'alertmanager_notification_failing_seconds{job="am",instance="a",integration="webhook",receiver_name="db-pager"}'
        values: 0+60x60
      - series: 'alertmanager_notification_requests_total{job="am",instance="a",integration="webhook",receiver_name="chat"}'
        values: 0+100x60
      - series: 'alertmanager_notification_requests_failed_total{job="am",instance="a",integration="webhook",receiver_name="chat"}'
        values: 0x60
      - series: 'alertmanager_notifications_degraded_total{job="am",instance="a",integration="webhook",receiver_name="chat",reason="template"}'
        values: 0+1x60
    alert_rule_test:
      - eval_time: 45m
        alertname: CarillonNothingDelivered
        exp_alerts:
          - exp_labels: {severity: critical, job: am, integration: webhook, receiver_name: db-pager}
            exp_annotations:
              summary: Nothing is delivered by webhook of db-pager
              description: For 15 minutes, notifications have failed and no node has delivered them. The Status page names the receiver and the error.
              manual: docs/troubleshooting.md#an-alert-did-not-notify
      - eval_time: 45m
        alertname: CarillonNotificationsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: am, instance: a, integration: webhook, receiver_name: db-pager}
            exp_annotations:
              summary: webhook of db-pager fails on a
              description: Over a tenth of the attempts to deliver by webhook fail, or over 1% of the notifications. Undelivered notifications are retried while their alerts fire; the log says why it fails.
              manual: docs/troubleshooting.md#an-alert-did-not-notify
      - eval_time: 45m
        alertname: CarillonNotificationsDegraded
        exp_alerts:
          - exp_labels: {severity: warning, job: am, integration: webhook, receiver_name: chat, reason: template}
            exp_annotations:
              summary: webhook of chat does not deliver as configured (template)
              description: "recipient: a mail server rejects an address. template: a fallback text was sent. plainer: the service refuses the text. shortened: a mail was too large. update: the text of an incident was not updated. The log has the details."
              manual: docs/troubleshooting.md#an-alert-did-not-notify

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
              manual: docs/troubleshooting.md#a-notification-came-twice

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
              description: The memory for alerts is full, so some alerts are not notified. The Alerts page and the log name the alertname that takes the most. Fix its rule, or raise the memory limit or --alerts.max-memory.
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
              manual: docs/troubleshooting.md#a-notification-came-twice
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
              manual: docs/troubleshooting.md#a-notification-came-twice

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
              description: Alerts fired and ended before a receiver accepted them, and they are not sent any more. The Report page and the log name them. Check whether they need attention, and fix the receiver.
              manual: docs/troubleshooting.md#an-alert-did-not-notify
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
              description: By 45 s, and no majority says which is right. Notifications may be false or come twice; fix the time synchronisation.
              manual: docs/troubleshooting.md#a-notification-came-twice

  - name: half of a cluster down is critical, one node of three or another program is not
    input_series:
      - {series: 'up{job="most",instance="a"}', values: 1x30}
      - {series: 'up{job="most",instance="b"}', values: 1x9 0x20}
      - {series: 'up{job="most",instance="c"}', values: 1x9 0x20}
      - {series: 'up{job="half",instance="a"}', values: 1x30}
      - {series: 'up{job="half",instance="b"}', values: 1x9 0x20}
      - {series: 'up{job="all",instance="a"}', values: 1x9 0x20}
      - {series: 'up{job="one",instance="a"}', values: 1x30}
      - {series: 'up{job="one",instance="b"}', values: 1x30}
      - {series: 'up{job="one",instance="c"}', values: 1x9 0x20}
      - {series: 'up{job="other",instance="a"}', values: 1x9 0x20}
      - {series: 'alertmanager_build_info{job="most",instance="a"}', values: 1x30}
      - {series: 'alertmanager_build_info{job="half",instance="a"}', values: 1x30}
      - {series: 'alertmanager_build_info{job="all",instance="a"}', values: 1x9 stale}
      - {series: 'alertmanager_build_info{job="one",instance="a"}', values: 1x30}
    promql_expr_test:
      - eval_time: 20m
        expr: group by (job) (ALERTS{alertname="CarillonClusterDown", alertstate="firing"})
        exp_samples: [{labels: '{job="most"}', value: 1}, {labels: '{job="half"}', value: 1}, {labels: '{job="all"}', value: 1}]
    alert_rule_test:
      - {eval_time: 14m, alertname: CarillonClusterDown}

  - name: a start every five minutes is a crash loop, and critical on half of the nodes; the four restarts of a migration are none
    input_series:
      - {series: 'process_start_time_seconds{job="most",instance="a"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'process_start_time_seconds{job="most",instance="b"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'process_start_time_seconds{job="most",instance="c"}', values: 0x30}
      - {series: 'process_start_time_seconds{job="one",instance="a"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'process_start_time_seconds{job="one",instance="b"}', values: 0x30}
      - {series: 'process_start_time_seconds{job="one",instance="c"}', values: 0x30}
      - {series: 'process_start_time_seconds{job="rollouts",instance="a"}', values: 0x9 1x4 2x4 3x4 4x5}
      - {series: 'process_start_time_seconds{job="other",instance="a"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'up{job="most",instance="a"}', values: 1x30}
      - {series: 'up{job="most",instance="b"}', values: 1x30}
      - {series: 'up{job="most",instance="c"}', values: 1x30}
      - {series: 'up{job="one",instance="a"}', values: 1x30}
      - {series: 'up{job="one",instance="b"}', values: 1x30}
      - {series: 'up{job="one",instance="c"}', values: 1x30}
      - {series: 'up{job="rollouts",instance="a"}', values: 1x30}
      - {series: 'up{job="other",instance="a"}', values: 1x30}
      - {series: 'alertmanager_build_info{job="most",instance="a"}', values: 1x30}
      - {series: 'alertmanager_build_info{job="one",instance="a"}', values: 1x30}
      - {series: 'alertmanager_build_info{job="rollouts",instance="a"}', values: 1x30}
    promql_expr_test:
      - eval_time: 28m
        expr: group by (job) (ALERTS{alertname="CarillonClusterCrashLoops", alertstate="firing"})
        exp_samples: [{labels: '{job="most"}', value: 1}]
      - eval_time: 28m
        expr: group by (job) (ALERTS{alertname="CarillonNodeRestarts", alertstate="firing"})
        exp_samples: [{labels: '{job="most"}', value: 1}, {labels: '{job="one"}', value: 1}]
    alert_rule_test:
      - {eval_time: 20m, alertname: CarillonClusterCrashLoops}

  - name: the operator's reloader is no node, although it shares the job
    input_series:
      - {series: 'up{job="nodes",instance="a:9093",container="alertmanager"}', values: 1x30}
      - {series: 'up{job="nodes",instance="a:8080",container="config-reloader"}', values: 1x30}
      - {series: 'up{job="nodes",instance="b:9093",container="alertmanager"}', values: 1x9 0x20}
      - {series: 'up{job="nodes",instance="b:8080",container="config-reloader"}', values: 1x30}
      - {series: 'up{job="nodes",instance="c:9093",container="alertmanager"}', values: 1x9 0x20}
      - {series: 'up{job="nodes",instance="c:8080",container="config-reloader"}', values: 1x30}
      - {series: 'process_start_time_seconds{job="nodes",instance="b:9093",container="alertmanager"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'process_start_time_seconds{job="nodes",instance="c:9093",container="alertmanager"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'alertmanager_build_info{job="nodes",instance="a:9093",container="alertmanager"}', values: 1x30}
      - {series: 'up{job="reloaders",instance="a:9093",container="alertmanager"}', values: 1x30}
      - {series: 'up{job="reloaders",instance="a:8080",container="config-reloader"}', values: 1x9 0x20}
      - {series: 'up{job="reloaders",instance="b:9093",container="alertmanager"}', values: 1x30}
      - {series: 'up{job="reloaders",instance="b:8080",container="config-reloader"}', values: 1x9 0x20}
      - {series: 'up{job="reloaders",instance="c:9093",container="alertmanager"}', values: 1x30}
      - {series: 'up{job="reloaders",instance="c:8080",container="config-reloader"}', values: 1x9 0x20}
      - {series: 'process_start_time_seconds{job="reloaders",instance="b:8080",container="config-reloader"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'process_start_time_seconds{job="reloaders",instance="c:8080",container="config-reloader"}', values: 0x4 1x4 2x4 3x4 4x4 5x4 6}
      - {series: 'alertmanager_build_info{job="reloaders",instance="a:9093",container="alertmanager"}', values: 1x30}
    promql_expr_test:
      - eval_time: 28m
        expr: group by (job, alertname) (ALERTS{alertname=~"CarillonCluster.+", alertstate="firing"})
        exp_samples:
          - {labels: '{job="nodes", alertname="CarillonClusterDown"}', value: 1}
          - {labels: '{job="nodes", alertname="CarillonClusterCrashLoops"}', value: 1}
    alert_rule_test:
      - {eval_time: 14m, alertname: CarillonClusterDown}

  - name: the reloader's faults are not the node's, also where both have the pod's name as their instance
    input_series:
      - {series: 'alertmanager_build_info{instance="a",container="alertmanager"}', values: 1x30}
      - {series: 'process_start_time_seconds{instance="a",container="config-reloader"}', values: 0+1x30}
      - {series: 'process_open_fds{instance="a",container="config-reloader"}', values: 95x30}
      - {series: 'process_max_fds{instance="a",container="config-reloader"}', values: 100x30}
      - {series: 'alertmanager_build_info{instance="b",container="alertmanager"}', values: 1x30}
      - {series: 'process_start_time_seconds{instance="b",container="alertmanager"}', values: 0+1x30}
      - {series: 'process_open_fds{instance="b",container="alertmanager"}', values: 95x30}
      - {series: 'process_max_fds{instance="b",container="alertmanager"}', values: 100x30}
    promql_expr_test:
      - eval_time: 28m
        expr: group by (instance, alertname) (ALERTS{alertname=~"Carillon.+", alertstate="firing"})
        exp_samples:
          - {labels: '{instance="b", alertname="CarillonNodeRestarts"}', value: 1}
          - {labels: '{instance="b", alertname="CarillonDescriptorsRunOut"}', value: 1}
    alert_rule_test:
      - {eval_time: 4m, alertname: CarillonNodeRestarts}

  - name: one drop at the limit per alertname is reported, also in a new series, and not again after a failed scrape
    input_series:
      - {series: 'alertmanager_alerts_limited_total{job="plain",instance="a"}', values: 0x9 3x30}
      - {series: 'alertmanager_alerts_limited_total{job="named",instance="a",alertname="A"}', values: _x10 3x9 stale 3x20}
      - {series: 'alertmanager_alerts_limited_total{job="named",instance="a",alertname="B"}', values: _x10 1x30}
      - {series: 'alertmanager_alerts_limited_total{job="new",instance="a"}', values: _x10 0x30}
    promql_expr_test:
      - eval_time: 11m
        expr: group by (job) (ALERTS{alertname="CarillonAlertsLimited", alertstate="firing"})
        exp_samples: [{labels: '{job="plain"}', value: 1}, {labels: '{job="named"}', value: 1}]
    alert_rule_test:
      - {eval_time: 25m, alertname: CarillonAlertsLimited}

  - name: failed notifications count although few attempts fail
    input_series:
      - {series: 'alertmanager_notifications_total{job="some",instance="a"}', values: 0+1000x30}
      - {series: 'alertmanager_notifications_failed_total{job="some",instance="a",reason="clientError"}', values: 0+20x30}
      - {series: 'alertmanager_notifications_total{job="rare",instance="a"}', values: 0+1000x30}
      - {series: 'alertmanager_notifications_failed_total{job="rare",instance="a",reason="clientError"}', values: 0+5x30}
    promql_expr_test:
      - eval_time: 20m
        expr: group by (job) (ALERTS{alertname="CarillonNotificationsFail", alertstate="firing"})
        exp_samples: [{labels: '{job="some"}', value: 1}]
    alert_rule_test:
      - {eval_time: 10m, alertname: CarillonNotificationsFail}

  - name: a peer that was a member has a rule of its own
    input_series:
      - {series: 'alertmanager_cluster_failed_peers{job="never",instance="a"}', values: 1x30}
      - {series: 'alertmanager_cluster_failed_peers{job="gone",instance="a"}', values: 1x30}
      - {series: 'alertmanager_cluster_peer_up{job="gone",instance="a",peer="b"}', values: 0x30}
    promql_expr_test:
      - eval_time: 20m
        expr: group by (job) (ALERTS{alertname="CarillonPeerNeverReached", alertstate="firing"})
        exp_samples: [{labels: '{job="never"}', value: 1}]
    alert_rule_test:
      - {eval_time: 10m, alertname: CarillonPeerNeverReached}

  - name: one failed post is reported with its status
    input_series:
      - {series: 'alertmanager_alert_posts_failed_total{instance="a",code="401"}', values: 0x4 1x5}
    alert_rule_test:
      - eval_time: 5m
        alertname: CarillonAlertsTurnedAway
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, code: "401"}
            exp_annotations:
              summary: a turns alerts away
              description: A sender gets status 401, so its alerts may not be notified. The manual says what to do for each status.
              manual: docs/troubleshooting.md#alerts-are-refused
