//! One file of the web chat, as it is and compressed.

use std::io::Write;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use sha2::{Digest, Sha256};
use tokio::task::spawn_blocking;

pub(crate) struct Asset {
    pub(super) plain: Representation,
    /// Runs once, for the first request that needs it. Most files are translations that a site never asks for, and compressing
    /// them all would delay the node's start.
    compressed: Shared<BoxFuture<'static, Option<Representation>>>,
}

/// What a response carries (RFC 9110 §3.2).
#[derive(Clone)]
pub(crate) struct Representation {
    pub media_type: &'static str,
    pub is_gzip: bool,
    /// The entity tag, with its quotes. It depends only on the body, so all nodes agree on it.
    pub tag: String,
    pub body: Bytes,
}

impl Asset {
    pub(super) fn new(media_type: &'static str, body: Bytes) -> Asset {
        let plain = Representation { media_type, is_gzip: false, tag: tag_of(&body), body };

        let source = plain.clone();
        let compressing = async move { spawn_blocking(move || compress(&source)).await.ok()? };
        Asset { plain, compressed: compressing.boxed().shared() }
    }

    pub async fn representation(&self, accepts_gzip: bool) -> Representation {
        let compressed = if accepts_gzip { self.compressed.clone().await } else { None };
        compressed.unwrap_or_else(|| self.plain.clone())
    }
}

/// `None` if the file does not shrink.
fn compress(plain: &Representation) -> Option<Representation> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&plain.body).ok()?;
    let body = encoder.finish().ok().filter(|body| body.len() < plain.body.len())?;

    Some(Representation { media_type: plain.media_type, is_gzip: true, tag: tag_of(&body), body: body.into() })
}

fn tag_of(body: &[u8]) -> String {
    let hash = hex::encode(Sha256::digest(body));
    format!("\"{hash}\"")
}
