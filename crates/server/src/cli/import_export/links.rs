//! Counts the links to shared files in imported messages (XEP-0066). The files do not move, so their hosts must go on serving.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Mutex;

use conclave_node::locks::Locked;
use conclave_xmpp::{Element, ns};

use super::report::{Remark, Report};

const OOB: &str = "jabber:x:oob";

/// How many hosts the report names. The old server's own has the most links, and each other server adds one.
const NAMED_HOSTS_MAX: usize = 10;

/// The length of a DNS name with a port, in characters.
const HOST_CHARS_MAX: usize = 259;

const WARNING: &str = "messages link to this many files at these hosts. No file moves, so keep the old upload host serving";

/// The number of links, by host.
#[derive(Default)]
pub(super) struct SharedLinks(Mutex<BTreeMap<String, u64>>);

impl SharedLinks {
    /// Counts the links of a `<message/>`, or of the one in a `<result/>` of XEP-0313.
    pub fn count(&self, element: &Element) {
        let archived = element.child("forwarded", ns::FORWARD).and_then(|forwarded| forwarded.child("message", ns::CLIENT));
        let attachments = archived.unwrap_or(element).children().filter(|child| child.is("x", OOB));

        for host in attachments.filter_map(|attachment| host_of(&attachment.child("url", OOB)?.text())) {
            *self.0.locked().entry(host).or_default() += 1;
        }
    }

    pub fn note(&self, report: &Report) {
        let mut hosts = Vec::from_iter(std::mem::take(&mut *self.0.locked()));
        hosts.sort_by_key(|(_, links)| Reverse(*links));

        let (named, others) = hosts.split_at(hosts.len().min(NAMED_HOSTS_MAX));
        for (host, links) in named {
            report.note(Remark::Warning, format!("{host}: {links}"), WARNING);
        }
        if !others.is_empty() {
            let links: u64 = others.iter().map(|(_, links)| links).sum();
            report.note(Remark::Warning, format!("other hosts: {links}"), WARNING);
        }
    }
}

/// The host and the port. The rest of a link, and a password in it, must not get into the report.
fn host_of(url: &str) -> Option<String> {
    let (_, rest) = url.trim().split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next().filter(|host| !host.is_empty())?;
    Some(format!("{host:.HOST_CHARS_MAX$}").to_lowercase())
}
