//! The server's own search in a room's archive. It is a query of XEP-0313, with further filters for the service.

use conclave_xmpp::archive::SEARCH_FIELD;
use conclave_xmpp::content::ContentKind;
use conclave_xmpp::{BareJid, DataForm, Element, Field, FieldKind, FormKind, Fragment, Jid, Nick, Timestamp, ns};

use crate::message_view::{MessageView, is_tombstone};
use crate::service_request::NS;

/// The filters and the page of a search. A message must pass all filters.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MessageSearch {
    /// Only the message with this stanza id.
    pub id: Option<String>,
    /// Only messages after the one with this stanza id.
    pub after: Option<String>,
    /// Only messages before the one with this stanza id.
    pub before: Option<String>,
    /// No messages before this time (XEP-0082).
    pub start: Option<String>,
    /// No messages after this time (XEP-0082).
    pub end: Option<String>,
    /// Only messages of this account.
    pub sender: Option<BareJid>,
    /// Only messages with all these words (XEP-0431).
    pub words: Option<String>,
    /// Only messages with this text in a body, a subject or a JSON container, ignoring case.
    pub contains: Option<String>,
    /// Only messages of this kind.
    pub content_kind: Option<ContentKind>,
    /// Whether the search also finds what the room's own limits hide. A home of 0.22.0 ignores it.
    pub with_hidden: bool,
    /// Whether the page has the newest matches instead of the oldest.
    pub backward: bool,
    /// The maximum number of messages on the page.
    pub max: usize,
}

/// One page of a search. The scan is bounded, so a page can be empty although more follow.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SearchPage {
    /// The matches, oldest first.
    pub messages: Vec<MessageView>,
    /// The `after` of the next page, or its `before` in a backward search; `None` on the last page.
    pub next: Option<String>,
}

impl MessageSearch {
    pub(crate) fn to_element(&self) -> Element {
        Element::new("search", NS)
            .with_some("contains", self.contains.as_deref())
            .with_some("content-kind", self.content_kind.map(ContentKind::as_str))
            .with_some("with-hidden", self.with_hidden.then_some("true"))
            .with_child(self.to_query())
    }

    /// The `<query/>`, with the filters that a client can use too.
    pub fn to_query(&self) -> Element {
        let filters = [
            ("ids", self.id.as_deref()),
            ("after-id", self.after.as_deref()),
            ("before-id", self.before.as_deref()),
            ("start", self.start.as_deref()),
            ("end", self.end.as_deref()),
            ("with", self.sender.as_ref().map(|sender| sender.as_str())),
            (SEARCH_FIELD, self.words.as_deref()),
        ];
        let fields =
            filters.into_iter().filter_map(|(var, value)| Some(Field::multi(FieldKind::TextSingle, var, [value?.to_owned()])));
        let form = fields.fold(DataForm::new(FormKind::Submit, ns::MAM), DataForm::field);

        let set = Element::new("set", ns::RSM)
            .with_child(Element::new("max", ns::RSM).with_text(&self.max.to_string()))
            .with_children(self.backward.then(|| Element::new("before", ns::RSM)));

        Element::new("query", ns::MAM).with_child(form.to_element()).with_child(set)
    }

    /// Reads the payloads of all stanzas of the answer. `None` if they are not a whole page.
    pub fn read_page(&self, payloads: &[Element]) -> Option<SearchPage> {
        let results = payloads.iter().filter(|payload| payload.is("result", ns::MAM));
        let messages = results.map(read_result).collect::<Option<_>>()?;

        let fin = payloads.iter().find(|payload| payload.is("fin", ns::MAM))?;
        if fin.attribute("complete").is_some() {
            return Some(SearchPage { messages, next: None });
        }

        let reached = fin.child("set", ns::RSM)?.child(if self.backward { "first" } else { "last" }, ns::RSM)?;
        Some(SearchPage { messages, next: Some(reached.text()) })
    }
}

/// Gives the same view as [`MessageView::archived`] gives of the record.
fn read_result(result: &Element) -> Option<MessageView> {
    let id = result.attribute("id")?;
    let forwarded = result.child("forwarded", ns::FORWARD)?;
    let time = Timestamp::parse(forwarded.child("delay", ns::DELAY)?.attribute("stamp")?)?;
    let Some(stanza) = forwarded.child("message", ns::CLIENT) else {
        return Some(MessageView { id: Some(id.to_owned()), time, retracted: true, ..MessageView::default() });
    };

    let is_the_rooms = |child: &Element| child.is("x", ns::MUC_USER) || child.is("occupant-id", ns::OCCUPANT_ID);
    let content = Fragment::of(stanza.children().filter(|child| !is_the_rooms(child)));
    let sender = stanza.child("x", ns::MUC_USER).and_then(|x| x.child("item", ns::MUC_USER)?.attribute("jid"));
    let occupant_id = stanza.child("occupant-id", ns::OCCUPANT_ID).and_then(|element| element.attribute("id"));
    Some(MessageView {
        id: Some(id.to_owned()),
        // The archive fills in the stanza id where the sender gave none.
        client_id: stanza.attribute("id").filter(|given| *given != id).map(str::to_owned),
        time,
        nick: stanza.attribute("from")?.split_once('/').map(|(_, nick)| Nick::from_stored(nick)),
        jid: sender.map(|jid| Jid::from_stored(jid).to_bare()),
        occupant_id: occupant_id.map(str::to_owned),
        retracted: is_tombstone(&content),
        ..MessageView::of_content(&content)
    })
}
