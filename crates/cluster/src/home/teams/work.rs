//! Compares rooms and accounts with their groups, and logs the differences: a batch at each tick, and one account before its bind
//! or its request to a room.
//!
//! Work is measured in steps. One step is the comparison of one contact, bookmark or affiliation.

use std::ops::Bound;
use std::sync::Arc;

use conclave_accounts::features::teams::TeamGrants;
use conclave_accounts::{AccountStep, SessionRequest};
use conclave_meta::{Team, TeamId, Teams};
use conclave_muc::steps::counted;
use conclave_muc::{Context, MemberUpdate};
use conclave_xmpp::{BareJid, Stanza};

use super::AttachedTeams;
use super::agenda::{Job, Target};
use crate::delivery::request::{Request, RequestKind};
use crate::delivery::teams::Unfit;
use crate::home::Parts;
use crate::home::context::HomeContext;
use crate::unsaved::{size_of_items, size_of_steps};

/// A batch ends after this many steps, and leaves the rest of the tick to talk. A group of 200 in one shard takes under 50 batches.
const BATCH_STEPS: usize = 10_000;

/// The steps that each changed record counts.
const CHANGE_STEPS: usize = 10;

/// The steps that each page counts besides its items. So a batch takes at most a quarter of the entries in flight.
const PAGE_STEPS: usize = 40;

/// How many bytes of stanzas count as one step.
const STEP_BYTES: usize = 1024;

/// How many rooms, accounts or affiliations a page has.
const PAGE_ITEMS: usize = 100;

/// The result of one page of a job.
struct Page {
    steps: usize,
    rest: Rest,
}

/// What a job has left to do.
#[derive(PartialEq)]
enum Rest {
    Nothing,
    /// Another page.
    More,
    /// Additions that have to wait.
    Deferred,
}

impl Parts {
    pub(super) fn reconcile_batch(&mut self, home: &mut HomeContext, context: &Context) {
        // With one batch in flight, a slow log delays the groups and not the talk.
        if home.shared.ahead.committed() < self.teams.batch_end || self.teams.agenda.is_empty() {
            return;
        }
        if may_add(home, context) {
            self.teams.agenda.retry(home.shared.clock);
        }

        let mut steps = 0;
        while steps < BATCH_STEPS
            && home.has_capacity()
            && let Some(mut job) = self.teams.agenda.pop()
        {
            let page = self.reconcile_page(home, &mut job, context);
            steps += PAGE_STEPS + page.steps;
            match page.rest {
                Rest::Nothing => {}
                Rest::More => self.teams.agenda.put_back(job),
                Rest::Deferred => self.teams.agenda.defer(job.target, job.since),
            }
        }
        self.teams.batch_end = home.shared.ahead.proposed();
    }

    /// Does at once what the groups have changed for the sender of a request, which need not wait for its batch.
    pub fn reconcile_for(&mut self, home: &mut HomeContext, request: &Request, context: &Context) {
        match &request.kind {
            RequestKind::Room(_, stanza) if matches!(**stanza, Stanza::Message(_)) => {}
            RequestKind::Room(room, _) => self.reconcile_before_request(home, room, request, context),
            kind if let Some(room) = kind.room_read_by_node() => self.reconcile_before_request(home, room, request, context),
            RequestKind::Session(SessionRequest::Bind { .. }) if self.teams.follow_meta(home) => {
                self.reconcile_before_bind(home, &request.session.jid.to_bare(), context);
            }
            RequestKind::Import(import) => self.teams.note_import(&import.account),
            _ => {}
        }
    }

    fn reconcile_before_request(&mut self, home: &mut HomeContext, room: &BareJid, request: &Request, context: &Context) {
        if !self.teams.follow_meta(home) {
            return;
        }

        let is_named = home.shared.directory.teams.of_room(room).next().is_some();
        if is_named || !self.teams.agenda.is_empty() {
            // Users may join at a full disk, and one membership is smaller than a seat.
            self.reconcile_members(home, room, &[&request.session.jid.to_bare()], true, context);
        }
    }

    fn reconcile_before_bind(&mut self, home: &mut HomeContext, account: &BareJid, context: &Context) {
        // The user may have made space for what did not fit.
        let target = Target::Account(account.clone());
        if self.teams.agenda.is_empty() && !self.teams.unfit.contains_key(&target) {
            return;
        }

        loop {
            match self.reconcile_account(home, account, !context.disk_full).rest {
                Rest::More => {}
                Rest::Nothing => return,
                Rest::Deferred => return self.teams.agenda.defer(target, self.teams.logged),
            }
        }
    }

    fn reconcile_page(&mut self, home: &mut HomeContext, job: &mut Job, context: &Context) -> Page {
        match job.target.clone() {
            Target::AllRooms => self.find_marked_rooms(home, job),
            Target::AllAccounts => self.find_marked_accounts(home, job),
            Target::Team(id) => {
                let directory = &home.shared.directory;
                let absent = Team::default();
                let team = directory.teams.get(id).unwrap_or(&absent);
                self.teams.agenda.plan_team(&absent, team, directory, job.since);
                Page { steps: team.members.len() + team.rooms.len(), rest: Rest::Nothing }
            }
            Target::Marks(jid) => {
                let room = home.speculative_room(&jid);
                let listed = first_page(room.affiliated_from(job.start()));
                let update = self.reconcile_members(home, &jid, &listed, false, context);
                turn_page(job, &listed, steps_of(&update, room.seat_count()))
            }
            Target::Grants(room, id) => self.grant_memberships(home, &room, id, job, context),
            Target::Account(account) => {
                let may_add = may_add(home, context);
                self.reconcile_account(home, &account, may_add)
            }
        }
    }

    fn find_marked_rooms(&mut self, home: &HomeContext, job: &mut Job) -> Page {
        let rooms = first_page(home.shard.rooms_from(job.start()).map(|(jid, _)| jid));
        for &jid in &rooms {
            if home.shared.ahead.room(jid).or_else(|| home.shard.room(jid)).is_some_and(|room| room.has_team_members()) {
                self.teams.agenda.push(Target::Marks(jid.clone()), job.since);
            }
        }
        turn_page(job, &rooms, 0)
    }

    fn find_marked_accounts(&mut self, home: &HomeContext, job: &mut Job) -> Page {
        let mut accounts = Vec::new();
        for (account, data) in first_page(home.speculative_accounts().data_from(job.start())) {
            if data.has_team_marks() {
                self.teams.agenda.push(Target::Account(account.clone()), job.since);
            }
            accounts.push(account);
        }
        turn_page(job, &accounts, 0)
    }

    fn grant_memberships(&mut self, home: &mut HomeContext, jid: &BareJid, id: TeamId, job: &mut Job, context: &Context) -> Page {
        let directory = home.shared.directory.clone();
        let room = home.speculative_room(jid);
        let named = directory.teams.get(id).filter(|team| team.rooms.contains_key(jid));
        let attached = named.filter(|team| AttachedTeams { teams: &directory.teams, room: &room }.has(team));
        if named.is_some() && attached.is_none() {
            self.teams.requests.note_lost(jid);
        }

        let members = attached.map(|team| team.members.range::<BareJid, _>((job.start(), Bound::Unbounded)));
        let members = first_page(members.into_iter().flatten());
        let may_add = may_add(home, context);
        let update = self.reconcile_members(home, jid, &members, may_add, context);
        job.unfit += update.unfit;

        let page = turn_page(job, &members, steps_of(&update, room.seat_count()));
        if update.is_deferred {
            return Page { rest: Rest::Deferred, ..page };
        }
        if page.rest == Rest::Nothing {
            self.teams.note_unfit(job.target.clone(), Unfit { affiliations: job.unfit, ..Unfit::default() });
        }
        page
    }

    fn reconcile_members(
        &mut self,
        home: &mut HomeContext,
        jid: &BareJid,
        accounts: &[&BareJid],
        may_add: bool,
        context: &Context,
    ) -> MemberUpdate {
        let room = home.speculative_room(jid);
        let teams = AttachedTeams { teams: &home.shared.directory.teams, room: &room };
        let update = room.follow_teams(&teams, accounts, may_add, &context.service);

        // Long JIDs and nicks can make a page too large for one entry.
        if !update.changes(PAGE_ITEMS).all(|change| self.rooms.change_room(home, jid, None, change)) {
            update.changes(1).for_each(|change| _ = self.rooms.change_room(home, jid, None, change));
        }
        home.count_bulk_write(size_of_items(&update.items));
        update
    }

    fn reconcile_account(&mut self, home: &mut HomeContext, account: &BareJid, may_add: bool) -> Page {
        let grants = grants_of(&home.shared.directory.teams, account);
        let mut decision = self.accounts.decision(home, !may_add);
        let outcome = decision.apply_teams(account, &grants);

        let compared = grants.contacts.values().map(Vec::len).sum::<usize>() + grants.full_names.len() + grants.rooms.len();
        let changed = decision.steps.iter().filter(|step| matches!(step, AccountStep::Data(..))).count();
        let steps = compared + changed * CHANGE_STEPS + decision.weight() / STEP_BYTES;

        let bytes = size_of_steps(&decision.steps);
        if !self.accounts.log_decision(home, decision, None) {
            home.shared.refused.size += 1;
            return Page { steps, rest: Rest::Deferred };
        }
        home.count_bulk_write(bytes);
        if outcome.has_more {
            return Page { steps, rest: Rest::More };
        }

        let unfit = Unfit { contacts: outcome.unfit_contacts.into(), bookmarks: outcome.unfit_bookmarks.into(), affiliations: 0 };
        self.teams.note_unfit(Target::Account(account.clone()), unfit);
        Page { steps, rest: if outcome.is_waiting { Rest::Deferred } else { Rest::Nothing } }
    }
}

fn may_add(home: &HomeContext, context: &Context) -> bool {
    !context.disk_full && home.has_room_for_bulk_writes()
}

fn first_page<T>(all: impl Iterator<Item = T>) -> Vec<T> {
    counted(all.take(PAGE_ITEMS)).collect()
}

/// Moves the job behind the JIDs that it has just compared. `steps` are those of its changes.
fn turn_page(job: &mut Job, compared: &[&BareJid], steps: usize) -> Page {
    job.after = compared.last().copied().cloned();
    Page { steps: steps + compared.len(), rest: if compared.len() == PAGE_ITEMS { Rest::More } else { Rest::Nothing } }
}

/// Each change of an affiliation may be announced to each seat.
fn steps_of(update: &MemberUpdate, seats: usize) -> usize {
    update.items.len() * (CHANGE_STEPS + seats)
}

fn grants_of(teams: &Teams, account: &BareJid) -> TeamGrants {
    let mut grants = TeamGrants { nick: teams.nick(account).cloned(), ..TeamGrants::default() };
    for team in teams.of_account(account) {
        grants.rooms.extend(counted(team.rooms.keys()).cloned());
        if team.has_contacts {
            let name: Arc<str> = team.name.as_str().into();
            for member in counted(team.members.iter()).filter(|member| *member != account) {
                grants.contacts.entry(member.clone()).or_default().push(name.clone());
            }
        }
    }

    let named = grants.contacts.keys().filter_map(|contact| Some((contact.clone(), teams.contact_name(contact)?)));
    grants.full_names = named.collect();
    grants
}
