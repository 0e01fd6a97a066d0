//! The web chat below `/chat/`: the files of Converse.js from `web_chat_dir`, and a page that starts it.
//!
//! All files are in memory, so no request names a path on disk.

mod folder;
mod page;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use bytes::Bytes;
use conclave_config::Settings;
use sha2::{Digest, Sha256};

pub(crate) use page::PublicAddresses;

const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

/// The policy of all files but the page. An SVG file could otherwise run scripts when a browser opens it as a document.
const FILE_POLICY: &str = "default-src 'none'; sandbox";

pub struct WebChat {
    /// By their paths below `/chat/`. The page has the empty path.
    assets: BTreeMap<String, Asset>,
    websocket_url: Option<String>,
}

pub(crate) struct Asset {
    pub media_type: &'static str,
    /// The entity tag, with its quotes. It depends only on the content, so all nodes agree on it.
    pub tag: String,
    pub body: Bytes,
}

impl WebChat {
    /// Reads `web_chat_dir`; `None` if it is not set.
    pub fn load(settings: &Settings) -> Result<Option<WebChat>, String> {
        let Some(dir) = &settings.web_chat_dir else { return Ok(None) };
        let mut assets = folder::read(dir).map_err(|why| format!("cannot use `web_chat_dir` {}: {why}", dir.display()))?;

        let websocket_url = settings.websocket.url.clone();
        let html = page::html(settings.domain.as_str(), settings.service_domain.as_str(), websocket_url.as_deref());
        assets.insert(String::new(), Asset::new("text/html; charset=utf-8", html.into()));
        assets.insert("conclave.js".to_owned(), Asset::new(JAVASCRIPT, include_str!("web_chat/conclave.js").into()));
        assets.insert("conclave-nicks.js".to_owned(), Asset::new(JAVASCRIPT, include_str!("web_chat/conclave-nicks.js").into()));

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

impl Asset {
    fn new(media_type: &'static str, body: Bytes) -> Asset {
        let hash: String = Sha256::digest(&body).iter().map(|byte| format!("{byte:02x}")).collect();
        Asset { media_type, tag: format!("\"{hash}\""), body }
    }
}
