//! What the node writes to standard error while it runs.
//!
//! Important events have names that do not change: `info!(name: "home_taken", …)`. Each format shows them as `event`, and
//! `docs/reference/events.md` lists them.

mod escape;
mod lines;
mod repeats;
mod seldom;

use std::io::IsTerminal;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_config::{LogFormat, check_directives};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::Registry;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::util::SubscriberInitExt;

use escape::EscapedFields;
use lines::Lines;

pub use escape::{escaped, is_control};
pub use lines::name_node;
pub use seldom::Seldom;

static LEVELS: OnceLock<Handle<Targets, Registry>> = OnceLock::new();

/// Counts the changes of the log levels, so that `change_back` can detect a later change.
static CHANGES: AtomicU64 = AtomicU64::new(0);

/// Initializes logging. `directives` is a level, optionally followed by comma-separated `target=level` pairs. If
/// [`check_directives`] refuses the text, nothing is logged.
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
    // If one process runs several nodes, as tests do, the first call configures logging for all of them.
    if started.is_ok() {
        let _ = LEVELS.set(handle);
    }
}

/// Replaces the log filter with `directives`. Returns a sequence number, with which [`change_back`] can undo this change.
pub fn change(directives: &str) -> Result<u64, String> {
    check_directives(directives)?;
    let number = CHANGES.fetch_add(1, Ordering::SeqCst) + 1;
    set(directives)?;
    Ok(number)
}

/// Undoes the log level change `number` by restoring `directives`. Does nothing if the levels have changed again since. Returns
/// whether it restored them.
pub fn change_back(number: u64, directives: &str) -> bool {
    let is_last = CHANGES.compare_exchange(number, number + 1, Ordering::SeqCst, Ordering::SeqCst).is_ok();
    is_last && set(directives).is_ok()
}

fn set(directives: &str) -> Result<(), String> {
    let levels = LEVELS.get().ok_or("logging is not initialized in this process")?;
    levels.reload(targets(directives)).map_err(|cause| cause.to_string())?;
    // The `log` crate has a separate maximum level, so update that too. It drops the messages of libraries before they reach our
    // filter.
    log::set_max_level(LevelFilter::current().to_string().parse().unwrap_or(log::LevelFilter::Trace));
    Ok(())
}

/// Builds the log filter. Unless a directive names their target, libraries are kept quiet:
///
/// - sled logs only from `warn` up, because it logs every page below that.
/// - openraft is off, because it reports a stopped group as a disk failure. A group's owner logs real disk failures.
/// - Other libraries log only from `info` up, because h2 and others log every frame below that.
fn targets(directives: &str) -> Targets {
    let all = with_parts_of_the_server(directives);
    let (named, bare): (Vec<&str>, Vec<&str>) = all.split(',').partition(|directive| directive.contains('='));
    let level = bare.last().and_then(|level| level.parse().ok()).unwrap_or(LevelFilter::OFF);
    let usual = format!("{},conclave={level},sled=warn,openraft=off", level.min(LevelFilter::INFO));
    [vec![usual.as_str()], named].concat().join(",").parse().unwrap_or_default()
}

/// Copies each log directive for `conclave_server` to the targets `conclave_daemon`, `conclave_node` and `conclave_streams`. To
/// an operator, the four crates are one server.
fn with_parts_of_the_server(directives: &str) -> String {
    let parts = |directive: &str| {
        let rest = directive.strip_prefix("conclave_server")?;
        let in_daemon = rest.replace("::http::api", "::admin::api");
        let in_node = rest.replace("::cluster", "::membership");
        Some(format!(",conclave_daemon{in_daemon},conclave_node{in_node},conclave_streams{rest}"))
    };
    let more: String = directives.split(',').filter_map(parts).collect();
    format!("{directives}{more}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_s_target_stands_for_its_parts() {
        let all = |text| with_parts_of_the_server(text);
        assert_eq!(all("info,sled=off"), "info,sled=off");
        assert_eq!(
            all("conclave_server=debug"),
            "conclave_server=debug,conclave_daemon=debug,conclave_node=debug,conclave_streams=debug"
        );
        assert!(all("conclave_server::cluster=trace").contains("conclave_node::membership=trace"));
        assert!(all("conclave_server::http::api=trace").contains("conclave_daemon::admin::api=trace"));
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
