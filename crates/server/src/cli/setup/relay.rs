//! `--calls`: makes this machine's coturn a relay of the site.

use std::env;
use std::io::Write;
use std::net::IpAddr;
use std::path::{Path, PathBuf, absolute};

use conclave_daemon::coturn::{self, Relay};
use conclave_daemon::stun::{self, Reached};
use conclave_xmpp::external_services::IceServer;
use futures_util::future::join_all;
use tokio::runtime::Runtime;

use super::args::DIR_DEFAULT;
use super::files::{self, NewFile};
use super::machine::systemctl;
use super::{Outcome, SetupArgs, network, say, visit};

const SERVICE: &str = "coturn";
const DEBIANS_CONFIG: &str = "/etc/turnserver.conf";
const DROP_IN: &str = "/etc/systemd/system/coturn.service.d/conclave.conf";

/// Debian starts coturn without a password. It must not run like that after a failure of `setup`, nor after the next boot.
pub(super) fn stop_if_open(out: &mut impl Write) -> Outcome {
    let is_installed = env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|dir| dir.join("turnserver").is_file());
    if !is_installed {
        return Err("--calls needs coturn; run `systemctl mask coturn && apt install coturn`".into());
    }

    let path = if Path::new(DROP_IN).exists() { config_path(Path::new(DIR_DEFAULT)) } else { DEBIANS_CONFIG.into() };
    if coturn::requires_password(&files::read_text(&path).unwrap_or_default()) {
        // The admin may have repeated the installation, which masks coturn.
        systemctl(&["unmask", SERVICE])?;
        return Ok(());
    }

    if systemctl(&["is-active", SERVICE]).is_ok() {
        say(out, "stopping coturn until it is configured, because it asks for no password")?;
    }
    systemctl(&["stop", SERVICE])?;
    systemctl(&["mask", SERVICE])?;
    Ok(())
}

fn config_path(dir: &Path) -> PathBuf {
    dir.join("turnserver.conf")
}

/// The URLs of the relay that an earlier run has configured on this machine.
pub(super) fn former_urls(site: &SetupArgs) -> Vec<String> {
    files::read_text(&config_path(&site.dir)).map(|config| Relay::of_config(&config).urls()).unwrap_or_default()
}

/// Writes coturn's files with the domain and the secret of the node's settings, and restarts it. Only `group` may read the secret.
pub(super) fn start(relay: &Relay, site: &SetupArgs, group: u32, out: &mut impl Write) -> Outcome {
    let settings = super::settings::load(&site.settings_file())?;
    let secret = conclave_streams::peers::read_turn_secret(&settings.turn_secret_file.ok_or("`turn_secret_file` must be set")?)?;

    let path = absolute(config_path(&site.dir))?;
    let config = match path.exists() {
        true => relay.updated_config(&files::read_text(&path)?, &secret),
        false => relay.config(&conclave_xmpp::jid::a_labels(settings.domain.as_str()), &secret),
    };
    if !coturn::requires_password(&config) {
        return Err(format!("coturn stays off, because `no-auth` in {} would let anybody use it", path.display()).into());
    }

    let drop_in = NewFile::public(DROP_IN.into(), format!(include_str!("coturn.conf.in"), path = path.display()));
    NewFile::secret(path, config, group).update(out)?;
    if !drop_in.exists() {
        drop_in.write(out)?;
    }

    systemctl(&["unmask", SERVICE])?;
    systemctl(&["daemon-reload"])?;
    systemctl(&["enable", SERVICE])?;
    systemctl(&["restart", SERVICE])?;
    Ok(relay.advice().iter().try_for_each(|line| say(out, line))?)
}

/// Keeps a typo from replacing a working relay. An address that the machine lacks must lead to that relay already.
pub(super) fn check_replacement(relay: &Relay, site: &SetupArgs) -> Outcome {
    let former = former_urls(site);
    let forwarded: Vec<IpAddr> = site.calls.iter().copied().filter(|address| !network::is_local(address)).collect();
    if former.is_empty() || former == relay.urls() || forwarded.is_empty() {
        return Ok(());
    }

    let runtime = Runtime::new()?;
    let forwarded = Relay::at(&forwarded)?;
    if runtime.block_on(probe(forwarded.without_nat().urls())).is_ok() {
        let answers = runtime.block_on(probe(forwarded.urls()));
        answers.map_err(|fault| format!("{fault}, so the running relay stays; check the address after --calls"))?;
    }
    Ok(())
}

async fn probe(urls: Vec<String>) -> Result<Vec<Reached>, String> {
    let probe = async |url: String| stun::probe(&IceServer::parse(&url)?).await.map_err(|fault| format!("{url} {fault}"));
    join_all(urls.into_iter().map(&probe)).await.into_iter().collect()
}

/// Checks that the relay answers at all its URLs, and asks for a password.
pub(super) fn check(relay: &Relay, out: &mut impl Write) -> Outcome {
    let runtime = Runtime::new()?;
    let answers = visit::retry(|| runtime.block_on(probe(relay.urls())));
    let mut answers = answers.map_err(|fault| format!("{fault}; check the address after --calls, and `journalctl -u coturn`"))?;
    answers.dedup();

    for answer in answers {
        if let Reached::BehindNat { public } = answer {
            say(out, &format!("warning: the relay runs, but does not answer at {public} from behind this NAT, so try a call"))?;
            say(out, "  The node raises the alarm `relay_failing` while the site's DNS records lack that address.")?;
        }
    }
    Ok(())
}
