//! Encodes operators' requests to a room as stanzas, and parses the replies. The MUC service is the sender.
//!
//! The room gives the service an owner's rights. Some requests go beyond those rights; `features::by_service` handles them.

pub mod post;
mod requests;
mod seats;

use std::collections::BTreeMap;

use conclave_xmpp::{
    Attachment, BareJid, DataForm, Element, Field, FieldKind, FormKind, Head, Iq, IqKind, Jid, Nick, RawElement, Session, Stanza,
    Timestamp, ns, stanza_text,
};

use crate::archive::MessageSearch;
use crate::change::Destruction;
use crate::config::short_name;
pub use crate::features::admin::REASON;
pub use crate::features::announcement::ID as SAY_ID;
pub use crate::features::mediated_invitation::invitation_from;
pub use crate::features::subject::SUBJECT;
use crate::import_export::BATCH_MESSAGES_MAX;
use crate::{Affiliation, Context, Outcome, Refusal, RequestBody, Room, RoomRequest};
pub use requests::{ListedRequest, NamedRequest};
pub use seats::ListedSeat;

/// The XML namespace of the requests that only the MUC service itself sends to rooms. They never leave the cluster.
pub const NS: &str = "urn:conclave:service:1";

/// The maximum number of accounts in [`ServiceRequest::AdoptMembers`]. They share a log entry.
pub const ADOPTIONS_MAX: usize = crate::features::admin::ITEMS_MAX;

/// The values of a room's configuration form, by field name. A name may omit the prefix `muc#roomconfig_`.
pub type RoomOptions = BTreeMap<String, Vec<String>>;

/// A request that the MUC service sends to a room on behalf of an operator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ServiceRequest {
    /// Create an unlocked room. If any part of the request fails, nothing is created.
    Create {
        /// The new room's configuration fields that differ from the defaults.
        options: RoomOptions,
        /// Accounts and domains, each with the affiliation that it gets.
        affiliations: Vec<(BareJid, String)>,
    },
    /// Create a room without affiliations, which takes imported messages until its first live one.
    BeginImport(RoomOptions),
    /// Append messages of another server to the archive.
    Import {
        /// The stanza id of the message before these; empty if they are the first.
        after: String,
        /// Whether the room was non-anonymous.
        shows_jids: bool,
        /// The `<result/>` elements of XEP-0313.
        results: Vec<Element>,
        /// Whether they go into the older part of the archive. Since feature level 22.
        is_older: bool,
    },
    /// Wipe the message with this stanza id, because an import's file has its retraction. Since feature level 22.
    ImportRetraction(String),
    /// Take the subject from this `<message/>` of another server, or remove it.
    ImportSubject(Option<Element>),
    /// Give a member the wish for copies of the talk, or take it away, as its file says.
    ImportWish {
        /// The member.
        jid: String,
        /// See [`crate::Affiliate::wants_copies`].
        wants_copies: bool,
    },
    /// Date memberships as these `<item/>` elements of a room's file do. Since feature level 22.
    ImportDates(Vec<Element>),
    /// Return the room's [`crate::import_export::RoomHead`] and its [`crate::import_export::ImportMark`].
    ReadHead,
    /// Return the first page of the archive, or the page after this stanza id.
    ReadArchive(Option<String>),
    /// Return a page of the archived messages that pass some filters.
    Search(Box<MessageSearch>),
    /// Retract a message and its corrections, unless they are retracted already.
    Retract {
        /// The stanza id of the message.
        id: String,
        /// The reason shown to the occupants.
        reason: Option<String>,
        /// Whether it is part of a purge, whose notices must not count against the room's limit of messages.
        is_purge: bool,
    },
    /// Send a search or a retraction to the room with this id in the trash. Since feature level 22.
    InTrash(u64, Box<ServiceRequest>),
    /// Return the [`Preview`] of an `Affiliate` or a `Configure`, and change nothing. Since feature level 22.
    Preview(Box<ServiceRequest>),
    /// Set several affiliations, given as `<item/>` elements of §9.
    SetItems(Vec<Element>),
    /// Replace the vCard.
    SetVCard(Element),
    /// Put the hash of an account's new avatar into its presences. A node asks for this, not an operator.
    ShowAvatar {
        /// The account.
        jid: BareJid,
        /// Empty if the room may see no avatar.
        hash: String,
    },
    /// Return the configuration form.
    ReadOptions,
    /// Fail unless the room suits a group of accounts. The answer has the attribute `created`, if the room knows that time.
    CheckForTeam,
    /// Turn the own memberships of these accounts into those of the room's groups. Since feature level 22.
    AdoptMembers(Vec<BareJid>),
    /// Set the given fields of the room's configuration.
    Configure(RoomOptions),
    /// List a page of the affiliations, sorted by JID.
    ListAffiliations {
        /// The page begins after this JID.
        after: Option<BareJid>,
        /// The maximum number of rows.
        max: usize,
    },
    /// Set the affiliation of an account or a domain.
    Affiliate {
        /// The account or domain whose affiliation changes.
        jid: BareJid,
        /// The name of the new affiliation, such as `member`.
        affiliation: String,
        /// The reason for the change, shown to the occupants.
        reason: Option<String>,
        /// The duration of a timed ban; `None` for a permanent change.
        seconds: Option<u32>,
        /// The nick to reserve. An empty one releases the reserved nick, and `None` keeps it.
        nick: Option<String>,
    },
    /// List a page of the occupants, sorted by nick, with real JIDs.
    ListOccupants {
        /// The page begins after this nick.
        after: Option<String>,
        /// The maximum number of rows.
        max: usize,
        /// Whether each row also has its [seats](ListedSeat).
        seats: bool,
    },
    /// Give an occupant a role. The role `none` kicks it.
    GiveRole {
        /// The occupant's nick.
        nick: String,
        /// The name of the new role, such as `visitor`.
        role: String,
        /// The reason for the change, shown to the occupants.
        reason: Option<String>,
        /// The duration of a timed mute; `None` for a change that does not expire.
        seconds: Option<u32>,
    },
    /// Mute an account, whether or not it is in the room.
    Mute {
        /// The account.
        jid: BareJid,
        /// The duration of the mute.
        seconds: u32,
        /// The reason for the mute, shown to the occupants.
        reason: Option<String>,
    },
    /// End the timed mute of this account.
    Unmute(BareJid),
    /// Return the moderation log.
    ListModerations,
    /// Return the waiting requests to join, sorted by JID.
    ListRequests,
    /// Approve a request to join.
    Approve(NamedRequest),
    /// Decline a request to join.
    Decline(NamedRequest),
    /// Send a groupchat message from the room itself.
    Say {
        /// The text of the message.
        body: String,
        /// An idempotency key: the room does not broadcast a second message with the same id.
        id: Option<String>,
        /// The nick under which the message appears.
        nick: Option<String>,
    },
    /// Like [`ServiceRequest::Say`], with a JSON text, a subject or an account as the sender.
    Post(post::Post),
    /// Build an invitation to the room. If the room is members-only and the invitee is not a member, this takes two requests: the
    /// first grants membership and gets an empty result, and the second gets the invitation.
    Invite {
        /// The account to invite.
        jid: BareJid,
        /// The reason to show to the invitee.
        reason: Option<String>,
    },
    /// Destroy the room.
    Destroy {
        /// The reason and the alternate room to announce to the occupants.
        end: Destruction,
        /// If set, destroy the room only if it has been idle for this many days.
        idle_days: Option<u32>,
    },
}

impl ServiceRequest {
    /// The request as a stanza to the room.
    pub fn stanza(&self, room: &BareJid) -> Stanza {
        self.stanza_with_id(room, "service")
    }

    /// Like [`ServiceRequest::stanza`], with the given id of the IQ.
    pub fn stanza_with_id(&self, room: &BareJid, id: &str) -> Stanza {
        let (kind, payload) = self.payload();
        let head = Head { to: Some(Jid::from(room.clone())), id: Some(id.into()), ..Head::default() };
        Stanza::Iq(Iq { head, kind, payloads: vec![payload] })
    }

    /// Has a room decide the request outside any cluster, such as a room from a backup.
    pub fn decided_by(&self, room: &Room, context: &Context) -> Result<Outcome, Refusal> {
        let jid = BareJid::from_stored(room.jid().domain()).with_nick(&Nick::from_stored("administration"));
        let (session, what) = (Session { jid, id: 0 }, RequestBody::Stanza(self.stanza(room.jid()).into()));
        room.decide(
            &RoomRequest {
                session,
                login_version: 0,
                stream: None,
                attachment: Attachment(0),
                number: 0,
                floor: 0,
                what,
                revisions: None,
                guard: Default::default(),
            },
            context,
        )
    }

    fn payload(&self) -> (IqKind, Element) {
        let own = |name| Element::new(name, NS);
        let owner = || Element::new("query", ns::MUC_OWNER);
        let admin = |item| Element::new("query", ns::MUC_ADMIN).with_child(item);
        match self {
            ServiceRequest::Create { options, affiliations } => {
                let items = affiliations.iter().map(|(jid, affiliation)| affiliation_item(jid.as_str(), affiliation));
                (IqKind::Set, own("create").with_child(form(options)).with_children(items))
            }
            ServiceRequest::BeginImport(options) => (IqKind::Set, own("begin-import").with_child(form(options))),
            ServiceRequest::Import { after, shows_jids, results, is_older } => {
                let import = own("import").with("after", after).with_some("shows-jids", shows_jids.then_some("true"));
                (IqKind::Set, import.with_some("older", is_older.then_some("true")).with_children(results.iter().cloned()))
            }
            ServiceRequest::ImportRetraction(id) => (IqKind::Set, own("retract").with("id", id).with("import", "true")),
            ServiceRequest::ImportSubject(stanza) => (IqKind::Set, own("import-subject").with_children(stanza.clone())),
            ServiceRequest::ImportWish { jid, wants_copies } => (
                IqKind::Set,
                own("import-wish").with("jid", jid).with_children(wants_copies.then(crate::features::offline_copies::mark)),
            ),
            ServiceRequest::ImportDates(items) => (IqKind::Set, own("import-dates").with_children(items.iter().cloned())),
            ServiceRequest::ReadHead => (IqKind::Get, own("head")),
            ServiceRequest::ReadArchive(after) => {
                let text = |name, text: &str| Element::new(name, ns::RSM).with_text(text);
                let set = Element::new("set", ns::RSM).with_child(text("max", &BATCH_MESSAGES_MAX.to_string()));
                (
                    IqKind::Set,
                    Element::new("query", ns::MAM).with_child(set.with_children(after.as_ref().map(|id| text("after", id)))),
                )
            }
            ServiceRequest::Search(search) => (IqKind::Set, search.to_element()),
            ServiceRequest::Retract { id, reason, is_purge } => {
                let retract = own("retract").with("id", id).with_some("reason", reason.as_deref());
                (IqKind::Set, retract.with_some("purge", is_purge.then_some("true")))
            }
            ServiceRequest::InTrash(id, request) => {
                let (kind, payload) = request.payload();
                (kind, payload.with("trashed", &id.to_string()))
            }
            ServiceRequest::Preview(request) => {
                let (kind, payload) = request.payload();
                (kind, own("preview").with_child(payload))
            }
            ServiceRequest::SetItems(items) => {
                (IqKind::Set, Element::new("query", ns::MUC_ADMIN).with_children(items.iter().cloned()))
            }
            ServiceRequest::SetVCard(vcard) => (IqKind::Set, vcard.clone()),
            ServiceRequest::ShowAvatar { jid, hash } => (IqKind::Set, own("avatar").with("jid", jid.as_str()).with("hash", hash)),
            ServiceRequest::CheckForTeam => (IqKind::Get, own("check-for-team")),
            ServiceRequest::AdoptMembers(members) => {
                let items = members.iter().map(|jid| affiliation_item(jid.as_str(), "member"));
                (IqKind::Set, own("adopt-members").with_children(items))
            }
            ServiceRequest::ReadOptions => (IqKind::Get, owner()),
            ServiceRequest::Configure(options) => (IqKind::Set, owner().with_child(form(options))),
            ServiceRequest::ListAffiliations { after, max } => {
                let after = after.as_ref().map(|after| after.as_str());
                (IqKind::Get, own("affiliations").with_some("after", after).with("max", &max.to_string()))
            }
            ServiceRequest::Affiliate { jid, affiliation, reason, seconds, nick } => {
                let item = affiliation_item(jid.as_str(), affiliation).with_some("nick", nick.as_deref());
                (IqKind::Set, admin(item.with_children(admin_reason(reason)).with_children(seconds.map(ends_after))))
            }
            ServiceRequest::ListOccupants { after, max, seats } => {
                let page = own("occupants").with_some("after", after.as_deref()).with("max", &max.to_string());
                (IqKind::Get, page.with_some("seats", seats.then_some("true")))
            }
            ServiceRequest::GiveRole { nick, role, reason, seconds } => {
                let item = Element::new("item", ns::MUC_ADMIN).with("nick", nick).with("role", role);
                (IqKind::Set, admin(item.with_children(admin_reason(reason)).with_children(seconds.map(ends_after))))
            }
            ServiceRequest::Mute { jid, seconds, reason } => {
                let mute = own("mute").with("jid", jid.as_str()).with_child(ends_after(*seconds));
                (IqKind::Set, mute.with_children(admin_reason(reason)))
            }
            ServiceRequest::Unmute(jid) => (IqKind::Set, own("unmute").with("jid", jid.as_str())),
            ServiceRequest::ListModerations => (IqKind::Get, Element::new("moderations", ns::MODERATION)),
            ServiceRequest::ListRequests => (IqKind::Get, Element::new("requests", ns::MODERATION)),
            ServiceRequest::Approve(named) => (IqKind::Set, named.write(own("approve"))),
            ServiceRequest::Decline(named) => (IqKind::Set, named.write(own("decline"))),
            ServiceRequest::Say { body, id, nick } => {
                let say = nick.as_ref().map_or_else(|| own("say"), |nick| own("say-as").with("nick", nick));
                (IqKind::Set, say.with_some("id", id.as_deref()).with_text(body))
            }
            ServiceRequest::Post(post) => (IqKind::Set, post.to_element()),
            ServiceRequest::Invite { jid, reason } => {
                (IqKind::Set, own("invite").with("jid", jid.as_str()).with_some("reason", reason.as_deref()))
            }
            ServiceRequest::Destroy { end, idle_days: None } => (IqKind::Set, owner().with_child(end.to_element(ns::MUC_OWNER))),
            ServiceRequest::Destroy { end, idle_days: Some(days) } => {
                (IqKind::Set, own("destroy").with("idle-days", &days.to_string()).with_child(end.to_element(ns::MUC_OWNER)))
            }
        }
    }
}

/// The id that a [`ServiceRequest::InTrash`] to `room` names. `None` for any other stanza, and for any sender but the service.
pub fn trash_id(room: &BareJid, sender: &Session, stanza: &Stanza) -> Option<u64> {
    let Stanza::Iq(iq) = stanza else { return None };
    let is_service = sender.jid.local().is_none() && sender.jid.domain() == room.domain();

    let payload = iq.payload().filter(|payload| is_service && (payload.is("search", NS) || payload.is("retract", NS)))?;
    payload.attribute("trashed")?.parse().ok()
}

/// Whether the affiliation of this name keeps an account from having a reserved nick.
pub fn excludes_a_nick(affiliation: &str) -> bool {
    Affiliation::parse(affiliation).is_some_and(|affiliation| affiliation < Affiliation::Member)
}

pub(crate) fn affiliation_item(jid: &str, affiliation: &str) -> Element {
    Element::new("item", ns::MUC_ADMIN).with("jid", jid).with("affiliation", affiliation)
}

fn admin_reason(reason: &Option<String>) -> Option<Element> {
    reason.as_ref().map(|reason| Element::new("reason", ns::MUC_ADMIN).with_text(reason))
}

fn ends_after(seconds: u32) -> Element {
    Element::new("ends", ns::MODERATION).with("after", &seconds.to_string())
}

fn form(options: &RoomOptions) -> Element {
    let field = |(name, values): (&String, &Vec<String>)| Field::multi(FieldKind::TextMulti, name, values.iter().cloned());
    let mut form = DataForm::new(FormKind::Submit, ns::MUC_ROOMCONFIG);
    form.fields = options.iter().map(field).collect();
    form.to_element()
}

/// One row of a list of affiliations or occupants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listed {
    /// The bare JID of an affiliate, or the full JID of an occupant.
    pub jid: String,
    /// In a list of occupants, the occupant's nick. In a list of affiliations, the account's reserved nick.
    pub nick: Option<String>,
    /// The affiliation of `jid`, such as `member`.
    pub affiliation: String,
    /// The occupant's role, if the row describes an occupant.
    pub role: Option<String>,
    /// The reason for the affiliation.
    pub reason: Option<String>,
    /// When a timed ban or mute expires.
    pub until: Option<Timestamp>,
}

impl Listed {
    /// Reads the answer to [`ServiceRequest::ListAffiliations`] or [`ServiceRequest::ListOccupants`].
    pub fn read(answer: &Element) -> Vec<Listed> {
        let items = answer.children().filter(|child| child.is("item", ns::MUC_ADMIN));
        let text = |item: &Element, name: &str| item.attribute(name).map(str::to_owned);
        let line = |item: &Element| Listed {
            jid: text(item, "jid").unwrap_or_default(),
            nick: text(item, "nick"),
            affiliation: text(item, "affiliation").unwrap_or_default(),
            role: text(item, "role"),
            reason: item.child("reason", ns::MUC_ADMIN).map(Element::text),
            until: item.child("ends", ns::MODERATION).and_then(|ends| Timestamp::parse(ends.attribute("at")?)),
        };
        items.map(line).collect()
    }

    /// Reads the answer to [`ServiceRequest::ListAffiliations`] as the home has written it. A parse costs several times as much.
    pub fn read_written(answer: &str) -> Vec<Listed> {
        let line = |item: RawElement<'_>| Listed {
            jid: item.attribute("jid").unwrap_or_default().into_owned(),
            nick: item.attribute("nick").map(String::from),
            affiliation: item.attribute("affiliation").unwrap_or_default().into_owned(),
            role: None,
            reason: item.child_named("reason").map(|reason| reason.text().into_owned()),
            until: item.child_named("ends").and_then(|ends| Timestamp::parse(&ends.attribute("at")?)),
        };

        let lists = stanza_text::split(answer).unwrap_or_default();
        lists.iter().flat_map(|list| list.children()).map(line).collect()
    }
}

/// What a request would replace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Preview {
    /// Whether it would change anything.
    pub changes: bool,
    /// The present affiliation of its account or domain, if that has one.
    pub affiliation: Option<Listed>,
    /// The present values of the options that it would change.
    pub options: Vec<ShownOption>,
}

impl Preview {
    /// Reads the answer to [`ServiceRequest::Preview`].
    pub fn read(answer: &Element) -> Preview {
        Preview {
            changes: answer.attribute("changes").is_some(),
            affiliation: Listed::read(answer).pop(),
            options: ShownOption::read(answer),
        }
    }
}

/// One row of the moderation log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedModeration {
    /// The id of the row. Later rows have greater ids.
    pub id: String,
    /// When the room decided the moderation action.
    pub time: Timestamp,
    /// The account that took the moderation action, or the service's domain if the service did.
    pub by: String,
    /// The affected user, with the role or affiliation that it was given.
    pub given: Listed,
}

impl ListedModeration {
    /// Reads the answer to [`ServiceRequest::ListModerations`].
    pub fn read(answer: &Element) -> Vec<ListedModeration> {
        let line = |moderation: &Element| {
            let text = |name| moderation.attribute(name).map(str::to_owned);
            let time = Timestamp::parse(moderation.attribute("at")?)?;
            Some(ListedModeration { id: text("id")?, time, by: text("by")?, given: Listed::read(moderation).pop()? })
        };
        answer.children().filter(|child| child.is("moderation", ns::MODERATION)).filter_map(line).collect()
    }
}

/// A field of the room's configuration form, for display to operators.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShownOption {
    /// The field's name, without the prefix `muc#roomconfig_`.
    pub name: String,
    /// The field's human-readable label.
    pub label: String,
    /// The field's current values.
    pub values: Vec<String>,
    /// The allowed values, if the field is a list.
    pub choices: Vec<String>,
}

impl ShownOption {
    /// Reads the answer to [`ServiceRequest::ReadOptions`].
    pub fn read(answer: &Element) -> Vec<ShownOption> {
        let texts = |of: &Element| -> Vec<String> {
            of.children().filter(|child| child.is("value", ns::DATA)).map(Element::text).collect()
        };
        let option = |field: &Element| {
            let var = field.attribute("var").filter(|var| *var != "FORM_TYPE")?;
            Some(ShownOption {
                name: short_name(var).to_owned(),
                label: field.attribute("label").unwrap_or_default().to_owned(),
                values: texts(field),
                choices: field.children().filter(|child| child.is("option", ns::DATA)).flat_map(texts).collect(),
            })
        };
        let form = answer.child("x", ns::DATA).into_iter();
        form.flat_map(Element::children).filter(|child| child.is("field", ns::DATA)).filter_map(option).collect()
    }
}
