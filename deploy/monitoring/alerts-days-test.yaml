# promtool test rules alerts-days-test.yaml
# The alerts that take hours and days, with fewer evaluations.
rule_files: [alerts.yaml]
evaluation_interval: 10m
tests:
  - name: a full disk, an old backup and a certificate that ends soon
    interval: 10m
    input_series:
      - {series: 'conclave_disk_free_bytes{job="conclave",instance="a"}', values: '14x300'}
      - {series: 'conclave_disk_size_bytes{job="conclave",instance="a"}', values: '100x300'}
      - {series: 'conclave_disk_free_bytes{job="conclave",instance="b"}', values: '16x300'}
      - {series: 'conclave_disk_size_bytes{job="conclave",instance="b"}', values: '100x300'}
      - {series: 'conclave_backup_timestamp_seconds{job="conclave",instance="a"}', values: '0x300'}
      - {series: 'conclave_certificate_expiry_timestamp_seconds{job="conclave",instance="a"}', values: '1300000x300'}
      - {series: 'conclave_certificate_expiry_timestamp_seconds{job="conclave",instance="b"}', values: '9000000x300'}
      - {series: 'conclave_certificate_warning_seconds{job="conclave",instance="a"}', values: '1209600x300'}
      - {series: 'conclave_certificate_warning_seconds{job="conclave",instance="b"}', values: '1209600x300'}
    promql_expr_test:
      - eval_time: 20h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveDiskFull",alertstate="firing",severity="page",job="conclave",instance="a"}', value: 1}
      - eval_time: 30h
        expr: ALERTS{alertstate="firing",alertname!="ConclaveDiskFull"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveBackupOld",alertstate="firing",severity="ticket",job="conclave"}', value: 1}
          - {labels: 'ALERTS{alertname="ConclaveCertificateExpires",alertstate="firing",severity="ticket",job="conclave"}', value: 1}

  - name: a certificate of six days
    interval: 10m
    input_series:
      - {series: 'conclave_certificate_expiry_timestamp_seconds{job="conclave",instance="a"}', values: '518400x750'}
      - {series: 'conclave_certificate_warning_seconds{job="conclave",instance="a"}', values: '86400x750'}
    promql_expr_test:
      - {eval_time: 119h, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 122h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveCertificateExpires",alertstate="firing",severity="ticket",job="conclave"}', value: 1}

  - name: an upgrade that nobody has finished
    interval: 10m
    input_series:
      - {series: 'conclave_feature_level{job="conclave",instance="a"}', values: '2x1100'}
      - {series: 'conclave_feature_level_possible{job="conclave",instance="a"}', values: '3x1100'}
      - {series: 'conclave_feature_level{job="conclave-test",instance="b"}', values: '3x1100'}
      - {series: 'conclave_feature_level_possible{job="conclave-test",instance="b"}', values: '3x1100'}
    promql_expr_test:
      - {eval_time: 167h, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 169h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveUpgradeUnfinished",alertstate="firing",severity="ticket",job="conclave"}', value: 1}

  - name: a node whose scrubs do not end, beside a sound one and one without shards
    interval: 10m
    input_series:
      - {series: 'conclave_verified_timestamp_seconds{job="conclave",instance="a"}', values: '1x3100'}
      - {series: 'conclave_verified_timestamp_seconds{job="conclave",instance="b"}', values: '1+600x3100'}
      - {series: 'conclave_verified_timestamp_seconds{job="conclave",instance="c"}', values: '0x3100'}
    promql_expr_test:
      - {eval_time: 503h, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 507h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveDataUnverified",alertstate="firing",severity="ticket",job="conclave",instance="a"}', value: 1}

  - name: a first scrub that does not end
    interval: 10m
    input_series:
      - {series: 'conclave_verified_timestamp_seconds{job="conclave",instance="a"}', values: '0x2100'}
      - {series: 'conclave_shard_applied_index{job="conclave",instance="a",shard="0"}', values: '9x2100'}
    promql_expr_test:
      - {eval_time: 335h, expr: 'ALERTS{alertstate="firing",alertname="ConclaveDataNeverVerified"}', exp_samples: []}
      - eval_time: 337h
        expr: ALERTS{alertstate="firing",alertname="ConclaveDataNeverVerified"}
        exp_samples:
          - {labels: 'ALERTS{alertname="ConclaveDataNeverVerified",alertstate="firing",severity="ticket",job="conclave",instance="a"}', value: 1}
