//! The clients of a run about fates. Each session lasts for one action, and none sends initial presence unless it fetches.

use std::error::Error;

use conclave_client::ConnectionError;
use conclave_xmpp::{Element, ns};

use crate::ClusterClient;
use crate::arena::operator::site::Site;
use crate::arena::operator::user::{RSM, ask, descendant};
use crate::arena::wait::LIMIT;
use crate::traffic::client::{SERVER, SERVICE, error_of, is_error, is_subject, is_unavailable};

pub type ClientResult<T> = Result<T, Box<dyn Error>>;

pub fn account_jid(name: &str) -> String {
    format!("{name}@{SERVER}")
}

pub fn room_jid(name: &str) -> String {
    format!("{name}@{SERVICE}")
}

impl Site {
    /// `None` if the cluster refuses the account.
    pub(super) fn try_log_in(&mut self, account: &str) -> Result<Option<ClusterClient>, String> {
        let node = self.next_node()?;
        let door = self.arena.doors().of(node).ok_or_else(|| format!("node {node} does not serve"))?;

        self.user.block_on(LIMIT, async {
            match ClusterClient::open(&door, account, "laptop").await {
                Ok(session) => Ok(Some(session)),
                Err(ConnectionError::Refused { answer, .. }) if is_final_refusal(&answer) => Ok(None),
                Err(error) => Err(format!("no login of {account} at node {node}: {error}").into()),
            }
        })
    }

    /// Logs in, does `work`, and drops the connection.
    pub(super) fn act_as<T>(
        &mut self,
        account: &str,
        work: impl AsyncFnOnce(&mut ClusterClient) -> ClientResult<T>,
    ) -> Result<T, String> {
        let mut session = self.try_log_in(account)?.ok_or_else(|| format!("the cluster refuses the login of {account}"))?;
        self.user.block_on(LIMIT, work(&mut session))
    }
}

fn is_final_refusal(answer: &str) -> bool {
    answer.contains("not-authorized") || answer.contains("account-disabled")
}

pub fn join_stanza(room: &str, nick: &str) -> String {
    format!("<presence to='{room}/{nick}'><x xmlns='{}'><history maxstanzas='0'/></x></presence>", ns::MUC)
}

pub fn leave_stanza(room: &str, nick: &str) -> String {
    format!("<presence type='unavailable' to='{room}/{nick}'/>")
}

pub fn owner_query(content: &str) -> String {
    format!("<query xmlns='{}'>{content}</query>", ns::MUC_OWNER)
}

/// The request that opens a new room with its defaults.
pub fn instant_room() -> String {
    owner_query(&format!("<x xmlns='{}' type='submit'/>", ns::DATA))
}

pub async fn join(session: &mut ClusterClient, room: &str, nick: &str) -> ClientResult<()> {
    session.try_send(&join_stanza(room, nick)).await?;
    accepted(wait_for(session, |stanza| is_subject(stanza) || is_error(stanza)).await?).map(drop)
}

/// Joins a room, and leaves it. Returns the XML of all that the join has brought.
pub async fn read_history(session: &mut ClusterClient, room: &str, nick: &str) -> ClientResult<String> {
    session.try_send(&format!("<presence to='{room}/{nick}'><x xmlns='{}'/></presence>", ns::MUC)).await?;
    accepted(wait_for(session, |stanza| is_subject(stanza) || is_error(stanza)).await?)?;
    let history = session.passed().iter().map(Element::to_string).collect();

    let seat = format!("{room}/{nick}");
    session.try_send(&leave_stanza(room, nick)).await?;
    wait_for(session, |stanza| is_unavailable(stanza) && stanza.attribute("from") == Some(&seat)).await?;
    Ok(history)
}

/// Sends a message to a joined room, and returns its reflection or its error.
pub async fn say(session: &mut ClusterClient, room: &str, id: &str, payload: &str) -> ClientResult<Element> {
    session.try_send(&format!("<message type='groupchat' id='{id}' to='{room}'>{payload}</message>")).await?;
    wait_for(session, |stanza| stanza.attribute("id") == Some(id)).await
}

/// Nothing acknowledges a direct message. The answer to a later request shows only that the node has read it.
pub async fn send_direct(session: &mut ClusterClient, to: &str, id: &str, payload: &str) -> ClientResult<()> {
    let origin = format!("<origin-id xmlns='{}' id='{id}'/>", ns::STANZA_ID);
    session.try_send(&format!("<message type='chat' id='{id}' to='{to}'>{payload}{origin}</message>")).await?;
    ask(session, SERVER, "get", &format!("<ping xmlns='{}'/>", ns::PING)).await?;

    session.passed().into_iter().try_for_each(|stanza| accepted(stanza).map(drop))
}

pub async fn wait_for(session: &mut ClusterClient, matches: impl Fn(&Element) -> bool) -> ClientResult<Element> {
    Ok(session.try_until(LIMIT, matches).await?.ok_or("no answer")?)
}

pub fn accepted(answer: Element) -> ClientResult<Element> {
    if is_error(&answer) { Err(answer.to_string().into()) } else { Ok(answer) }
}

/// `None` if the server refuses the request for good. An error of the type `wait` says nothing about the data.
pub async fn read(session: &mut ClusterClient, to: &str, kind: &str, payload: &str) -> ClientResult<Option<Element>> {
    let answer = ask(session, to, kind, payload).await?;
    if is_error(&answer) && !error_of(&answer).starts_with("wait") {
        return Ok(None);
    }
    accepted(answer).map(Some)
}

/// The XML of all messages in the archive of a room or an account.
pub async fn read_archive(session: &mut ClusterClient, owner: &str) -> ClientResult<String> {
    let mut text = String::new();
    let mut bound = String::new();
    loop {
        let query = format!("<query xmlns='{}'><set xmlns='{RSM}'><max>100</max>{bound}</set></query>", ns::MAM);
        let answer = read(session, owner, "set", &query).await?;
        text.extend(session.passed().iter().map(Element::to_string));

        let end = answer.as_ref().and_then(|answer| descendant(answer, &["fin"]));
        let Some(end) = end.filter(|end| end.attribute("complete") != Some("true")) else { return Ok(text) };

        let last = descendant(end, &["set", "last"]).ok_or("an incomplete page has no last id")?;
        bound = format!("<after>{}</after>", last.text());
    }
}
