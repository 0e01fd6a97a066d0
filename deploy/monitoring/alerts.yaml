# Alerts for Prometheus. `severity: page` needs action now; `severity: ticket` can wait for working hours.
# The scrape job's name has "conclave" in it, and each cluster has a job or a namespace of its own.
# A forwarder of webhooks has a separate job, whose name also ends in "forwarder".
# promtool check rules alerts.yaml && promtool test rules alerts-test.yaml alerts-days-test.yaml
groups:
  - name: conclave
    rules:
      - alert: ConclaveShardWithoutHome
        expr: max by (namespace, job, shard) (conclave_shard_home) == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "shard {{ $labels.shard }} has no home: its rooms and accounts wait (for meta: all logins and changes)"
          description: >-
            A shard has a home as long as a majority of its replicas runs. Start the nodes that are down;
            `conclave cluster status` names them, and the shards that wait for them. If their disks are lost, see
            docs/operations/recovery.md.

      - alert: ConclaveNodeDown
        expr: up{job=~".*conclave.*", job!~".*forwarder"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is down; if one more node fails, rooms become unavailable"
          description: >-
            Check the node's log and restart it. If it is lost permanently, `conclave cluster remove NODE --wait` on another
            node moves its replicas, and a new node can take its place.

      # A pod without an address is no target, so its `up` ends and never becomes 0. A node that was removed properly has left its
      # replicas to others.
      - alert: ConclaveNodeGone
        expr: >-
          count by (namespace, job) (up{job=~".*conclave.*"})
          < max_over_time(count by (namespace, job) (up{job=~".*conclave.*"})[1d:1m])
          and on (namespace, job)
          (count by (namespace, job, shard) (conclave_shard_applied_index) < 3 or conclave_survives_nodes == 0)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "a node of {{ $labels.job }} has vanished from the targets, and shards lack a replica"
          description: >-
            `conclave cluster status` names the node. In Kubernetes, look for a pod that is pending or evicted. If `replicas` was
            lowered before the node was removed, raise it again.

      - alert: ConclaveSingleFailureDomain
        expr: min by (namespace, job) (conclave_survives_zone) == 0 or min by (namespace, job) (conclave_survives_machine) == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the loss of one zone or one machine would stop rooms of {{ $labels.job }}"
          description: >-
            `conclave cluster status` names it. Spread the nodes over three zones, and give each a machine of its own; see
            docs/operations/zones.md. A trial on one machine does not need this alert.

      - alert: ConclaveClusterGone
        expr: >-
          count by (namespace, job) (last_over_time(up{job=~".*conclave.*", job!~".*forwarder"}[1d]))
          unless count by (namespace, job) (up{job=~".*conclave.*"})
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "all nodes of {{ $labels.job }} have vanished from the targets"
          description: >-
            Check the pods, their volumes and the scrape configuration. If you have deleted the cluster on purpose, silence this
            alert for a day.

      # In a rolling update, a node waits only until the previous one has caught up.
      - alert: ConclaveStopWaits
        expr: conclave_alarm{alarm="stop_waits"} == 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has waited for ten minutes until it is safe to stop"
          description: >-
            `conclave cluster status` says what it waits for. Mend that before the pod's grace period ends: Kubernetes then stops
            the node, safe or not.

      - alert: ConclaveDeliverySlow
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(conclave_delivery_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "p99 delivery latency is {{ $value | humanizeDuration }}"
          description: >-
            Compare the clocks of the nodes first, because two clocks measure this latency. Then check CPU usage and
            commit latency: if commits are slow too, the cause is the disks or the network between the nodes.

      - alert: ConclaveOutboxStuck
        expr: max by (namespace, job) (conclave_outbox_age_seconds) > 30
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "direct messages have waited for {{ $value | humanizeDuration }}"
          description: >-
            They are stored, but the shard of their receivers does not take them. `conclave cluster status` shows which shard has no home.

      - alert: ConclaveDiskFull
        expr: >-
          conclave_disk_free_bytes / conclave_disk_size_bytes < 0.15
          or conclave_disk_free_bytes < 1.5 * conclave_disk_reserve_bytes
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space"
          description: >-
            Below the reserve, rooms refuse messages. `conclave disk` shows what uses the disk. Enlarge the volume, destroy rooms,
            or lower `archive_bytes_max` or `archive_days`. Delete nothing in the data directory.

      - alert: ConclaveSeveralClusters
        expr: >-
          count by (namespace, job) (count by (namespace, job, cluster) (last_over_time(conclave_build_info{cluster!=""}[1h]))) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the nodes of {{ $labels.job }} belong to {{ $value }} clusters, or created a new one within the last hour"
          description: >-
            Unless you created a new cluster on purpose, the nodes have lost their data directories. Stop them, look for the old
            volumes, and restore a backup if they are gone. The setting `cluster` keeps nodes from creating another one.

      - alert: ConclaveFewReplicas
        expr: >-
          count by (namespace, job, shard) (conclave_shard_applied_index) < 3
          or count by (namespace, job, shard) (conclave_shard_applied_index)
          < on (namespace, job) group_left max by (namespace, job) (conclave_replicas_wanted)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "shard {{ $labels.shard }} has only {{ $value }} reachable replicas"
          description: >-
            The cluster creates new replicas automatically as long as it has three nodes. Start those that are down, or add one. A
            cluster of one or two nodes on purpose does not need this alert.

      - alert: ConclaveReplicaBehind
        expr: >-
          max by (namespace, job, shard) (conclave_shard_committed_index)
          - on (namespace, job, shard) group_right () conclave_shard_applied_index > 10000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind in shard {{ $labels.shard }}"
          description: >-
            Do not stop another node now: check with `conclave cluster can-stop NODE`. If the lag does not fall, the node's disk or
            its network is too slow.

      # It compares minima, because each new upload makes the gauge rise and fall.
      - alert: ConclaveRefillStuck
        expr: >-
          min_over_time(conclave_missing_bytes[10m]) >= min_over_time(conclave_missing_bytes[10m] offset 10m)
          and min_over_time(conclave_missing_bytes[20m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value | humanize }}B of archives and files, and makes no progress"
          description: >-
            Do not stop or replace another node now. `conclave cluster status` shows what is missing. Check the node's free space
            and its log, and start the nodes that are down.

      - alert: ConclaveCommitSlow
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(conclave_commit_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "p99 commit latency is {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          description: >-
            Each commit is synced to the disks of a majority. Look for other programs that use these disks, and measure the
            network between the nodes.

      - alert: ConclaveHomesRestless
        expr: avg by (namespace, job) (changes(conclave_shard_epoch[15m])) > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "each home has moved {{ $value }} times in 15 minutes, on average; an upgrade of all nodes moves it twice"
          description: >-
            `conclave cluster events` says why each of them moved. Nodes that time out repeatedly have too little
            CPU or an unreliable network.

      - alert: ConclaveRefusesWork
        expr: sum by (namespace, job, why) (rate(conclave_refused_total{why!="banned"}[5m])) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} stanzas a second are refused: {{ $labels.why }}"
          description: >-
            no_home: a home did not answer in time, see the other alerts. full: `rooms_max`, `occupants_per_room_max` or
            `sessions_per_account_max` is reached. pace: a room gets more than `room_messages_per_second`. size: stanzas are
            larger than `groupchat_bytes_max`. crowded: receivers do not read fast enough.

      - alert: ConclaveTurnsClientsAway
        expr: sum by (namespace, job, instance, why) (rate(conclave_turned_away_total[5m])) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} rejects {{ $value }} connections a second: {{ $labels.why }}"
          description: >-
            connections_max and connections_per_address_max: the setting of that name is reached, and the log names an address. A
            load balancer has to send the PROXY protocol, and `proxy_protocol_from` has to name it. tls: clients refuse the
            certificate, or offer only old versions. too_slow: clients connect and do not log in. open_files: raise the
            open file limit.

      - alert: ConclaveLoginsFail
        expr: sum by (namespace, job) (rate(conclave_login_failures_total[15m])) * 60 > 10
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} logins fail per minute"
          description: >-
            Somebody guesses passwords, or a client retries an old one. The event `login_failed` names addresses and accounts.

      # The longest wait after a single fault is ten minutes.
      - alert: ConclaveNodeUnsteady
        expr: max by (namespace, job) (conclave_peers_held_down) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "a node keeps losing its links or its disk, and gets no homes"
          description: >-
            `conclave cluster status` names the node. Check its network, its CPU and its volume.

      - alert: ConclaveAlarm
        expr: conclave_alarm{alarm!~"stop_waits|backup_incomplete|archive_limit_near|erasure_pending|ban_list_stale|.*_failing"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has raised the alarm {{ $labels.alarm }}"
          description: >-
            `conclave cluster status` says what is wrong, and what to do.

      - alert: ConclaveDependencyDown
        expr: conclave_alarm{alarm=~".*_failing",alarm!="push_failing"} == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "something that {{ $labels.instance }} depends on does not work: {{ $labels.alarm }}"
          description: >-
            `conclave cluster status` gives the cause. The alarm ends by itself when the node's probe succeeds again.

      # A stranger runs the list, so this must not page.
      - alert: ConclaveBanListStale
        expr: max by (namespace, job) (conclave_alarm{alarm="ban_list_stale"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "a shared ban list is not kept up to date"
          description: >-
            `conclave cluster status` names the list and the cause. The known entries stay in force.

      # Users choose their push services, so this must not page.
      - alert: ConclavePushFails
        expr: max by (namespace, job) (conclave_alarm{alarm="push_failing"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "a push service takes no pushes, so phones are not woken"
          description: >-
            `conclave cluster status` names the service. Check federation and the certificate, or the component.

      # Some push services and some domains of other servers are always broken.
      - alert: ConclaveDependencyErrors
        expr: sum by (namespace, job, dependency) (rate(conclave_dependency_failures_total{dependency!~"push|dns"}[10m])) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "requests keep failing: {{ $labels.dependency }}"
          description: >-
            Without an alarm, only some requests fail. The events `file_failed`, `login_source_unavailable` and `stream_failed`
            have the causes.

      - alert: ConclaveMessagesUnchecked
        expr: sum by (namespace, job) (increase(conclave_verdicts_waived_total[10m])) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "guarded messages have passed without the backend's verdict"
          description: >-
            The backend has failed, and the setting `backend_unreachable` allows this. Review the messages of that time.

      - alert: ConclaveCertificateExpires
        expr: >-
          min by (namespace, job) (conclave_certificate_expiry_timestamp_seconds - time()
            < conclave_certificate_warning_seconds)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the certificate that clients see expires in {{ $value | humanizeDuration }}"
          description: >-
            Renew it, and put it where the setting `certificate` says. Nodes reload it automatically; `conclave reload` says at
            once whether it can be used.

      - alert: ConclaveBackupOld
        expr: time() - max by (namespace, job) (conclave_backup_timestamp_seconds) > 26 * 3600
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the cluster has had no backup for over 26 hours"
          description: >-
            Set up a timer or a job that runs `conclave backup create`, or look why it fails.

      - alert: ConclaveDataUnverified
        expr: time() - (conclave_verified_timestamp_seconds > 0) > 21 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has data that has not been verified for three weeks"
          description: >-
            Run `conclave cluster verify`. It names what the node cannot read, compare or repair.

      - alert: ConclaveDataNeverVerified
        expr: conclave_verified_timestamp_seconds == 0 and on (namespace, job, instance) conclave_shard_applied_index{shard!="meta"}
        for: 14d
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has a replica whose first scrub has not ended in two weeks"
          description: >-
            Run `conclave cluster verify`. It names what the node cannot read, compare or repair.

      - alert: ConclaveBackupIncomplete
        expr: max by (namespace, job) (conclave_alarm{alarm="backup_incomplete"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the last backup lacks the uploaded files, because they did not fit"
          description: >-
            `conclave cluster status` says how much space it needs. Enlarge the backups' volume or keep fewer of them, and back up
            again.

      - alert: ConclaveArchiveLimitNear
        expr: max by (namespace, job) (conclave_alarm{alarm="archive_limit_near"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the archives are near `archive_bytes_max`, above which the oldest messages are deleted"
          description: >-
            `conclave cluster status` names the largest archives. Stop the flood, raise the limit, or use `archive_days`.

      - alert: ConclaveErasurePending
        expr: max by (namespace, job) (conclave_alarm{alarm="erasure_pending"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "a lowered limit or a jump of the clock is about to erase messages or files"
          description: >-
            `conclave trash list` shows how much, and when. `conclave trash undo` sets the limit back, and `conclave trash erase`
            confirms it.

      - alert: ConclaveUpgradeUnfinished
        expr: max by (namespace, job) (conclave_feature_level_possible) > max by (namespace, job) (conclave_feature_level)
        for: 7d
        labels: {severity: ticket}
        annotations:
          summary: "all nodes have run a newer version for a week, but the feature level has not been raised"
          description: >-
            `conclave cluster upgrade` enables the new features. After that, nodes cannot be downgraded.

      - alert: ConclaveForwarderDown
        expr: >-
          count by (namespace, job) (last_over_time(up{job=~".*conclave.*forwarder"}[1d]))
          unless count by (namespace, job) (up{job=~".*conclave.*forwarder"} == 1)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} is down or has vanished from the targets, so no webhooks are sent"
          description: >-
            Read its log, and start it. The events wait in the cluster. Kubernetes does not replace the pod while its machine is
            unreachable; see docs/operations/kubernetes.md.

      - alert: ConclaveForwarderStuck
        expr: time() - conclave_forwarder_progress_timestamp_seconds > 300
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has made no progress for {{ $value | humanizeDuration }}"
          description: >-
            Its log names the cause. Repair the receiver, or renew the token. If the receiver refuses only one event, you can
            set that aside; see docs/applications/backend-api.md.

      # In a backlog, a page from a quiet shard can still have only new events.
      - alert: ConclaveForwarderBehind
        expr: max_over_time(conclave_forwarder_lag_seconds[5m]) > 300
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "the webhooks of {{ $labels.job }} are {{ $value | humanizeDuration }} late"
          description: >-
            Unless the lag falls, make the receiver faster, or choose fewer types with the setting `events`.

      - alert: ConclaveForwarderTruncates
        expr: increase(conclave_forwarder_truncated_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the receiver of {{ $labels.job }} got events without their large fields, because it answered 413"
          description: >-
            Raise the receiver's size limit. The lines `event_truncated` in the forwarder's log name the events.
