//! Installs the version of Converse.js for which the web chat's plugin is written.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, absolute};
use std::time::Duration;

use conclave_logins::{client_tls, explain_http, read_body};
use flate2::read::GzDecoder;
use reqwest::{Client, Url};
use sha2::{Digest, Sha256};
use tokio::runtime::Runtime;
use toml::{Table, Value};

use super::network::CA_VARIABLE;
use super::{Outcome, SetupArgs, files, say};

const VERSION: &str = "14.0.0";
pub(super) const RELEASE: &str = "https://github.com/conversejs/converse.js/releases/download/v14.0.0/converse.js-14.0.0.tgz";
const SHA256: &str = "634f31fa0f7b0e47f1abc60d870ff6805c737577399920ebe92da4c7e5bcaff0";

/// The file that tells the version of an installed Converse, and its hash in this version.
const SCRIPT: &str = "converse.min.js";
const SCRIPT_SHA256: &str = "d19a3d1553a0072c13acae7ef6c1b079919798b660b43cad302ef3f117aa5282";

/// The archive has 9 MB, so a larger file is the wrong one.
const ARCHIVE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A download may be slow, but fails after this time without a byte.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Installs Converse for a node with these settings, unless the admin has only named a folder of their own.
pub(super) fn provide(site: &SetupArgs, settings: &Table, out: &mut impl Write) -> Outcome {
    let Some(folder) = settings.get("web_chat_dir").and_then(Value::as_str) else { return Ok(()) };
    let folder = site.dir.join(folder);

    if site.converse.is_some() || site.web_chat_dir.is_none() {
        install_into(&folder, site, out)
    } else if folder.join(SCRIPT).is_file() {
        Ok(())
    } else {
        Err(format!("{} has no Converse.js; add --converse to install it there", folder.display()).into())
    }
}

pub(super) fn install(site: &SetupArgs, out: &mut impl Write) -> Outcome {
    install_into(site.web_chat_folder(), site, out)
}

fn install_into(folder: &Path, site: &SetupArgs, out: &mut impl Write) -> Outcome {
    let folder = absolute(folder)?;
    let shown = folder.display();
    let installed = fs::read(folder.join(SCRIPT)).ok().map(|script| sha256(&script));

    if installed.as_deref() == Some(SCRIPT_SHA256) {
        return Ok(say(out, &format!("kept the Converse.js in {shown}"))?);
    }
    if installed.is_some() && site.converse.is_none() {
        return Ok(say(
            out,
            &format!("kept the Converse.js in {shown}, which is not version {VERSION}; --converse replaces it"),
        )?);
    }
    if installed.is_none() && folder.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(format!("{shown} has other files than Converse.js; move it away, or choose another --web-chat-dir").into());
    }

    let source = site.converse.as_deref().unwrap_or(RELEASE);
    let archive = obtain(source, out).map_err(|cause| {
        format!(
            "cannot install Converse.js: {cause}\nRepeat the command, or add --converse FILE. On any computer, `npm pack \
             converse.js@{VERSION}` fetches that file"
        )
    })?;

    // The folder appears whole or not at all.
    let draft = files::draft_of(&folder);
    unpack(&archive, &draft).map_err(|cause| files::cannot("unpack Converse.js into", &folder, &cause))?;
    if let Some(hash) = installed {
        set_aside(&folder, &hash, out)?;
    }

    fs::rename(draft, &folder).map_err(|cause| files::cannot("create", &folder, &cause))?;
    Ok(say(out, &format!("installed Converse.js {VERSION} in {shown}"))?)
}

/// The folder of another version may have files of the admin's.
fn set_aside(folder: &Path, hash: &str, out: &mut impl Write) -> Outcome {
    let former = folder.with_extension(format!("old-{hash:.8}"));
    fs::rename(folder, &former).map_err(|cause| files::cannot("create", &former, &cause))?;
    Ok(say(out, &format!("moved another version to {}; a running node serves it until it restarts", former.display()))?)
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

fn obtain(source: &str, out: &mut impl Write) -> Outcome<Vec<u8>> {
    let archive = match Url::parse(source).ok().filter(Url::has_host) {
        Some(url) => {
            say(out, &format!("downloading {url}"))?;
            Runtime::new()?.block_on(download(&url))?
        }
        None => {
            let read = File::open(source).and_then(|file| files::read_up_to(file, ARCHIVE_BYTES_MAX));
            read.map_err(|cause| files::cannot("read", Path::new(source), &cause))?
        }
    };

    let hash = sha256(&archive);
    if hash != SHA256 {
        return Err(format!("{source} has the SHA-256 hash {hash}, but version {VERSION} has {SHA256}").into());
    }
    Ok(archive)
}

/// Follows redirects, and uses the environment's proxy. The hash makes both safe.
async fn download(url: &Url) -> Result<Vec<u8>, String> {
    let failed = |error: reqwest::Error| explain_http(url, &error, CA_VARIABLE);
    let builder = Client::builder().tls_backend_preconfigured(client_tls(CA_VARIABLE, None)?).user_agent("conclave");
    let client = builder.connect_timeout(SILENCE_MAX).read_timeout(SILENCE_MAX).build().map_err(failed)?;

    let response = client.get(url.clone()).send().await.map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("{url} answers with the status {}", response.status()));
    }

    let body = read_body(response, ARCHIVE_BYTES_MAX).await.map_err(failed)?;
    body.ok_or_else(|| format!("{url} has more than {ARCHIVE_BYTES_MAX} bytes"))
}

/// The archive's paths need no check, because its hash is known.
fn unpack(archive: &[u8], draft: &Path) -> io::Result<()> {
    if draft.exists() {
        fs::remove_dir_all(draft)?;
    }

    for entry in tar::Archive::new(GzDecoder::new(archive)).entries()? {
        let entry = entry?;
        let path = entry.path()?.into_owned();
        if let Ok(name) = path.strip_prefix("package/dist") {
            extract(entry, &draft.join(name))?;
        } else if path == Path::new("package/LICENSE") {
            extract(entry, &draft.join("LICENSE"))?;
        }
    }
    Ok(())
}

fn extract(mut entry: impl Read, path: &Path) -> io::Result<()> {
    fs::create_dir_all(files::parent_of(path))?;
    let mut file = File::create(path)?;
    io::copy(&mut entry, &mut file)?;
    file.sync_all()
}
