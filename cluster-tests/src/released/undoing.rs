//! The trash, the site's rooms and the closed report that a recording has from feature level 21 on. `released/README.md` lists them.

use std::path::Path;

use tokio::runtime::Runtime;

use super::admin::{await_output, run};
use crate::traffic::client::ClusterClient;

const COMMANDS: [&[&str]; 10] = [
    &["settings", "set", "site_domains", "branch.example"],
    &["room", "create", "canteen", "--owner", "user@localhost"],
    &["room", "set", "canteen", "siteonly=yes"],
    &["room", "create", "cellar", "--owner", "user@localhost"],
    &["room", "say", "cellar", "Old wine"],
    &["room", "destroy", "cellar"],
    &["room", "create", "shed", "--owner", "user@localhost"],
    &["room", "say", "shed", "A rake"],
    &["room", "destroy", "shed"],
    &["trash", "undo", "shed"],
];

const REPORTED: &str = "mercutio@example.net";

/// The setting `reports_to` and the account `printer` must exist.
pub(super) fn furnish(program: &Path, node: &Path, door: &str) -> Result<(), String> {
    for words in COMMANDS {
        run(program, node, words)?;
    }

    Runtime::new().map_err(|error| error.to_string())?.block_on(report(door));
    await_output(program, node, &["reports"], REPORTED)?;
    run(program, node, &["reports", "close", REPORTED]).map(drop)
}

async fn report(door: &str) {
    let report = "<report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:abuse'/>";
    let block = format!("<block xmlns='urn:xmpp:blocking'><item jid='{REPORTED}'>{report}</item></block>");

    let mut printer = ClusterClient::must_open(door, "printer", "reporting").await;
    printer.ask("printer@localhost", "set", &block).await;
    printer.close().await;
}
