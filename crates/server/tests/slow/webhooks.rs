//! The forwarder's signatures, verified by the library `standardwebhooks`, which the test installs with npm.

use std::process::Command;

use conclave_testkit::mock_backend::{MockBackend, SECRET};
use conclave_testkit::{Execute, KillOnDrop};
use serde_json::Value;

use crate::common::{CONCLAVE, DevServer};

const NEXT_SECRET: &str = "whsec_dGhlIG5leHQgc2VjcmV0IGZvciB0ZXN0cyBvbmx5";

const VERIFY: &str = "const [, secret, body, headers] = process.argv;
    const { Webhook } = require('standardwebhooks');
    console.log(new Webhook(secret).verify(body, JSON.parse(headers)).events.map((event) => event.data.body).join(''));";

#[test]
fn a_published_library_accepts_each_secret_and_no_changed_body() {
    let server = DevServer::start_with(&[("CONCLAVE_SHARDS", "1")]);
    let dir = server.dir();
    std::fs::write(dir.join("package.json"), include_str!("webhooks/package.json")).unwrap();
    std::fs::write(dir.join("package-lock.json"), include_str!("webhooks/package-lock.json")).unwrap();
    Command::new("npm").args(["ci", "--ignore-scripts", "--prefer-offline", "--no-audit"]).current_dir(dir).execute().success();

    server.dev.on(1, &["settings", "set", "events", "message.sent"]);
    server.dev.on(1, &["room", "create", "garden"]);
    server.dev.on(1, &["room", "say", "garden", "Grüße 🌹"]);
    std::fs::write(dir.join("secrets"), format!("{SECRET}\n{NEXT_SECRET}\n")).unwrap();

    let backend = MockBackend::start();
    let words = ["events", "forward", &backend.url, "--secret-file=secrets", "--cursor-file=cursor"];
    let _forwarder = KillOnDrop(CONCLAVE.at(&server.dev.node_dir(1), &words).current_dir(dir).spawn().unwrap());
    let post = backend.receive();

    let headers =
        Value::from_iter(["webhook-id", "webhook-timestamp", "webhook-signature"].map(|name| (name, post.header(name))));
    let verify = |secret: &str, body: &str| {
        Command::new("node").args(["--eval", VERIFY, secret, body, &headers.to_string()]).current_dir(dir).execute()
    };
    for secret in [SECRET, NEXT_SECRET] {
        assert_eq!(verify(secret, &post.body).success(), "Grüße 🌹\n");
    }
    assert!(verify(SECRET, &post.body.replace('ü', "u")).failure().contains("No matching signature"));
}
