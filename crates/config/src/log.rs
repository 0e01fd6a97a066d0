//! The values of the settings `log` and `log_format`.

use tracing::level_filters::LevelFilter;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LogFormat {
    #[default]
    Human,
    /// One JSON object a line, for machines.
    Json,
}

/// Checks a log filter. A directive without `=` must be a level, because `tracing` would take a misspelt level for the name of a
/// target.
pub fn check_directives(text: &str) -> Result<(), String> {
    text.split(',').try_for_each(|directive| {
        let (target, level) = directive.split_once('=').unwrap_or(("conclave", directive));
        match level.parse::<LevelFilter>() {
            Ok(_) if !target.is_empty() && !level.is_empty() => Ok(()),
            _ => Err(format!("\"{directive}\" is neither a log level nor TARGET=LEVEL")),
        }
    })
}
