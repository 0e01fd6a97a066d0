//! Apps that get FAST tokens (XEP-0484), end them, and try them again.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use conclave_xmpp::{Element, ns};
use futures_util::future::join_all;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tokio::time::sleep;

use super::xml_stream::TlsXmlStream;
use super::{Actor, Attempt, CHOSEN_PASSWORD};
use crate::arena::side_ports::SidePorts;
use crate::judge::{Admission, PhoneEvent};
use crate::traffic::client::SERVER;

const FAST: &str = "urn:xmpp:fast:0";
const MECHANISM: &str = "HT-SHA-256-NONE";

/// TLS handshakes are costly in a debug build.
const PAUSE_MS_MAX: u64 = 5000;

/// All nodes must know a new password this long after the last fault. A slow sync that has begun outlasts its fault.
const LEARNING_MAX: Duration = Duration::from_secs(4);

struct Token {
    /// Each token has its own user agent, whose id also names it in the history.
    agent: String,
    secret: String,
}

/// Uses each token, invalidates it, and at once tries it at all nodes.
pub(super) async fn play_logouts(mut actor: Actor) {
    let mut ended = Vec::new();
    while !actor.are_faults_over() {
        let round = log_in_and_out(&mut actor).await.map(|token| ended.push(token));
        actor.rest(round, PAUSE_MS_MAX).await;
    }
    present_everywhere(&actor, &ended).await;
}

/// Ends each token by a password change. A node learns of that with its replica of meta, so the app tries these only at the end.
pub(super) async fn play_password_changes(mut actor: Actor) {
    let mut ended = Vec::new();
    while !actor.are_faults_over() {
        let round = change_password(&mut actor).await.map(|token| ended.push(token));
        actor.rest(round, 2 * PAUSE_MS_MAX).await;
    }
    sleep(LEARNING_MAX).await;
    present_everywhere(&actor, &ended).await;
}

async fn log_in_and_out(actor: &mut Actor) -> Attempt<Token> {
    let token = request(actor).await?;
    for invalidates in [false, true] {
        let node = actor.any_node()?;
        if present(actor, node, &token, invalidates).await != Admission::Accepted {
            return Err("the login by token has failed".into());
        }
    }
    actor.note(0, PhoneEvent::Invalidated { token: token.agent.clone() });
    present_everywhere(actor, std::slice::from_ref(&token)).await;
    Ok(token)
}

/// Sets the same password again, so that an unknown outcome does not lock the app out.
async fn change_password(actor: &mut Actor) -> Attempt<Token> {
    let token = request(actor).await?;
    let mut connection = actor.log_in().await?;
    actor.ask(&mut connection, SERVER, "set", &registration(actor.account)).await?;
    actor.note(0, PhoneEvent::Invalidated { token: token.agent.clone() });
    Ok(token)
}

/// XEP-0077: the payload that creates an account, or changes its password.
pub(super) fn registration(account: &str) -> String {
    format!("<query xmlns='{}'><username>{account}</username><password>{CHOSEN_PASSWORD}</password></query>", ns::REGISTER)
}

async fn request(actor: &mut Actor) -> Attempt<Token> {
    let (node, agent) = (actor.any_node()?, format!("00000000-0000-4000-8000-{:012x}", actor.dice.below(1_u64 << 48)));
    let inline = format!("<user-agent id='{agent}'/><request-token xmlns='{FAST}' mechanism='{MECHANISM}'/>");
    let answer =
        authenticate(actor, node, "PLAIN", format!("\0{}\0{}", actor.account, actor.password()).as_bytes(), &inline).await?;
    let secret = answer.child("token", FAST).and_then(|token| token.attribute("token"));
    Ok(Token { agent, secret: secret.ok_or_else(|| format!("this has no token: {answer}"))?.to_owned() })
}

async fn present_everywhere(actor: &Actor, tokens: &[Token]) {
    for token in tokens {
        join_all(actor.nodes().into_iter().map(|node| present(actor, node, token, false))).await;
    }
}

async fn present(actor: &Actor, node: SidePorts, token: &Token, invalidates: bool) -> Admission {
    let mac = Hmac::<Sha256>::new_from_slice(token.secret.as_bytes()).expect("HMAC takes keys of any length");
    let response = [actor.account.as_bytes(), b"\0", &mac.chain_update(b"Initiator").finalize().into_bytes()].concat();
    let inline = format!("<user-agent id='{}'/><fast xmlns='{FAST}' invalidate='{invalidates}'/>", token.agent);
    let admission = match authenticate(actor, node, MECHANISM, &response, &inline).await {
        Ok(answer) if answer.is("success", ns::SASL2) => Admission::Accepted,
        Ok(answer) if answer.is("failure", ns::SASL2) && answer.child("temporary-auth-failure", ns::SASL).is_none() => {
            Admission::Refused
        }
        _ => Admission::Unknown,
    };
    actor.note(node.node, PhoneEvent::Presented { token: token.agent.clone(), admission });
    admission
}

async fn authenticate(actor: &Actor, node: SidePorts, mechanism: &str, response: &[u8], inline: &str) -> Attempt<Element> {
    let content = format!("<initial-response>{}</initial-response>{inline}", STANDARD.encode(response));
    let mut stream = TlsXmlStream::connect(actor, node).await?;
    stream.exchange(&format!("<authenticate xmlns='{}' mechanism='{mechanism}'>{content}</authenticate>", ns::SASL2)).await
}
