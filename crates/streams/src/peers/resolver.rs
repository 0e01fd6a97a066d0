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
use tokio::time::timeout;

/// How long the addresses of one family wait for those of the other. Some firewalls drop AAAA queries (RFC 4074 §4.1). This is
/// longer than in RFC 8305 §3, because a later answer is not used.
const RESOLUTION_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cache {
    On,
    Off,
}

pub(super) struct Resolver {
    /// One for each name server, because hickory's own pool gives up at the first REFUSED.
    servers: Vec<TokioResolver>,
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

    /// The first answer of any name server, which may have no records. Fails only if all fail (RFC 1034 §5.3.3).
    pub async fn records(&self, name: &Name, kind: RecordType) -> Result<Vec<RData>, NetError> {
        let mut lookups: FuturesUnordered<_> = self.servers.iter().map(|server| server.lookup(name.clone(), kind)).collect();
        let mut failure = NetError::NoConnections;

        while let Some(outcome) = lookups.next().await {
            match outcome {
                Ok(found) => return Ok(found.answers().iter().map(|record| record.data.clone()).collect()),
                Err(cause) if cause.is_no_records_found() => return Ok(Vec::new()),
                Err(cause) => failure = cause,
            }
        }
        Err(failure)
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
