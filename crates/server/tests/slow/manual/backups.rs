//! Backups, restores and salvage.

use std::fs;

use super::page::{self, Script, Section};
use super::site::{META, Site};
use super::{PAGES, outages};

/// The seed on which a new cluster begins.
const FIRST: usize = 1;

pub fn create(site: &mut Site, section: &Section) {
    let machine = site.non_voters(META).pop().unwrap_or(1);
    site.run(machine, &section.script("backup check"));

    let elsewhere =
        section.script("kubectl exec").with("kubectl exec conclave-0 -- ", "").with("docker compose exec -T node1 ", "");
    site.run(machine, &elsewhere);
    site.run(machine, "conclave backup check conclave.backup");

    assert!(site.cluster[machine].home.join("timer").exists());
    site.run(machine, &timer_job());
    let checked = site.run(machine, "conclave backup check daily/*.backup");
    assert!(checked.contains("1 of 1"), "the daily backup lacks the file: {checked}");
}

/// What systemd runs when the timer fires, with `daily` as the directory for backups.
fn timer_job() -> String {
    let unit = page::read("deploy/conclave-backup.service").replace("\\\n", " ");
    let mut script = "mkdir daily\nexport STATE_DIRECTORY=daily\n".to_owned();

    for (key, value) in unit.lines().filter_map(|line| line.split_once('=')) {
        match key {
            "Environment" => script.extend(["export ", value, "\n"]),
            "ExecStart" | "ExecStartPost" => script.extend([value.trim_start_matches("/bin/"), "\n"]),
            _ => {}
        }
    }
    script.replace("%%", "%").replace("$$", "$")
}

/// A shell does not look for a file without a slash in the working directory.
fn with_local_environment(script: Script) -> Script {
    script.with("/etc/conclave/restic.env", "./restic.env")
}

pub fn send_to_restic(site: &mut Site, section: &Section) {
    let init = with_local_environment(section.script("restic init"));
    site.run(FIRST, &init.with("sftp:backup@backup.example.org:conclave", "offsite RESTIC_CACHE_DIR=cache"));

    let job = with_local_environment(section.script("cron.hourly")).with("/etc/cron.hourly/", "./");
    assert_eq!(site.run(FIRST, &job), "", "cron mails any output");
}

/// The newest snapshot is half a backup.
pub fn restore_from_restic(site: &mut Site, section: &Section) {
    site.run(FIRST, "./conclave-backup");
    site.run(FIRST, "sed 's,conclave backup create -,(head -c 999 conclave.backup; false),' conclave-backup > failing-job");
    assert!(!site.attempt(FIRST, "bash failing-job").status.success());
    assert!(site.run(FIRST, "rm conclave.backup; . ./restic.env; restic snapshots").contains("partial"));

    site.run(FIRST, &with_local_environment(section.script("restic dump")).with("chown conclave", "chown $(id -u)"));
    replace_cluster(site, &Section::find(&PAGES, "Restore a backup"));
}

pub fn restore(site: &mut Site, section: &Section) {
    site.run(FIRST, &Section::find(&PAGES, "Backups").script("backup check"));
    replace_cluster(site, section);
}

/// Loses all disks, and restores `conclave.backup`.
fn replace_cluster(site: &mut Site, section: &Section) {
    let old = site.status().cluster;
    for machine in site.cluster.all() {
        site.cluster[machine].lose_disk();
    }

    restore_first(site, section, "conclave.backup");
    site.cluster.start_unbalanced(site.cluster.all());
    assert_ne!(site.status().cluster, old);
}

fn restore_first(site: &mut Site, section: &Section, file: &str) {
    let peer = site.cluster[FIRST].peer;
    site.run(FIRST, &section.script("backup restore").with("10.0.0.1:7400", peer).with("conclave.backup", file));
}

/// Two disks are lost. Of five nodes, that is a minority, and only some shards stop.
pub fn salvage(site: &mut Site, section: &Section) {
    // Salvage may lose what only the lost disks had.
    site.check_replicas();
    for machine in outages::crash_two(site) {
        site.cluster[machine].lose_disk();
    }
    let survivors = site.cluster.running();
    let status = site.attempt(survivors[0], &section.script("cluster status"));
    assert!(!status.status.success() && status.stdout.contains("backup salvage"), "{status:?}");

    site.cluster.stop(site.cluster.running());
    let mounts = site.cluster[FIRST].home.join("mnt");
    fs::create_dir(&mounts).unwrap();
    for machine in survivors {
        fs::rename(&site.cluster[machine].data, mounts.join(format!("node{machine}"))).unwrap();
    }

    site.run(FIRST, &section.script("backup salvage").with("/mnt/", "mnt/"));
    let restore = Section::find(&PAGES, "Restore a backup");
    assert!(site.run(FIRST, &restore.script("audit --backup")).contains("destroy the room"));

    restore_first(site, &restore, "salvaged.backup");
    site.cluster.start_unbalanced(site.cluster.all());
}
