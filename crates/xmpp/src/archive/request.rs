//! Parses archive queries (XEP-0313 §4), and offers their form.

use super::Words;
use crate::content::ContentKind;
use crate::stanza::ID_BYTES_MAX;
use crate::{
    Condition, DataForm, Element, Field, FieldKind, FormError, FormKind, IqKind, Jid, Limit, Stamp, StanzaError, TooLong, ns,
    result_set,
};

/// The default and the maximum number of messages on a page of an archive query. The default suits a chat client's screen; the
/// maximum suits programs that copy a whole archive.
const PAGE_DEFAULT: usize = 50;
const PAGE_MAX: usize = 250;

/// The size limit of `queryid`, which every result message repeats. It equals the limit of an IQ's id, because some clients use
/// one value for both.
const QUERY_ID: Limit = Limit::bytes("a queryid", ID_BYTES_MAX);

const MESSAGE_ID: Limit = Limit::bytes("a message id", ID_BYTES_MAX);

/// The form field with the words of a search (XEP-0431).
pub const SEARCH_FIELD: &str = "{urn:xmpp:fulltext:0}fulltext";
const FLUUX_SEARCH_FIELD: &str = "fulltext";

/// The names of the form field with the words of a search: that of XEP-0431, ejabberd's older one, and Fluux's.
pub const SEARCH_FIELDS: [&str; 3] = [SEARCH_FIELD, "withtext", FLUUX_SEARCH_FIELD];

/// The kinds of archive requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ArchiveRequest {
    /// A request for the ids and timestamps of the archive's first and last message.
    Metadata,
    /// A request for one page of messages.
    Messages(Box<Selection>),
    /// A request for the number of unread messages, and the last message.
    Unread {
        /// The stanza id up to which the requester has read.
        after: Option<String>,
    },
}

/// The filters and paging parameters of an archive query.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Selection {
    /// The client's id for the query. Each result message repeats it.
    pub queryid: Option<String>,
    /// Excludes messages before this time.
    pub since: Option<Stamp>,
    /// Excludes messages after this time.
    pub until: Option<Stamp>,
    /// Selects only messages after the one with this stanza id.
    pub after_id: Option<String>,
    /// Selects only messages before the one with this stanza id.
    pub before_id: Option<String>,
    /// Those ids in `after_id`, `before_id` and `page` that are verified as this archive's own stanza ids. The archive need not have
    /// a message for each of them.
    pub issued: Vec<String>,
    /// Selects only the messages with these stanza ids. If empty, this filter does not apply.
    pub ids: Vec<String>,
    /// Selects only the messages from this sender in a room, or those exchanged with this JID in an account.
    pub with: Option<Jid>,
    /// Selects only the messages with all these words.
    pub words: Words,
    /// Selects only the messages with this text, in lower case and NFC. Only the service can ask a room for it.
    pub contains: Option<String>,
    /// Selects only the messages of this kind. Only the service can ask a room for it.
    pub content_kind: Option<ContentKind>,
    /// The maximum number of messages on the page.
    pub max: usize,
    /// Which page of the results to return.
    pub page: PagePosition,
    /// Whether to send the page's messages newest first.
    pub flipped: bool,
}

impl Selection {
    /// Whether the query has no filters. Paging does not count as a filter.
    pub(super) fn takes_all(&self) -> bool {
        let bounds = self.since.is_some() || self.until.is_some() || self.after_id.is_some() || self.before_id.is_some();
        !bounds
            && self.content_kind.is_none()
            && self.ids.is_empty()
            && self.with.is_none()
            && self.words.is_empty()
            && self.contains.is_none()
    }
}

/// The position of a page in the results of a query.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum PagePosition {
    /// The first page.
    #[default]
    First,
    /// The page after the message with this id.
    After(String),
    /// The page before the message with this id.
    Before(String),
    /// The last page.
    Last,
}

/// Why an archive query is invalid.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum InvalidQuery {
    /// A field of its form is at fault.
    Form(FormError),
    /// An id or a search exceeds its limit.
    TooLong(TooLong),
    /// Any other fault, with the text for the client.
    Other(Condition, String),
}

impl From<FormError> for InvalidQuery {
    fn from(error: FormError) -> InvalidQuery {
        InvalidQuery::Form(error)
    }
}

impl From<TooLong> for InvalidQuery {
    fn from(long: TooLong) -> InvalidQuery {
        InvalidQuery::TooLong(long)
    }
}

impl From<InvalidQuery> for StanzaError {
    fn from(invalid: InvalidQuery) -> StanzaError {
        match invalid {
            InvalidQuery::Form(error) => error.into(),
            InvalidQuery::TooLong(long) => long.into(),
            InvalidQuery::Other(condition, text) => StanzaError::new(condition).text(text),
        }
    }
}

fn invalid(condition: Condition, text: impl Into<String>) -> InvalidQuery {
    InvalidQuery::Other(condition, text.into())
}

impl ArchiveRequest {
    /// Parses the payload `<unread/>`.
    pub fn parse_unread(kind: IqKind, payload: &Element) -> Result<ArchiveRequest, InvalidQuery> {
        if kind != IqKind::Get {
            return Err(invalid(Condition::BadRequest, "a request for an unread count must be an IQ get"));
        }

        let after = payload.attribute("after").filter(|id| !id.is_empty());
        MESSAGE_ID.check(after.unwrap_or_default()).map_err(|long| invalid(Condition::BadRequest, long.to_string()))?;
        Ok(ArchiveRequest::Unread { after: after.map(str::to_owned) })
    }

    /// Whether a client searches for words.
    pub fn is_search(&self) -> bool {
        matches!(self, ArchiveRequest::Messages(selection) if !selection.words.is_empty())
    }

    /// Parses the payload of an IQ. `None` means that the client asks for the [`form`]. `is_issued` tells whether a stanza id
    /// proves by itself that it belongs to this archive.
    pub fn parse(
        kind: IqKind,
        payload: &Element,
        is_issued: impl Fn(&str) -> bool,
    ) -> Result<Option<ArchiveRequest>, InvalidQuery> {
        match (payload.name(), kind) {
            ("metadata", IqKind::Get) => Ok(Some(ArchiveRequest::Metadata)),
            ("query", IqKind::Get) => Ok(None),
            ("query", IqKind::Set) => Ok(Some(ArchiveRequest::Messages(Box::new(selection(payload, is_issued)?)))),
            _ => Err(invalid(
                Condition::BadRequest,
                "an archive request must be an IQ set with a query, or an IQ get for the form or metadata",
            )),
        }
    }
}

/// The single-valued form fields of an archive query, each as its `var`, type and label.
const FILTERS: [(&str, FieldKind, &str); 5] = [
    ("with", FieldKind::JidSingle, "Only messages from this sender"),
    ("start", FieldKind::TextSingle, "Not before this time"),
    ("end", FieldKind::TextSingle, "Not after this time"),
    ("before-id", FieldKind::TextSingle, "Only before the message with this id"),
    ("after-id", FieldKind::TextSingle, "Only after the message with this id"),
];

/// The form that lists all filters of an archive query. XEP-0313 §4.1.5: `ids` is a list that takes any value (XEP-0122).
pub fn form() -> Element {
    let search = (SEARCH_FIELD, FieldKind::TextSingle, "Only messages with all these words");
    let fields = FILTERS.into_iter().chain([search]).map(|(var, kind, label)| Field::multi(kind, var, []).label(label));
    let form = fields.fold(DataForm::new(FormKind::Form, ns::MAM), DataForm::field);
    let open = Element::new("validate", ns::DATA_VALIDATE)
        .with("datatype", "xs:string")
        .with_child(Element::new("open", ns::DATA_VALIDATE));
    let ids = Element::new("field", ns::DATA).with("type", "list-multi").with("var", "ids").with_child(open);
    Element::new("query", ns::MAM).with_child(form.to_element().with_child(ids))
}

/// Fluux searches at the server only if the discovery of its own account has this form (XEP-0128).
pub fn search_offer() -> Element {
    DataForm::new(FormKind::Result, ns::MAM).field(Field::multi(FieldKind::TextSingle, FLUUX_SEARCH_FIELD, [])).to_element()
}

fn is_known(var: &str) -> bool {
    ["FORM_TYPE", "ids"].contains(&var) || SEARCH_FIELDS.contains(&var) || FILTERS.iter().any(|(known, ..)| *known == var)
}

fn words(form: &DataForm) -> Result<Words, InvalidQuery> {
    let mut fields = form.fields.iter().filter(|field| SEARCH_FIELDS.contains(&field.var.as_str()));
    match (fields.next(), fields.next()) {
        (None, _) => Ok(Words::default()),
        (Some(field), None) => Ok(Words::parse(field.value()?)?),
        (Some(_), Some(second)) => Err(FormError::new(&second.var, "is a second search; put all words into one field").into()),
    }
}

fn selection(query: &Element, is_issued: impl Fn(&str) -> bool) -> Result<Selection, InvalidQuery> {
    QUERY_ID.check(query.attribute("queryid").unwrap_or_default())?;
    let form = query.child("x", ns::DATA).map(|x| DataForm::submitted(x, ns::MAM)).transpose()?;
    // §4.1.5: refuse unknown filters, because the client could not tell that one was ignored.
    if let Some(unknown) = form.iter().flat_map(|form| &form.fields).find(|field| !is_known(&field.var)) {
        return Err(invalid(Condition::FeatureNotImplemented, format!("unknown archive filter {:?}", unknown.var)));
    }
    let field = |var: &str| match &form {
        Some(form) => form.get(var),
        None => Ok(None),
    };
    let text = |var: &str| -> Result<Option<String>, FormError> {
        let value = field(var)?.map(Field::value).transpose()?;
        Ok(value.filter(|value| !value.is_empty()).map(str::to_owned))
    };
    let time = |var: &str, parse: fn(&str) -> Option<Stamp>| -> Result<Option<Stamp>, FormError> {
        let read =
            |text: String| parse(&text).ok_or_else(|| FormError::new(var, "must be a timestamp such as 2026-01-31T14:05:09Z"));
        text(var)?.map(read).transpose()
    };
    let with = text("with")?
        .map(|with| Jid::parse_lenient(&with).map_err(|cause| FormError::new("with", cause.to_string())))
        .transpose()?;
    let ids: Vec<String> = field("ids")?.map(|field| field.values.clone()).unwrap_or_default();
    if ids.len() > PAGE_MAX {
        return Err(FormError::forbidden("ids", format!("must have at most {PAGE_MAX} ids")).into());
    }
    let (max, page) = page(query.child("set", ns::RSM))?;
    let (after_id, before_id) = (text("after-id")?, text("before-id")?);
    ids.iter().chain(&after_id).chain(&before_id).try_for_each(|id| MESSAGE_ID.check(id))?;
    let paged_from = if let PagePosition::After(id) | PagePosition::Before(id) = &page { Some(id) } else { None };
    let bounds = [after_id.as_ref(), before_id.as_ref(), paged_from].into_iter().flatten();
    Ok(Selection {
        queryid: query.attribute("queryid").map(str::to_owned),
        since: time("start", Stamp::parse_start)?,
        until: time("end", Stamp::parse_end)?,
        issued: bounds.filter(|id| is_issued(id)).cloned().collect(),
        after_id,
        before_id,
        ids,
        with,
        words: form.as_ref().map(words).transpose()?.unwrap_or_default(),
        contains: None,
        content_kind: None,
        max,
        page,
        flipped: query.child("flip-page", ns::MAM).is_some(),
    })
}

/// Parses the page size and position from an RSM `<set/>` (XEP-0059).
fn page(set: Option<&Element>) -> Result<(usize, PagePosition), InvalidQuery> {
    let text = |name| set.and_then(|set| set.child(name, ns::RSM)).map(Element::text);
    let max = text("max").map(|max| max.trim().parse::<usize>());
    let max = max.transpose().map_err(|_| invalid(Condition::BadRequest, "max in the result set is not a number"))?;
    if text("index").is_some() {
        return Err(invalid(
            Condition::FeatureNotImplemented,
            "paging by index is not supported: use before or after with a message id",
        ));
    }
    let (after, before) = (text("after"), text("before"));
    after.iter().chain(&before).try_for_each(|id| result_set::KEY.check(id))?;
    let place = match (after, before) {
        (Some(_), Some(_)) => {
            return Err(invalid(
                Condition::BadRequest,
                "before and after cannot be combined in a result set; use before-id and after-id",
            ));
        }
        (Some(after), None) if after.is_empty() => PagePosition::First,
        (Some(after), None) => PagePosition::After(after),
        (None, Some(before)) if before.is_empty() => PagePosition::Last,
        (None, Some(before)) => PagePosition::Before(before),
        (None, None) => PagePosition::First,
    };
    Ok((max.unwrap_or(PAGE_DEFAULT).min(PAGE_MAX), place))
}
