//! Plans the requests that make a room equal to its file. They are tried on a room in memory first, so a dry run finds what the
//! rules would refuse.

use std::collections::{BTreeMap, BTreeSet};

use conclave_xmpp::{Element, Feature, Timestamp, ns};

use super::form::{Translation, translate};
use super::way_back::{LaterDecisions, gains, keep_closed};
use super::{RoomHead, message};
use crate::config::{FIELDS, RoomConfig};
use crate::features::admin::ITEMS_MAX;
use crate::features::{membership_dates, offline_copies};
use crate::service_request::{RoomOptions, ServiceRequest, affiliation_item};
use crate::{Affiliation, Context, Entry, Outcome, Room};

/// The maximum size of the items in one request, so that they fit into a log entry.
const ITEMS_BYTES_MAX: usize = 256 * 1024;

/// The maximum number of dates in one request. With the longest JIDs, they fit into a log entry.
const DATES_MAX: usize = 200;

/// The description of a room until its import has set the real options. It tells such a room from one that an admin has closed.
const UNFINISHED: &str = "This room is being imported.";

/// A room's file, as far as this service accepts it.
pub struct ImportPlan {
    /// What has no equivalent or was changed, and why.
    pub losses: Vec<String>,
    /// Why the room stays hidden and members-only.
    pub dangers: Vec<String>,
    /// What the file has, but a later decision contradicts.
    pub held_back: Vec<String>,
    config: RoomConfig,
    feature_level: u32,
    target: RoomHead,
}

struct Trial<'a> {
    room: Room,
    context: &'a Context,
}

impl ImportPlan {
    /// The error says why no such room can exist here.
    pub fn of(file: &RoomHead, later: LaterDecisions, context: &Context) -> Result<ImportPlan, String> {
        let translated = |head: &RoomHead| translate(&head.form, &context.service).map_err(|error| error.to_string());
        let Translation { mut config, losses, dangers } = translated(file)?;

        let mut held_back = Vec::new();
        let file = &RoomHead { items: later.items(file, &mut held_back), ..file.clone() };
        if let Some(present) = later.present {
            keep_closed(&mut config, &translated(present)?.config, &context.service, &mut held_back);
        }

        let feature_level = context.service.feature_level;
        let mut plan = ImportPlan { losses, dangers, held_back, config, feature_level, target: file.clone() };

        let mut trial = Trial { room: Room::absent(file.jid.clone()), context };
        trial.ask(&plan.creation())?;
        in_safe_order(file.items.iter()).into_iter().for_each(|item| plan.try_item(&mut trial, item));
        for request in changed_wishes(&[], &file.items) {
            plan.losses
                .extend(trial.ask(&request).err().map(|why| format!("a member's wish for messages during its absence: {why}")));
        }

        for request in plan.dates(&[], &file.items) {
            trial.ask(&request)?;
        }

        let vcard = file.vcard.clone().map(|vcard| ("vCard", ServiceRequest::SetVCard(vcard)));
        for (what, request) in vcard.into_iter().chain([("subject", ServiceRequest::ImportSubject(file.subject.clone()))]) {
            plan.losses.extend(trial.ask(&request).err().map(|why| format!("the {what}: {why}")));
        }

        let reserved = file.items.iter().filter_map(|item| item.attribute("nick")).filter(|nick| !nick.is_empty());
        let nicks = reserved.chain(file.subject.as_ref().and_then(message::written_nick));
        plan.losses.extend(nicks.filter_map(message::loss_of_nick));

        if !plan.dangers.is_empty() {
            plan.config = closed(&plan.config);
        }
        trial.ask(&ServiceRequest::Configure(plan.options(&plan.config)))?;
        Ok(ImportPlan { target: trial.room.head().ok_or("the room is not persistent")?, ..plan })
    }

    /// Whether occupants may see the real JIDs of the imported messages.
    pub fn shows_jids(&self) -> bool {
        self.config.non_anonymous
    }

    /// Creates the room so that nobody can enter it.
    pub fn creation(&self) -> ServiceRequest {
        ServiceRequest::BeginImport(self.options(&RoomConfig { description: UNFINISHED.to_owned(), ..closed(&self.config) }))
    }

    /// Whether an import has given `present` its options.
    pub fn is_finished(present: &RoomHead, context: &Context) -> bool {
        !translate(&present.form, &context.service).is_ok_and(|form| form.config.description == UNFINISHED)
    }

    /// Who gets more rights than `present` gives.
    pub fn gains(&self, present: Option<&RoomHead>) -> Vec<String> {
        gains(present.map_or(&[], |head| &head.items), &self.target.items)
    }

    /// The requests that make `present` equal to the file. The form comes last, so the room is never open without its bans.
    pub fn requests(&self, present: &RoomHead) -> Vec<ServiceRequest> {
        let (target, mut requests) = (&self.target, Vec::new());
        // ejabberd tells no time, so the same subject gets another one in each run.
        let [old, new] = [present, target]
            .map(|head| head.subject.as_ref().map(|stanza| (stanza.attribute("from"), stanza.child("subject", ns::CLIENT))));
        let mut bytes = 0;
        for item in changed_items(&present.items, &target.items) {
            let size = item.to_string().len();
            bytes += size;
            match requests.last_mut() {
                Some(ServiceRequest::SetItems(items)) if items.len() < ITEMS_MAX && bytes <= ITEMS_BYTES_MAX => items.push(item),
                _ => {
                    requests.push(ServiceRequest::SetItems(vec![item]));
                    bytes = size;
                }
            }
        }
        requests.extend(changed_wishes(&present.items, &target.items));
        if !requests.is_empty() || present.form != target.form {
            requests.extend(self.dates(&present.items, &target.items));
        }

        let vcard = || ServiceRequest::SetVCard(target.vcard.clone().unwrap_or_else(|| Element::new("vCard", ns::VCARD)));
        requests.extend((present.vcard != target.vcard).then(vcard));
        requests.extend((old != new).then(|| ServiceRequest::ImportSubject(target.subject.clone())));
        requests.extend((present.form != target.form).then(|| ServiceRequest::Configure(self.options(&self.config))));
        requests
    }

    /// Whether `present` is still as [`ImportPlan::creation`] makes it.
    pub fn is_closed(present: &RoomHead, context: &Context) -> bool {
        present.items.is_empty() && translate(&present.form, &context.service).is_ok_and(|form| form.config.members_only)
    }

    /// The room dates a new member by the time of the import. These requests give it the file's date instead, or none. A date that
    /// `present` shows stays, because that member may have been removed and admitted again since the file was written.
    fn dates(&self, present: &[Element], target: &[Element]) -> Vec<ServiceRequest> {
        if !Feature::MembershipDates.exists_at(self.feature_level) {
            return Vec::new();
        }

        let is_dated = |item: &&Element| item.children().any(membership_dates::is_mark);
        let dated: BTreeSet<_> = present.iter().filter(is_dated).map(|item| item.attribute("jid")).collect();
        let is_due = |item: &&Element| rank_of(item) >= Some(Affiliation::Member) && !dated.contains(&item.attribute("jid"));

        let shortened = |item: &Element| {
            let date = item.children().filter(|child| membership_dates::is_mark(child)).cloned();
            Element::new("item", ns::MUC_ADMIN).with_some("jid", item.attribute("jid")).with_children(date)
        };
        let due: Vec<_> = target.iter().filter(is_due).map(shortened).collect();
        due.chunks(DATES_MAX).map(|items| ServiceRequest::ImportDates(items.to_vec())).collect()
    }

    /// A room refuses the options of a higher feature level.
    fn options(&self, config: &RoomConfig) -> RoomOptions {
        let known = FIELDS.iter().filter(|field| field.exists_at(self.feature_level));
        known.map(|field| (field.var.to_owned(), (field.show)(field.var, config).values)).collect()
    }

    /// An affiliation matters more than its nick or its reason, so a refused item is tried again without them.
    fn try_item(&mut self, trial: &mut Trial, item: &Element) {
        let end = item.child("ends", ns::MODERATION);
        if end.and_then(|end| Timestamp::parse(end.attribute("at")?)).is_some_and(|end| end <= trial.context.now) {
            return;
        }
        let [jid, rank] = ["jid", "affiliation"].map(|name| item.attribute(name).unwrap_or_default());
        let nick = item.attribute("nick").filter(|nick| !nick.is_empty()).map(message::nick);
        let whole = affiliation_item(jid, rank)
            .with_some("nick", nick.as_ref().map(|nick| nick.as_str()))
            .with_children(item.children().cloned());
        let Err(why) = trial.ask(&ServiceRequest::SetItems(vec![whole])) else { return };
        match trial.ask(&ServiceRequest::SetItems(vec![affiliation_item(jid, rank)])) {
            Ok(()) => self.losses.push(format!("the nick and the reason of {jid}: {why}")),
            Err(why) if rank_of(item) > Some(Affiliation::None) => self.losses.push(format!("the {rank} {jid}: {why}")),
            Err(why) => self.dangers.push(format!("the ban of {jid}: {why}")),
        }
    }
}

impl Trial<'_> {
    fn ask(&mut self, request: &ServiceRequest) -> Result<(), String> {
        if let Outcome::Log(change) = request.decided_by(&self.room, self.context).map_err(|refusal| refusal.to_string())? {
            self.room.apply(&Entry {
                index: 0,
                time: self.context.now,
                origin: None,
                notes_use: false,
                archives: true,
                dates_members: false,
                change,
            });
        }
        Ok(())
    }
}

fn closed(config: &RoomConfig) -> RoomConfig {
    RoomConfig { public: false, members_only: true, guests: None, ..config.clone() }
}

fn rank_of(item: &Element) -> Option<Affiliation> {
    Affiliation::parse(item.attribute("affiliation")?)
}

/// Owners come first, because a room must keep one. Bans precede members, because a whole domain can be a member.
fn in_safe_order<'a>(items: impl Iterator<Item = &'a Element>) -> Vec<&'a Element> {
    let mut items = Vec::from_iter(items);
    items.sort_by_key(|item| {
        [Affiliation::Owner, Affiliation::Outcast, Affiliation::Admin].map(|rank| rank_of(item) != Some(rank))
    });
    items
}

/// The requests that follow [`changed_items`]. A changed item may have lost its wish with its nick.
fn changed_wishes(present: &[Element], target: &[Element]) -> Vec<ServiceRequest> {
    let wishing: BTreeMap<_, _> =
        present.iter().filter(|item| offline_copies::is_marked(item)).map(|item| (item.attribute("jid"), item)).collect();

    let mut requests = Vec::new();
    for item in target {
        let jid = item.attribute("jid");
        let wants_copies = offline_copies::is_marked(item);
        let request = ServiceRequest::ImportWish { jid: jid.unwrap_or_default().to_owned(), wants_copies };
        match wishing.get(&jid) {
            // Ended wishes make room for new ones.
            Some(_) if !wants_copies => requests.insert(0, request),
            before if wants_copies && before != Some(&item) => requests.push(request),
            _ => {}
        }
    }
    requests
}

/// The items that turn one list into the other.
fn changed_items(present: &[Element], target: &[Element]) -> Vec<Element> {
    let [present, target] =
        [present, target].map(|items| BTreeMap::from_iter(items.iter().filter_map(|item| Some((item.attribute("jid")?, item)))));
    let has_owner = target.values().any(|item| rank_of(item) == Some(Affiliation::Owner));
    // A room must keep an owner. And an item without a reason cannot take the present reason away.
    let is_kept = |old: &Element, new: Option<&Element>| {
        let is_same = |new: &Element| {
            old.attributes() == new.attributes()
                && old.child("ends", ns::MODERATION) == new.child("ends", ns::MODERATION)
                && new.children().all(|child| membership_dates::is_mark(child) || old.children().any(|other| other == child))
        };
        new.is_some_and(is_same) || (!has_owner && rank_of(old) == Some(Affiliation::Owner))
    };
    let outdated = || present.iter().filter(|(jid, old)| !is_kept(old, target.get(*jid).copied()));
    // Two members may have swapped their nicks.
    let released =
        outdated().filter(|(_, old)| old.attribute("nick").is_some()).map(|(_, old)| Element::clone(old).with("nick", ""));
    let new =
        target.iter().filter(|(jid, new)| !present.get(*jid).is_some_and(|old| is_kept(old, Some(new)))).map(|(_, new)| *new);
    let removed = outdated().filter(|(jid, _)| !target.contains_key(*jid)).map(|(jid, _)| affiliation_item(jid, "none"));
    released.chain(in_safe_order(new).into_iter().cloned()).chain(removed).collect()
}
