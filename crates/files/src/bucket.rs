//! An S3 bucket. Requests are signed in their URLs, so no error may quote a URL.

mod answers;
mod keys;
mod requests;

use std::error::Error;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{CONTENT_LENGTH, RANGE};
use reqwest::{Body, Client, Response, Url, redirect};
use rusty_s3::{Credentials, S3Action, UrlStyle};

use crate::Draft;
use answers::Listing;
use keys::KeysFile;
use requests::{RETRIES_MAX, pause, read_piece, read_text};

/// The timeout for an answer of the store, and for each piece of a download. Clients wait longer, and so see our error.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// An upload gets one more second for this many bytes.
const BYTES_PER_SECOND_MIN: u64 = 500_000;

/// How long a signature is valid. S3 allows clocks to differ by as much.
const SIGNED_FOR: Duration = Duration::from_secs(15 * 60);

/// The connections that stay open between requests. They come out of the node's reserve of file descriptors.
const IDLE_CONNECTIONS_MAX: usize = 4;

/// Stores close idle connections after about 20 s, and a request that meets the closing fails.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// Where a bucket is, and how the node reaches it.
pub struct BucketSettings<'a> {
    /// The URL of the server.
    pub url: &'a str,
    /// The name of the bucket.
    pub name: &'a str,
    /// Its region.
    pub region: &'a str,
    /// The file with the keys.
    pub keys_file: &'a Path,
    /// Whether requests go through the proxy that the environment names.
    pub uses_proxy: bool,
}

/// A client of one bucket. Clones share their connections.
#[derive(Clone)]
pub struct Bucket {
    bucket: rusty_s3::Bucket,
    keys: Arc<KeysFile>,
    client: Client,
}

/// The body of a download.
pub struct Object {
    bucket: Bucket,
    key: String,
    /// The bytes that are still to come.
    range: Range<u64>,
    response: Response,
}

impl Bucket {
    /// Reads the keys, and contacts nobody. The error is for the operator.
    pub fn new(settings: &BucketSettings<'_>) -> Result<Bucket, String> {
        let invalid = |cause: &dyn Error| format!("`files_s3` is no URL of an S3 server: {cause}");
        let endpoint = Url::parse(settings.url).map_err(|cause| invalid(&cause))?;
        let bucket = rusty_s3::Bucket::new(endpoint, UrlStyle::Path, settings.name.to_owned(), settings.region.to_owned());
        Ok(Bucket {
            bucket: bucket.map_err(|cause| invalid(&cause))?,
            keys: Arc::new(KeysFile::open(settings.keys_file)?),
            client: client(settings.uses_proxy).map_err(|cause| format!("cannot make the client for `files_s3`: {cause}"))?,
        })
    }

    /// Stores a complete draft as an object.
    pub async fn put(&self, key: &str, draft: &Draft) -> io::Result<()> {
        self.put_body(key, draft.blob().size, || Body::wrap_stream(draft.pieces())).await
    }

    pub(crate) async fn put_body(&self, key: &str, size: u64, body: impl Fn() -> Body) -> io::Result<()> {
        let request = |keys: &Credentials| {
            let url = self.bucket.put_object(Some(keys), key).sign(SIGNED_FOR);
            self.client.put(url).header(CONTENT_LENGTH, size).body(body())
        };
        self.send(ANSWER_MAX + Duration::from_secs(size / BYTES_PER_SECOND_MIN), request).await.map(drop)
    }

    /// Begins to read a range of an object, which must not be empty. A missing object gives `NotFound`.
    pub async fn get(&self, key: &str, range: Range<u64>) -> io::Result<Object> {
        let request = |keys: &Credentials| {
            let url = self.bucket.get_object(Some(keys), key).sign(SIGNED_FOR);
            self.client.get(url).header(RANGE, format!("bytes={}-{}", range.start, range.end - 1))
        };

        let response = self.send(ANSWER_MAX, request).await?;
        if response.content_length() != Some(range.end - range.start) {
            return Err(io::Error::other("the S3 server answered with another length than the requested one"));
        }
        Ok(Object { bucket: self.clone(), key: key.to_owned(), range, response })
    }

    /// Deletes an object, if it exists.
    pub async fn delete(&self, key: &str) -> io::Result<()> {
        let request = |keys: &Credentials| self.client.delete(self.bucket.delete_object(Some(keys), key).sign(SIGNED_FOR));
        match self.send(ANSWER_MAX, request).await {
            Err(cause) if cause.kind() != ErrorKind::NotFound => Err(cause),
            _ => Ok(()),
        }
    }

    /// Deletes the objects whose keys begin with `prefix`.
    pub async fn delete_below(&self, prefix: &str) -> io::Result<()> {
        let listing = self.list(prefix).await?;
        for key in listing.keys.iter().filter(|key| key.starts_with(prefix)) {
            self.delete(key).await?;
        }

        if listing.is_truncated {
            return Err(io::Error::other("the S3 server has more objects of one file"));
        }
        Ok(())
    }

    pub(crate) async fn list(&self, prefix: &str) -> io::Result<Listing> {
        let request = |keys: &Credentials| {
            let mut action = self.bucket.list_objects_v2(Some(keys));
            action.with_prefix(prefix);
            // Our keys need no encoding, and servers differ in whether they encode a slash.
            action.query_mut().remove("encoding-type");
            self.client.get(action.sign(SIGNED_FOR))
        };

        let xml = read_text(self.send(ANSWER_MAX, request).await?).await?;
        Listing::parse(&xml).ok_or_else(|| io::Error::other("the S3 server sent an invalid listing"))
    }
}

impl Object {
    /// The next bytes; `None` at the end. If the connection breaks, a new request continues at the same offset. Each piece has
    /// its own retries, because a server closes the connection of a slow reader again and again.
    pub async fn piece(&mut self) -> io::Result<Option<Bytes>> {
        let mut retries = 0;
        while !self.range.is_empty() {
            match read_piece(&mut self.response).await {
                Ok(Some(piece)) => {
                    self.range.start += piece.len() as u64;
                    return Ok(Some(piece));
                }
                Err(_) if retries < RETRIES_MAX => pause(retries).await,
                ended => return ended,
            }

            retries += 1;
            *self = self.bucket.get(&self.key, self.range.clone()).await?;
        }
        Ok(None)
    }
}

fn client(uses_proxy: bool) -> Result<Client, Box<dyn Error>> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange; see SECURITY.md")]
    let tls = rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let tls = tls.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth();
    let client = Client::builder().tls_backend_preconfigured(tls).redirect(redirect::Policy::none());
    let client = if uses_proxy { client } else { client.no_proxy() };
    Ok(client.connect_timeout(ANSWER_MAX).pool_max_idle_per_host(IDLE_CONNECTIONS_MAX).pool_idle_timeout(IDLE_MAX).build()?)
}
