# promtool test rules alerts-test.yaml alerts-days-test.yaml
# Each alert fires for what it is about, and not for what looks like it. One test compares the words as well.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - name: a shard whose home is gone, beside one whose home moves
    interval: 5s
    input_series:
      - {series: 'conclave_shard_home{namespace="chat",job="conclave",shard="3",instance="a"}', values: '1x3 0x20'}
      - {series: 'conclave_shard_home{namespace="chat",job="conclave",shard="3",instance="b"}', values: '0x24'}
      - {series: 'conclave_shard_home{namespace="chat",job="conclave",shard="4",instance="a"}', values: '1x3 0x20'}
      - {series: 'conclave_shard_home{namespace="chat",job="conclave",shard="4",instance="b"}', values: '0x4 1x20'}
    alert_rule_test:
      - {eval_time: 15s, alertname: ConclaveShardWithoutHome, exp_alerts: []}
      - eval_time: 1m
        alertname: ConclaveShardWithoutHome
        exp_alerts:
          - exp_labels: {severity: page, namespace: chat, job: conclave, shard: "3"}
            exp_annotations:
              summary: "shard 3 has no home: its rooms and accounts wait (for meta: all logins and changes)"
              description: >-
                A shard has a home as long as a majority of its replicas runs. Start the nodes that are down;
                `conclave cluster status` names them, and the shards that wait for them. If their disks are lost, see
                docs/operations/recovery.md.

  - name: a node that does not answer, beside somebody else's program
    interval: 15s
    input_series:
      - {series: 'up{job="conclave",instance="a"}', values: '1x40'}
      - {series: 'up{job="conclave",instance="b"}', values: '0x40'}
      - {series: 'up{job="billing",instance="c"}', values: '0x40'}
    promql_expr_test:
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveNodeDown",alertstate="firing",severity="page",job="conclave",instance="b"}', value: 1}

  - name: a machine with a majority, beside zones that were unsafe during a restart
    interval: 1m
    input_series:
      - {series: 'conclave_survives_machine{job="conclave",instance="a"}', values: '0x70'}
      - {series: 'conclave_survives_zone{job="conclave-2",instance="b"}', values: '1x50 0x20'}
    promql_expr_test:
      - eval_time: 65m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveSingleFailureDomain",alertstate="firing",severity="ticket",job="conclave"}', value: 1}

  - name: three of five replicas
    interval: 1m
    input_series:
      - {series: 'conclave_replicas_wanted{job="conclave",instance="a"}', values: '5x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="a"}', values: '9x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="b"}', values: '9x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="c"}', values: '9x20'}
    promql_expr_test:
      - eval_time: 15m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveFewReplicas",alertstate="firing",severity="ticket",job="conclave",shard="0"}', value: 1}

  - name: a replica that lags, and a shard that has two
    interval: 1m
    input_series:
      - {series: 'conclave_shard_committed_index{job="conclave",shard="0",instance="a"}', values: '50000x20'}
      - {series: 'conclave_shard_committed_index{job="conclave",shard="0",instance="b"}', values: '30000x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="a"}', values: '50000x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="b"}', values: '30000x20'}
    promql_expr_test:
      - eval_time: 15m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="ConclaveReplicaBehind",alertstate="firing",severity="ticket",job="conclave",shard="0",instance="b"}'
            value: 1
          - {labels: 'ALERTS{alertname="ConclaveFewReplicas",alertstate="firing",severity="ticket",job="conclave",shard="0"}', value: 1}

  - name: slow deliveries and slow commits
    interval: 1m
    input_series:
      - {series: 'conclave_delivery_seconds_bucket{job="conclave",instance="a",le="1.0"}', values: '0+90x30'}
      - {series: 'conclave_delivery_seconds_bucket{job="conclave",instance="a",le="2.0"}', values: '0+100x30'}
      - {series: 'conclave_delivery_seconds_bucket{job="conclave",instance="a",le="+Inf"}', values: '0+100x30'}
      - {series: 'conclave_commit_seconds_bucket{job="conclave",instance="a",le="0.25"}', values: '0+90x30'}
      - {series: 'conclave_commit_seconds_bucket{job="conclave",instance="a",le="0.5"}', values: '0+100x30'}
      - {series: 'conclave_commit_seconds_bucket{job="conclave",instance="a",le="+Inf"}', values: '0+100x30'}
      - {series: 'conclave_commit_seconds_bucket{job="conclave",instance="b",le="0.25"}', values: '0+100x30'}
      - {series: 'conclave_commit_seconds_bucket{job="conclave",instance="b",le="+Inf"}', values: '0+100x30'}
    promql_expr_test:
      - eval_time: 20m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveDeliverySlow",alertstate="firing",severity="page",job="conclave"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveCommitSlow",alertstate="firing",severity="ticket",job="conclave",instance="a"}', value: 1}

  - name: refusals, clients without a place, and homes that an upgrade moves
    interval: 1m
    input_series:
      - {series: 'conclave_refused_total{job="conclave",instance="a",why="no_home"}', values: '0+120x40'}
      - {series: 'conclave_refused_total{job="conclave",instance="a",why="size"}', values: '0+6x40'}
      - {series: 'conclave_turned_away_total{job="conclave",instance="a",why="connections_max"}', values: '0+120x40'}
      - {series: 'conclave_shard_epoch{job="conclave",instance="a",shard="1"}', values: '0x20 9x2 18x20'}
      - {series: 'conclave_shard_epoch{job="conclave",instance="a",shard="2"}', values: '7x40'}
    promql_expr_test:
      - eval_time: 30m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveRefusesWork",alertstate="firing",severity="ticket",job="conclave",why="no_home"}', value: 1}
          - labels: 'ALERTS{alertname="ConclaveTurnsClientsAway",alertstate="firing",severity="ticket",job="conclave",instance="a",why="connections_max"}'
            value: 1

  - name: homes that move all the time
    interval: 15s
    input_series:
      - {series: 'conclave_shard_epoch{job="conclave",instance="a",shard="1"}', values: '0+9x160'}
      - {series: 'conclave_shard_epoch{job="conclave",instance="b",shard="1"}', values: '0+9x160'}
    promql_expr_test:
      - eval_time: 30m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveHomesRestless",alertstate="firing",severity="ticket",job="conclave"}', value: 1}

  - name: a cluster that began anew without its data, and one that is upgraded
    interval: 1m
    input_series:
      - {series: 'conclave_build_info{job="conclave",instance="a",version="0.2.0",cluster="old"}', values: '1x20 stale'}
      - {series: 'conclave_build_info{job="conclave",instance="a",version="0.2.0",cluster="new"}', values: '_x20 1x20'}
      - {series: 'conclave_build_info{job="conclave-test",instance="b",version="0.1.0",cluster="test"}', values: '1x20 stale'}
      - {series: 'conclave_build_info{job="conclave-test",instance="b",version="0.2.0",cluster=""}', values: '_x20 1 stale'}
      - {series: 'conclave_build_info{job="conclave-test",instance="b",version="0.2.0",cluster="test"}', values: '_x21 1x20'}
    promql_expr_test:
      - {eval_time: 15m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 30m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveSeveralClusters",alertstate="firing",severity="page",job="conclave"}', value: 1}

  - name: an alarm, a small disk near its reserve, and guessed passwords
    interval: 1m
    input_series:
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="clock_wrong"}', values: '1x40'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="disk_full"}', values: '0x40'}
      - {series: 'conclave_disk_free_bytes{job="conclave",instance="a"}', values: '40x40'}
      - {series: 'conclave_disk_size_bytes{job="conclave",instance="a"}', values: '100x40'}
      - {series: 'conclave_disk_reserve_bytes{job="conclave",instance="a"}', values: '33x40'}
      - {series: 'conclave_login_failures_total{job="conclave",instance="a"}', values: '0+20x40'}
    promql_expr_test:
      - eval_time: 40m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveAlarm",alertstate="firing",severity="page",job="conclave",instance="a",alarm="clock_wrong"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveDiskFull",alertstate="firing",severity="page",job="conclave",instance="a"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveLoginsFail",alertstate="firing",severity="ticket",job="conclave"}', value: 1}

  - name: an outbox that does not empty
    interval: 1m
    input_series:
      - {series: 'conclave_outbox_age_seconds{job="conclave",instance="a"}', values: '1 0 1 60 120 180'}
    promql_expr_test:
      - {eval_time: 2m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveOutboxStuck",alertstate="firing",severity="page",job="conclave"}', value: 1}

  - name: a pod restarts, then it vanishes, and then all do
    interval: 1m
    input_series:
      - {series: 'up{job="conclave",instance="a"}', values: '1x20 stale'}
      - {series: 'up{job="conclave",instance="b"}', values: '1x20 stale'}
      - {series: 'up{job="conclave",instance="c"}', values: '1x2 stale _x2 1x4 stale'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="a"}', values: '1x20 stale'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="b"}', values: '1x20 stale'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="c"}', values: '1x2 stale _x2 1x4 stale'}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 18m
        expr: count without (alertstate, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveNodeGone",severity="page"}', value: 1}
      - eval_time: 30m
        expr: count without (alertstate, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveClusterGone",severity="page"}', value: 1}

  - name: a node that was removed before its pod went
    interval: 1m
    input_series:
      - {series: 'up{job="conclave",instance="a"}', values: '1x20'}
      - {series: 'up{job="conclave",instance="b"}', values: '1x20'}
      - {series: 'up{job="conclave",instance="c"}', values: '1x20'}
      - {series: 'up{job="conclave",instance="d"}', values: '1x5 stale'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="a"}', values: '1x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="b"}', values: '1x20'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="c"}', values: '_x3 1x17'}
      - {series: 'conclave_shard_applied_index{job="conclave",shard="0",instance="d"}', values: '1x4 stale'}
    promql_expr_test:
      - {eval_time: 20m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: a stop that waits for long, beside one of a rolling update
    interval: 1m
    input_series:
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="stop_waits"}', values: '1x20'}
      - {series: 'conclave_alarm{job="conclave",instance="b",alarm="stop_waits"}', values: '1x8 0x12'}
    promql_expr_test:
      - {eval_time: 8m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 11m
        expr: count without (alertstate, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveStopWaits",severity="page",instance="a",alarm="stop_waits"}', value: 1}

  - name: dependencies page, but push services and a backup without files do not
    interval: 1m
    input_series:
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="data_directory_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="bucket_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="ldap_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="issuer_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="host_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="dns_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="certificate_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="push_failing"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="ban_list_stale"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="backup_incomplete"}', values: '1x9 0'}
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="archive_limit_near"}', values: '1x9 0'}
    promql_expr_test:
      - {eval_time: 90s, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 6m
        expr: count without (alertstate, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="data_directory_failing"}', value: 1}
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="bucket_failing"}', value: 1}
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="ldap_failing"}', value: 1}
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="issuer_failing"}', value: 1}
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="host_failing"}', value: 1}
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="dns_failing"}', value: 1}
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",instance="a",alarm="certificate_failing"}', value: 1}
          - {labels: '{alertname="ConclaveBanListStale",severity="ticket"}', value: 1}
          - {labels: '{alertname="ConclavePushFails",severity="ticket"}', value: 1}
          - {labels: '{alertname="ConclaveBackupIncomplete",severity="ticket"}', value: 1}
          - {labels: '{alertname="ConclaveArchiveLimitNear",severity="ticket"}', value: 1}
      - {eval_time: 10m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: a backend that fails or is missing pages, and waived verdicts leave a ticket
    interval: 1m
    input_series:
      - {series: 'conclave_alarm{job="conclave",instance="a",alarm="backend_failing"}', values: '1x4 0'}
      - {series: 'conclave_alarm{job="conclave",instance="b",alarm="backend_missing"}', values: '1x4 0'}
      - {series: 'conclave_verdicts_waived_total{job="conclave",instance="a"}', values: '0 3x20'}
    promql_expr_test:
      - eval_time: 4m
        expr: count without (alertstate, job, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveDependencyDown",severity="page",alarm="backend_failing"}', value: 1}
          - {labels: '{alertname="ConclaveAlarm",severity="page",alarm="backend_missing"}', value: 1}
          - {labels: '{alertname="ConclaveMessagesUnchecked",severity="ticket"}', value: 1}
      - {eval_time: 15m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: requests that keep failing, beside a short outage and the faults of strangers
    interval: 1m
    input_series:
      - {series: 'conclave_dependency_failures_total{job="conclave",dependency="bucket"}', values: '0+1x40'}
      - {series: 'conclave_dependency_failures_total{job="conclave",dependency="ldap"}', values: '0x20 500x20'}
      - {series: 'conclave_dependency_failures_total{job="conclave",dependency="dns"}', values: '0+9x40'}
      - {series: 'conclave_dependency_failures_total{job="conclave",dependency="push"}', values: '0+9x40'}
    promql_expr_test:
      - eval_time: 35m
        expr: count without (alertstate, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveDependencyErrors",severity="ticket",dependency="bucket"}', value: 1}

  - name: a node that keeps flapping, beside one that has recovered
    interval: 1m
    input_series:
      - {series: 'conclave_peers_held_down{job="conclave",namespace="flaps"}', values: '1x20'}
      - {series: 'conclave_peers_held_down{job="conclave",namespace="calm"}', values: '0x9 1x10'}
    promql_expr_test:
      - eval_time: 20m
        expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="ConclaveNodeUnsteady",namespace="flaps"}', value: 1}

  - name: a refill that stands still, beside a slow one and a whole node
    interval: 1m
    input_series:
      - {series: 'conclave_missing_bytes{job="conclave",instance="a"}', values: '0x10 900x20 950 900x10'}
      - {series: 'conclave_missing_bytes{job="conclave",instance="b"}', values: '0x10 900-1x30'}
      - {series: 'conclave_missing_bytes{job="conclave",instance="c"}', values: '0x40'}
    promql_expr_test:
      - {eval_time: 29m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 40m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveRefillStuck",alertstate="firing",severity="ticket",job="conclave",instance="a"}', value: 1}

  - name: forwarders that are down or gone, beside one that has moved
    interval: 1m
    input_series:
      - {series: 'up{job="conclave-a-forwarder"}', values: '0x10'}
      - {series: 'up{job="conclave-b-forwarder"}', values: '1 1 stale'}
      - {series: 'up{job="conclave-c-forwarder",instance="old"}', values: '1 1 stale'}
      - {series: 'up{job="conclave-c-forwarder",instance="new"}', values: '_x4 1x6'}
    promql_expr_test:
      - eval_time: 10m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveForwarderDown",alertstate="firing",severity="page",job="conclave-a-forwarder"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveForwarderDown",alertstate="firing",severity="page",job="conclave-b-forwarder"}', value: 1}

  - name: forwarders that are stuck, late or truncate, beside one that has caught up
    interval: 1m
    input_series:
      - {series: 'conclave_forwarder_progress_timestamp_seconds{job="conclave-a-forwarder"}', values: '0x35'}
      - {series: 'conclave_forwarder_lag_seconds{job="conclave-b-forwarder"}', values: '600x15 0 600x20'}
      - {series: 'conclave_forwarder_truncated_total{job="conclave-c-forwarder"}', values: '0x10 1x25'}
      - {series: 'conclave_forwarder_progress_timestamp_seconds{job="conclave-d-forwarder"}', values: '0+60x35'}
      - {series: 'conclave_forwarder_lag_seconds{job="conclave-d-forwarder"}', values: '600x15 0x20'}
      - {series: 'conclave_forwarder_truncated_total{job="conclave-d-forwarder"}', values: '3x35'}
    promql_expr_test:
      - eval_time: 35m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveForwarderStuck",alertstate="firing",severity="page",job="conclave-a-forwarder"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveForwarderBehind",alertstate="firing",severity="ticket",job="conclave-b-forwarder"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveForwarderTruncates",alertstate="firing",severity="ticket",job="conclave-c-forwarder"}', value: 1}
