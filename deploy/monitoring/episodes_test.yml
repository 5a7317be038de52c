# promtool test rules episodes_test.yml
# Each rule meets a short episode in the minutes 10 and 11, and a lasting one from minute 100 to 159.
# A rule with `for` ignores the first. Every rule fires during the second, and ends within its window.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: CarillonAbsent
    input_series:
      - {series: 'alertmanager_build_info', values: 1x9 stale _ 1x87 stale _x59 1x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAbsent", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAbsent", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAbsent", alertstate="firing"}[75m])'}

  - name: CarillonNotificationsFail
    input_series:
      - {series: 'alertmanager_notification_requests_total', values: 0x9 10 20x88 30+10x59 620x90}
      - {series: 'alertmanager_notification_requests_failed_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsFail", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNotificationsFail", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsFail", alertstate="firing"}[75m])'}

  - name: CarillonNothingDelivered
    input_series:
      - {series: 'alertmanager_notification_requests_total', values: 0x9 10 20x88 30+10x59 620x90}
      - {series: 'alertmanager_notification_requests_failed_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNothingDelivered", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNothingDelivered", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNothingDelivered", alertstate="firing"}[75m])'}

  - name: CarillonAlertsNeverDelivered
    input_series:
      - {series: 'alertmanager_alerts_undelivered_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonAlertsNeverDelivered", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsNeverDelivered", alertstate="firing"}[28m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAlertsNeverDelivered", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsNeverDelivered", alertstate="firing"}[21m])'}

  - name: CarillonAlertsTurnedAway
    input_series:
      - {series: 'alertmanager_alert_posts_failed_total{code="403"}', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonAlertsTurnedAway", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsTurnedAway", alertstate="firing"}[78m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAlertsTurnedAway", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsTurnedAway", alertstate="firing"}[70m])'}

  - name: CarillonNotificationsDegraded
    input_series:
      - {series: 'alertmanager_notifications_degraded_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonNotificationsDegraded", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsDegraded", alertstate="firing"}[28m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNotificationsDegraded", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsDegraded", alertstate="firing"}[21m])'}

  - name: CarillonNotificationsWait
    input_series:
      - {series: 'alertmanager_notifications_in_flight_limit_reached_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsWait", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNotificationsWait", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsWait", alertstate="firing"}[75m])'}

  - name: CarillonNotificationsForced
    input_series:
      - {series: 'alertmanager_notifications_forced_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonNotificationsForced", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsForced", alertstate="firing"}[58m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNotificationsForced", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNotificationsForced", alertstate="firing"}[51m])'}

  - name: CarillonAlertsRefused
    input_series:
      - {series: 'alertmanager_alerts_refused_total', values: 0x9 10 20x88 30+10x59 620x90}
      - {series: 'alertmanager_alerts_evicted_total', values: 0x250}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonAlertsRefused", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsRefused", alertstate="firing"}[83m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAlertsRefused", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsRefused", alertstate="firing"}[76m])'}

  - name: CarillonAlertMemoryNearlyFull
    input_series:
      - {series: 'alertmanager_alerts_memory_bytes', values: 10x9 90x1 10x87 90x59 10x90}
      - {series: 'alertmanager_alerts_memory_limit_bytes', values: 100x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertMemoryNearlyFull", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAlertMemoryNearlyFull", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertMemoryNearlyFull", alertstate="firing"}[75m])'}

  - name: CarillonStoreDegraded
    input_series:
      - {series: 'alertmanager_store_degraded', values: 0x9 1x1 0x87 1x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonStoreDegraded", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonStoreDegraded", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonStoreDegraded", alertstate="firing"}[75m])'}

  - name: CarillonStoreFallsBehind
    input_series:
      - {series: 'alertmanager_store_queue_full_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonStoreFallsBehind", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonStoreFallsBehind", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonStoreFallsBehind", alertstate="firing"}[75m])'}

  - name: CarillonSnapshotFails
    input_series:
      - {series: 'alertmanager_nflog_maintenance_errors_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonSnapshotFails", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonSnapshotFails", alertstate="firing"}[68m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonSnapshotFails", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonSnapshotFails", alertstate="firing"}[61m])'}

  - name: CarillonMembersMissing
    input_series:
      - {series: 'alertmanager_cluster_members', values: 2x9 1x1 2x87 1x59 2x90}
      - {series: 'alertmanager_cluster_enabled{instance="a"}', values: 1x250}
      - {series: 'alertmanager_cluster_enabled{instance="b"}', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonMembersMissing", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonMembersMissing", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonMembersMissing", alertstate="firing"}[75m])'}

  - name: CarillonPeerGone
    input_series:
      - {series: 'alertmanager_cluster_peer_up', values: 1x9 0x1 1x87 0x59 1x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonPeerGone", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonPeerGone", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonPeerGone", alertstate="firing"}[75m])'}

  - name: CarillonUdpBlocked
    input_series:
      - {series: 'alertmanager_cluster_peer_reachable{protocol="udp"}', values: 1x9 0x1 1x87 0x59 1x90}
      - {series: 'alertmanager_cluster_peer_up', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonUdpBlocked", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonUdpBlocked", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonUdpBlocked", alertstate="firing"}[75m])'}

  - name: CarillonTcpBlocked
    input_series:
      - {series: 'alertmanager_cluster_peer_reachable{protocol="tcp"}', values: 1x9 0x1 1x87 0x59 1x90}
      - {series: 'alertmanager_cluster_peer_up', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonTcpBlocked", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonTcpBlocked", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonTcpBlocked", alertstate="firing"}[75m])'}

  - name: CarillonPeerLags
    input_series:
      - {series: 'alertmanager_cluster_peer_unacknowledged_deltas', values: 0x9 2000x1 0x87 2000x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonPeerLags", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonPeerLags", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonPeerLags", alertstate="firing"}[75m])'}

  - name: CarillonNotSettled
    input_series:
      - {series: 'alertmanager_cluster_settled', values: 1x9 0x1 1x87 0x59 1x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNotSettled", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNotSettled", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNotSettled", alertstate="firing"}[75m])'}

  - name: CarillonClockOff
    input_series:
      - {series: 'alertmanager_cluster_clock_correction_seconds', values: 0x9 9x1 0x87 9x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonClockOff", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonClockOff", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonClockOff", alertstate="firing"}[75m])'}

  - name: CarillonClocksDisagree
    input_series:
      - {series: 'alertmanager_cluster_peer_clock_offset_seconds', values: 0x9 9x1 0x87 9x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonClocksDisagree", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonClocksDisagree", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonClocksDisagree", alertstate="firing"}[75m])'}

  - name: CarillonStrangers
    input_series:
      - {series: 'alertmanager_cluster_strangers_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonStrangers", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonStrangers", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonStrangers", alertstate="firing"}[75m])'}

  - name: CarillonNameTwice
    input_series:
      - {series: 'alertmanager_cluster_peer_name_conflicts_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonNameTwice", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNameTwice", alertstate="firing"}[73m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNameTwice", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNameTwice", alertstate="firing"}[66m])'}

  - name: CarillonStandsStill
    input_series:
      - {series: 'alertmanager_cluster_gaps_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonStandsStill", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonStandsStill", alertstate="firing"}[78m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonStandsStill", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonStandsStill", alertstate="firing"}[71m])'}

  - name: CarillonReloadFailed
    input_series:
      - {series: 'alertmanager_config_last_reload_successful', values: 1x9 0x1 1x87 0x59 1x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonReloadFailed", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonReloadFailed", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonReloadFailed", alertstate="firing"}[75m])'}

  - name: CarillonConfigurationsDiffer
    input_series:
      - {series: 'alertmanager_config_hash{instance="a"}', values: 1x250}
      - {series: 'alertmanager_config_hash{instance="b"}', values: 1x9 2x1 1x87 2x59 1x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonConfigurationsDiffer", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonConfigurationsDiffer", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonConfigurationsDiffer", alertstate="firing"}[75m])'}

  - name: CarillonAlertsNotShared
    input_series:
      - {series: 'alertmanager_foreign_alerts_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsNotShared", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAlertsNotShared", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsNotShared", alertstate="firing"}[75m])'}

  - name: CarillonRequestsRefused
    input_series:
      - {series: 'alertmanager_http_limit_reached_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonRequestsRefused", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonRequestsRefused", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonRequestsRefused", alertstate="firing"}[75m])'}

  - name: CarillonLimitReached
    input_series:
      - {series: 'alertmanager_limit_reached_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonLimitReached", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonLimitReached", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonLimitReached", alertstate="firing"}[75m])'}

  - name: CarillonDescriptorsRunOut
    input_series:
      - {series: 'process_open_fds', values: 10x9 90x1 10x87 90x59 10x90}
      - {series: 'process_max_fds', values: 100x250}
      - {series: 'alertmanager_build_info', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonDescriptorsRunOut", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonDescriptorsRunOut", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonDescriptorsRunOut", alertstate="firing"}[75m])'}

  - name: CarillonClusterDown
    input_series:
      - {series: 'up', values: 1x9 0x1 1x87 0x59 1x90}
      - {series: 'alertmanager_build_info', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonClusterDown", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonClusterDown", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonClusterDown", alertstate="firing"}[75m])'}

  - name: CarillonNodeRestarts
    input_series:
      - {series: 'process_start_time_seconds', values: 0x9 10 20x88 30+10x59 620x90}
      - {series: 'up', values: 1x250}
      - {series: 'alertmanager_build_info', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonNodeRestarts", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonNodeRestarts", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonNodeRestarts", alertstate="firing"}[68m])'}

  - name: CarillonClusterCrashLoops
    input_series:
      - {series: 'process_start_time_seconds', values: 0x9 10 20x88 30+10x59 620x90}
      - {series: 'up', values: 1x250}
      - {series: 'alertmanager_build_info', values: 1x250}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonClusterCrashLoops", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonClusterCrashLoops", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonClusterCrashLoops", alertstate="firing"}[68m])'}

  - name: CarillonResolutionsDropped
    input_series:
      - {series: 'alertmanager_limit_reached_total{limit="untold_resolution_age"}', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonResolutionsDropped", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonResolutionsDropped", alertstate="firing"}[28m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonResolutionsDropped", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonResolutionsDropped", alertstate="firing"}[21m])'}

  - name: CarillonAlertsLimited
    input_series:
      - {series: 'alertmanager_alerts_limited_total', values: 0x9 10 20x88 30+10x59 620x90}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="CarillonAlertsLimited", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsLimited", alertstate="firing"}[83m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonAlertsLimited", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonAlertsLimited", alertstate="firing"}[75m])'}

  - name: CarillonPeerNeverReached
    input_series:
      - {series: 'alertmanager_cluster_failed_peers', values: 0x9 1x1 0x87 1x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonPeerNeverReached", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonPeerNeverReached", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonPeerNeverReached", alertstate="firing"}[75m])'}

  - name: CarillonSecretFileUnusable
    input_series:
      - {series: 'alertmanager_config_unusable_files', values: 0x9 1x1 0x87 1x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonSecretFileUnusable", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonSecretFileUnusable", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonSecretFileUnusable", alertstate="firing"}[75m])'}

  - name: CarillonConfigurationPartlyIgnored
    input_series:
      - {series: 'alertmanager_config_ignored_parts', values: 0x9 1x1 0x87 1x59 0x90}
    promql_expr_test:
      - {eval_time: 99m, expr: 'count_over_time(ALERTS{alertname="CarillonConfigurationPartlyIgnored", alertstate="firing"}[99m])'}
      - {eval_time: 125m, expr: 'count(ALERTS{alertname="CarillonConfigurationPartlyIgnored", alertstate="firing"})', exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 240m, expr: 'count_over_time(ALERTS{alertname="CarillonConfigurationPartlyIgnored", alertstate="firing"}[75m])'}
