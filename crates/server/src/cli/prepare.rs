//! `conclave prepare`: creates the cluster secret and a self-signed certificate for a trial. It never replaces a file.

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use clap::Args;
use conclave_config::{CertificateFiles, Need};
use conclave_daemon::terminal;
use conclave_streams::tls::Tls;
use conclave_xmpp::jid::a_labels;
use conclave_xmpp::{BareJid, upload};
use rustix::fs::{FlockOperation, flock};
use tokio_rustls::rustls::pki_types::ServerName;

use crate::dev::certificates::self_signed;

const SECRET: &str = "secret";
const CERTIFICATE: &str = "fullchain.pem";
const KEY: &str = "key.pem";

/// The random bytes of a secret: as many as the HMAC that proves it has.
const SECRET_BYTES: usize = 32;

#[derive(Args, Debug)]
pub struct PrepareArgs {
    /// The directory that gets the files secret, fullchain.pem and key.pem; created if it is missing
    dir: PathBuf,
    /// The domain of the accounts. The certificate is also valid for conference.DOMAIN and upload.DOMAIN
    #[arg(long, env = "CONCLAVE_DOMAIN", value_parser = domain)]
    domain: String,
    /// Link to OLD/cluster-secret, OLD/tls/fullchain.pem and OLD/tls/key.pem where they exist, instead of creating new ones
    #[arg(long, value_name = "OLD")]
    adopt: Option<PathBuf>,
}

/// Returns the domain as a certificate spells it.
pub(super) fn domain(text: &str) -> Result<String, String> {
    let name = BareJid::parse(text).ok().map(|jid| a_labels(jid.as_str()).into_owned());
    name.filter(|name| ServerName::try_from(name.as_str()).is_ok()).ok_or_else(|| "expected a domain, such as example.org".into())
}

pub fn run(PrepareArgs { dir, domain, adopt }: &PrepareArgs, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    if let Some(old) = adopt.as_ref().filter(|_| !exists(&dir.join(CERTIFICATE)).unwrap_or(false)) {
        check_old(old, out)?;
    }
    let (is_new_secret, is_new_pair) = create_missing(dir, domain, adopt.as_deref())
        .map_err(|cause| format!("cannot prepare {}: {}", dir.display(), Need::Own(dir).explain(dir, &cause)))?;
    let flaws = load(dir, dir.join(CERTIFICATE)).map(|tls| tls.flaws(domain, SystemTime::now()));
    let remark =
        flaws.filter(|flaws| !flaws.is_empty()).map(|flaws| format!(", which {flaws}; delete it and {KEY} for a new pair"));
    for (name, is_new, remark) in [(SECRET, is_new_secret, None), (CERTIFICATE, is_new_pair, remark), (KEY, is_new_pair, None)] {
        let (path, verb) = (dir.join(name), if is_new { "created" } else { "kept" });
        let link = path.read_link().map(|target| format!(", a link to {}", target.display())).unwrap_or_default();
        out.write_all(terminal::line(&format!("{verb} {}{link}{}", path.display(), remark.unwrap_or_default())).as_bytes())?;
    }
    Ok(())
}

/// A closed `tls` surely holds a certificate. A closed `old` may just be a clone under a strict umask, which needs a trial too.
fn check_old(old: &Path, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    let refusal = |path: &Path| {
        let cause = path.try_exists().err().filter(|cause| cause.kind() == io::ErrorKind::PermissionDenied)?;
        Some(format!("cannot look for {}: {}", path.display(), Need::Read.explain(path, &cause)))
    };
    match refusal(&old.join("cluster-secret")) {
        Some(why) => Ok(out.write_all(terminal::line(&format!("warning: nothing is adopted: {why}")).as_bytes())?),
        None => refusal(&old.join("tls").join(CERTIFICATE)).map_or(Ok(()), |why| Err(why.into())),
    }
}

/// Returns whether the secret is new, and whether the certificate and its key are.
fn create_missing(dir: &Path, domain: &str, old: Option<&Path>) -> io::Result<(bool, bool)> {
    if !dir.is_dir() {
        conclave_raft::directory::make(dir)?;
    }
    // Two runs at once would mix their pairs.
    let lock = File::open(dir)?;
    flock(&lock, FlockOperation::LockExclusive)?;
    let is_new_pair = create_pair(dir, domain, old)?;
    let is_new_secret = !exists(&dir.join(SECRET))?;
    if is_new_secret {
        match old.map(|old| old.join("cluster-secret")).filter(|secret| secret.is_file()) {
            Some(secret) => link_draft(dir, SECRET, &secret)?,
            None => write_draft(dir, SECRET, &new_secret()?, 0o600)?,
        }
        publish(dir, SECRET)?;
    }
    Ok((is_new_secret, is_new_pair))
}

pub(super) fn new_secret() -> io::Result<String> {
    let mut bytes = [0; SECRET_BYTES];
    conclave_raft::crypto_provider()
        .secure_random
        .fill(&mut bytes)
        .map_err(|_| io::Error::other("the system gives no random bytes"))?;
    Ok(hex::encode(bytes) + "\n")
}

fn create_pair(dir: &Path, domain: &str, old: Option<&Path>) -> io::Result<bool> {
    let half =
        |has, lacks| io::Error::other(format!("it has {has}, but no {lacks}; add that, or move {has} away for a new pair"));
    match (exists(&dir.join(CERTIFICATE))?, exists(&dir.join(KEY))?) {
        (true, true) => return Ok(false),
        (true, false) => return Err(half(CERTIFICATE, KEY)),
        // Only a crash between the two renames leaves a draft that matches the key.
        (false, true) => drop(load(dir, draft(dir, CERTIFICATE)).ok_or_else(|| half(KEY, CERTIFICATE))?),
        (false, false) => {
            if let Some(tls) = old.map(|old| old.join("tls")).filter(|tls| tls.join(CERTIFICATE).is_file()) {
                [CERTIFICATE, KEY].into_iter().try_for_each(|name| link_draft(dir, name, &tls.join(name)))?;
            } else {
                let names = ["", "conference.", upload::PREFIX].map(|prefix| format!("{prefix}{domain}"));
                let (certificate, key) = self_signed(domain, &names.each_ref().map(String::as_str)).map_err(io::Error::other)?;
                write_draft(dir, CERTIFICATE, &certificate, 0o644)?;
                write_draft(dir, KEY, &key, 0o600)?;
            }
            publish(dir, KEY)?;
        }
    }
    publish(dir, CERTIFICATE).map(|()| true)
}

fn load(dir: &Path, certificate: PathBuf) -> Option<Tls> {
    Tls::load(&CertificateFiles { certificate, key: dir.join(KEY) }).ok()
}

/// A dangling link counts, because its target may only be mounted for the nodes.
fn exists(path: &Path) -> io::Result<bool> {
    Ok(path.is_symlink() || path.try_exists()?)
}

fn draft(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!(".{name}.part"))
}

/// Removes the draft of an interrupted run, and returns its path.
fn free_draft(dir: &Path, name: &str) -> io::Result<PathBuf> {
    let path = draft(dir, name);
    if exists(&path)? {
        fs::remove_file(&path)?;
    }
    Ok(path)
}

/// Unlike a copy, a link follows renewals.
fn link_draft(dir: &Path, name: &str, target: &Path) -> io::Result<()> {
    symlink(std::path::absolute(target)?, free_draft(dir, name)?)?;
    File::open(dir)?.sync_all()
}

fn write_draft(dir: &Path, name: &str, text: &str, mode: u32) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(mode).open(free_draft(dir, name)?)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    File::open(dir)?.sync_all()
}

fn publish(dir: &Path, name: &str) -> io::Result<()> {
    fs::rename(draft(dir, name), dir.join(name))?;
    File::open(dir)?.sync_all()
}
