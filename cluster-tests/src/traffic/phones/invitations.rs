//! An admin invites people (XEP-0401). They use each invitation at all nodes at once, with different names (XEP-0445).

use conclave_client::Connection;
use conclave_xmpp::{Element, FullJid, ns};
use futures_util::future::join_all;

use super::tokens::registration;
use super::xml_stream::TlsXmlStream;
use super::{Actor, Attempt, CHOSEN_PASSWORD, deadline};
use crate::arena::side_ports::SidePorts;
use crate::judge::{Admission, PhoneEvent};
use crate::traffic::cast::bare;
use crate::traffic::client::{SERVER, error_of};

const COMMAND: &str = "urn:xmpp:invite#create-account";

/// Each round derives the keys of several passwords.
const PAUSE_MS_MAX: u64 = 9000;

/// One use of an invitation. `invitation` is its index in [`Inviter::tokens`].
struct Use {
    invitation: usize,
    account: String,
    node: u32,
    admission: Admission,
}

struct Inviter {
    actor: Actor,
    tokens: Vec<String>,
    /// The uses that were not accepted.
    failed: Vec<Use>,
}

pub(super) async fn play(actor: Actor) {
    let mut inviter = Inviter { actor, tokens: Vec::new(), failed: Vec::new() };
    while !inviter.actor.are_faults_over() {
        let round = inviter.round().await;
        inviter.actor.rest(round, PAUSE_MS_MAX).await;
    }
    inviter.find_unacknowledged_accounts().await;
    for invitation in 0..inviter.tokens.len() {
        inviter.use_everywhere(invitation).await;
    }
}

impl Inviter {
    async fn round(&mut self) -> Attempt<()> {
        let mut connection = self.actor.log_in().await?;
        let command = |rest: &str| format!("<command xmlns='{}' node='{COMMAND}' {rest}</command>", ns::COMMANDS);
        let form = self.actor.ask(&mut connection, SERVER, "set", &command("action='execute'>")).await?;
        let session = form.child("command", ns::COMMANDS).and_then(|command| command.attribute("sessionid")).unwrap_or_default();
        let submit = command(&format!("sessionid='{session}'><x xmlns='{}' type='submit'/>", ns::DATA));
        let result = self.actor.ask(&mut connection, SERVER, "set", &submit).await?;
        self.tokens.push(token_of(&result).ok_or_else(|| format!("this has no token: {result}"))?);
        if self.use_everywhere(self.tokens.len() - 1).await { Ok(()) } else { Err("no node has accepted the invitation".into()) }
    }

    /// Returns whether a node has accepted the invitation.
    async fn use_everywhere(&mut self, invitation: usize) -> bool {
        let uses = join_all(self.actor.nodes().into_iter().map(|node| self.use_at(node, invitation))).await;
        let (accepted, failed): (Vec<_>, _) = uses.into_iter().partition(|used| used.admission == Admission::Accepted);
        self.failed.extend(failed);
        !accepted.is_empty()
    }

    async fn use_at(&self, node: SidePorts, invitation: usize) -> Use {
        let account = format!("new-{}-{}", node.node, self.actor.now());
        let admission = match self.register(node, &self.tokens[invitation], &account).await {
            Ok(answer) if answer.attribute("type") == Some("result") => Admission::Accepted,
            Ok(answer) if answer.name() == "iq" && !error_of(&answer).starts_with("wait") => Admission::Refused,
            _ => Admission::Unknown,
        };
        let used = Use { invitation, account, node: node.node, admission };
        self.note(&used, admission);
        used
    }

    /// Returns the first error, or the last result.
    async fn register(&self, node: SidePorts, token: &str, account: &str) -> Attempt<Element> {
        let iq = |payload: String| format!("<iq type='set' id='new' to='{SERVER}'>{payload}</iq>");
        let mut stream = TlsXmlStream::connect(&self.actor, node).await?;
        let answer = stream.exchange(&iq(format!("<preauth xmlns='urn:xmpp:pars:0' token='{token}'/>"))).await?;
        if answer.attribute("type") == Some("result") { stream.exchange(&iq(registration(account))).await } else { Ok(answer) }
    }

    async fn find_unacknowledged_accounts(&self) {
        for used in &self.failed {
            if self.log_in(used).await.is_ok() {
                self.note(used, Admission::Accepted);
            }
        }
    }

    async fn log_in(&self, used: &Use) -> Attempt<Connection> {
        let (address, jid) = (self.actor.door(used.node)?, FullJid::parse(&format!("{}/app", bare(&used.account)))?);
        Ok(Connection::open(&address, jid, CHOSEN_PASSWORD, deadline()).await?)
    }

    fn note(&self, used: &Use, admission: Admission) {
        self.actor
            .note(used.node, PhoneEvent::Registered { invitation: used.invitation, account: used.account.clone(), admission });
    }
}

fn token_of(result: &Element) -> Option<String> {
    let form = result.child("command", ns::COMMANDS)?.child("x", ns::DATA)?;
    let uri = form.children().find(|field| field.attribute("var") == Some("uri"))?.child("value", ns::DATA)?.text();
    uri.split(';').find_map(|pair| pair.strip_prefix("preauth=")).map(str::to_owned)
}
