//! Optional names: the rooms' domain, and `acme_names`.

use super::*;

#[test]
fn a_new_site_opens_without_an_optional_name_and_tells_its_admin() {
    let mut site = Site::unpublished(1, NINETY_DAYS);
    site.ca.publish("localhost");
    site.cluster.spawn([1]);
    site.cluster.node(1).await_said("listening for clients");

    let admin = site.cluster.admin(1);
    admin.succeeds("certificate renew --if-missing", "warning: the certificate lacks the optional name conference.localhost");
    assert_eq!(site.issued(), 1);

    admin.run("user add user").success();
    admin.run("settings set admins user@localhost").success();
    let mut client = site.connect(1, "localhost").unwrap();
    client.header();
    client.ask("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>AHVzZXIAcGFzc3dvcmQ=</auth>", "<success");
    client.bind("desk");
    client.ask("<presence/>", "the certificate lacks conference.localhost: the CA cannot validate");

    site.ca.publish("conference.localhost");
    admin.succeeds("certificate renew --if-missing", "valid for conference.localhost, localhost");
    site.cluster.node(1).await_said("the alarm `certificate_failing` is cleared");
}

#[test]
fn a_lost_record_of_the_rooms_does_not_let_the_domain_expire() {
    let site = Site::running(1, 15);
    site.ca.withdraw("conference.localhost");

    // The CA remembers the validations of the old account. The command waits for the retry in the last sixth.
    site.cluster.run(1, "certificate renew --new-keys").success();

    assert_eq!(site.status()["names"], json!(["localhost"]));
    site.cluster.node(1).await_said("the CA cannot validate conference.localhost");
}

#[test]
fn a_former_host_of_files_stays_until_the_admin_removes_it() {
    let site = Site::running(1, NINETY_DAYS);
    let admin = site.cluster.admin(1);
    for host in ["old.test", "new.test"] {
        site.ca.publish(host);
        admin.run(&format!("settings set files_url https://{host}/files")).success();
        within(LIMIT, host, || site.connect(1, host));
    }
    assert!(site.connect(1, "old.test").is_some());

    admin.fails("settings set acme_names *.test", "wildcards");
    admin.command("settings set acme_names").arg("").execute().success();
    admin.succeeds("certificate status", "the next renewal drops old.test");

    admin.run("certificate renew").success();
    assert_eq!(site.status()["names"], json!(["conference.localhost", "localhost", "new.test"]));
}
