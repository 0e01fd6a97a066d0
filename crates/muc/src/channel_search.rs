//! XEP-0433, the search for public rooms: the search form, its parsing, and the results.

use conclave_xmpp::archive::searchable;
use conclave_xmpp::{
    Condition, DataForm, Element, ErrorKind, Field, FieldKind, FormError, FormKind, StanzaError, ns, result_set,
};

use crate::listing::{HiddenRooms, Listing, ListingDetails, RoomOrder, RoomQuery, WordPlaces, page_asked};

const BY_ADDRESS: &str = "{urn:xmpp:channel-search:0:order}address";
const BY_OCCUPANTS: &str = "{urn:xmpp:channel-search:0:order}nusers";

/// The only service type that this search returns.
const MUC: &str = "xep-0045";

/// The value of `anonymity-mode` for rooms in which everybody sees real JIDs.
const NOT_ANONYMOUS: &str = "{urn:xmpp:channel-search:0:anonymity}none";
const SEMI_ANONYMOUS: &str = "muc_semianonymous";

/// The maximum number of words in a search, because each word is matched against all public rooms.
const WORDS_MAX: usize = 10;
/// The maximum length of a search in characters. It is ample for ten words.
const QUERY_CHARS_MAX: usize = 500;

/// The search form. Its values are the defaults for fields that a submission omits.
pub(crate) fn form() -> Element {
    let yes = |var, label| Field::new(FieldKind::Boolean, var, "true").label(label);
    let form = DataForm::new(FormKind::Form, ns::CHANNEL_SEARCH_PARAMS)
        .field(Field::multi(FieldKind::TextSingle, "q", None).label("Search for"))
        .field(Field::new(FieldKind::Boolean, "all", "false").label("List all rooms instead"))
        .field(yes("sinname", "Search in names"))
        .field(yes("sindescription", "Search in descriptions"))
        .field(yes("sinaddr", "Search in addresses"))
        .field(Field::new(FieldKind::ListMulti, "types", MUC).label("Types of service").option("Multi-User Chat", MUC))
        .field(
            Field::new(FieldKind::ListSingle, "key", BY_OCCUPANTS)
                .label("Sort by")
                .option("Number of people in the room", BY_OCCUPANTS)
                .option("Address", BY_ADDRESS),
        );
    Element::new("search", ns::CHANNEL_SEARCH).with_child(form.to_element())
}

/// Parses a submitted search form; `None` if it asks only for service types other than MUC (§6.2).
pub(crate) fn read(search: &Element, x: &Element) -> Result<Option<RoomQuery>, StanzaError> {
    let form = DataForm::submitted(x, ns::CHANNEL_SEARCH_PARAMS).map_err(unreadable)?;
    let (words, places) = (words(&form)?, places(&form)?);
    let searches = places.name || places.description || places.address;
    if !words.is_empty() && !searches {
        let text = "select at least one of names, descriptions and addresses to search in";
        return Err(conflict(&["sinname", "sindescription", "sinaddr"], text));
    }
    let page = page_asked(search.child("set", ns::RSM))?;
    let query = RoomQuery { words, places, order: order(&form)?, page, hidden: HiddenRooms::None, domain: None };
    Ok(wants_rooms(&form)?.then_some(query))
}

/// Whether the field `types` includes MUC rooms. A blank field matches every type.
fn wants_rooms(form: &DataForm) -> Result<bool, StanzaError> {
    let types = form.get("types").map_err(unreadable)?.map_or(&[][..], |field| &field.values);
    Ok(types.iter().all(String::is_empty) || types.iter().any(|kind| kind == MUC))
}

/// The result of a search that no room can match.
pub(crate) fn nothing_found(search: &Element) -> Element {
    let set = search.child("set", ns::RSM).map(|_| result_set::set(None, 0, 0));
    Element::new("result", ns::CHANNEL_SEARCH).with_children(set)
}

/// The search terms; empty if the client asks for all rooms.
fn words(form: &DataForm) -> Result<Vec<String>, StanzaError> {
    let query = form.get("q").and_then(|field| field.map_or(Ok(""), Field::value)).map_err(unreadable)?;
    match (is_set(form, "all", false)?, query) {
        (true, "") => return Ok(Vec::new()),
        (true, _) => {
            return Err(conflict(&["all", "q"], "a search can list all rooms or match search terms, but not both"));
        }
        (false, "") => {
            let error = StanzaError::new(Condition::BadRequest).kind(ErrorKind::Cancel);
            return Err(error.text("the field q must contain the search terms").detail(condition("no-search-conditions")));
        }
        (false, _) => {}
    }
    let words = if query.chars().count() > QUERY_CHARS_MAX { Vec::new() } else { split(query) };
    if words.is_empty() || words.len() > WORDS_MAX {
        let text = format!("a search must have 1 to {WORDS_MAX} words and at most {QUERY_CHARS_MAX} characters");
        return Err(StanzaError::new(Condition::BadRequest).text(text).detail(condition("invalid-search-terms")));
    }
    Ok(words)
}

/// Splits a query into search terms. A phrase in quotation marks is one term.
fn split(query: &str) -> Vec<String> {
    let parts = query.split('"').enumerate();
    let words = parts.flat_map(|(number, part)| match number % 2 {
        0 => part.split_whitespace().collect(),
        _ => vec![part.trim()],
    });
    words.filter(|word| !word.is_empty()).map(searchable).collect()
}

/// Which room details to search: name, description, address. XEP-0433 calls the address field `sinaddr` in its examples and
/// `sinaddress` in its table, so both names are accepted.
fn places(form: &DataForm) -> Result<WordPlaces, StanzaError> {
    Ok(WordPlaces {
        name: is_set(form, "sinname", true)?,
        description: is_set(form, "sindescription", true)?,
        address: is_set(form, "sinaddr", true)? && is_set(form, "sinaddress", true)?,
    })
}

fn order(form: &DataForm) -> Result<RoomOrder, StanzaError> {
    let key = form.get("key").and_then(|field| field.map_or(Ok(BY_OCCUPANTS), Field::value)).map_err(unreadable)?;
    match key {
        BY_OCCUPANTS => Ok(RoomOrder::Occupants),
        BY_ADDRESS => Ok(RoomOrder::Address),
        _ => {
            let text = format!("rooms cannot be sorted by \"{key}\"; the search form lists the valid values");
            let error = StanzaError::new(Condition::FeatureNotImplemented).kind(ErrorKind::Modify).text(text);
            Err(error.detail(condition("invalid-sort-key")))
        }
    }
}

fn is_set(form: &DataForm, var: &str, default: bool) -> Result<bool, StanzaError> {
    form.get(var).and_then(|field| field.map_or(Ok(default), Field::boolean)).map_err(unreadable)
}

fn unreadable(error: FormError) -> StanzaError {
    StanzaError::new(Condition::BadRequest).text(error.to_string())
}

fn conflict(vars: &[&str], text: &str) -> StanzaError {
    let vars = vars.iter().map(|var| Element::new("var", ns::CHANNEL_SEARCH_ERROR).with_text(var));
    let detail = condition("conflicting-fields").with_children(vars);
    StanzaError::new(Condition::BadRequest).text(text).detail(detail)
}

fn condition(name: &str) -> Element {
    Element::new(name, ns::CHANNEL_SEARCH_ERROR)
}

/// One search result (§6.2). It omits the details that are unknown.
pub(crate) fn item(room: &Listing) -> Element {
    let text = |name, text: &str| Element::new(name, ns::CHANNEL_SEARCH).with_text(text);
    let item = Element::new("item", ns::CHANNEL_SEARCH).with("address", room.jid.as_str()).with_child(text("name", &room.name));
    let Some(ListingDetails { description, lang, occupants, open, non_anonymous, site_only: _ }) = &room.details else {
        return item;
    };
    item.with_children((!description.is_empty()).then(|| text("description", description)))
        .with_children((!lang.is_empty()).then(|| text("language", lang)))
        .with_child(text("nusers", &occupants.to_string()))
        .with_child(text("service-type", MUC))
        // For a closed room, omit `<is-open/>` instead of sending `false`. Some clients treat the element as true whatever its
        // text, as the XEP's example suggests.
        .with_children(open.then(|| text("is-open", "true")))
        .with_child(text("anonymity-mode", if *non_anonymous { NOT_ANONYMOUS } else { SEMI_ANONYMOUS }))
}
