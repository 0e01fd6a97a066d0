//! Logins against `oidc-provider`, which the test installs with npm.

use std::io::{BufRead, BufReader, Lines, Write};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};

use conclave_testkit::authority::{Authority, Issued};
use conclave_testkit::{Execute, KillOnDrop};

use crate::common::outside::{LATER, REFUSED, Site};

/// A running `oidc/provider.mjs`, which describes its commands.
struct Provider {
    process: KillOnDrop,
    replies: Lines<BufReader<ChildStdout>>,
}

impl Provider {
    fn start(dir: &Path) -> Provider {
        for file in ["package.json", "package-lock.json", "provider.mjs"] {
            std::fs::copy(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/slow/oidc").join(file), dir.join(file)).unwrap();
        }
        let install = ["ci", "--omit=dev", "--ignore-scripts", "--prefer-offline", "--no-audit"];
        Command::new("npm").args(install).current_dir(dir).execute().success();
        Authority::generate().issue(dir, "localhost", Issued::Valid);
        std::fs::write(dir.join("client-secret"), "a secret: 100% +random").unwrap();
        let started =
            Command::new("node").arg("provider.mjs").current_dir(dir).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = KillOnDrop(started.unwrap());
        Provider { replies: BufReader::new(process.0.stdout.take().unwrap()).lines(), process }
    }

    fn ask(&mut self, command: &str) -> String {
        writeln!(self.process.0.stdin.as_ref().unwrap(), "{command}").unwrap();
        self.replies.find_map(|line| line.unwrap().strip_prefix("= ").map(str::to_owned)).expect("the provider runs")
    }
}

#[test]
fn tokens_of_a_real_provider_log_in_until_they_or_their_keys_are_withdrawn() {
    let dir = tempfile::tempdir().unwrap();
    let mut provider = Provider::start(dir.path());
    let url = provider.ask("url");
    let settings = format!(
        "token_issuer = '{url}'\ntoken_audience = 'chat'\ntoken_ca_file = 'ca.pem'\ntoken_client_id = 'conclave'\n\
         token_introspection_url = '{url}/token/introspection'\ntoken_client_secret_file = 'client-secret'"
    );
    let site = Site::start(dir.path(), &settings);
    site.node.await_said("accepts `token_client_id`");
    for format in ["RS256", "PS256", "ES256", "EdDSA", "opaque"] {
        let tokens = ["chat", "mail"].map(|audience| provider.ask(&format!("issue ann {audience} {format}")));
        assert_eq!(tokens.map(|token| site.bearer(&token)), ["ann", REFUSED], "{format}");
    }
    assert_eq!(site.user("source ann").success(), format!("ann@localhost: token, subject ann of {url}\n"));

    let opaque = provider.ask("issue bob chat opaque");
    assert_eq!([site.bearer(&opaque), site.plain("bob", &opaque)], ["bob", REFUSED]);
    provider.ask(&format!("revoke {opaque}"));
    assert_eq!(site.bearer(&opaque), REFUSED);

    let old = provider.ask("issue ann chat RS256");
    let mut ann = site.session("ann", &old);
    ann.create_room("office", "Ann");
    provider.ask("rotate");
    let new = provider.ask("issue ann chat RS256");
    assert_eq!([site.bearer(&new), site.bearer(&old)], ["ann", REFUSED]);

    // The node has read the CA at its start. The check reads this new one, which has not signed the provider's certificate.
    Authority::generate().issue(dir.path(), "localhost", Issued::Valid);
    assert!(site.check(&[]).success().contains("invalid peer certificate"));

    conclave_testkit::send_signal(provider.process.0.id(), rustix::process::Signal::STOP);
    assert_eq!([site.bearer(&opaque), site.bearer(&new)], [LATER, "ann"]);
    drop(provider);
    assert_eq!([site.bearer(&opaque), site.bearer(&new)], [LATER, "ann"]);
    ann.say("office", "the session outlives its token");
}
