//! The web chat accepts the passwords that the server does.

use conclave_testkit::Execute;

use super::tab::{Tab, Team};
use crate::chromium::Chromium;
use crate::common::CONCLAVE;

#[test]
fn a_password_that_saslprep_changes_logs_in() {
    const PASSWORD: &str = "Geht´s\u{1680}２０\u{ad}２７";

    let team = Team::start();
    CONCLAVE.at(&team.0.dev.node_dir(1), &["user", "passwd", "user"]).env("CONCLAVE_PASSWORD", PASSWORD).execute().success();

    let mut tab = Tab::open(Chromium::start(), &team, "");
    tab.log_in("user", PASSWORD);

    // This login uses the stored keys.
    tab.reload_after(|| ());
    tab.await_frame("<success");
}
