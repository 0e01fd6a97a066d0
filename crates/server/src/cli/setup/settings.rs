//! The settings file of a new site's node.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, absolute};

use serde_json::{Value, json};

use super::{SetupArgs, port};

/// JSON writes these strings and lists as TOML does.
pub(super) fn text(site: &SetupArgs, own: IpAddr) -> io::Result<String> {
    let at = |port| SocketAddr::new(own, port);
    let seeds: Vec<SocketAddr> = site.nodes.iter().map(|node| SocketAddr::new(*node, port::JOINING)).collect();
    let web_chat = match &site.web_chat_dir {
        Some(dir) => format!("web_chat_dir = {}\n", quoted(dir)?),
        None => String::new(),
    };
    let shards = match site.shards {
        Some(number) => format!("\n# The cluster keeps this number from its creation on.\nshards = {number}\n"),
        None => String::new(),
    };

    Ok(format!(
        include_str!("conclave.toml.in"),
        domain = site.domain,
        certificate = quoted(&site.dir.join("fullchain.pem"))?,
        key = quoted(&site.dir.join("key.pem"))?,
        secret = quoted(&site.dir.join("cluster-secret"))?,
        web_chat = web_chat,
        shards = shards,
        nodes = json!(site.nodes),
        seeds = json!(seeds),
        c2s = at(port::C2S),
        c2s_tls = at(port::C2S_TLS),
        web = at(port::WEB),
        api = at(port::API),
        health = at(port::HEALTH),
        peers = at(port::PEERS),
        joining = at(port::JOINING),
    ))
}

fn quoted(path: &Path) -> io::Result<Value> {
    Ok(serde_json::to_value(absolute(path)?)?)
}
