//! An S3 bucket. Requests are signed in their URLs, so no error may quote a URL.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{CONTENT_LENGTH, RANGE};
use reqwest::{Body, Client, RequestBuilder, Response, Url, redirect};
use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Credentials, S3Action, UrlStyle};
use tokio::time::timeout;

use crate::Draft;

/// The timeout for an answer of the store, and for each piece of a download. Clients wait longer, and so see our error.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// An upload gets one more second for this many bytes.
const BYTES_PER_SECOND_MIN: u64 = 500_000;

/// How long a signature is valid. S3 allows clocks to differ by as much.
const SIGNED_FOR: Duration = Duration::from_secs(15 * 60);

/// How much of a listing or an error is read. A file has one object, and few more after failed uploads.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

/// The connections that stay open between requests. They come out of the node's reserve of file descriptors.
const IDLE_CONNECTIONS_MAX: usize = 4;

/// Stores close idle connections after about 20 s, and a request that meets the closing fails.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// The prefix of the objects that probes write. No file has this id.
const PROBES: &str = "probe/";

/// A client of one bucket.
pub struct Bucket {
    bucket: rusty_s3::Bucket,
    keys: Credentials,
    client: Client,
}

/// The body of a download.
pub struct Object(Response);

impl Bucket {
    /// Reads the keys, and contacts nobody. The error is for the operator.
    pub fn new(endpoint: &str, name: &str, region: &str, keys_file: &Path) -> Result<Bucket, String> {
        let invalid = |cause: &dyn Error| format!("`files_s3` is no URL of an S3 server: {cause}");
        let endpoint = Url::parse(endpoint).map_err(|cause| invalid(&cause))?;
        let bucket = rusty_s3::Bucket::new(endpoint, UrlStyle::Path, name.to_owned(), region.to_owned());
        Ok(Bucket {
            bucket: bucket.map_err(|cause| invalid(&cause))?,
            keys: read_keys(keys_file).map_err(|why| format!("`files_s3_keys_file` {} {why}", keys_file.display()))?,
            client: client().map_err(|cause| format!("cannot make the client for `files_s3`: {cause}"))?,
        })
    }

    /// Stores a complete draft as an object.
    pub async fn put(&self, key: &str, draft: &Draft) -> io::Result<()> {
        let (url, size) = (self.bucket.put_object(Some(&self.keys), key).sign(SIGNED_FOR), draft.blob().size);
        let request = self.client.put(url).header(CONTENT_LENGTH, size).body(Body::wrap_stream(draft.pieces()));
        send(request, ANSWER_MAX + Duration::from_secs(size / BYTES_PER_SECOND_MIN)).await.map(drop)
    }

    /// Begins to read a range of an object, which must not be empty. A missing object gives `NotFound`.
    pub async fn get(&self, key: &str, range: Range<u64>) -> io::Result<Object> {
        let url = self.bucket.get_object(Some(&self.keys), key).sign(SIGNED_FOR);
        let object =
            send(self.client.get(url).header(RANGE, format!("bytes={}-{}", range.start, range.end - 1)), ANSWER_MAX).await?;
        if object.0.content_length() != Some(range.end - range.start) {
            return Err(io::Error::other("the S3 server answered with another length than the requested one"));
        }
        Ok(object)
    }

    /// Checks that the server knows the bucket and accepts the keys. Changes nothing.
    pub async fn probe_listing(&self) -> io::Result<()> {
        let mut listing = self.bucket.list_objects_v2(Some(&self.keys));
        listing.with_prefix(PROBES);
        send(self.client.get(listing.sign(SIGNED_FOR)), ANSWER_MAX).await.map(drop)
    }

    /// Writes, reads and deletes a tiny object. Each node has its own, so that their probes do not disturb each other.
    pub async fn probe_object(&self, node: u32) -> io::Result<()> {
        const BODY: &str = "probe";
        let key = format!("{PROBES}{node}");

        let url = self.bucket.put_object(Some(&self.keys), &key).sign(SIGNED_FOR);
        send(self.client.put(url).body(BODY), ANSWER_MAX).await?;

        let read = async { self.get(&key, 0..BODY.len() as u64).await?.text().await }.await;
        let deleted = self.delete(&key).await;
        read.and(deleted)
    }

    /// Deletes an object, if it exists.
    pub async fn delete(&self, key: &str) -> io::Result<()> {
        let url = self.bucket.delete_object(Some(&self.keys), key).sign(SIGNED_FOR);
        match send(self.client.delete(url), ANSWER_MAX).await {
            Err(cause) if cause.kind() != ErrorKind::NotFound => Err(cause),
            _ => Ok(()),
        }
    }

    /// Deletes the objects whose keys begin with `prefix`.
    pub async fn delete_below(&self, prefix: &str) -> io::Result<()> {
        let mut listing = self.bucket.list_objects_v2(Some(&self.keys));
        listing.with_prefix(prefix);
        // Our keys need no encoding, and servers differ in whether they encode a slash.
        listing.query_mut().remove("encoding-type");
        let text = send(self.client.get(listing.sign(SIGNED_FOR)), ANSWER_MAX).await?.text().await?;
        let listed =
            ListObjectsV2::parse_response(&text).map_err(|_| io::Error::other("the S3 server sent an invalid listing"))?;
        for object in listed.contents.iter().filter(|object| object.key.starts_with(prefix)) {
            self.delete(&object.key).await?;
        }
        listed.next_continuation_token.map_or(Ok(()), |_| Err(io::Error::other("the S3 server has more objects of one file")))
    }
}

impl Object {
    /// The next bytes; `None` at the end.
    pub async fn piece(&mut self) -> io::Result<Option<Bytes>> {
        in_time(ANSWER_MAX, self.0.chunk()).await
    }

    async fn text(mut self) -> io::Result<String> {
        let mut text = Vec::new();
        while text.len() < TEXT_BYTES_MAX
            && let Some(piece) = self.piece().await?
        {
            text.extend_from_slice(&piece);
        }
        Ok(String::from_utf8_lossy(&text).into_owned())
    }
}

async fn send(request: RequestBuilder, limit: Duration) -> io::Result<Object> {
    let object = Object(in_time(limit, request.send()).await?);
    let status = object.0.status();
    if status.is_success() {
        return Ok(object);
    }
    // The rest of an error can repeat the signature.
    let text = object.text().await.unwrap_or_default();
    let code: String = text.split_once("<Code>").unwrap_or_default().1.chars().take_while(char::is_ascii_alphanumeric).collect();
    let kind = if code == "NoSuchKey" { ErrorKind::NotFound } else { ErrorKind::Other };
    Err(io::Error::new(kind, format!("the S3 server answered {status} {code}")))
}

async fn in_time<T>(limit: Duration, call: impl Future<Output = reqwest::Result<T>>) -> io::Result<T> {
    let late = |_| io::Error::new(ErrorKind::TimedOut, format!("the S3 server did not answer within {} s", limit.as_secs()));
    timeout(limit, call).await.map_err(late)?.map_err(|error| {
        let error = error.without_url();
        let cause = std::iter::successors(error.source(), |cause| (*cause).source()).last().unwrap_or(&error);
        io::Error::other(format!("the connection to the S3 server failed: {cause}"))
    })
}

fn read_keys(path: &Path) -> Result<Credentials, String> {
    let text = std::fs::read_to_string(path).map_err(|cause| format!("cannot be read: {cause}"))?;
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [id, secret] => Ok(Credentials::new(id, secret)),
        _ => Err("must have the access key id, a space and the secret key, and nothing else".to_owned()),
    }
}

fn client() -> Result<Client, Box<dyn Error>> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange; see SECURITY.md")]
    let tls = rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let tls = tls.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth();
    let client = Client::builder().tls_backend_preconfigured(tls).no_proxy().redirect(redirect::Policy::none());
    Ok(client.connect_timeout(ANSWER_MAX).pool_max_idle_per_host(IDLE_CONNECTIONS_MAX).pool_idle_timeout(IDLE_MAX).build()?)
}
