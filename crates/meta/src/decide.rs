//! Decides requests on meta's leader. Each request either yields changes or is refused.

use std::collections::BTreeSet;

use conclave_accounts::AccountChange;

use super::{Absence, FEATURE_LEVEL, Meta, MetaChange, MetaDone, MetaRefusal, MetaRequest, NewNode, NodeEntry, NodeState};
use crate::Incarnation;

pub(super) type Decided = Result<(Vec<MetaChange>, MetaDone), MetaRefusal>;

impl Meta {
    /// Decides a request. The returned changes form one log entry; they are empty if the state is already as requested.
    pub fn decide(&self, request: &MetaRequest) -> Decided {
        let (mut changes, done) = self.dispatch(request)?;
        self.set_login_versions(request, &mut changes);

        let ended_logins = self.protect_admins(request, &changes)?;
        changes.extend(ended_logins);

        let outdated_notes = self.outdated_notes(&changes);
        changes.extend(outdated_notes);
        Ok((changes, done))
    }

    fn dispatch(&self, request: &MetaRequest) -> Decided {
        if !self.topology.has_begun() && !matches!(request, MetaRequest::Begin { .. }) {
            return Err(MetaRefusal::NotBegun);
        }
        let mut changes = match request {
            MetaRequest::Begin { .. } => self.begin(request)?,
            MetaRequest::Invite { peer } => return self.topology.invite(peer),
            MetaRequest::Withdraw { node } => self.topology.withdraw(*node),
            MetaRequest::Register { .. } => return self.register(request),
            MetaRequest::Locate { node, location } => self.topology.locate(*node, location)?,
            MetaRequest::ReportRelays { node, relays } => self.topology.report_relays(*node, relays)?,
            MetaRequest::MarkAbsent { incarnation, is_absent } => self.topology.mark_absent(*incarnation, *is_absent),
            MetaRequest::Move(planned) => self.topology.begin_move(planned),
            MetaRequest::End { incarnation, why } => self.topology.end(*incarnation, *why),
            MetaRequest::Drain { node } => self.topology.drain(*node)?,
            MetaRequest::DrainWhenSafe { node, is_safe, leaving } => self.topology.drain_when_safe(*node, *is_safe, leaving)?,
            MetaRequest::DrainIfOthersServe { node } => self.topology.drain_if_others_serve(*node)?,
            MetaRequest::Remove { node } => self.topology.remove(*node)?,
            MetaRequest::CancelRemoval { node } => self.topology.cancel_removal(*node)?,
            MetaRequest::Made { shard, voters } => self.topology.made(*shard, voters),
            MetaRequest::RaiseFeatureLevel { to, undo_hours, closes_rooms } => {
                let raise = self.topology.raise_feature_level(*to)?;
                let closing = self.close_rooms(*to).filter(|_| *closes_rooms);
                raise.into_iter().chain(self.open_trash(*to, *undo_hours)).chain(closing).collect()
            }
            MetaRequest::Set { key, value } => return self.set(key, value),
            MetaRequest::CompareAndSet { key, old, value } => return self.compare_and_set(key, old, value),
            MetaRequest::Cleared { account, cleared } => return Ok((self.cleared(account, cleared), MetaDone::Done)),
            MetaRequest::AddApiToken { name, token } => return self.add_api_token(name, token),
            MetaRequest::DeleteApiToken { name } => return self.delete_api_token(name),
            MetaRequest::AddAuditRows(rows) => return self.audit_trail.decide(rows),
            MetaRequest::Console(request) => return self.decide_console(request),
            MetaRequest::EditBanList(edit) => return self.edit_ban_list(edit),
            MetaRequest::Acme(next) => return self.decide_acme(next),
            MetaRequest::CloseReports(address, until) => return self.closed_reports.decide(address, *until),
            MetaRequest::Ban(jid, ban) => return self.bans.decide(jid, ban.as_ref()),
            MetaRequest::BackedUp { seconds } => return Ok((self.topology.backed_up(*seconds), MetaDone::Done)),
            MetaRequest::Account(request) => return self.decide_account(request),
            MetaRequest::AccountTrash(request) => return self.decide_account_trash(request),
            MetaRequest::Team(request) => return self.decide_team(request),
            MetaRequest::AdmitAll { logins, now } => return self.admit_all(logins, *now),
            MetaRequest::DeleteAccount { account, now } => return self.delete_account(account, *now),
            MetaRequest::AddInvitation(digest, invitation) => return self.add_invitation(digest, invitation),
            MetaRequest::UseInvitation(used) => return self.use_invitation(used),
            MetaRequest::WithdrawInvitation(id) => return self.withdraw_invitation(*id),
            MetaRequest::ChangeOwnAccount(change) => return self.change_own_account(change),
            MetaRequest::LockOut(lockout) => return self.lock_out(lockout),
            MetaRequest::LogOutLeaver(leaver) => return self.log_out_leaver(leaver),
            MetaRequest::BindAccounts(bindings) => return self.bind_accounts(bindings),
            MetaRequest::NoteLogins { accounts, now } => return self.note_logins(accounts, *now),
            MetaRequest::NoteSuspension(account, suspension) => return self.note_suspension(account, suspension),
        };
        self.topology.follow_up(&mut changes);
        Ok((changes, MetaDone::Done))
    }

    fn begin(&self, request: &MetaRequest) -> Result<Vec<MetaChange>, MetaRefusal> {
        let MetaRequest::Begin { cluster, shards, wait_for, secret, authority, nodes, service } = request else {
            return Ok(Vec::new());
        };
        if self.topology.has_begun() {
            // The cluster already exists. A request with the same cluster name is a retry by the node that created it.
            return if self.topology.cluster() == cluster { Ok(Vec::new()) } else { Err(MetaRefusal::HasBegun) };
        }
        check_beginning(cluster, nodes)?;
        let (cluster, shards, wait_for) = (cluster.clone(), (*shards).max(1), (*wait_for).max(1));
        let mut changes = vec![
            MetaChange::Begin { cluster, shards, wait_for, authority: authority.clone() },
            MetaChange::Account(AccountChange::Begin(secret.clone())),
            // The cluster starts at the founding node's feature level. A node that does not support that level is refused when it
            // registers.
            MetaChange::FeatureLevel(FEATURE_LEVEL),
        ];
        changes.extend(self.learn_service(service));
        changes.extend(nodes.iter().map(|new| MetaChange::Node(new.node, NodeEntry::invited(new.peer.clone()))));
        Ok(changes)
    }

    fn register(&self, request: &MetaRequest) -> Decided {
        let MetaRequest::Register { node, peer, version, clients, http, feature_level, service, location } = request else {
            return Ok((Vec::new(), MetaDone::Done));
        };
        let former = self.topology.nodes().get(node).ok_or(MetaRefusal::NoSuchNode(*node))?;
        self.topology.check_feature_level(*node, *feature_level)?;
        self.check_service(*node, service)?;
        let entry = NodeEntry {
            peer: peer.clone(),
            state: if former.state == NodeState::Leaving { NodeState::Leaving } else { NodeState::Member },
            incarnation: former.incarnation.checked_add(1).ok_or(MetaRefusal::NoNumberLeft)?,
            lives: true,
            drained: false,
            draining: false,
            version: version.clone(),
            clients: clients.clone(),
            http: http.clone(),
            runs_out: former.runs_out,
            feature_level: *feature_level,
            succeeds: former.succeeds,
            location: location.clone(),
            absence: former.absence.and(Some(Absence::Returned)),
            relays: former.relays.clone(),
            awaits_copies: former.awaits_copies,
        };
        let registered = MetaDone::Registered(Incarnation { node: *node, number: entry.incarnation });
        let mut changes = vec![MetaChange::Node(*node, entry)];
        changes.extend(self.learn_service(service));
        self.topology.follow_up(&mut changes);
        Ok((changes, registered))
    }
}

fn check_beginning(cluster: &str, nodes: &[NewNode]) -> Result<(), MetaRefusal> {
    let numbers: BTreeSet<u32> = nodes.iter().map(|new| new.node).collect();
    let what = if !is_label(cluster) {
        format!("its name {cluster:?} is not a valid DNS label")
    } else if numbers.is_empty() {
        "it has no nodes".to_owned()
    } else if numbers.contains(&0) || numbers.len() != nodes.len() {
        "its node ids must be unique and at least 1".to_owned()
    } else {
        return Ok(());
    };
    Err(MetaRefusal::BadBeginning(what))
}

/// Whether `text` is a DNS label (RFC 1123 section 2.1). A cluster's name must be one, because it is part of the DNS names in the
/// nodes' certificates.
fn is_label(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=63).contains(&text.len()) && text.bytes().all(fits) && !text.starts_with('-') && !text.ends_with('-')
}
