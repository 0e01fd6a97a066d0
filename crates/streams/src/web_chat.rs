//! The web chat below `/chat/`: the files of Converse.js from `web_chat_dir`, and a page that starts it.
//!
//! All files are in memory, so no request names a path on disk.

mod asset;
mod folder;
mod page;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use conclave_config::Settings;

use asset::Asset;
pub(crate) use asset::Representation;
pub(crate) use page::PublicAddresses;

const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

/// The policy of all files but the page. An SVG file could otherwise run scripts when a browser opens it as a document.
const FILE_POLICY: &str = "default-src 'none'; sandbox";

struct Script {
    path: &'static str,
    text: &'static str,
}

macro_rules! embed {
    ($($path:literal,)*) => {
        &[$(Script { path: $path, text: include_str!(concat!("web_chat/", $path)) }),*]
    };
}

const PLUGIN: &[Script] = embed![
    "conclave.js",
    "conclave/archive.js",
    "conclave/common.js",
    "conclave/history.js",
    "conclave/lists.js",
    "conclave/login.js",
    "conclave/logout.js",
    "conclave/menu.js",
    "conclave/nicks.js",
    "conclave/omemo.js",
    "conclave/reading.js",
    "conclave/references.js",
    "conclave/resumption.js",
    "conclave/rooms.js",
    "conclave/scrolling.js",
    "conclave/search.js",
    "conclave/sending.js",
    "conclave/typing.js",
    "conclave/uploads.js",
];

pub struct WebChat {
    /// By their paths below `/chat/`. The page has the empty path.
    assets: BTreeMap<String, Asset>,
    websocket_url: Option<String>,
}

impl WebChat {
    /// Reads `web_chat_dir`; `None` if it is not set.
    pub fn load(settings: &Settings) -> Result<Option<WebChat>, String> {
        let Some(dir) = &settings.web_chat_dir else { return Ok(None) };
        let mut assets = folder::read(dir).map_err(|why| format!("cannot use `web_chat_dir` {}: {why}", dir.display()))?;

        let websocket_url = settings.websocket.url.clone();
        let html = page::html(settings.domain.as_str(), settings.service_domain.as_str(), websocket_url.as_deref());
        assets.insert(String::new(), Asset::new("text/html; charset=utf-8", html.into()));
        let style = include_str!("web_chat/conclave.css");
        assets.insert("conclave.css".to_owned(), Asset::new("text/css; charset=utf-8", style.into()));
        for Script { path, text } in PLUGIN {
            assets.insert((*path).to_owned(), Asset::new(JAVASCRIPT, (*text).into()));
        }

        Ok(Some(WebChat { assets, websocket_url }))
    }

    pub(crate) fn asset(&self, path: &str) -> Option<&Asset> {
        self.assets.get(path)
    }

    /// The content security policy for the asset at `path`.
    pub(crate) fn policy(&self, path: &str, addresses: &PublicAddresses) -> String {
        if path.is_empty() { page::policy(addresses, self.websocket_url.as_deref()) } else { FILE_POLICY.to_owned() }
    }
}
