//! Follows the procedures of the manual on real nodes, with the commands that its pages have.
//!
//! A cluster has five or six nodes, or `MANUAL_NODES`. The upgrade begins with the program `CONCLAVE_OLD`, if that is set.

mod accounts;
mod backups;
mod clocks;
mod content;
mod damage;
mod disk_space;
mod hung_disk;
mod membership;
mod outages;
pub mod page;
mod restarts;
mod rooms;
mod shell;
mod site;

use std::path::PathBuf;
use std::time::Instant;

use crate::common::CONCLAVE;
use page::Section;
use site::Site;

const PAGES: [&str; 15] = [
    "operations/cluster.md",
    "operations/disk-space.md",
    "operations/upgrades.md",
    "operations/backups.md",
    "operations/monitoring.md",
    "operations/recovery.md",
    "operations/complaints.md",
    "guide/accounts.md",
    "guide/rooms.md",
    "guide/spam.md",
    "reference/accounts.md",
    "reference/rooms.md",
    "reference/replicas.md",
    "reference/backups.md",
    "reference/metrics.md",
];

/// The title of a section or of a situation in recovery's table, and the function that follows it.
struct Procedure(&'static str, fn(&mut Site, &Section));

const UPGRADES: &[Procedure] = &[
    Procedure("Upgrade", restarts::upgrade),
    Procedure("Restart a node", restarts::restart),
    Procedure("Undo a drain", restarts::undrain),
];

const MEMBERSHIP: &[Procedure] = &[
    Procedure("Rotate the cluster secret", membership::rotate_secret),
    Procedure("Change the addresses of nodes", membership::change_addresses),
    Procedure("Add and remove nodes", membership::add_and_remove),
];

const OUTAGES: &[Procedure] = &[
    Procedure("One node is down; its disk is intact", outages::one_node),
    Procedure("Several nodes are down; the disks are intact", outages::two_nodes),
    Procedure("Something has failed", outages::all_nodes),
    Procedure("A damaged archive", damage::archive),
    // After the damage, because a new day closes the archive's segment, and a start checks only the open one.
    Procedure("A wrong clock", clocks::repair),
    Procedure("A disk is full", disk_space::fill),
    Procedure("Disk space", disk_space::free),
    Procedure("Compact the state", disk_space::compact),
    Procedure("A bad link or disk", hung_disk::hang),
];

const REPLACEMENTS: &[Procedure] = &[
    Procedure("An old disk", damage::old_disk),
    Procedure("The node does not start, and names a damaged file", damage::log),
    Procedure("One node has lost its disk", membership::replace_disks),
];

const BACKUPS: &[Procedure] = &[
    Procedure("Run the cluster", outages::inspect),
    Procedure("Add an account", accounts::add),
    Procedure("Invite people", accounts::invite),
    Procedure("Reset a password", accounts::reset),
    Procedure("A lost phone", accounts::lock_out),
    Procedure("Invite from a spreadsheet", accounts::invite_many),
    Procedure("Suspension", accounts::suspend),
    Procedure("Passwords and deletion", accounts::delete),
    Procedure("Add accounts from a CSV file", accounts::import),
    Procedure("Export an account", accounts::export),
    Procedure("Manage a room", rooms::create),
    Procedure("Kick, mute and ban", rooms::moderate),
    Procedure("A spam wave", rooms::clean_up),
    Procedure("Post a message", rooms::post),
    Procedure("Requests to join", rooms::answer_requests),
    Procedure("Hide the past from new members", rooms::hide_past),
    Procedure("Turn direct messages off", accounts::close_direct_messages),
    Procedure("New rooms", rooms::set_defaults),
    Procedure("Guests", rooms::admit_guests),
    Procedure("Limit a room's archive", rooms::limit),
    Procedure("Destroy a room", rooms::destroy),
    Procedure("I have made a mistake", rooms::undo),
    Procedure("Backups", backups::create),
    Procedure("Restore a backup", backups::restore),
    Procedure("Hourly backups off the site", backups::send_to_restic),
    Procedure("Restore from restic", backups::restore_from_restic),
    Procedure("Several disks are lost", backups::salvage),
];

/// What no procedure runs: the title of a section, and the beginning of its commands. An empty one stands for the whole section.
const EXCEPTIONS: &[(&str, &str)] = &[
    // "Several disks are lost" runs this.
    ("Restore a backup", "conclave audit --backup"),
    // This needs uploads: see the quick tests `files`.
    ("A spam wave", "conclave file delete "),
    // This needs a bucket: see the quick tests `bucket`.
    ("Restore with files", "conclave settings set files_s3_deletes"),
    // This opens an editor.
    ("Files in a backup", "systemctl edit "),
    // The way out is the salvage above. The test `old_disks` of `raft` brings the situation about.
    ("A node exits with `has two histories`", ""),
    // The description of a metric names this. "Upgrade" runs it.
    ("All metrics", "conclave cluster upgrade"),
    // These concern one process, whatever its cluster: see the tests `certificate` and `open_files`.
    ("Run the cluster", "conclave reload"),
    ("Alarms", "prlimit "),
    // This concerns one process and its backend: see the quick tests `backend_questions`.
    ("Dependencies", "conclave serve --check"),
    // This has no command, and needs the network of `cluster-tests`: see its test `processes::partitions`.
    ("The network is partitioned", ""),
];

/// Follows the procedures on one cluster. After each, the cluster must have all that it has ever acknowledged. Of six
/// `nodes`, one does not vote in meta.
fn follow(program: impl Into<PathBuf>, nodes: usize, procedures: &[Procedure]) {
    let mut site = Site::new(&program.into(), nodes);

    for Procedure(title, run) in procedures {
        println!("## {title}");
        let began = Instant::now();
        let section = Section::find(&PAGES, title);
        run(&mut site, &section);

        let skipped = skipped(&section);
        assert!(skipped.is_empty(), "the procedure for {title:?} does not run {skipped:?}");

        site.await_healthy();
        site.check_content();
        site.check_replicas();
        site.talk();
        println!("## {title}: {:.1?}", began.elapsed());
    }
}

fn is_excepted(section: &Section, command: &str) -> bool {
    EXCEPTIONS.iter().any(|(title, beginning)| *title == section.title && command.starts_with(beginning))
}

fn skipped(section: &Section) -> Vec<String> {
    section.unused().into_iter().filter(|command| !is_excepted(section, command)).collect()
}

#[test]
fn upgrades_and_restarts_lose_nothing() {
    follow(std::env::var_os("CONCLAVE_OLD").unwrap_or_else(|| CONCLAVE.0.into()), 6, UPGRADES);
}

#[test]
fn changes_of_membership_lose_nothing() {
    follow(CONCLAVE.0, 5, MEMBERSHIP);
}

#[test]
fn outages_and_their_repairs_lose_nothing() {
    follow(CONCLAVE.0, 5, OUTAGES);
}

#[test]
fn a_replacement_of_disks_loses_nothing() {
    follow(CONCLAVE.0, 5, REPLACEMENTS);
}

#[test]
fn backups_and_salvage_bring_everything_back() {
    follow(CONCLAVE.0, 6, BACKUPS);
}

#[test]
fn every_command_and_situation_of_the_pages_has_a_procedure() {
    let procedures = [UPGRADES, MEMBERSHIP, OUTAGES, REPLACEMENTS, BACKUPS].into_iter().flatten();
    let followed: Vec<&str> = procedures.map(|procedure| procedure.0).collect();

    let mut untested = PAGES.into_iter().flat_map(Section::all).collect::<Vec<_>>();
    untested.retain(|section| !followed.contains(&section.title.as_str()) && !is_excepted(section, ""));
    untested.retain(|section| section.is_situation || !skipped(section).is_empty());
    let titles: Vec<String> = untested.into_iter().map(|section| section.title).collect();
    assert!(titles.is_empty(), "add a procedure, or an exception with its reason, for {titles:?}");

    for (title, beginning) in EXCEPTIONS {
        let commands = Section::find(&PAGES, title).unused();
        let applies = beginning.is_empty() || commands.iter().any(|command| command.starts_with(beginning));
        assert!(applies, "{title:?} no longer needs the exception {beginning:?}");
    }
}
