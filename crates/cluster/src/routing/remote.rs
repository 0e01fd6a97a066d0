//! Routes the stanzas of components and other servers that are not for the rooms.

use conclave_accounts::{RemoteStanza, features};
use conclave_xmpp::{BareJid, Condition, Encoded, Iq, Stanza, StanzaError};

use super::{RoutingContext, accounts, direct_messages, domain, uploads};

/// What the caller does with the stanza of a remote address.
#[derive(Debug)]
pub enum RemoteDestination {
    /// Send this answer, if any, to the stanza's sender.
    Reply(Option<Encoded>),
    /// Send the stanza to the shard of this address, as `RequestKind::Remote`.
    Home(BareJid),
    /// Answer the IQ with the STUN and TURN servers (XEP-0215).
    ExternalServices(Iq),
}

/// A component belongs to the site, so it may also use the site's disks and TURN servers.
pub fn route_component(remote: &RemoteStanza, context: &RoutingContext) -> RemoteDestination {
    if uploads::serves(&remote.to, context) {
        return to_uploads(remote, context);
    }

    match &remote.stanza {
        Stanza::Iq(iq) if *context.domain == remote.to && domain::gives_external_services(iq, context) => {
            RemoteDestination::ExternalServices(iq.clone())
        }
        _ => to_accounts(remote, context),
    }
}

/// Routes a stanza of another server.
pub fn route_remote(remote: &RemoteStanza, context: &RoutingContext) -> RemoteDestination {
    direct_messages::intercept_received(remote, context).unwrap_or_else(|| to_accounts(remote, context))
}

/// Routes a stanza to what every remote address may reach: the accounts and their domain.
fn to_accounts(remote: &RemoteStanza, context: &RoutingContext) -> RemoteDestination {
    let RemoteStanza { to, stanza, .. } = remote;
    let checked = match stanza {
        _ if to.domain() != context.domain.as_str() => {
            Err(StanzaError::new(Condition::NotAllowed).text(format!("this server does not serve {}", to.domain())))
        }
        _ if to.local().is_none() => return RemoteDestination::Reply(domain::answer(stanza, context)),
        Stanza::Iq(_) if to.resource().is_none() => match remote.account_iq() {
            Some(request) => features::check(&request),
            None => return RemoteDestination::Reply(None),
        },
        Stanza::Iq(iq) if accounts::is_push(iq) => Err(accounts::forged_push()),
        _ => Ok(()),
    };

    match checked {
        Ok(()) => RemoteDestination::Home(to.to_bare()),
        Err(error) => RemoteDestination::Reply(stanza.error_reply(&error)),
    }
}

fn to_uploads(RemoteStanza { from, stanza, .. }: &RemoteStanza, context: &RoutingContext) -> RemoteDestination {
    if uploads::asks_for_slot(stanza) {
        RemoteDestination::Home(BareJid::from_stored(from.domain()))
    } else {
        RemoteDestination::Reply(uploads::answer(stanza, context))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use conclave_muc::Service;
    use conclave_xmpp::Timestamp;
    use conclave_xmpp::upload::UploadSettings;

    use super::*;

    #[test]
    fn only_a_component_gets_a_slot() {
        let request = b"<iq type='get' id='1' from='a@far/b' to='upload.h'><request xmlns='urn:xmpp:http:upload:0'/></iq>";
        let request = RemoteStanza::from_text(request).unwrap();

        for (url, expected) in [(Some("https://h/files"), "Home(far)"), (None, "does not serve upload.h")] {
            let uploads = UploadSettings { url: url.map(str::to_owned), ..UploadSettings::default() };
            let service = Arc::new(Service { uploads, ..Service::default() });
            let context = RoutingContext {
                domain: &BareJid::from_stored("h"),
                service_domain: &BareJid::from_stored("c"),
                service: &|| service.clone(),
                now: Timestamp::default,
                random: || [0; 32],
                uptime: &|| 0,
                has_account_features: true,
                components: &Vec::new,
                has_blocklist: &|| false,
            };

            assert!(format!("{:?}", route_component(&request, &context)).contains(expected), "{expected}");
            assert!(format!("{:?}", route_remote(&request, &context)).contains("not-allowed"));
        }
    }
}
