//! The S3 server Garage, on loopback. It sends no telemetry, and looks for no other nodes.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use conclave_testkit::loopback::own_address;
use conclave_testkit::{Execute, STEP_LIMIT, await_set_up, within};

const PACKAGE: &str = "garage=2.2.0";

/// A server with the bucket `files`. Dropping this kills it.
pub struct Garage {
    process: Child,
    dir: tempfile::TempDir,
    s3: SocketAddr,
}

impl Garage {
    pub fn start() -> Garage {
        let dir = tempfile::tempdir().unwrap();
        let [rpc, s3] = [(); 2].map(|()| own_address());
        let (id, secret) = (format!("GK{}", "1".repeat(24)), "2".repeat(64));
        let settings = format!(
            "metadata_dir = 'meta'\ndata_dir = 'data'\ndb_engine = 'sqlite'\nreplication_factor = 1\nrpc_bind_addr = '{rpc}'\n\
             rpc_public_addr = '{rpc}'\nrpc_secret = '{secret}'\n[s3_api]\ns3_region = 'us-east-1'\napi_bind_addr = '{s3}'\n"
        );
        fs::write(dir.path().join("garage.toml"), settings).unwrap();
        fs::write(dir.path().join("keys"), format!("{id} {secret}\n")).unwrap();
        let garage = Garage { process: command(dir.path(), "server").spawn().unwrap(), dir, s3 };
        await_set_up(STEP_LIMIT, "the S3 server", || TcpStream::connect(s3).ok());
        garage.run(&format!("layout assign --zone here --capacity 1G {}", &garage.run("node id --quiet")[..16]));
        garage.run("layout apply --version 1");
        garage.run("bucket create files");
        garage.run(&format!("key import --yes {id} {secret}"));
        garage.run(&format!("bucket allow --read --write files --key {id}"));
        garage
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.s3)
    }

    pub fn keys_file(&self) -> String {
        self.dir.path().join("keys").display().to_string()
    }

    #[track_caller]
    pub fn await_objects(&self, expected: usize) {
        let objects = || self.run("bucket info files").split_once("Objects:")?.1.split_whitespace().next()?.parse().ok();
        within(STEP_LIMIT, &format!("{expected} objects"), || (objects() == Some(expected)).then_some(()));
    }

    pub fn kill(&mut self) {
        // It may have exited already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }

    pub fn start_again(&mut self) {
        self.process = command(self.dir.path(), "server").spawn().unwrap();
        await_set_up(STEP_LIMIT, "the S3 server", || TcpStream::connect(self.s3).ok());
    }

    fn run(&self, words: &str) -> String {
        command(self.dir.path(), words).execute().success()
    }
}

impl Drop for Garage {
    fn drop(&mut self) {
        self.kill();
    }
}

fn command(dir: &Path, words: &str) -> Command {
    let mut command = Command::new(program());
    command.current_dir(dir).env_clear().env("RUST_LOG", "error").args(["--config", "garage.toml"]).args(words.split(' '));
    command
}

/// Installs the program below the build directory, unless it is there.
fn program() -> PathBuf {
    let prefix = Path::new(env!("CARGO_TARGET_TMPDIR")).join(PACKAGE.replace('=', "-"));
    let program = prefix.join("bin/garage");
    if !program.exists() {
        let installed =
            Command::new("micromamba").args(["create", "-y", "-q", "-c", "conda-forge", PACKAGE, "-p"]).arg(prefix).output();
        conclave_testkit::Finished::from(installed.expect("this test needs micromamba to install Garage")).success();
    }
    program
}
