//! A live stream begins: thousands of people without accounts log in at once, each with a JWT.

use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use conclave_client::login;
use conclave_xmpp::FullJid;
use serde_json::json;
use tokio::net::TcpSocket;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::Result;
use crate::client::LoadClient;
use crate::cluster::Clusters;
use crate::figures::Distribution;
use crate::sasl::hmac;

/// The time in which all must have their sessions.
const ALL_IN_MAX: Duration = Duration::from_secs(20);
const SECRET: &str = "the public secret of a benchmark's issuer";
/// The clients connect from this loopback address and the following ones.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 1);

struct Arrival {
    at: Instant,
    /// The session stays open while the others log in.
    _client: LoadClient,
}

pub async fn measure(clusters: &Clusters, newcomers: u16, per_address: u16) -> Result<()> {
    println!("{newcomers} first logins by JWT at once on three nodes, {per_address} from each address.");
    let mut secret = tempfile::NamedTempFile::new()?;
    secret.write_all(SECRET.as_bytes())?;
    let settings = [
        ("CONCLAVE_TOKEN_ISSUER", "load"),
        ("CONCLAVE_TOKEN_AUDIENCE", "chat"),
        ("CONCLAVE_TOKEN_SECRET_FILE", secret.path().to_str().ok_or("TMPDIR is not valid UTF-8")?),
        // The defaults, which `conclave dev` would turn off.
        ("CONCLAVE_LOGIN_FAILURES_PER_MINUTE", "10"),
        ("CONCLAVE_CONNECTIONS_PER_ADDRESS_MAX", "2000"),
    ];
    let cluster = clusters.start_with(3, &settings).await?;

    let began = Instant::now();
    let mut logins = JoinSet::new();
    for (number, node) in (0..newcomers).zip(cluster.nodes.iter().cycle()) {
        let source = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + u32::from(number / per_address));
        logins.spawn_local(log_in(source, node.c2s, format!("viewer{number}")));
    }
    let outcomes = logins.join_all().await;

    cluster.kill();
    judge(&outcomes, began)
}

fn judge(outcomes: &[Result<Arrival>], began: Instant) -> Result<()> {
    let times: Vec<Duration> = outcomes.iter().flatten().map(|arrival| arrival.at - began).collect();
    let distribution = Distribution::new(times.iter().map(Duration::as_secs_f64), "s");
    println!("  {} failed; from the start to the bound session: {distribution}", outcomes.len() - times.len());

    if let Some(error) = outcomes.iter().find_map(|outcome| outcome.as_ref().err()) {
        return Err(format!("a login failed: {error}").into());
    }
    if times.iter().any(|time| *time > ALL_IN_MAX) {
        return Err(format!("the logins took more than {} s", ALL_IN_MAX.as_secs()).into());
    }
    Ok(())
}

async fn log_in(source: Ipv4Addr, door: SocketAddr, name: String) -> Result<Arrival> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((source, 0).into())?;
    let mut client = LoadClient::over(socket.connect(door).await?)?;

    let jid = FullJid::parse(&format!("{name}@localhost/page"))?;
    let [open, auth, restart, bind] = login::steps(&jid, &jwt(&name)?);
    for (header, request) in [(open, auth), (restart, bind)] {
        client.exchange(&header.say, header.mark).await?;
        client.request(&request.say, request.mark).await?;
    }
    Ok(Arrival { at: Instant::now(), _client: client })
}

fn jwt(name: &str) -> Result<String> {
    let now = UNIX_EPOCH.elapsed()?.as_secs();
    let claims = json!({"iss": "load", "aud": "chat", "sub": name, "iat": now, "exp": now + 3600});
    let signed = [json!({"alg": "HS256"}), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = URL_SAFE_NO_PAD.encode(hmac(SECRET.as_bytes(), &signed)?);
    Ok(format!("{signed}.{signature}"))
}
