//! Reads the feed from the local node, or from the HTTP API of any of several nodes.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use conclave_config::read_secret;
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::feed::{FeedPage, FeedRead, NOW};
use conclave_daemon::admin::operations::settings::{ListSettings, SettingRows};
use conclave_daemon::admin::{Reason, Refusal, Response, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_logins::{Endpoint, EndpointSettings, HttpResponse, LiveFile};
use serde_json::Value;
use tracing::{info, warn};

/// How long a node may hold a call. It is short, because a node that is cut off from the others says so only then.
const WAIT_SECONDS: u64 = 5;

/// After this time, a node counts as frozen.
const CALL_MAX: Duration = Duration::from_secs(WAIT_SECONDS + 10);

/// How long a node may report unavailable shards before the next one is tried, which may reach them. A failover takes less.
const UNAVAILABLE_MAX: Duration = Duration::from_secs(10);

#[derive(Args, Debug)]
pub(super) struct SourceArgs {
    /// Read from the HTTP API at this URL, such as `https://node1.example.org:9280`, and not from the local node. Repeat it for
    /// other nodes, which take over if one fails
    #[arg(long, value_name = "URL", global = true, value_delimiter = ',')]
    api: Vec<String>,
    /// The file with an API token that has the permission `events`. It is read again for each call
    #[arg(long, value_name = "FILE", global = true)]
    token_file: Option<PathBuf>,
    /// The CA certificates to trust for the API [default: the system's]
    #[arg(long, value_name = "FILE", global = true)]
    api_ca_file: Option<PathBuf>,
    /// The domain in the certificate of the nodes [default: the host of each --api]
    #[arg(long, value_name = "DOMAIN", global = true)]
    api_tls_name: Option<String>,
    #[command(flatten)]
    node: WhichNode,
}

pub(super) struct Source {
    nodes: Nodes,
    /// As of the last page.
    unavailable: Vec<u16>,
}

enum Nodes {
    Local(PathBuf),
    Api(ApiNodes),
}

struct ApiNodes {
    /// The first one is in use.
    endpoints: VecDeque<Endpoint>,
    token: LiveFile<String>,
    unavailable_since: Option<Instant>,
}

pub(super) enum ReadError {
    /// The cluster refuses the cursor, so a retry is useless.
    Cursor(String),
    /// A node answers, but cannot serve the call now.
    Unavailable(String),
    Failed(String),
}

impl Source {
    pub fn new(args: &SourceArgs) -> Result<Source, String> {
        let nodes = match (args.api.as_slice(), &args.token_file) {
            ([], None) => Nodes::Local(args.node.directory().map_err(|cause| cause.to_string())?),
            ([], Some(_)) => return Err("--token-file needs --api".to_owned()),
            (_, None) => return Err("--api needs --token-file; create a token with `conclave token add`".to_owned()),
            (urls, Some(token_file)) => Nodes::Api(ApiNodes {
                endpoints: urls.iter().map(|url| endpoint(url, args)).collect::<Result<_, _>>()?,
                token: LiveFile::open("--token-file", token_file, read_secret)?,
                unavailable_since: None,
            }),
        };
        Ok(Source { nodes, unavailable: Vec::new() })
    }

    /// Whether the setting `events` is known to be empty. Only the local node tells.
    pub async fn records_nothing(&self) -> bool {
        let Nodes::Local(directory) = &self.nodes else { return false };
        let Ok(Ok(SettingRows { settings })) = ask_local(directory.clone(), ListSettings {}).await else {
            return false;
        };
        !settings.iter().any(|line| line.key == "events" && !line.value.is_empty())
    }

    /// If it `waits`, an empty page comes only after a while.
    pub async fn read(&mut self, cursor: &str, limit: usize, waits: bool) -> Result<FeedPage, ReadError> {
        // A retry of `now` would skip the events of the meantime, so get a real cursor first.
        let waits = waits && cursor != NOW;
        let request = FeedRead { after: Some(cursor.to_owned()), limit, waits };
        let page = match &mut self.nodes {
            Nodes::Local(directory) => read_local(directory.clone(), request).await?,
            Nodes::Api(nodes) => nodes.read(request).await?,
        };

        if page.unavailable != self.unavailable {
            match page.unavailable.as_slice() {
                [] => info!("all shards are available again"),
                shards => warn!("the shards {shards:?} are unavailable; their events come later"),
            }
            self.unavailable.clone_from(&page.unavailable);
        }
        Ok(page)
    }
}

impl ApiNodes {
    async fn read(&mut self, request: FeedRead) -> Result<FeedPage, ReadError> {
        let token = self.token.read().await.map_err(ReadError::Failed)?;
        let mut query = vec![("limit", request.limit.to_string())];
        query.extend(request.after.map(|cursor| ("after", cursor)));
        query.extend(request.waits.then(|| ("wait", WAIT_SECONDS.to_string())));

        let mut causes = Vec::new();
        let mut is_any_reached = false;
        while causes.len() < self.endpoints.len() {
            let endpoint = &self.endpoints[0];
            let response = endpoint.get(&query, &token).await.map_err(ReadError::Failed);
            match response.and_then(|response| page_of(response, endpoint)) {
                Err(ReadError::Failed(cause)) => causes.push(cause),
                Err(ReadError::Unavailable(cause)) => {
                    is_any_reached = true;
                    causes.push(cause);
                }
                outcome => return outcome.inspect(|page| self.note_unavailable(&page.unavailable)),
            }
            self.change_node();
        }

        let cause = format!("cannot read the events: {}", causes.join("; "));
        Err(if is_any_reached { ReadError::Unavailable(cause) } else { ReadError::Failed(cause) })
    }

    fn note_unavailable(&mut self, shards: &[u16]) {
        if shards.is_empty() {
            self.unavailable_since = None;
        } else if self.unavailable_since.get_or_insert_with(Instant::now).elapsed() >= UNAVAILABLE_MAX {
            self.change_node();
        }
    }

    fn change_node(&mut self) {
        self.endpoints.rotate_left(1);
        self.unavailable_since = None;
    }
}

fn endpoint(url: &str, args: &SourceArgs) -> Result<Endpoint, String> {
    Endpoint::new(&EndpointSettings {
        url_key: "--api",
        url: &format!("{}/v1/events", url.trim_end_matches('/').trim_end_matches("/v1")),
        ca_key: "--api-ca-file",
        ca_file: args.api_ca_file.as_deref(),
        tls_name: args.api_tls_name.as_deref(),
        timeout: CALL_MAX,
        body_bytes_max: FeedRead::ANSWER_BYTES_MAX,
    })
}

fn page_of(response: HttpResponse, endpoint: &Endpoint) -> Result<FeedPage, ReadError> {
    let body = response.body.unwrap_or_default();
    if response.status == 200 {
        let invalid = |cause| ReadError::Failed(format!("{endpoint} does not answer with a page of events: {cause}"));
        return serde_json::from_slice(&body).map_err(invalid);
    }

    let problem: Value = serde_json::from_slice(&body).unwrap_or_default();
    match (response.status, problem["detail"].as_str()) {
        (400 | 422, Some(detail)) => Err(ReadError::Cursor(detail.to_owned())),
        (503, Some(detail)) => Err(ReadError::Unavailable(format!("{endpoint}: {detail}"))),
        (_, Some(detail)) => Err(ReadError::Failed(format!("{endpoint}: {detail}"))),
        (status, None) => Err(ReadError::Failed(format!("{endpoint} answers with the status {status}"))),
    }
}

async fn ask_local<R: SocketRequest>(directory: PathBuf, request: R) -> Result<Response<R>, ReadError> {
    let ask = move || AdminClient::connect(&directory)?.ask(&request);
    let response = tokio::task::spawn_blocking(ask).await.map_err(|cause| ReadError::Failed(cause.to_string()))?;
    response.map_err(|cause| ReadError::Failed(cause.to_string()))
}

async fn read_local(directory: PathBuf, request: FeedRead) -> Result<FeedPage, ReadError> {
    match ask_local(directory, request).await? {
        Ok(page) => Ok(page),
        Err(Refusal::Refused { reason: Reason::Invalid, text }) => Err(ReadError::Cursor(text)),
        Err(Refusal::Refused { reason: Reason::Unavailable, text }) => Err(ReadError::Unavailable(text)),
        Err(refusal) => Err(ReadError::Failed(refusal.to_string())),
    }
}
