//! Finds the addresses of another server (RFC 6120 §3.2, XEP-0368), and tries those that the guard permits.

use std::net::{IpAddr, SocketAddr};

use conclave_config::Network;
use conclave_node::seed;
use conclave_node::telemetry::dependencies::{Dependency, Failures};
use conclave_xmpp::jid::a_labels;
use conclave_xmpp::peer::End;
use hickory_resolver::proto::rr::rdata::SRV;
use hickory_resolver::proto::rr::{Name, RData, RecordType};

use super::connection::{ADDRESS_MAX, within};
use super::guard;
use super::resolver::{Cache, Resolver};

/// The port of a domain without SRV records (RFC 6120 §3.2.2).
const PORT_DEFAULT: u16 = 5269;

/// The most addresses and failed lookups for one stream. It bounds the connections that a domain's DNS can make us open.
const ATTEMPTS_MAX: usize = 8;

pub(super) struct Names {
    resolver: Resolver,
    /// For probes, which neither a cached answer nor the lookups of users may decide.
    uncached: Resolver,
    pub failures: Failures,
}

/// An SRV record, and whether it is one for direct TLS.
pub(super) type Target = (SRV, bool);

impl Names {
    /// Without `servers`, uses those of the system.
    pub fn new(servers: &[SocketAddr]) -> Result<Names, String> {
        let unusable = |cause| format!("cannot use the name servers in /etc/resolv.conf: {cause}; set `s2s_name_servers`");
        let resolver = Resolver::new(servers, Cache::On).map_err(unusable)?;
        let uncached = Resolver::new(servers, Cache::Off).map_err(unusable)?;

        Ok(Names { resolver, uncached, failures: Failures::default() })
    }

    /// Looks up the node's own domain, which no user chooses. An answer without records is a success.
    pub async fn probe(&self, own_domain: &str) -> Result<(), String> {
        let own = Name::from_ascii(format!("_xmpp-server._tcp.{}.", a_labels(own_domain))).ok();
        // The resolver asks no server about `localhost` (RFC 6761 §6.3).
        let name = own.filter(|name| !name.is_localhost()).unwrap_or_else(Name::root);

        match self.uncached.records(&name, RecordType::SRV).await {
            Err(cause) => Err(format!(
                "DNS fails, so the node cannot find other servers: looking up {name}: {cause}; check the name servers in \
                 `s2s_name_servers` or /etc/resolv.conf"
            )),
            Ok(_) => Ok(()),
        }
    }

    /// Calls `connect` with one permitted address of `domain` after the other, and with whether it is for direct TLS. `connect`
    /// gets no name, so no second lookup can lead it elsewhere. A rejection is final.
    pub async fn reach<T, F: Future<Output = Result<T, End>>>(
        &self,
        domain: &str,
        allowed: &[Network],
        connect: impl Fn(SocketAddr, bool) -> F,
    ) -> Result<T, End> {
        let guarded = |address: SocketAddr, is_direct_tls| match guard::refusal(address.ip(), allowed) {
            Some(kind) => Err(End::Broken(format!("this address is {kind}; to allow it, add it to `s2s_networks`"))),
            None => Ok(connect(address, is_direct_tls)),
        };
        if let Some(ip) = literal(domain) {
            return guarded(SocketAddr::new(ip, PORT_DEFAULT), false)?.await;
        }
        let mut failures = Vec::new();
        for (SRV { target, port, .. }, is_direct_tls) in self.targets(&a_labels(domain)).await? {
            if failures.len() >= ATTEMPTS_MAX {
                break;
            }
            let found = within(2 * ADDRESS_MAX, self.addresses(&target)).await;
            let found = found.inspect_err(|end| failures.push(format!("looking up {target}: {end}"))).unwrap_or_default();
            for ip in found.into_iter().take(ATTEMPTS_MAX - failures.len()) {
                let address = SocketAddr::new(ip, port);
                match async { guarded(address, is_direct_tls)?.await }.await {
                    outcome @ (Ok(_) | Err(End::Rejected(_))) => return outcome,
                    Err(end) => failures.push(format!("{address}: {end}")),
                }
            }
        }
        Err(End::Broken(if failures.is_empty() {
            format!("DNS says that {domain} has no XMPP server")
        } else {
            failures.join("; ")
        }))
    }

    /// All names are absolute, so that no search domain turns a stranger's name into an internal one.
    async fn targets(&self, domain: &str) -> Result<Vec<Target>, End> {
        let (direct, starttls) = tokio::join!(self.records(domain, true), self.records(domain, false));
        let mut targets = [direct, starttls].concat();
        if targets.is_empty() {
            let name = Name::from_ascii(format!("{domain}.")).map_err(|_| End::Broken(format!("{domain} is no DNS name")))?;
            return Ok(vec![(SRV::new(0, 0, PORT_DEFAULT, name), false)]);
        }
        // The target "." says that there is no such service (RFC 2782).
        targets.retain(|(record, _)| !record.target.is_root());
        Ok(ordered(targets, seed::fresh()))
    }

    /// A failed lookup counts as one without records (RFC 6120 §3.2.1, step 9).
    async fn records(&self, domain: &str, is_direct_tls: bool) -> Vec<Target> {
        let service = if is_direct_tls { "_xmpps-server" } else { "_xmpp-server" };
        let Ok(name) = Name::from_ascii(format!("{service}._tcp.{domain}.")) else { return Vec::new() };
        let Ok(records) = self.resolver.records(&name, RecordType::SRV).await else {
            self.failures.note(Dependency::Dns);
            return Vec::new();
        };

        let target = |record| if let RData::SRV(srv) = record { Some((srv, is_direct_tls)) } else { None };
        records.into_iter().filter_map(target).collect()
    }

    async fn addresses(&self, name: &Name) -> Result<Vec<IpAddr>, End> {
        match self.resolver.addresses(name).await {
            Ok(found) if found.is_empty() => Err(End::Broken("DNS has no address for it".to_owned())),
            Ok(found) => Ok(found),
            Err(cause) => {
                self.failures.note(Dependency::Dns);
                Err(End::Broken(format!("{cause}; check the name servers")))
            }
        }
    }
}

/// The address, if a JID's domain is one (RFC 7622 §3.2).
pub(super) fn literal(domain: &str) -> Option<IpAddr> {
    domain.trim_matches(['[', ']']).parse().ok()
}

/// The first targets by priority. Among equals, a target's chance to be next follows its weight (RFC 2782).
pub(super) fn ordered(mut targets: Vec<Target>, random: [u8; 4 * ATTEMPTS_MAX]) -> Vec<Target> {
    targets.sort_by_key(|(record, _)| record.priority);
    let draw = |random: &[u8; 4]| {
        let best = targets.first()?.0.priority;
        let equals = targets.iter().take_while(|(record, _)| record.priority == best);
        let sums = equals.scan(0, |sum, (record, _)| {
            *sum += u64::from(record.weight) + 1;
            Some(*sum)
        });
        let point = u64::from(u32::from_le_bytes(*random)) % sums.clone().last()?;
        let drawn = sums.take_while(|sum| *sum <= point).count();
        Some(targets.remove(drawn))
    };
    random.as_chunks().0.iter().map_while(draw).collect()
}
