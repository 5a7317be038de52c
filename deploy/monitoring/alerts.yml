# Rules for Prometheus about Carillon itself. Those that Alertmanager's own mixin has work as well: the names are kept.
# `job` is whatever the scrape configuration calls the nodes; all of one job are taken as one cluster.
# kube-prometheus scrapes the sidecar `config-reloader` under that job too, so the rules on `up` and `process_*` leave it out.
# With --enable-feature=receiver-name-in-metrics, the rules on notifications name the receiver in the label `receiver_name`.
# A window is much shorter than its rule's `for`, so that a short episode cannot fire a rule after it is over. Rules without `for`
# report a loss at once. The annotation `manual` names the section that says what to do.
groups:
  - name: carillon
    rules:
      # Fires always. Route it to a service that raises an alarm when it stops arriving. Nothing else can report
      # that notifications are down.
      - alert: Watchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: Alerts get through

      - alert: CarillonAbsent
        expr: absent(alertmanager_build_info)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus sees no node
          description: No node answers scrapes. Whether they can notify anybody is not known; check whether the Watchdog arrives.
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      # Every target of Prometheus has `up`. A job counts if a node has answered in it within a day, and then until it recovers.
      - alert: CarillonClusterDown
        expr: |
          avg by (job) (avg_over_time(up{container!="config-reloader"}[5m]) < bool 0.5 and up) >= 0.5
            and on (job) (last_over_time(alertmanager_build_info[1d]) or ALERTS{alertname="CarillonClusterDown"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "At least half of the nodes of {{ $labels.job }} do not answer"
          description: "{{ $value | humanizePercentage }} of them fail most scrapes. One node is enough to notify. Start the others, or read in their logs why they refuse requests."
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      # The window is long, because Kubernetes waits up to 5 minutes between two starts.
      - alert: CarillonNodeRestarts
        expr: |
          changes(process_start_time_seconds{container!="config-reloader"}[30m]) > 4 and changes(process_start_time_seconds[12m]) > 0
            and on (job, instance) last_over_time(alertmanager_build_info[30m])
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} starts again and again"
          description: "It has restarted at least {{ $value }} times in half an hour. Read the end of its previous log, and check its memory limit and its probes."
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonClusterCrashLoops
        expr: |
          count by (job) (changes(process_start_time_seconds{container!="config-reloader"}[30m]) > 4 and changes(process_start_time_seconds[12m]) > 0)
            >= count by (job) (up{container!="config-reloader"}) / 2
            and on (job) last_over_time(alertmanager_build_info[30m])
        labels: {severity: critical}
        annotations:
          summary: "At least half of the nodes of {{ $labels.job }} start again and again"
          description: Notifications may be late or missing. Look for what these nodes share, such as a new version, a memory limit or an alert storm.
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      # A refused notification is tried again only at the next flush, by default after 5 minutes.
      - alert: CarillonNotificationsFail
        expr: |
          sum by (job, instance, integration, receiver_name) (rate(alertmanager_notification_requests_failed_total[6m]))
            > 0.1 * sum by (job, instance, integration, receiver_name) (rate(alertmanager_notification_requests_total[6m]))
          or sum by (job, instance, integration, receiver_name) (rate(alertmanager_notifications_failed_total[6m]))
            > 0.01 * sum by (job, instance, integration, receiver_name) (rate(alertmanager_notifications_total[6m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.integration }}{{ with $labels.receiver_name }} of {{ . }}{{ end }} fails on {{ $labels.instance }}"
          description: "Over a tenth of the attempts to deliver by {{ $labels.integration }} fail, or over 1% of the notifications. Undelivered notifications are retried while their alerts fire; the log says why it fails."
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      # The counters find many short alerts that all fail. The gauge finds one notification, however rarely it is tried.
      - alert: CarillonNothingDelivered
        expr: |
          sum by (job, integration, receiver_name) (increase(alertmanager_notification_requests_total[6m])) > 0
            and sum by (job, integration, receiver_name) (increase(alertmanager_notification_requests_failed_total[6m]))
              >= sum by (job, integration, receiver_name) (increase(alertmanager_notification_requests_total[6m]))
          or max by (job, integration, receiver_name) (max_over_time(alertmanager_notification_failing_seconds[2m])) > 60
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Nothing is delivered by {{ $labels.integration }}{{ with $labels.receiver_name }} of {{ . }}{{ end }}"
          description: "For 15 minutes, notifications have failed and no node has delivered them. The Status page names the receiver and the error."
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      # Every node counts the same firings.
      - alert: CarillonAlertsNeverDelivered
        expr: max by (job) (increase(alertmanager_alerts_undelivered_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: Some alerts were never delivered
          description: Alerts fired and ended before a receiver accepted them, and they are not sent any more. The Report page and the log name them. Check whether they need attention, and fix the receiver.
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      - alert: CarillonResolutionsDropped
        expr: max by (job) (increase(alertmanager_limit_reached_total{limit="untold_resolution_age"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: The end of some alerts was never sent
          description: They ended while they were muted or their receiver failed, and are no longer kept. Their incidents may still be open; close them by hand.
          manual: docs/troubleshooting.md#an-incident-stays-open

      - alert: CarillonNotificationsDegraded
        expr: sum by (job, integration, receiver_name, reason) (increase(alertmanager_notifications_degraded_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.integration }}{{ with $labels.receiver_name }} of {{ . }}{{ end }} does not deliver as configured ({{ $labels.reason }})"
          description: "recipient: a mail server rejects an address. template: a fallback text was sent. plainer: the service refuses the text. shortened: a mail was too large. update: the text of an incident was not updated. The log has the details."
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      - alert: CarillonNotificationsWait
        expr: sum by (job, instance) (increase(alertmanager_notifications_in_flight_limit_reached_total[6m])) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Notifications queue up on {{ $labels.instance }}"
          description: Attempts wait for others to end, because too many are under way. A receiver is slow or hangs.
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      - alert: CarillonNotificationsForced
        expr: increase(alertmanager_notifications_forced_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} had to force a notification"
          description: An Alertmanager would have sent it by then, and something in the cluster still said wait. It may have come late or twice. This never happens in a healthy cluster; look at the log and at the other nodes.
          manual: docs/troubleshooting.md#a-notification-came-twice

      - alert: CarillonAlertsRefused
        expr: increase(alertmanager_alerts_refused_total[5m]) + increase(alertmanager_alerts_evicted_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no room for all alerts"
          description: The memory for alerts is full, so some alerts are not notified. The Alerts page and the log name the alertname that takes the most. Fix its rule, or raise the memory limit or --alerts.max-memory.
          manual: docs/troubleshooting.md#alerts-are-refused

      # With the feature alert-names-in-metrics a series begins with its first drop, which `increase` cannot see.
      - alert: CarillonAlertsLimited
        expr: |
          sum by (job, instance) (increase(alertmanager_alerts_limited_total[5m])) > 0
            or sum by (job, instance) (alertmanager_alerts_limited_total unless last_over_time(alertmanager_alerts_limited_total[1h] offset 5m)) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} drops alerts at its limit per alertname"
          description: They are not notified, and their sender gets no error. The log names the alertname. Fix its rule, or raise --alerts.per-alertname-limit.
          manual: docs/troubleshooting.md#alerts-are-refused

      - alert: CarillonAlertsTurnedAway
        expr: increase(alertmanager_alert_posts_failed_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} turns alerts away"
          description: "A sender gets status {{ $labels.code }}, so its alerts may not be notified. The manual says what to do for each status."
          manual: docs/troubleshooting.md#alerts-are-refused

      - alert: CarillonAlertMemoryNearlyFull
        expr: alertmanager_alerts_memory_bytes / (alertmanager_alerts_memory_limit_bytes > 0) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Alerts take over 80% of their memory on {{ $labels.instance }}"
          description: Beyond it, alerts of the largest alertname are refused. Raise the memory limit or --alerts.max-memory.
          manual: docs/troubleshooting.md#alerts-are-refused

      - alert: CarillonStoreDegraded
        expr: alertmanager_store_degraded == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk"
          description: Notifications go on, but new silences are answered with an error and a crash would lose what was not written. Free space, or fix the volume.
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonStoreFallsBehind
        expr: alertmanager_store_queue_length > 20000 or increase(alertmanager_store_queue_full_total[3m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is too slow"
          description: "{{ $value }} records wait to be written, or found no room in the queue."
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonSnapshotFails
        expr: |
          increase(alertmanager_silences_maintenance_errors_total[20m]) > 0
            or increase(alertmanager_nflog_maintenance_errors_total[20m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not write Alertmanager's snapshot files"
          description: Nothing is lost, but a rollback to Alertmanager would find old state.
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonMembersMissing
        expr: |
          max_over_time(alertmanager_cluster_members[2m])
            < on (job) group_left () count by (job) (alertmanager_cluster_enabled == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not see all nodes"
          description: "It sees {{ $value }}. Nodes that do not see each other each do the whole work: notifications may come twice."
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonPeerGone
        expr: alertmanager_cluster_peer_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses {{ $labels.peer }}"
          description: Until it is back, an alert that ran out may be called resolved 15 minutes later than usual.
          manual: docs/troubleshooting.md#an-incident-stays-open

      - alert: CarillonPeerNeverReached
        expr: alertmanager_cluster_failed_peers > 0 unless on (job, instance) alertmanager_cluster_peer_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot join a configured peer"
          description: An address of --cluster.peer does not answer as a node of this cluster. Start that node, or remove the address.
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonUdpBlocked
        expr: |
          alertmanager_cluster_peer_reachable{protocol="udp"} == 0
            and on (job, instance, peer) alertmanager_cluster_peer_up == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No UDP from {{ $labels.peer }} to {{ $labels.instance }}"
          description: The nodes go on over TCP, a little slower. Open UDP on the cluster port in both directions.
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonTcpBlocked
        expr: |
          alertmanager_cluster_peer_reachable{protocol="tcp"} == 0
            and on (job, instance, peer) alertmanager_cluster_peer_up == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No TCP from {{ $labels.instance }} to {{ $labels.peer }}"
          description: The two nodes share no alerts, and notifications may come twice. Open TCP on the cluster port in both directions.
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonPeerLags
        expr: alertmanager_cluster_peer_unacknowledged_deltas > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not keep up with {{ $labels.instance }}"
          description: "{{ $value }} changes are not acknowledged."
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonNotSettled
        expr: alertmanager_cluster_settled == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not exchanged state with its peers"
          description: It runs, but knows only what it found on its own disk.
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonClockOff
        expr: abs(alertmanager_cluster_clock_correction_seconds) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off"
          description: "By {{ $value }} s against the majority of the nodes. It works with their time; fix its time synchronisation."
          manual: docs/troubleshooting.md#a-notification-came-twice

      - alert: CarillonClocksDisagree
        expr: max by (job, instance) (abs(alertmanager_cluster_peer_clock_offset_seconds)) > 2 unless on (job) (abs(alertmanager_cluster_clock_correction_seconds) > 2)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.instance }} and a peer differ"
          description: "By {{ $value }} s, and no majority says which is right. Notifications may be false or come twice; fix the time synchronisation."
          manual: docs/troubleshooting.md#a-notification-came-twice

      - alert: CarillonStrangers
        expr: sum by (job, instance, reason) (increase(alertmanager_cluster_strangers_total[5m])) > 3
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is called by strangers ({{ $labels.reason }})"
          description: "seal: a node has another secret, or none. label: another cluster's --cluster.label. version: a node too old or too new. foreign: no node at all, such as an Alertmanager among the peers."
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonNameTwice
        expr: increase(alertmanager_cluster_peer_name_conflicts_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Two nodes have one name (seen by {{ $labels.instance }})"
          description: A data directory was copied, or --cluster.peer-name is the same twice. The younger node is refused.
          manual: docs/troubleshooting.md#nodes-do-not-join

      - alert: CarillonStandsStill
        expr: increase(alertmanager_cluster_gaps_total[30m]) > 3 and increase(alertmanager_cluster_gaps_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stands still again and again"
          description: For over a second each time. It has too little CPU, or the machine pauses.
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonReloadFailed
        expr: max_over_time(alertmanager_config_last_reload_successful[5m]) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} did not take its new configuration"
          description: The old one is in effect. The log says what is wrong; amtool check-config finds it beforehand.
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonConfigurationPartlyIgnored
        expr: max_over_time(alertmanager_config_ignored_parts[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A part of the configuration of {{ $labels.instance }} has no effect"
          description: Integrations of --config.extra-file have no receiver in the main file, or a file has a second YAML document, so notifications may be missing. The Status page names the part.
          manual: docs/troubleshooting.md#an-alert-did-not-notify

      # A warning, because critical alerts go to the pager, whose key may be the file.
      - alert: CarillonSecretFileUnusable
        expr: max_over_time(alertmanager_config_unusable_files[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use a secret file"
          description: A file that the configuration names is missing, empty, unreadable, a directory or without a valid URL, so notifications that need it fail on this node. The Status page names the file.
          manual: docs/troubleshooting.md#a-secret-file-cannot-be-used

      - alert: CarillonConfigurationsDiffer
        expr: count by (job) (count_values by (job) ("hash", alertmanager_config_hash)) > 1
        for: 20m
        labels: {severity: critical}
        annotations:
          summary: "The nodes of {{ $labels.job }} have different configurations"
          description: Groups of one are not those of another, and notifications may come twice.
          manual: docs/troubleshooting.md#a-notification-came-twice

      # Normal for the minute of a rolling change.
      - alert: CarillonAlertsNotShared
        expr: increase(alertmanager_foreign_alerts_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not take the alerts of a peer"
          description: The peer has another configuration, so each node notifies only the alerts that are posted to it. The log names the peer. Give both the same file, or separate them with --cluster.label.
          manual: docs/troubleshooting.md#a-notification-came-twice

      - alert: CarillonRequestsRefused
        expr: |
          sum by (job, instance) (increase(alertmanager_http_limit_reached_total[3m])) > 0
            or sum by (job, instance) (increase(alertmanager_http_concurrency_limit_exceeded_total[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses requests"
          description: Too many connections, queries or large bodies at once. alertmanager_http_limit_reached_total says which.
          manual: docs/troubleshooting.md#alerts-are-refused

      - alert: CarillonLimitReached
        expr: |
          sum by (job, instance, limit) (increase(alertmanager_limit_reached_total{limit!="live_pages"}[5m])) > 0
            or sum by (job, instance, limit) (increase(alertmanager_cluster_limit_reached_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at its limit of {{ $labels.limit }}"
          description: Something came faster than it can be worked off. Comparing states repairs what peers missed.
          manual: docs/troubleshooting.md#a-node-is-in-trouble

      - alert: CarillonDescriptorsRunOut
        expr: process_open_fds{container!="config-reloader"} / process_max_fds > 0.8 and on (job, instance) alertmanager_build_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has few file descriptors left"
          description: Raise the limit (LimitNOFILE= in the unit), or find who holds so many connections.
          manual: docs/troubleshooting.md#a-node-is-in-trouble
