//! Each bug with its proofs.

use super::{Planted, Proof};
use crate::arena::faults::Class;
use crate::traffic::Profile;
use crate::traffic::Profile::{Chat, Moderation, Nicks, Rooms, Whispers};

/// All of them, by name.
pub const PLANTED: &[Planted] = &[
    Planted {
        name: "acknowledge-before-commit",
        what: "The home treats its proposals as committed.",
        proofs: &[simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 3, "I21"), judged(Chat, 9, "I3")],
    },
    Planted {
        name: "acknowledged-unkept",
        what: "A client is told that its stanza is handled before the standby has it.",
        proofs: &[
            simulated("sessions_survive_the_crash_of_their_node", 6, "I17"),
            Proof::Test { promise: "I17", command: "--lib bugs_of_the_journal" },
        ],
    },
    Planted {
        name: "allowed-after-timeout",
        what: "A guarded request passes when the wait for its verdict times out.",
        proofs: &[
            simulated("a_backend_reads_and_guards_while_everything_goes_wrong", 0, "I36"),
            Proof::Test { promise: "I36", command: "--test quick a_timeout_refuses" },
            Proof::Backend { class: Class::KillHome, promise: "I36" },
        ],
    },
    Planted {
        name: "ban-unseen",
        what: "Only the home applies bans, so the next home does not know them.",
        proofs: &[
            simulated("whoever_is_banned_says_nothing_and_hears_nothing_from_then_on", 0, "I21"),
            judged(Moderation, 3, "I10"),
        ],
    },
    Planted {
        name: "banned-author-relayed",
        what: "The gateway passes what a remote room relays for a banned address.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "banned-receiver-served",
        what: "The gateway sends stanzas to a banned address.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "banned-request-shown",
        what: "Each login gets the stored request of a banned address.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "banned-seat-kept",
        what: "A banned address keeps its seats.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "banned-sender-passes",
        what: "The gateway passes the stanzas of a sender under a sanction.",
        proofs: &[Proof::Test { promise: "I39", command: "--test quick the_gateway_stops_a_sender" }],
    },
    Planted {
        name: "barrier-off",
        what: "The home answers without a proof that it still is the home.",
        proofs: &[simulated("a_deposed_home_answers_nothing", 0, "I16")],
    },
    Planted {
        name: "blocked-occupant-heard",
        what: "An edge delivers what a blocked occupant sends to one session.",
        proofs: &[simulated("a_blocked_user_gets_through_no_room", 0, "I29")],
    },
    Planted {
        name: "blocked-occupant-replayed",
        what: "A session that moves catches up on the private messages of a blocked occupant.",
        proofs: &[simulated("a_blocked_user_gets_through_no_room", 1, "I29")],
    },
    Planted {
        name: "blocklist-ignored",
        what: "The receiver's home delivers and archives the stanzas of a blocked sender.",
        proofs: &[Proof::Test { promise: "I29", command: "--test quick a_blocked_sender" }],
    },
    Planted {
        name: "bookmarks-shared",
        what: "The node of the bookmarks is configured like any other, so contacts can read it.",
        proofs: &[Proof::Test { promise: "I29", command: "--test quick bookmarks_stay_private" }],
    },
    Planted {
        name: "capacity-ignored",
        what: "The planner takes the space of every node for unlimited.",
        proofs: &[Proof::Operator { seed: 79 }],
    },
    Planted {
        name: "carbons-forgotten",
        what: "A session that moves to another node or incarnation loses its carbons.",
        proofs: &[
            simulated("contacts_talk_while_homes_change", 0, "I26"),
            Proof::Test { promise: "I26", command: "--test quick carbons_survive" },
        ],
    },
    Planted {
        name: "checkpoint-ahead",
        what: "A checkpoint does not wait until the archive is on disk.",
        proofs: &[Proof::Test { promise: "I8", command: "--test slow the_archive_is_on_disk" }],
    },
    Planted {
        name: "cleared-early",
        what: "A home frees a deleted account's name while envelopes to it are under way.",
        proofs: &[Proof::Test { promise: "I29", command: "--test quick a_late_envelope" }],
    },
    Planted {
        name: "contacts-inherited",
        what: "The contacts of a deleted account keep their subscriptions with its name.",
        proofs: &[Proof::Test { promise: "I29", command: "--test quick inherits_nothing" }],
    },
    Planted {
        name: "copies-evict",
        what: "A node has no ceiling, so restores, fetches and new replicas evict.",
        proofs: &[Proof::Operator { seed: 46 }],
    },
    Planted {
        name: "damaged-copies-ignored",
        what: "A repair takes nothing from a peer's damaged segment, and replicas never compare their archives.",
        proofs: &[Proof::Test { promise: "I21", command: "--lib ignoring_damaged_copies" }],
    },
    Planted {
        name: "deaf-after-move",
        what: "The edges learn of a resumed session only after its seats have moved.",
        proofs: &[
            simulated("clients_resume_at_any_node_while_homes_change", 0, "I17"),
            Proof::Test { promise: "I17", command: "--test slow moves_while" },
        ],
    },
    Planted {
        name: "deleted-account-returns",
        what: "A login creates a deleted account again.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::deleted_account_returns" }],
    },
    Planted {
        name: "detach-endless",
        what: "The grace period of a detached session never ends.",
        proofs: &[
            simulated("an_edge_dies_and_its_occupants_leave_once_or_come_back_unseen", 0, "I13"),
            judged(Rooms, 13, "I14"),
            run("rooms", &["kill_all"], 1, &["I14"]),
        ],
    },
    Planted {
        name: "direct-retraction-unwiped",
        what: "A retracted direct message stays in both archives, and is still delivered.",
        proofs: &[Proof::Test { promise: "I34", command: "--test quick a_retraction_wipes_both_archives" }],
    },
    Planted {
        name: "disabled-entry-stays",
        what: "A disabled entry counts like any other.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::disabled_entry_stays" }],
    },
    Planted {
        name: "duplicate-check-off",
        what: "A retried request is decided again, although it is in the log.",
        proofs: &[simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 4, "I4"), judged(Whispers, 0, "I4")],
    },
    Planted {
        name: "empty-password-binds",
        what: "An empty password goes to the directory, which takes it for an anonymous bind.",
        proofs: &[Proof::Test { promise: "no login without a password", command: "--lib an_empty_password" }],
    },
    Planted {
        name: "ended-archive-read",
        what: "The home sends a page of an archive although the room was destroyed during the read.",
        proofs: &[simulated("jobs_fail_while_rooms_are_destroyed", 0, "I24")],
    },
    Planted {
        name: "epoch-check-off",
        what: "An entry that was decided in a former epoch counts.",
        proofs: &[simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 108, "I4"), judged(Whispers, 25, "I4")],
    },
    Planted {
        name: "eviction-unrecorded",
        what: "An eviction leaves no row in the audit trail.",
        proofs: &[Proof::Test { promise: "no eviction in silence", command: "--test slow a_flood_raises_an_alarm" }],
    },
    Planted {
        name: "evicts-at-once",
        what: "A lowered `archive_bytes_max` evicts at once.",
        proofs: &[Proof::Test { promise: "I38", command: "--test slow a_lowered_size_evicts" }],
    },
    Planted {
        name: "expire-stale",
        what: "The end of a grace period removes a session that has come back meanwhile.",
        proofs: &[simulated("a_node_that_is_taken_for_dead_by_mistake_goes_on_without_a_gap", 0, "I15"), judged(Nicks, 7, "I15")],
    },
    Planted {
        name: "fast-invalidation-lost",
        what: "A FAST token stays valid after its client has invalidated it.",
        proofs: &[Proof::Test { promise: "I32", command: "--test quick an_invalidated_token" }],
    },
    Planted {
        name: "fast-salt-ignored",
        what: "FAST tokens outlive a password change.",
        proofs: &[Proof::Test { promise: "I32", command: "--test quick a_token_holds_only" }],
    },
    Planted {
        name: "file-runs-as-page",
        what: "A file is shown inline with any type that its uploader gave.",
        proofs: &[Proof::Test { promise: "no upload runs as a page", command: "--test quick no_upload_is_presented" }],
    },
    Planted {
        name: "file-swept-early",
        what: "A lagging replica deletes the files whose slots it has yet to apply.",
        proofs: &[Proof::Test { promise: "I30", command: "--test quick a_lagging_replica_keeps" }],
    },
    Planted {
        name: "file-uncopied",
        what: "An uploaded file stays only on the node that took it.",
        proofs: &[Proof::Test { promise: "I30", command: "--test slow a_file_survives_its_node_only" }],
    },
    Planted {
        name: "first-server-decides",
        what: "A round believes the first server, even if that is empty.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::first_server_decides" }],
    },
    Planted {
        name: "floor-ahead",
        what: "A shard is told to forget requests that a client may send again at another node.",
        proofs: &[
            simulated("a_resumed_stream_has_no_gap_whatever_goes_wrong", 28, "I17"),
            Proof::Test { promise: "I17", command: "--lib bugs_of_the_journal" },
        ],
    },
    Planted {
        name: "forged-id-kept",
        what: "A sender's stanza id in the name of the receiver's archive is passed on.",
        proofs: &[Proof::Test { promise: "I26", command: "--test quick forged_elements" }],
    },
    Planted {
        name: "former-node-heard",
        what: "A home takes requests from a node that no longer has their session.",
        proofs: &[Proof::Test { promise: "I17", command: "--test slow is_not_ended" }],
    },
    Planted {
        name: "frame-doubled",
        what: "An edge delivers the messages of every seventh frame twice.",
        proofs: &[Proof::Test { promise: "I2", command: "--test slow planted::drills::" }],
    },
    Planted {
        name: "frame-dropped",
        what: "An edge loses every 97th frame, and treats it as delivered.",
        proofs: &[
            simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 0, "I2"),
            judged(Chat, 1, "I2"),
            Proof::Test { promise: "I2", command: "--test slow planted::drills::" },
        ],
    },
    Planted {
        name: "gap-pull-off",
        what: "An edge is told that it has missed frames for good, though other replicas have them.",
        proofs: &[simulated("what_a_new_home_lacks_comes_from_another_replica", 0, "I2")],
    },
    Planted {
        name: "gap-unreported",
        what: "The feed skips lost events without a notice.",
        proofs: &[
            simulated("a_backend_reads_and_guards_while_everything_goes_wrong", 0, "I35"),
            Proof::Test { promise: "I35", command: "--test quick lost_events_are_reported" },
            Proof::Backend { class: Class::DiskFills, promise: "I35" },
        ],
    },
    Planted {
        name: "ghost-sweep-off",
        what: "Sessions of nodes that died are not detached.",
        proofs: &[simulated("an_edge_dies_and_its_occupants_leave_once_or_come_back_unseen", 0, "I13"), judged(Rooms, 13, "I14")],
    },
    Planted {
        name: "goes-unscrubbed",
        what: "A replica goes although those that stay have not read their copies.",
        proofs: &[Proof::Operator { seed: 2561 }],
    },
    Planted {
        name: "heard-ignored",
        what: "A home takes an envelope again, although its number is in the log.",
        proofs: &[
            simulated("contacts_talk_while_homes_change", 0, "I25"),
            Proof::Test { promise: "I25", command: "--test quick a_crash_of_the_senders_home" },
        ],
    },
    Planted {
        name: "heard-unlogged",
        what: "A home confirms envelopes before their entries are committed.",
        proofs: &[Proof::Test { promise: "I25", command: "--test quick a_crash_of_the_receivers_home" }],
    },
    Planted {
        name: "heir-unkept",
        what: "After a drain, the journal of the target node lacks the migrated sessions.",
        proofs: &[
            simulated("sessions_survive_a_stop_and_the_crash_of_the_target", 0, "I17"),
            Proof::Test { promise: "I17", command: "--test slow survives_a_drain" },
        ],
    },
    Planted {
        name: "held-unkept",
        what: "The journal lacks the presences that are held back for a client that sleeps.",
        proofs: &[
            simulated("sessions_survive_the_crash_of_their_node", 2, "I17"),
            Proof::Test { promise: "I17", command: "--test slow survives_a_kill" },
        ],
    },
    Planted {
        name: "hidden-files-ended",
        what: "The home ends a file as soon as it is hidden.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_hidden_file_waits" }],
    },
    Planted {
        name: "hidden-history-trimmed",
        what: "The home trims the history of a room as soon as it is hidden.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_hidden_history_waits" }],
    },
    Planted {
        name: "hidden-segments-deleted",
        what: "A node deletes segments as soon as their messages are hidden.",
        proofs: &[Proof::Test { promise: "I38", command: "--test slow an_early_deletion" }],
    },
    Planted {
        name: "home-clung-to",
        what: "An edge whose stream to the home ends does not look for the next home.",
        proofs: &[simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 1, "I2")],
    },
    Planted {
        name: "import-lifts-ban",
        what: "A repeated import lifts a ban.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::import_lifts_ban" }],
    },
    Planted {
        name: "import-unbound",
        what: "An imported LDAP account belongs to whoever logs in first.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::import_unbound" }],
    },
    Planted {
        name: "incarnation-ignored",
        what: "A restarted node is treated as if it had never crashed.",
        proofs: &[
            simulated("a_node_that_is_taken_for_dead_by_mistake_goes_on_without_a_gap", 77, "I15"),
            judged(Rooms, 178, "I14"),
        ],
    },
    Planted {
        name: "incomplete-backup-kept",
        what: "A backup counts as whole although it lacks messages.",
        proofs: &[Proof::Test { promise: "I38", command: "--test slow a_backup_without_the_messages" }],
    },
    Planted {
        name: "invitation-stays",
        what: "A used invitation stays open, and creates further accounts.",
        proofs: &[Proof::Test { promise: "I32", command: "--test quick one_invitation_creates" }],
    },
    Planted {
        name: "judged-by-committed",
        what: "Rules see only committed entries, not those in flight.",
        proofs: &[simulated("of_two_that_want_a_nick_one_gets_it", 4, "I11"), judged(Nicks, 3, "I11")],
    },
    Planted {
        name: "jump-erases-at-once",
        what: "What a jump of a clock makes expire is erased at once.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_wrong_clock_erases" }],
    },
    Planted {
        name: "kept-archive-erased",
        what: "The end of a tombstone erases the archive that it kept.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_kept_archive_waits" }],
    },
    Planted {
        name: "last-copy-given-up",
        what: "A new node at the address of a stopped one removes it, although it may have the last copy.",
        proofs: &[Proof::Test { promise: "I38", command: "--test slow without_its_volume" }],
    },
    Planted {
        name: "late-erasure-hits",
        what: "The erasure of an account that was undone hits its next deletion.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_late_erasure_hits_no_account" }],
    },
    Planted {
        name: "lease-from-answer",
        what: "The gateway's lease counts from the home's answer, however late that comes.",
        proofs: &[simulated("two_gateways_never_write_at_once", 2, "one gateway")],
    },
    Planted {
        name: "limit-erases-at-once",
        what: "A lowered limit erases at once.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_mistyped_limit" }],
    },
    Planted {
        name: "local-beside-directory",
        what: "A command gives a name of the directory to a local account.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::local_beside_directory" }],
    },
    Planted {
        name: "log-age-reset",
        what: "The entries of the log count as new after each start.",
        proofs: &[Proof::Test { promise: "no erased text in the log", command: "--test slow the_log_of_a_node_that_restarts" }],
    },
    Planted {
        name: "message-skipped",
        what: "One archived message in eight reaches no session, and the sessions go on.",
        proofs: &[Proof::Test { promise: "I26", command: "--test quick a_crowded_session_gets" }],
    },
    Planted {
        name: "missed-frames-skipped",
        what: "A replica assumes that a subscribing edge has all frames.",
        proofs: &[simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 0, "I2")],
    },
    Planted {
        name: "new-before-old",
        what: "A resumed session gets new stanzas out of their order.",
        proofs: &[
            simulated("clients_resume_at_any_node_while_homes_change", 0, "I17"),
            Proof::Test { promise: "I17", command: "--lib bugs_of_the_journal" },
        ],
    },
    Planted {
        name: "numbers-reused",
        what: "A restored shard uses envelope numbers that its receiver has heard already.",
        proofs: &[Proof::Test { promise: "I25", command: "--test quick a_restored_shard" }],
    },
    Planted {
        name: "offline-overtaken",
        what: "A session gets new messages while it still fetches its offline messages.",
        proofs: &[Proof::Test { promise: "I25", command: "--test quick offline_messages_arrive" }],
    },
    Planted {
        name: "old-login-accepted",
        what: "A login from before a new password still binds and changes its account.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "old-login-grants",
        what: "A login from before a new password still gets upload slots and pushes.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "old-login-issues-tokens",
        what: "A login from before a new password still issues invite tokens.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "old-login-pushed",
        what: "A registration from before a new password still gets pushes.",
        proofs: &[Proof::Test { promise: "I39", command: "--test quick a_new_password_ends_pushes" }],
    },
    Planted {
        name: "old-settings-logged",
        what: "A new home whose replica of meta lags logs old settings for the backend.",
        proofs: &[
            simulated("a_backend_reads_and_guards_while_everything_goes_wrong", 0, "I35"),
            Proof::Test { promise: "I35", command: "--test quick a_new_home_whose_meta_lags" },
        ],
    },
    Planted {
        name: "old-slot-accepted",
        what: "An upload slot outlives a lockout.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "old-teams-followed",
        what: "A new home whose replica of meta lags follows the old groups.",
        proofs: &[simulated("groups_survive_failovers_old_meta_and_restores", 0, "I37")],
    },
    Planted {
        name: "other-device-replaced",
        what: "A joining device takes over the detached seat of another device of its user.",
        proofs: &[simulated("a_second_device_that_joins_during_a_fault_costs_the_first_no_seat", 0, "I15")],
    },
    Planted {
        name: "page-torn",
        what: "Queries do not wait for room in the queue, and a crowded session is refused the messages of a page one by one.",
        proofs: &[
            Proof::Test { promise: "I24", command: "--test quick a_crowded_session_gets" },
            run("busy_readers", &["client_resets"], 1, &["I24"]),
        ],
    },
    Planted {
        name: "parked-phones-get-no-push",
        what: "The home ignores a node that asks for a push to a sleeping session.",
        proofs: &[Proof::Test { promise: "I31", command: "--test quick pushes_pause_and" }],
    },
    Planted {
        name: "phones-die-with-their-node",
        what: "The standby does not take over the sessions with push of a dead node.",
        proofs: &[run("phones", &["kill_home"], 1, &["I31"])],
    },
    Planted {
        name: "probe-overtaken",
        what: "The answer to a probe says \"available\" after the occupant has left.",
        proofs: &[Proof::Test { promise: "I14", command: "--test quick a_probe" }],
    },
    Planted {
        name: "pulse-trusted",
        what: "Leaders and followers trust a pulse a hundred times too long.",
        proofs: &[
            Proof::Test { promise: "I18", command: "--lib a_pulse_that_is_trusted" },
            run("chat", &["isolate_home"], 1, &["I20"]),
        ],
    },
    Planted {
        name: "push-skipped",
        what: "One push of a roster or blocklist in four is not sent.",
        proofs: &[Proof::Test { promise: "I28", command: "--test quick random_traffic_finds" }],
    },
    Planted {
        name: "refusal-overtakes",
        what: "Answers and refusals do not wait for what was proposed before them.",
        proofs: &[simulated("answers_come_in_the_order_of_what_was_asked", 0, "I1"), judged(Nicks, 0, "I1")],
    },
    Planted {
        name: "repeats-forgotten",
        what: "A busy shard forgets a request before its client may retry it at another node.",
        proofs: &[Proof::Test { promise: "I17", command: "--test slow repeats_forgotten" }],
    },
    Planted {
        name: "restore-reuses-indexes",
        what: "After a restore, new messages get the log indexes of undone ones.",
        proofs: &[Proof::Operator { seed: 68 }],
    },
    Planted {
        name: "result-stale",
        what: "The result of a query is made before its barrier, so it can follow a newer push.",
        proofs: &[Proof::Test { promise: "I28", command: "--test quick a_result_is_never_older" }],
    },
    Planted {
        name: "retracted-file-served",
        what: "The file of a retracted message is still served.",
        proofs: &[Proof::Test { promise: "I34", command: "--test quick a_file_follows_the_last_message" }],
    },
    Planted {
        name: "retraction-unwiped",
        what: "The archive goes on showing what was retracted.",
        proofs: &[judged(Chat, 0, "I8")],
    },
    Planted {
        name: "ring-too-short",
        what: "Replicas keep four frames, and do not say that the others are gone.",
        proofs: &[simulated("an_edge_that_missed_frames_for_good_is_told_so", 0, "I2"), judged(Chat, 0, "I2")],
    },
    Planted {
        name: "sanctioned-token-admits",
        what: "An invite token admits people while its creator is under a sanction.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow access::planted" }],
    },
    Planted {
        name: "scores-ignored",
        what: "A node with a low score keeps its homes, and stays ready.",
        proofs: &[Proof::Outage { class: Class::CutLink }],
    },
    Planted {
        name: "second-account-of-subject",
        what: "A person who is renamed at the source gets a second account.",
        proofs: &[Proof::Test { promise: "I39", command: "--test slow people::second_account_of_subject" }],
    },
    Planted {
        name: "shown-lines-erased",
        what: "A room erases what its limits once hid, although they have been raised since.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick what_a_raised_limit_shows_again" }],
    },
    Planted {
        name: "sleepers-forgotten",
        what: "A busy shard forgets the requests of a session that is parked for hours after a move.",
        proofs: &[Proof::Test { promise: "I17", command: "--test quick a_message_that_a_phone_resends" }],
    },
    Planted {
        name: "snapshot-without-occupancy",
        what: "A snapshot has no occupants.",
        proofs: &[simulated("an_edge_that_missed_frames_for_good_is_told_so", 2, "I13"), judged(Nicks, 4, "I13")],
    },
    Planted {
        name: "snapshot-without-repeats",
        what: "A snapshot does not know which requests are in the log.",
        proofs: &[simulated("a_crowd_talks_while_the_home_changes_and_streams_break", 0, "I21")],
    },
    Planted {
        name: "sync-skipped",
        what: "The log acknowledges its writes before it has synced them.",
        proofs: &[Proof::Run {
            traffic: "chat",
            faults: &["power_loss_all"],
            seed: 4,
            promises: &["I1", "I3"],
            complaint: Some("A node must not run after losing data that it acknowledged"),
        }],
    },
    Planted {
        name: "team-takes-own-contact",
        what: "The end of a shared group also removes a contact that the user has made or edited.",
        proofs: &[simulated("groups_survive_failovers_old_meta_and_restores", 0, "I37")],
    },
    Planted {
        name: "team-takes-used-room",
        what: "A new group takes a room that has the messages of others.",
        proofs: &[Proof::Test { promise: "no right without a grant", command: "--test quick the_model_of_rights" }],
    },
    Planted {
        name: "temporary-room-erased",
        what: "The archive of a temporary room ends with its last occupant.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_temporary_room_waits" }],
    },
    Planted {
        name: "trash-keeps-rights",
        what: "A room in the trash keeps the rights of a deleted account.",
        proofs: &[Proof::Test { promise: "I39", command: "--test quick an_undone_room" }],
    },
    Planted {
        name: "trashed-archive-wiped",
        what: "The archive of a room in the trash is wiped.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick a_room_and_its_archive_wait" }],
    },
    Planted {
        name: "trashed-group-keeps-member",
        what: "A group in the trash keeps an erased member, so its undo admits the next holder of that name.",
        proofs: &[Proof::Test { promise: "I37", command: "--test quick a_team_returns_from_the_trash" }],
    },
    Planted {
        name: "unavailable-unsent",
        what: "Contacts are not told when a session ends without an unavailable presence.",
        proofs: &[Proof::Test { promise: "I27", command: "--test quick a_dead_nodes_sessions" }],
    },
    Planted {
        name: "undelivered-expires",
        what: "An undelivered direct message expires with the archive.",
        proofs: &[Proof::Test { promise: "I34", command: "--test quick an_undelivered_message_outlasts" }],
    },
    Planted {
        name: "unfit-files-uncounted",
        what: "A backup counts as whole although the uploaded files did not fit.",
        proofs: &[Proof::Test { promise: "I38", command: "--test slow a_backup_whose_files_do_not_fit" }],
    },
    Planted {
        name: "unread-counts-as-taken",
        what: "A client that acknowledges one message counts as having taken all in its queue.",
        proofs: &[simulated("direct_messages_are_taken_or_go_back", 0, "I34")],
    },
    Planted {
        name: "untaken-after-resume",
        what: "A message that a resumed session has received is also treated as undelivered.",
        proofs: &[Proof::Test { promise: "I17", command: "--test quick one_way" }],
    },
    Planted {
        name: "untaken-forgotten",
        what: "A message that an ended session did not take is not delivered again.",
        proofs: &[Proof::Test { promise: "I26", command: "--test quick an_untaken_message" }],
    },
    Planted {
        name: "upgrade-without-trash",
        what: "A cluster from before the trash has none after its upgrade.",
        proofs: &[Proof::Test { promise: "I38", command: "--test quick an_upgrade_opens_the_trash" }],
    },
    Planted {
        name: "viewer-owns-room",
        what: "Any yes of the backend lets a join create the room, and own it.",
        proofs: &[Proof::Test { promise: "no right without a grant", command: "--test quick the_model_of_rights" }],
    },
    Planted {
        name: "visitor-gains-voice",
        what: "The backend's visitors get voice when the room stops being moderated.",
        proofs: &[Proof::Test { promise: "no right without a grant", command: "--test quick the_model_of_rights" }],
    },
    Planted {
        name: "voters-unproven",
        what: "Neither a leader nor a command tests the disks of the voters that remain.",
        proofs: &[Proof::Test { promise: "I33", command: "--lib a_change_to_unproven_voters" }, Proof::Operator { seed: 1308 }],
    },
    Planted {
        name: "whisper-astray",
        what: "A private message goes to the occupant next to its receiver.",
        proofs: &[simulated("a_private_message_reaches_its_occupant_alone", 0, "I19"), judged(Whispers, 0, "I19")],
    },
    Planted {
        name: "whole-by-log-alone",
        what: "A replica counts as whole although it lacks archived messages or files.",
        proofs: &[Proof::Operator { seed: 2137 }],
    },
    Planted {
        name: "written-unkept",
        what: "A stanza is written to a client before the standby has it.",
        proofs: &[
            simulated("sessions_survive_the_crash_of_their_node", 1, "I17"),
            Proof::Test { promise: "I17", command: "--lib bugs_of_the_journal" },
        ],
    },
];

const fn simulated(trial: &'static str, seed: u64, promise: &'static str) -> Proof {
    Proof::Simulated { trial, seed, promise }
}

const fn judged(profile: Profile, seed: u64, promise: &'static str) -> Proof {
    Proof::Judged { profile, seed, promise }
}

const fn run(traffic: &'static str, faults: &'static [&'static str], seed: u64, promises: &'static [&'static str]) -> Proof {
    Proof::Run { traffic, faults, seed, promises, complaint: None }
}
