//! `conclave serve --check`: prints the effective settings, and checks that a node could start with them. It leaves no file.

mod directory;
mod ports;
mod running_node;
mod uploads;

use std::error::Error;
use std::fmt::Display;
use std::io::Write;
use std::sync::Arc;
use std::time::SystemTime;

use conclave_config::{AccountsAt, InForce, ParsedServiceSettings, Settings};
use conclave_daemon::acme::Ca;
use conclave_daemon::admin::operations::settings::BACKEND_MISSING;
use conclave_daemon::backend::Backend;
use conclave_daemon::run::root_certificates;
use conclave_daemon::upload_host;
use conclave_logins::Sources;
use conclave_meta::ServiceSettings;
use conclave_node::listeners::descriptors::{self, Purpose};
use conclave_node::telemetry::logging::escaped;
use conclave_streams::peers::Setup;
use conclave_streams::tls::Tls;
use conclave_streams::web_chat::WebChat;

use running_node::RunningNode;

/// The width of the column of setting values, in characters. A longer value pushes the next column to the right.
const VALUE_COLUMNS: usize = 30;

/// The results of the checks, one line of text per result.
#[derive(Default)]
struct Findings {
    lines: Vec<String>,
    /// A copy of the error findings, to be printed to standard error.
    errors: Vec<String>,
}

impl Findings {
    fn ok(&mut self, topic: &str, text: impl Display) {
        self.add("ok", topic, &text);
    }

    /// Records a warning: the node would start, but probably not as the operator expects.
    fn warn(&mut self, topic: &str, text: impl Display) {
        self.add("warning", topic, &text);
    }

    fn ok_or_warn(&mut self, topic: &str, finding: Result<String, String>) {
        match finding {
            Ok(text) => self.ok(topic, text),
            Err(text) => self.warn(topic, text),
        }
    }

    /// Records an error that would keep the node from starting.
    fn fail(&mut self, topic: &str, text: impl Display) {
        self.errors.push(escaped(&format!("{topic}: {text}")));
        self.add("error", topic, &text);
    }

    fn add(&mut self, verdict: &str, topic: &str, text: &dyn Display) {
        self.lines.push(format!("{verdict:7}  {topic}: {text}"));
    }
}

/// Runs the checks and prints their results. Fails if the node would not start.
pub(super) fn run(settings: &Settings, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    let running = RunningNode::find(&settings.dir);
    let cluster = running.as_ref().map(|running| running.cluster.clone()).unwrap_or_default();
    let mut findings = Findings::default();
    let member = directory::check(settings, &mut findings);
    let (terms, _) = ParsedServiceSettings::read(&cluster, &settings.of_the_service());
    certificate(settings, &terms.files_url, &mut findings);
    logins(settings, &mut findings)?;
    backend(settings, &cluster, &mut findings)?;
    match settings.entering.as_ref().map(conclave_node::membership::check_secret) {
        Some(Ok(())) => findings.ok("secret", "`cluster_secret_file` holds a usable secret"),
        Some(Err(cause)) if member.is_some() => findings.warn("secret", cause),
        Some(Err(cause)) => findings.fail("secret", cause),
        None => {}
    }
    uploads::check(settings, &mut findings)?;
    web_chat(settings, &mut findings);
    peers(settings, &mut findings);
    ports::check(settings, member.as_ref(), running.as_ref(), &mut findings)?;
    open_files(settings, &mut findings);
    directory::free_space(settings, &cluster, &mut findings);
    if member.is_some() {
        running_node::compare(settings, &cluster, &mut findings);
    }
    if let Some(running) = &running {
        running.check_level(&mut findings);
    }
    settings.contradictions(&cluster).into_iter().for_each(|text| findings.warn("settings", text));

    let lines = [table(&settings.in_force(&cluster)), vec![String::new()], findings.lines].concat();
    let text: String = lines.iter().map(|line| escaped(line) + "\n").collect();
    out.write_all(text.as_bytes()).map_err(|cause| format!("cannot write the report: {cause}"))?;
    if findings.errors.is_empty() {
        return Ok(());
    }
    Err(format!("the node would not start\n  {}", findings.errors.join("\n  ")).into())
}

fn table(settings: &[InForce]) -> Vec<String> {
    let width = settings.iter().map(|line| line.name.len()).max().unwrap_or_default();
    let row = |name: &str, value: &str, source: &str| format!("{name:width$}  {value:VALUE_COLUMNS$}  {source}");
    let rows = settings.iter().map(|line| row(line.name, if line.value.is_empty() { "-" } else { &line.value }, &line.source));
    std::iter::once(row("SETTING", "VALUE", "SOURCE")).chain(rows).collect()
}

fn certificate(settings: &Settings, files_url: &str, findings: &mut Findings) {
    const TOPIC: &str = "certificate";
    if let Some(directory) = &settings.acme_directory {
        match Ca::load(settings) {
            Ok(_) => findings.ok(TOPIC, format!("the cluster orders it from {directory}; the CA was not contacted")),
            Err(cause) => findings.fail(TOPIC, cause),
        }
        if settings.certificate.is_none() {
            return;
        }
    }

    let Some(files) = &settings.certificate else {
        let is_hosted = settings.accounts == AccountsAt::Host;
        return findings.ok(
            TOPIC,
            if is_hosted { "none; clients log in at the host" } else { "none; clients on this machine log in without TLS" },
        );
    };
    let tls = match Tls::load(files) {
        Ok(tls) => tls,
        Err(cause) => return findings.fail(TOPIC, cause),
    };
    let (file, domain, now) = (files.certificate.display(), settings.domain.as_str(), SystemTime::now());
    let flaws = tls.flaws(domain, now);
    if !flaws.is_empty() {
        findings.warn(TOPIC, format!("{file} {flaws}; clients will reject it"));
    } else if let Some(warning) = tls.expiry_warning(now) {
        findings.warn(TOPIC, format!("{file} {warning}; renew it"));
    } else {
        findings.ok(TOPIC, format!("{file} matches its key and is valid for {domain}{}", tls.until()));
    }

    if let Some(warning) = upload_host::warning(settings, files_url, |host| tls.is_for(host)) {
        findings.warn(TOPIC, warning);
    }
}

/// Contacts the directory and the issuer. An outage of theirs is only a warning, because it passes.
fn logins(settings: &Settings, findings: &mut Findings) -> std::io::Result<()> {
    const TOPIC: &str = "logins";
    let Ok(sources) = Sources::load(settings).inspect_err(|cause| findings.fail(TOPIC, cause)) else { return Ok(()) };
    root_certificates::findings(settings, &sources).into_iter().for_each(|finding| findings.ok_or_warn("trust", finding));
    for finding in block_on(sources.probe())? {
        findings.ok_or_warn(TOPIC, finding);
    }

    if let Some(directory) = &sources.directory
        && block_on(directory.admits_nobody())?
    {
        findings.fail(
            TOPIC,
            "the directory answers, but nobody could log in; check `ldap_base`, `ldap_filter` and `ldap_name_attribute`",
        );
    }
    Ok(())
}

fn backend(settings: &Settings, cluster: &ServiceSettings, findings: &mut Findings) -> std::io::Result<()> {
    const TOPIC: &str = "backend";
    match Backend::load(settings, Arc::default()) {
        Err(cause) => findings.fail(TOPIC, cause),
        Ok(Some(backend)) => findings.ok_or_warn(TOPIC, block_on(backend.contact())?),
        Ok(None) => {
            let is_guard = |setting: &InForce| setting.name.starts_with("guarded_") && !setting.value.is_empty();
            if settings.in_force(cluster).iter().any(is_guard) {
                findings.warn(TOPIC, BACKEND_MISSING);
            }
        }
    }
    Ok(())
}

fn web_chat(settings: &Settings, findings: &mut Findings) {
    const TOPIC: &str = "web chat";
    match WebChat::load(settings) {
        Err(cause) => findings.fail(TOPIC, cause),
        Ok(Some(_)) => findings.ok(TOPIC, "`web_chat_dir` has the files of Converse.js"),
        Ok(None) => {}
    }
}

/// Checks the files for the host, components and other servers. Connecting to the host would displace the running gateway.
fn peers(settings: &Settings, findings: &mut Findings) {
    const TOPIC: &str = "gateway";
    let tls = settings.certificate.as_ref().and_then(|files| Tls::load(files).ok()).map(|tls| tokio::sync::watch::channel(tls).1);
    let tls = tls.or_else(|| Some(conclave_daemon::run::certificate::initial(settings).ok()??.current()));
    match Setup::load(settings, tls.as_ref()) {
        Err(cause) => findings.fail(TOPIC, cause),
        Ok(setup) if setup.warnings.is_empty() && settings.has_gateway(settings.accounts) => {
            findings.ok(TOPIC, "its files are usable; no peer was contacted");
        }
        Ok(setup) => setup.warnings.iter().for_each(|warning| findings.warn(TOPIC, warning)),
    }
}

fn block_on<T>(probe: impl Future<Output = T>) -> std::io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(probe))
}

/// Checks the open-file limit, after raising it to the hard limit as a starting node does.
fn open_files(settings: &Settings, findings: &mut Findings) {
    conclave_daemon::run::open_files::raise();
    descriptors::reserve_for(settings.shards.into());
    let (limit, clients) = (descriptors::limit(), descriptors::connections_max(Purpose::Client));
    let text = format!("the limit of this process is {limit}, which allows {clients} clients");
    if clients >= settings.limits.connections_max {
        return findings.ok("open files", text);
    }
    let advice = "make sure that the node gets more (LimitNOFILE= in a systemd unit, ulimit -n in a shell)";
    findings.warn("open files", format!("{text}, too few for `connections_max`; {advice}"));
}
