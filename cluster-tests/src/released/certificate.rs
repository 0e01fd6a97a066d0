//! The certificate by ACME that a recording has from feature level 20 on.

use std::error::Error;
use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use conclave_testkit::KillOnDrop;
use conclave_testkit::loopback::own_address;
use serde_json::json;

use super::admin::await_output;
use crate::arena::wait::{START_LIMIT, within};
use crate::traffic::client::SERVICE;

/// The certificate must not expire while tests open the recording.
const LIFETIME_SECONDS: u64 = 100 * 365 * 86_400;

/// Starts pebble with its files in `dir`, and makes it the CA of `dev`. It accepts every challenge.
pub(super) fn start_ca(dir: &Path, dev: &mut Command) -> Result<KillOnDrop, Box<dyn Error>> {
    let address = own_address();
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = rcgen::CertificateParams::new([address.ip().to_string()])?.self_signed(&key)?;
    fs::write(dir.join("cert.pem"), certificate.pem())?;
    fs::write(dir.join("key.pem"), key.serialize_pem())?;

    let config = json!({"pebble": {
        "listenAddress": address,
        "certificate": "cert.pem",
        "privateKey": "key.pem",
        "certificateValidityPeriod": LIFETIME_SECONDS,
    }});
    fs::write(dir.join("pebble.json"), config.to_string())?;

    let mut pebble = Command::new("pebble");
    pebble.args(["-config", "pebble.json"]).current_dir(dir).stdout(Stdio::null());
    pebble.envs([("PEBBLE_VA_ALWAYS_VALID", "1"), ("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
    let process = KillOnDrop(pebble.spawn()?);

    // Pebble logs this probe as a failed TLS handshake.
    within(START_LIMIT, "its port", || TcpStream::connect(address).map_err(|error| error.to_string()))?;

    dev.env("CONCLAVE_ACME_DIRECTORY", format!("https://{address}/dir"));
    dev.env("CONCLAVE_ACME_CA_FILE", dir.join("cert.pem"));
    dev.env("CONCLAVE_ACME_LISTEN", "127.0.0.1:0");
    Ok(process)
}

/// Waits for the certificate, and saves its status beside the node's directory.
pub(super) fn save_status(program: &Path, node: &Path) -> Result<(), String> {
    let status = await_output(program, node, &["certificate", "status", "--json"], &format!("\"{SERVICE}\""))?;
    let path = node.with_file_name("certificate.json");
    fs::write(&path, status).map_err(|error| format!("{}: {error}", path.display()))
}
