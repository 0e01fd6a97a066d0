use std::time::Duration;

use conclave_raft::LogStats;
use expect_test::expect;

use super::*;

/// The lines of all metrics whose names begin with `beginning`.
fn lines(metrics: &Metrics, beginning: &str) -> String {
    metrics
        .text()
        .lines()
        .filter(|line| {
            line.trim_start_matches("# HELP ").trim_start_matches("# TYPE ").trim_start_matches("# UNIT ").starts_with(beginning)
        })
        .map(|line| format!("{line}\n"))
        .collect()
}

#[test]
fn every_metric_has_a_name_a_type_and_a_help() {
    let metrics = Metrics::new();
    metrics.register_shards(Box::new(Vec::new));
    metrics.register_log(Box::new(LogStats::default));
    let text = metrics.text();
    let said: String = text.lines().filter(|line| line.starts_with("# ")).map(|line| format!("{line}\n")).collect();
    expect![[r#"
        # HELP conclave_build The version of the program, and the cluster of this node.
        # TYPE conclave_build info
        # HELP conclave_alarm 1 while an alarm of this node is raised, otherwise 0.
        # TYPE conclave_alarm gauge
        # HELP conclave_dependency_failures Failed requests to, and failed probes of, something that this node depends on.
        # TYPE conclave_dependency_failures counter
        # HELP conclave_node_started_timestamp_seconds Start time of this node, in seconds since the Unix epoch.
        # TYPE conclave_node_started_timestamp_seconds gauge
        # UNIT conclave_node_started_timestamp_seconds seconds
        # HELP conclave_sessions Bound sessions connected to this node.
        # TYPE conclave_sessions gauge
        # HELP conclave_rooms Rooms whose home is this node.
        # TYPE conclave_rooms gauge
        # HELP conclave_occupants Occupants of the rooms whose home is this node, including detached ones.
        # TYPE conclave_occupants gauge
        # HELP conclave_gateway_streams Streams on which this node writes to the host, to components and to other servers.
        # TYPE conclave_gateway_streams gauge
        # HELP conclave_remote_sessions Remote addresses and domains that have a session at this node.
        # TYPE conclave_remote_sessions gauge
        # HELP conclave_frames_sent Frames sent to other nodes.
        # TYPE conclave_frames_sent counter
        # HELP conclave_frames_received Frames received from other nodes.
        # TYPE conclave_frames_received counter
        # HELP conclave_stanzas_in Stanzas received from the clients of this node.
        # TYPE conclave_stanzas_in counter
        # HELP conclave_deliveries Stanzas queued for the sessions of this node.
        # TYPE conclave_deliveries counter
        # HELP conclave_commits Entries that this node proposed and that were committed.
        # TYPE conclave_commits counter
        # HELP conclave_raft_rounds Batches of entries that the homes on this node submitted to Raft.
        # TYPE conclave_raft_rounds counter
        # HELP conclave_barriers Read barriers that the homes on this node began, to prove that they still lead.
        # TYPE conclave_barriers counter
        # HELP conclave_journal_batches Batches of the session journal sent to a standby.
        # TYPE conclave_journal_batches counter
        # HELP conclave_login_failures Logins with a wrong password or an unknown account.
        # TYPE conclave_login_failures counter
        # HELP conclave_remote_gap_notices Seats in remote rooms that local sessions lost because of a possible gap (status 333).
        # TYPE conclave_remote_gap_notices counter
        # HELP conclave_remote_repairs Repairs of seats in remote rooms that began after a possible gap.
        # TYPE conclave_remote_repairs counter
        # HELP conclave_remote_repairs_incomplete Repairs after which the user was told that messages may be missing.
        # TYPE conclave_remote_repairs_incomplete counter
        # HELP conclave_offline_copies Copies of messages that rooms sent to absent members at other servers.
        # TYPE conclave_offline_copies counter
        # HELP conclave_offline_copies_dropped Copies for absent members that were dropped, because too many waited.
        # TYPE conclave_offline_copies_dropped counter
        # HELP conclave_remote_ghosts Remote sessions that ended because their server no longer had them.
        # TYPE conclave_remote_ghosts counter
        # HELP conclave_remote_removals Seats that remote occupants lost with their session (status 333).
        # TYPE conclave_remote_removals counter
        # HELP conclave_messages_dropped Messages of non-contacts that were dropped, because an error would tell who is offline.
        # TYPE conclave_messages_dropped counter
        # HELP conclave_reports Valid reports of spam.
        # TYPE conclave_reports counter
        # HELP conclave_reports_skipped Reports of spam that were malformed or repeated, or missed a receiver.
        # TYPE conclave_reports_skipped counter
        # HELP conclave_verdicts_waived Guarded messages that were allowed because the backend failed.
        # TYPE conclave_verdicts_waived counter
        # HELP conclave_frame_sent_bytes Bytes of the frames sent to other nodes.
        # TYPE conclave_frame_sent_bytes counter
        # UNIT conclave_frame_sent_bytes bytes
        # HELP conclave_frame_received_bytes Bytes of the frames received from other nodes.
        # TYPE conclave_frame_received_bytes counter
        # UNIT conclave_frame_received_bytes bytes
        # HELP conclave_commit_seconds Latency from proposing an entry to applying it, at the shard's home.
        # TYPE conclave_commit_seconds histogram
        # UNIT conclave_commit_seconds seconds
        # HELP conclave_delivery_seconds Latency from an entry's timestamp, by its home's clock, until its stanzas are queued for this node's sessions.
        # TYPE conclave_delivery_seconds histogram
        # UNIT conclave_delivery_seconds seconds
        # HELP conclave_gateway_unconfirmed_age_seconds Age of the oldest stanza that this node has written to a peer, and that the peer has not confirmed.
        # TYPE conclave_gateway_unconfirmed_age_seconds gauge
        # UNIT conclave_gateway_unconfirmed_age_seconds seconds
        # HELP conclave_refused Valid stanzas refused because of a limit, a full queue or an unavailable home.
        # TYPE conclave_refused counter
        # HELP conclave_turned_away Connections closed before the client logged in.
        # TYPE conclave_turned_away counter
        # HELP conclave_sessions_ended Sessions of this node that ended.
        # TYPE conclave_sessions_ended counter
        # HELP conclave_backend_questions Questions of this node to the backend that ended.
        # TYPE conclave_backend_questions counter
        # HELP conclave_backend_seconds Latency from asking the backend until its answer or the failure.
        # TYPE conclave_backend_seconds histogram
        # UNIT conclave_backend_seconds seconds
        # HELP conclave_shard_leader The node that leads the shard; 0 if no leader is known.
        # TYPE conclave_shard_leader gauge
        # HELP conclave_shard_home 1 if this node is the shard's home, else 0.
        # TYPE conclave_shard_home gauge
        # HELP conclave_shard_epoch Index of the entry at which the shard's home began to serve.
        # TYPE conclave_shard_epoch gauge
        # HELP conclave_shard_applied_index Index of the last entry applied on this node.
        # TYPE conclave_shard_applied_index gauge
        # HELP conclave_shard_committed_index Index of the last entry that this node knows to be committed.
        # TYPE conclave_shard_committed_index gauge
        # HELP conclave_shard_rooms Rooms in this node's replica of the shard.
        # TYPE conclave_shard_rooms gauge
        # HELP conclave_shard_occupants Occupants in this node's replica of the shard, including detached ones.
        # TYPE conclave_shard_occupants gauge
        # HELP conclave_shard_trashed Rooms and files in the trash of this node's replica of the shard.
        # TYPE conclave_shard_trashed gauge
        # HELP conclave_log_disk_bytes Size of all segments of the Raft log.
        # TYPE conclave_log_disk_bytes gauge
        # UNIT conclave_log_disk_bytes bytes
        # HELP conclave_log_segments Segment files of the Raft log.
        # TYPE conclave_log_segments gauge
        # HELP conclave_log_memory_bytes Size of the Raft log entries held in memory.
        # TYPE conclave_log_memory_bytes gauge
        # UNIT conclave_log_memory_bytes bytes
        # HELP conclave_log_queue_bytes Size of the data queued for the Raft log writer.
        # TYPE conclave_log_queue_bytes gauge
        # UNIT conclave_log_queue_bytes bytes
        # HELP conclave_log_syncs Batches of the Raft log synced to disk.
        # TYPE conclave_log_syncs counter
        # HELP conclave_log_frames Frames written to the Raft log.
        # TYPE conclave_log_frames counter
        # HELP conclave_log_entries Entries written to the Raft log.
        # TYPE conclave_log_entries counter
        # HELP process_cpu_seconds Total user and system CPU time spent in seconds.
        # TYPE process_cpu_seconds counter
        # UNIT process_cpu_seconds seconds
        # HELP process_start_time_seconds Start time of the process since unix epoch in seconds.
        # TYPE process_start_time_seconds gauge
        # UNIT process_start_time_seconds seconds
        # HELP process_resident_memory_bytes Resident memory size in bytes.
        # TYPE process_resident_memory_bytes gauge
        # UNIT process_resident_memory_bytes bytes
        # HELP process_virtual_memory_bytes Virtual memory size in bytes.
        # TYPE process_virtual_memory_bytes gauge
        # UNIT process_virtual_memory_bytes bytes
        # HELP process_open_fds Number of open file descriptors.
        # TYPE process_open_fds gauge
        # HELP process_max_fds Maximum number of open file descriptors.
        # TYPE process_max_fds gauge
        # HELP process_threads Number of OS threads in the process.
        # TYPE process_threads gauge
        # EOF
    "#]].assert_eq(&said);
}

#[test]
fn what_was_counted_is_said() {
    let metrics = Metrics::new();
    metrics.sessions.inc();
    metrics.sessions.inc();
    metrics.sessions.dec();
    metrics.frames_sent.inc();
    metrics.frame_bytes_sent.inc_by(300);
    let said =
        lines(&metrics, "conclave_sessions") + &lines(&metrics, "conclave_frame_sent") + &lines(&metrics, "conclave_frames_sent");
    expect![[r##"
        # HELP conclave_sessions Bound sessions connected to this node.
        # TYPE conclave_sessions gauge
        conclave_sessions 1
        # HELP conclave_sessions_ended Sessions of this node that ended.
        # TYPE conclave_sessions_ended counter
        conclave_sessions_ended_total{why="left"} 0
        conclave_sessions_ended_total{why="lost"} 0
        conclave_sessions_ended_total{why="error"} 0
        conclave_sessions_ended_total{why="replaced"} 0
        conclave_sessions_ended_total{why="slow_reader"} 0
        conclave_sessions_ended_total{why="account_deleted"} 0
        conclave_sessions_ended_total{why="ended"} 0
        conclave_sessions_ended_total{why="stopped"} 0
        conclave_sessions_ended_total{why="moved"} 0
        # HELP conclave_frame_sent_bytes Bytes of the frames sent to other nodes.
        # TYPE conclave_frame_sent_bytes counter
        # UNIT conclave_frame_sent_bytes bytes
        conclave_frame_sent_bytes_total 300
        # HELP conclave_frames_sent Frames sent to other nodes.
        # TYPE conclave_frames_sent counter
        conclave_frames_sent_total 1
    "##]]
    .assert_eq(&said);
}

#[test]
fn durations_are_counted_up_to_and_with_their_bound() {
    let metrics = Metrics::new();
    for micros in [0, 250, 251, 1_000_000, 10_000_000, 10_000_001, 90_000_000] {
        metrics.commit_seconds.observe(Duration::from_micros(micros));
    }
    expect![[r##"
        # HELP conclave_commit_seconds Latency from proposing an entry to applying it, at the shard's home.
        # TYPE conclave_commit_seconds histogram
        # UNIT conclave_commit_seconds seconds
        conclave_commit_seconds_sum 111.000502
        conclave_commit_seconds_count 7
        conclave_commit_seconds_bucket{le="0.00025"} 2
        conclave_commit_seconds_bucket{le="0.0005"} 3
        conclave_commit_seconds_bucket{le="0.001"} 3
        conclave_commit_seconds_bucket{le="0.002"} 3
        conclave_commit_seconds_bucket{le="0.004"} 3
        conclave_commit_seconds_bucket{le="0.008"} 3
        conclave_commit_seconds_bucket{le="0.015"} 3
        conclave_commit_seconds_bucket{le="0.03"} 3
        conclave_commit_seconds_bucket{le="0.06"} 3
        conclave_commit_seconds_bucket{le="0.12"} 3
        conclave_commit_seconds_bucket{le="0.25"} 3
        conclave_commit_seconds_bucket{le="0.5"} 3
        conclave_commit_seconds_bucket{le="1.0"} 4
        conclave_commit_seconds_bucket{le="2.0"} 4
        conclave_commit_seconds_bucket{le="5.0"} 4
        conclave_commit_seconds_bucket{le="10.0"} 5
        conclave_commit_seconds_bucket{le="+Inf"} 7
    "##]]
    .assert_eq(&lines(&metrics, "conclave_commit_seconds"));
}

#[test]
fn shards_and_log_are_asked_at_every_reading() {
    let metrics = Metrics::new();
    let shard = ShardFigures {
        shard: Some(3),
        leader: Some(2),
        is_home: true,
        epoch: Some(7),
        applied: Some(90),
        committed: Some(91),
        rooms: 4,
        occupants: 12,
        trashed: 0,
    };
    let index = std::sync::atomic::AtomicU64::new(90);
    metrics.register_shards(Box::new(move || {
        let applied = Some(index.fetch_add(1, std::sync::atomic::Ordering::Relaxed));
        vec![ShardFigures { applied, ..shard }, ShardFigures { shard: Some(4), ..ShardFigures::default() }]
    }));
    assert!(lines(&metrics, "conclave_shard_applied_index").contains("conclave_shard_applied_index{shard=\"3\"} 90\n"));
    expect![[r##"
        # HELP conclave_shard_leader The node that leads the shard; 0 if no leader is known.
        # TYPE conclave_shard_leader gauge
        conclave_shard_leader{shard="3"} 2
        conclave_shard_leader{shard="4"} 0
        # HELP conclave_shard_home 1 if this node is the shard's home, else 0.
        # TYPE conclave_shard_home gauge
        conclave_shard_home{shard="3"} 1
        conclave_shard_home{shard="4"} 0
        # HELP conclave_shard_epoch Index of the entry at which the shard's home began to serve.
        # TYPE conclave_shard_epoch gauge
        conclave_shard_epoch{shard="3"} 7
        # HELP conclave_shard_applied_index Index of the last entry applied on this node.
        # TYPE conclave_shard_applied_index gauge
        conclave_shard_applied_index{shard="3"} 91
        # HELP conclave_shard_committed_index Index of the last entry that this node knows to be committed.
        # TYPE conclave_shard_committed_index gauge
        conclave_shard_committed_index{shard="3"} 91
        # HELP conclave_shard_rooms Rooms in this node's replica of the shard.
        # TYPE conclave_shard_rooms gauge
        conclave_shard_rooms{shard="3"} 4
        conclave_shard_rooms{shard="4"} 0
        # HELP conclave_shard_occupants Occupants in this node's replica of the shard, including detached ones.
        # TYPE conclave_shard_occupants gauge
        conclave_shard_occupants{shard="3"} 12
        conclave_shard_occupants{shard="4"} 0
        # HELP conclave_shard_trashed Rooms and files in the trash of this node's replica of the shard.
        # TYPE conclave_shard_trashed gauge
        conclave_shard_trashed{shard="3"} 0
        conclave_shard_trashed{shard="4"} 0
    "##]]
    .assert_eq(&lines(&metrics, "conclave_shard_"));
    metrics.register_log(Box::new(|| LogStats { disk_bytes: 4096, syncs: 17, ..LogStats::default() }));
    expect![[r#"
        # HELP conclave_log_disk_bytes Size of all segments of the Raft log.
        # TYPE conclave_log_disk_bytes gauge
        # UNIT conclave_log_disk_bytes bytes
        conclave_log_disk_bytes 4096
        # HELP conclave_log_segments Segment files of the Raft log.
        # TYPE conclave_log_segments gauge
        conclave_log_segments 0
        # HELP conclave_log_memory_bytes Size of the Raft log entries held in memory.
        # TYPE conclave_log_memory_bytes gauge
        # UNIT conclave_log_memory_bytes bytes
        conclave_log_memory_bytes 0
        # HELP conclave_log_queue_bytes Size of the data queued for the Raft log writer.
        # TYPE conclave_log_queue_bytes gauge
        # UNIT conclave_log_queue_bytes bytes
        conclave_log_queue_bytes 0
        # HELP conclave_log_syncs Batches of the Raft log synced to disk.
        # TYPE conclave_log_syncs counter
        conclave_log_syncs_total 17
        # HELP conclave_log_frames Frames written to the Raft log.
        # TYPE conclave_log_frames counter
        conclave_log_frames_total 0
        # HELP conclave_log_entries Entries written to the Raft log.
        # TYPE conclave_log_entries counter
        conclave_log_entries_total 0
    "#]]
    .assert_eq(&lines(&metrics, "conclave_log_"));
}
