//! A disk whose syncs do not return, in an idle cluster.

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_preload::Orders;
use conclave_testkit::net;

use super::page::Section;
use super::site::{Site, eventually};

pub fn hang(site: &mut Site, _: &Section) {
    // The clients and commands use machine 1.
    let voters = site.voters(Some(0));
    let (needed, hung) = (voters[0], voters[1]);
    let disk = site.faulty_disk(hung);

    let (needed, hung) = (site.line(needed), site.line(hung));
    let can_stop = |node: u32| site.cluster.run(1, &format!("cluster can-stop {node}"));
    let await_consent = |node| {
        eventually(|| match can_stop(node) {
            answer if answer.stdout.contains("can be stopped") => Ok(()),
            answer => Err(format!("{answer:?}")),
        });
    };
    await_consent(needed.node);

    // Nothing is written, so only the command's own trial can find the fault.
    disk.order(&Orders { slow_sync_ms: Some(u64::MAX), ..Orders::default() }).unwrap();
    eventually(|| {
        let answer = can_stop(needed.node);
        assert!(!answer.stdout.contains("can be stopped"), "{answer:?}");
        if answer.stderr.contains("the disk stalls") { Ok(()) } else { Err(answer.stderr) }
    });

    site.admin().await_status("leaders with sound disks", |status: &ClusterStatus| {
        status.groups.iter().all(|group| group.is_led() && group.leader != Some(hung.node))
    });
    eventually(|| {
        let answer = net::get(hung.http.as_ref().unwrap(), "/readyz", None);
        if answer.starts_with("HTTP/1.1 503") && answer.contains("disk") { Ok(()) } else { Err(answer) }
    });
    await_consent(hung.node);
    site.check_content();

    disk.order(&Orders::default()).unwrap();
}
