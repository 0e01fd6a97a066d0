//! `conclave setup`: sets up one machine of a site.
//!
//! With `--acme`, a site begins on one machine (`first`), and grows by `--share` and `--join` (`share`, `join`). Without it,
//! the command only writes the files for machines with HAProxy and certbot (`proxied`).
//!
//! Each step accepts its own result, so an interrupted command can be repeated. With other options, a repeated command changes
//! only their settings (`amend`). It succeeds once the site works for a client (`visit`).

mod amend;
mod args;
mod converse;
mod files;
mod first;
mod haproxy;
mod join;
mod machine;
mod network;
mod proxied;
mod relay;
mod retention;
mod settings;
mod share;
#[cfg(test)]
mod tests;
mod visit;
mod web_host;

use std::error::Error;
use std::io::{self, Write};

pub(super) use retention::Retention;
use rustix::fs::Mode;
pub(super) use settings::of_cluster;

pub use self::args::SetupArgs;
use conclave_daemon::terminal;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

mod port {
    pub const HEALTH: u16 = 9222;
    pub const PEERS: u16 = 7400;
    pub const JOINING: u16 = 7401;

    // The node's ports beside an HAProxy, which takes the usual ones for clients.
    pub const C2S: u16 = 6222;
    pub const C2S_TLS: u16 = 6223;
    pub const WEB: u16 = 5281;
    pub const API: u16 = 9280;
}

pub fn run(site: &SetupArgs, out: &mut impl Write) -> Outcome {
    // The node's user must be able to read what root creates here.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);

    if !site.calls.is_empty() {
        relay::stop_if_open(out)?;
    }

    match (&site.domain, &site.join) {
        (Some(domain), _) if site.acme => first::run(site, domain, out),
        (Some(domain), _) => proxied::run(site, domain, out),
        (None, Some(source)) => join::run(site, source, out),
        (None, None) if site.share => share::run(site, out),
        (None, None) => converse::install(site, out),
    }
}

fn say(out: &mut impl Write, text: &str) -> io::Result<()> {
    out.write_all(terminal::line(text).as_bytes())
}
