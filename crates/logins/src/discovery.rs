//! Fetches and caches the issuer's keys (OpenID Connect Discovery §4). The last good keys stay while the issuer is down.

use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::Header;
use reqwest::Url;
use serde_json::Value;
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::time::{Instant, timeout};
use tracing::warn;

use crate::gate::CALLS_MAX;
use crate::http::{self, Http};
use crate::keys::{self, Key};

/// Older keys are fetched again before a login uses them. A withdrawn key works this long at most.
const FRESH_FOR: Duration = Duration::from_secs(3600);

/// The pause after a failed fetch, and between fetches for unknown keys. Any client can name an unknown key.
const PAUSE: Duration = Duration::from_secs(60);

/// The pause after a failed fetch while there are no keys, and so no logins.
const PAUSE_WITHOUT_KEYS: Duration = Duration::from_secs(1);

pub(crate) struct Discovery {
    issuer: String,
    pub url: Url,
    http: Http,
    cache: watch::Sender<Cache>,
    /// When an unknown key may next cause a fetch. The task that fetches holds this lock.
    next_search: Arc<Mutex<Instant>>,
}

#[derive(Clone)]
struct Cache {
    keys: Arc<[Key]>,
    /// The ids of the previous keys, and the id that caused the last fetch. None of them names a key that is newer than `keys`.
    settled: Vec<String>,
    next_fetch: Instant,
    /// Why the last fetch failed.
    failure: Option<String>,
}

impl Discovery {
    pub fn new(issuer: &str, http: Http) -> Result<Discovery, String> {
        let mut url = http::secure_url("token_issuer", issuer)
            .map_err(|what| format!("{what}; without discovery, set `token_key_file` or `token_secret_file`"))?;
        url.set_path(&format!("{}/.well-known/openid-configuration", url.path().trim_end_matches('/')));
        let cache =
            watch::Sender::new(Cache { keys: Arc::new([]), settled: Vec::new(), next_fetch: Instant::now(), failure: None });
        Ok(Discovery { issuer: issuer.to_owned(), url, http, cache, next_search: Arc::new(Mutex::new(Instant::now())) })
    }

    /// The claims of a JWT, if the issuer has signed it. Fails if its key is unknown and the issuer cannot be asked now.
    pub async fn signed_claims(self: &Arc<Self>, header: &Header, token: &str) -> Result<Option<Value>, String> {
        let known = self.keys().await?;
        let claims = keys::signed_claims(&known, header, token);
        if claims.is_some() {
            return Ok(claims);
        }

        // Some issuers give a new key the id of the old one, so a known id causes a fetch too.
        let is_known = header.kid.is_some() && known.iter().any(|key| key.id == header.kid);
        let late = self.wait_for(self.search(header)).await.err();
        let Cache { keys, settled, failure, .. } = self.cache.borrow().clone();
        match (keys::signed_claims(&keys, header, token), late.or(failure)) {
            (None, _) if is_known => Ok(None),
            (None, Some(cause)) => Err(cause),
            // A refusal would count against the users of a new key, if another token has caused this minute's fetch.
            (None, None) if header.kid.as_ref().is_some_and(|id| !settled.contains(id)) => {
                Err(format!("a token names an unknown key, and the node has asked the issuer within the last {PAUSE:?}"))
            }
            (claims, _) => Ok(claims),
        }
    }

    pub async fn keys(self: &Arc<Self>) -> Result<Arc<[Key]>, String> {
        let late = self.wait_for(self.refresh_if_due()).await.err();
        let Cache { keys, failure, .. } = self.cache.borrow().clone();
        late.or(failure).filter(|_| keys.is_empty()).map_or(Ok(keys), Err)
    }

    async fn wait_for(&self, fetch: impl Future<Output = ()>) -> Result<(), String> {
        timeout(CALLS_MAX, fetch).await.map_err(|_| format!("{} or its `jwks_uri` did not answer in {CALLS_MAX:?}", self.url))
    }

    async fn refresh_if_due(self: &Arc<Self>) {
        let is_due = || self.cache.borrow().next_fetch <= Instant::now();
        if is_due() {
            let lock = self.next_search.clone().lock_owned().await;
            if is_due() {
                self.refresh(lock, None).await;
            }
        }
    }

    async fn search(self: &Arc<Self>, header: &Header) {
        let mut next = self.next_search.clone().lock_owned().await;
        if *next <= Instant::now() {
            *next = Instant::now() + PAUSE;
            self.refresh(next, header.kid.clone()).await;
        }
    }

    /// The fetch goes on when its login times out, so that the next login has the keys of a slow issuer.
    async fn refresh(self: &Arc<Self>, lock: OwnedMutexGuard<Instant>, wanted: Option<String>) {
        let discovery = self.clone();
        let task = tokio::spawn(async move {
            let fetched = discovery.fetch().await;
            discovery.store(fetched, wanted);
            drop(lock);
        });
        // A task that was cancelled leaves the cache as it is.
        let _ = task.await;
    }

    fn store(&self, fetched: Result<Vec<Key>, String>, wanted: Option<String>) {
        let now = Instant::now();
        self.cache.send_modify(|cache| match fetched {
            Ok(keys) => {
                let settled = cache.keys.iter().filter_map(|key| key.id.clone()).chain(wanted).collect();
                *cache = Cache { keys: keys.into(), settled, next_fetch: now + FRESH_FOR, failure: None };
            }
            Err(cause) if cache.keys.is_empty() => (cache.next_fetch, cache.failure) = (now + PAUSE_WITHOUT_KEYS, Some(cause)),
            Err(cause) => {
                warn!("cannot fetch the keys of `token_issuer`: {cause}. The node keeps using the previous keys");
                (cache.next_fetch, cache.failure) = (cache.next_fetch.max(now + PAUSE), Some(cause));
            }
        });
    }

    /// Asks the issuer, and leaves the cache alone.
    pub async fn fetch(&self) -> Result<Vec<Key>, String> {
        let document = self.http.get(&self.url).await?;
        if document["issuer"] != self.issuer {
            return Err(format!("{} names the issuer {}, but `token_issuer` is {:?}", self.url, document["issuer"], self.issuer));
        }
        let url = http::secure_url("jwks_uri", document["jwks_uri"].as_str().unwrap_or_default());
        let url = url.ok().filter(|url| ["https", self.url.scheme()].contains(&url.scheme()));
        let url = url.ok_or_else(|| format!("{} has no https URL in `jwks_uri`", self.url))?;
        keys::from_set(&self.http.get(&url).await?).map_err(|what| format!("{url} {what}"))
    }
}
