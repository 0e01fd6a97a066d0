//! What the node writes to standard error while it runs.
//!
//! Important events have names that do not change: `info!(name: "home_taken", …)`. Each format shows them as `event`, and
//! `docs/events.md` lists them.

mod escaping;
mod lines;
mod repeats;
mod seldom;

use std::io::IsTerminal;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::Registry;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::util::SubscriberInitExt;

use escaping::EscapedFields;
use lines::Lines;

pub use escaping::{escaped, is_control};
pub use lines::name_node;
pub use seldom::Seldom;

/// How a line looks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LogFormat {
    /// Human-readable lines.
    #[default]
    Human,
    /// One JSON object a line, for machines.
    Json,
}

/// The levels of the running log.
static LEVELS: OnceLock<Handle<Targets, Registry>> = OnceLock::new();

/// What was changed while the process runs. The number tells the last change from earlier ones.
static CHANGES: AtomicU64 = AtomicU64::new(0);

/// Starts the log. `directives` is a level; levels for single targets may follow it, each after a comma. If [`check_directives`]
/// refuses the text, nothing is logged.
pub fn init(directives: &str, format: LogFormat) {
    let (levels, handle) = reload::Layer::new(targets(directives));
    let registry = tracing_subscriber::registry().with(levels);
    let layer = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let colours = std::io::stderr().is_terminal();
    let started = match format {
        LogFormat::Human => {
            let lines = Lines::for_people(format::format().with_ansi(colours));
            registry.with(layer.with_ansi(colours).event_format(lines).fmt_fields(EscapedFields)).try_init()
        }
        LogFormat::Json => {
            let fields = format::JsonFields::new();
            registry
                .with(layer.with_ansi(false).event_format(Lines::for_machines(format::format().json())).fmt_fields(fields))
                .try_init()
        }
    };
    // If one process runs several nodes, as tests do, all of them log as the first one was told to.
    if started.is_ok() {
        let _ = LEVELS.set(handle);
    }
}

/// Logs by other directives from now on. Returns the number of this change, for [`change_back`].
pub fn change(directives: &str) -> Result<u64, String> {
    check_directives(directives)?;
    let number = CHANGES.fetch_add(1, Ordering::SeqCst) + 1;
    set(directives)?;
    Ok(number)
}

/// Logs by these directives again, unless there was another change after the one with this number. Says whether it did.
pub fn change_back(number: u64, directives: &str) -> bool {
    let is_last = CHANGES.compare_exchange(number, number + 1, Ordering::SeqCst, Ordering::SeqCst).is_ok();
    is_last && set(directives).is_ok()
}

fn set(directives: &str) -> Result<(), String> {
    let levels = LEVELS.get().ok_or("logging is not initialized in this process")?;
    levels.reload(targets(directives)).map_err(|cause| cause.to_string())?;
    // Libraries that do not use `tracing` look at this level first.
    log::set_max_level(LevelFilter::current().to_string().parse().unwrap_or(log::LevelFilter::Trace));
    Ok(())
}

/// The state store logs every page at the levels below `warn`. openraft reports a group that was stopped as one whose disk fails;
/// if a disk does fail, the group ends, and its owner logs that. Below `info`, libraries such as h2 log every frame, so a
/// level without a target lowers only the level of Conclave's own crates. A user who wants to see more names the target.
fn targets(directives: &str) -> Targets {
    let all = with_parts_of_the_server(directives);
    let (named, bare): (Vec<&str>, Vec<&str>) = all.split(',').partition(|directive| directive.contains('='));
    let level = bare.last().and_then(|level| level.parse().ok()).unwrap_or(LevelFilter::OFF);
    let usual = format!("{},conclave={level},sled=warn,openraft=off", level.min(LevelFilter::INFO));
    [vec![usual.as_str()], named].concat().join(",").parse().unwrap_or_default()
}

/// In version 0.1.0 the code of the node and of the clients' streams was in the target `conclave_server`, so a directive for that
/// target still covers both.
fn with_parts_of_the_server(directives: &str) -> String {
    let parts = |directive: &str| {
        let rest = directive.strip_prefix("conclave_server")?;
        Some(format!(",conclave_node{},conclave_streams{rest}", rest.replace("::cluster", "::membership")))
    };
    let more: String = directives.split(',').filter_map(parts).collect();
    format!("{directives}{more}")
}

/// Checks a text that says what to log. A word alone must be a level, because the library would take a misspelt level for the
/// name of a target.
pub fn check_directives(text: &str) -> Result<(), String> {
    text.split(',').try_for_each(|directive| {
        let (target, level) = directive.split_once('=').unwrap_or(("conclave", directive));
        match level.parse::<LevelFilter>() {
            Ok(_) if !target.is_empty() && !level.is_empty() => Ok(()),
            _ => Err(format!("\"{directive}\" is neither a log level nor TARGET=LEVEL")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_s_target_stands_for_its_parts() {
        let all = |text| with_parts_of_the_server(text);
        assert_eq!(all("info,sled=off"), "info,sled=off");
        assert_eq!(all("conclave_server=debug"), "conclave_server=debug,conclave_node=debug,conclave_streams=debug");
        assert!(all("conclave_server::cluster=trace").contains("conclave_node::membership=trace"));
    }

    #[test]
    fn libraries_log_their_details_only_if_they_are_named() {
        use tracing::Level;
        for (directives, target, level, is_logged) in [
            ("debug", "conclave_raft::node", Level::DEBUG, true),
            ("debug", "conclave_raft::node", Level::TRACE, false),
            ("trace", "h2::codec", Level::DEBUG, false),
            ("debug", "rustls::server", Level::WARN, true),
            ("debug,h2=debug", "h2::codec", Level::DEBUG, true),
            ("debug,sled=debug", "sled::pagecache", Level::DEBUG, true),
            ("conclave=warn,debug", "conclave_node", Level::INFO, false),
            ("error", "hyper", Level::WARN, false),
            ("h2=debug", "conclave_node", Level::ERROR, false),
        ] {
            assert_eq!(targets(directives).would_enable(target, &level), is_logged, "{directives}: {target} at {level}");
        }
    }

    #[test]
    fn only_levels_and_targets_with_levels_pass() {
        for (text, passes) in [
            ("info", true),
            ("off", true),
            ("WARN", true),
            ("info,conclave_server=debug", true),
            ("conclave_server::tls=trace,sled=off", true),
            ("inof", false),
            ("info,", false),
            ("", false),
            ("=debug", false),
            ("conclave_server=", false),
            ("conclave_server=loud", false),
        ] {
            assert_eq!(check_directives(text).is_ok(), passes, "{text}");
            assert!(!passes || text.parse::<Targets>().is_ok(), "{text}");
        }
    }
}
