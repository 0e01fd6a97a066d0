//! Rounds, groups and rolls against the two replicas.

use conclave_testkit::within;
use tempfile::TempDir;

use super::directory::{Directory, Entry, password_of, subject_of};
use super::world::{is_connected, log_in};
use crate::common::monitor::Monitor;
use crate::common::outside::Site;
use crate::common::{CONCLAVE, LIMIT};
use crate::rolling::roll;

const ROUND_MADE: &str = "round of the directory made";

fn staff(count: usize) -> Vec<Entry> {
    (0..count).map(|number| Entry::new(number, &format!("clerk{number}"))).collect()
}

fn start(directory: &Directory, seconds: u32) -> (Site, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    (Site::start(dir.path(), &format!("{}ldap_recheck_seconds = {seconds}\nhttp = ['127.0.0.1:0']", directory.settings())), dir)
}

/// The first may have begun before the call.
fn await_two_rounds(site: &Site) {
    let rounds = || site.node.said().matches(ROUND_MADE).count();
    let before = rounds();
    within(2 * LIMIT, "two rounds", || (rounds() >= before + 2).then_some(()));
}

#[test]
fn a_round_binds_the_unbound_accounts_with_one_connection_to_each_server() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "");
    for name in (0..60).map(|number| format!("clerk{number}")).chain(["gone".to_owned()]) {
        site.user(&format!("source {name} ldap")).success();
    }
    drop(site);

    let mut entries = staff(60);
    let mut directory = Directory::start(&entries);
    let site = Site::start(dir.path(), &directory.settings());
    site.node.await_said(ROUND_MADE);
    assert!(site.user("source clerk59").success().contains(&subject_of(59)));

    for log in [0, 1].map(|replica| directory.log(replica)) {
        let searches = log.lines().filter(|line| line.contains("(|(uid="));
        let connections = Vec::from_iter(searches.map(|line| line.split(' ').find(|word| word.starts_with("conn=")).unwrap()));
        assert_eq!(connections, [connections[0]; 3], "{log}");
    }

    entries[59] = Entry::new(61, "clerk59");
    entries.push(Entry::new(62, "gone"));
    directory.fill(&entries);
    for (name, number, is_admitted) in [("clerk0", 0, true), ("clerk59", 61, false), ("gone", 62, false)] {
        assert_eq!(log_in(site.c2s, name, &password_of(number)).is_some(), is_admitted, "{name}");
    }

    assert!(site.user("source gone ldap").failure().contains(&format!("--subject {}", subject_of(62))));
    site.user(&format!("source gone ldap --subject {}", subject_of(62))).success();
    assert!(log_in(site.c2s, "gone", &password_of(62)).is_some());
}

#[test]
fn doubted_accounts_shield_no_new_leaver_and_a_lasting_disagreement_raises_the_alarm() {
    let entries = staff(7);
    let mut directory = Directory::start(&entries);
    let (site, _dir) = start(&directory, 1);
    let mut sessions =
        Vec::from_iter((0..7).map(|number| log_in(site.c2s, &format!("clerk{number}"), &password_of(number)).unwrap()));

    directory.fill(&entries[..3]);
    Monitor::of(&site.node).await_alarm("ldap_failing", true);
    directory.fill(&entries[..2]);
    sessions.remove(2).rest();

    directory.fill_replica(0, &entries[..1]);
    site.node.admin().await_status_with("disagree about 1 LDAP accounts, such as clerk1@localhost");
    assert!(sessions.iter_mut().all(is_connected));

    directory.fill(&entries);
    Monitor::of(&site.node).await_alarm("ldap_failing", false);
}

#[test]
fn a_group_follows_its_filter_and_doubts_the_loss_of_most_members() {
    let in_sales = |numbers: &[usize]| {
        let unit = |number| if numbers.contains(&number) { "sales" } else { "office" };
        Vec::from_iter(staff(6).into_iter().map(|entry| Entry { unit: unit(entry.number), ..entry }))
    };
    let mut directory = Directory::start(&in_sales(&[0, 1]));
    let (site, _dir) = start(&directory, 1);
    (0..6).for_each(|number| drop(site.user(&format!("source clerk{number} ldap")).success()));

    let admin = site.node.admin();
    let members = || {
        let shown = admin.run("group show Sales").success();
        Vec::from_iter(shown.lines().filter_map(|line| line.strip_prefix("  ")?.split('@').next())).join(" ")
    };
    admin.fails("group create Sales --ldap-filter ou=sales", "not one filter");
    admin.fails("group create Sales --ldap-filter (ou=seles)", "nobody who can log in matches");
    admin.fails("group create Sales --ldap-filter (ou=sales) --ldap true", "turn `ldap` off");
    admin.succeeds("group create Sales --ldap-filter (ou=sales) --member local", "follows (ou=sales)");
    assert_eq!(members(), "clerk0 clerk1 local");

    directory.fill(&in_sales(&[1, 2, 3, 4]));
    within(LIMIT, "the new members", || (members() == "clerk1 clerk2 clerk3 clerk4 local").then_some(()));
    admin.succeeds("audit", "remove clerk0@localhost from the group \"Sales\", by its filter");

    directory.fill(&in_sales(&[1]));
    await_two_rounds(&site);
    assert_eq!(members(), "clerk1 clerk2 clerk3 clerk4 local");
    admin.await_status_with("3 of 4 LDAP members of the group");

    admin.succeeds("group set Sales --ldap-filter (ou=sales)", "the filter has removed 3");
    assert_eq!(members(), "clerk1 local");
}

#[test]
fn commands_ask_the_directory_before_they_give_a_name_away() {
    let directory = Directory::start(&staff(4));
    let (site, _dir) = start(&directory, 0);

    for command in ["add clerk0", "invite clerk0"] {
        assert!(site.user(command).failure().contains("add --local"), "{command}");
    }
    site.user("add clerk0 --local").success();
    assert!(site.user("source nobody ldap").failure().contains("--subject"));
    assert!(site.user("source clerk1 ldap").success().contains(&subject_of(1)));
    assert!(site.user("source clerk1 ldap").success().contains("nothing changed"));
    assert!(site.user(&format!("source twin ldap --subject {}", subject_of(1))).failure().contains("has the account clerk1@"));

    site.user("suspend clerk2 --reason sabbatical").success();
    assert!(log_in(site.c2s, "clerk2", &password_of(2)).is_none());
    assert!(log_in(site.c2s, "clerk1", &password_of(1)).is_some());
    let listed =
        within(LIMIT, "the login", || Some(site.user("list --long").success()).filter(|all| all.contains("ldap, last login 2")));
    assert!(
        listed.lines().any(|line| line.contains("no known login, suspended since 2") && line.ends_with(": sabbatical")),
        "{listed}"
    );

    assert!(site.check(&["--ldap-filter", "(ou=nowhere)"]).outcome().1.contains("nobody could log in"));
    drop(directory);
    assert!(site.user("add other").failure().contains("add --local"));
    site.user("add other --local").success();
}

#[test]
fn a_roll_with_a_wrong_base_stops_at_the_first_node_and_begins_there_again() {
    let directory = Directory::start(&staff(1));
    let good = format!("shards = 2\n{}", directory.settings());
    let mut cluster = CONCLAVE.cluster(3, &good);

    cluster.settings = cluster.settings.replace("'o=test'", "'ou=poeple,o=test'");
    let (first, broken) = roll(&mut cluster);
    assert!(first.failure().contains("logins fail at node"));
    assert_eq!(broken.len(), 1);
    cluster.admin(1).await_status_with("`ldap_base` differs between the nodes");

    let (second, restarted) = roll(&mut cluster);
    assert!(second.failure().contains("logins fail at node"));
    assert_eq!(restarted, broken);

    cluster.settings = cluster.settings.replace("'ou=poeple,o=test'", "'o=test'");
    let (third, restarted) = roll(&mut cluster);
    assert!(third.success().contains("all nodes are done"));
    assert_eq!((restarted.len(), restarted[0]), (3, broken[0]));
}
