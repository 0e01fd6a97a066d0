//! Asks the name servers, of which some may refuse a query or drop it.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::system_conf::read_system_conf;
use tokio::time::{Instant, timeout, timeout_at};

/// How long the addresses of one family wait for those of the other. Some firewalls drop AAAA queries (RFC 4074 §4.1). This is
/// longer than in RFC 8305 §3, because a later answer is not used.
const RESOLUTION_DELAY: Duration = Duration::from_secs(1);

/// How long the negative answer of a spare name server waits for the others. A public spare knows no internal names. The wait is
/// short, because each negative answer takes this long while the first server is down.
const NEGATIVE_DELAY: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cache {
    On,
    Off,
}

pub(super) struct Resolver {
    /// One for each name server, because hickory's own pool gives up at the first REFUSED.
    servers: Vec<TokioResolver>,
}

/// The targets of a name's SRV records, as `host:port`, by the system's name servers.
pub async fn srv_targets(name: &str) -> Result<Vec<String>, String> {
    let name = Name::from_ascii(format!("{name}.")).map_err(|cause| cause.to_string())?;
    let resolver = Resolver::new(&[], Cache::Off).map_err(|cause| cause.to_string())?;
    let records = resolver.records(&name, RecordType::SRV).await.map_err(|cause| cause.to_string())?;

    let target = |record| match record {
        RData::SRV(srv) => Some(format!("{}:{}", srv.target.to_ascii().trim_end_matches('.'), srv.port)),
        _ => None,
    };
    Ok(records.into_iter().filter_map(target).collect())
}

impl Resolver {
    /// Without `addresses`, uses the name servers of the system.
    pub fn new(addresses: &[SocketAddr], cache: Cache) -> Result<Resolver, NetError> {
        let (config, mut options) = match addresses {
            [] => read_system_conf()?,
            _ => (ResolverConfig::from_name_servers(addresses.iter().map(name_server).collect()), ResolverOpts::default()),
        };
        if cache == Cache::Off {
            options.cache_size = 0;
        }

        let build = |server| {
            let config = ResolverConfig::from_name_servers(vec![server]);
            TokioResolver::builder_with_config(config, TokioRuntimeProvider::default()).with_options(options.clone()).build()
        };
        Ok(Resolver { servers: config.name_servers.into_iter().map(build).collect::<Result<_, _>>()? })
    }

    /// The first records that any name server has, or none. Fails only if all servers fail (RFC 1034 §5.3.3).
    pub async fn records(&self, name: &Name, kind: RecordType) -> Result<Vec<RData>, NetError> {
        let mut lookups = FuturesUnordered::new();
        for (index, server) in self.servers.iter().enumerate() {
            let lookup = server.lookup(name.clone(), kind);
            lookups.push(async move { (index, lookup.await) });
        }

        let mut failure = NetError::NoConnections;
        let mut negative_since: Option<Instant> = None;

        loop {
            let next = match negative_since {
                Some(since) => timeout_at(since + NEGATIVE_DELAY, lookups.next()).await.unwrap_or(None),
                None => lookups.next().await,
            };
            match next {
                Some((_, Ok(found))) => return Ok(found.answers().iter().map(|record| record.data.clone()).collect()),
                Some((_, Err(cause))) if !cause.is_no_records_found() => failure = cause,
                Some((0, Err(_))) => return Ok(Vec::new()),
                Some((_, Err(_))) => negative_since = negative_since.or(Some(Instant::now())),
                None if negative_since.is_some() => return Ok(Vec::new()),
                None => return Err(failure),
            }
        }
    }

    /// IPv4 goes first: a broken route for IPv6 is common, and would cost a timeout for each stream.
    pub async fn addresses(&self, name: &Name) -> Result<Vec<IpAddr>, NetError> {
        let mut lookups = FuturesUnordered::from_iter([self.records(name, RecordType::A), self.records(name, RecordType::AAAA)]);
        let mut found = Vec::new();
        let mut failure = None;

        loop {
            let next = match found.is_empty() {
                true => lookups.next().await,
                false => timeout(RESOLUTION_DELAY, lookups.next()).await.unwrap_or(None),
            };
            match next {
                Some(Ok(records)) => found.extend(records.iter().filter_map(RData::ip_addr)),
                Some(Err(cause)) => failure = Some(cause),
                None => break,
            }
        }

        found.sort_by_key(IpAddr::is_ipv6);
        match failure {
            Some(cause) if found.is_empty() => Err(cause),
            _ => Ok(found),
        }
    }
}

fn name_server(address: &SocketAddr) -> NameServerConfig {
    let mut server = NameServerConfig::udp_and_tcp(address.ip());
    server.connections.iter_mut().for_each(|connection| connection.port = address.port());
    server
}
