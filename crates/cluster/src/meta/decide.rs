//! Decides requests on meta's leader. Each request either yields changes or is refused.

use std::collections::BTreeSet;

use conclave_accounts::AccountChange;
use conclave_xmpp::Feature;

use super::{
    Absence, EndReason, FEATURE_LEVEL, Meta, MetaChange, MetaDone, MetaRefusal, MetaRequest, NewNode, NodeEntry, NodeState,
    Placement,
};
use crate::incarnation::Incarnation;

pub(super) type Decided = Result<(Vec<MetaChange>, MetaDone), MetaRefusal>;

impl Meta {
    /// Decides a request. The returned changes form one log entry; they are empty if the state is already as requested.
    pub fn decide(&self, request: &MetaRequest) -> Decided {
        let (mut changes, done) = self.dispatch(request)?;
        let ended_logins = self.protect_admins(request, &changes)?;
        changes.extend(ended_logins);
        Ok((changes, done))
    }

    fn dispatch(&self, request: &MetaRequest) -> Decided {
        if !self.has_begun() && !matches!(request, MetaRequest::Begin { .. }) {
            return Err(MetaRefusal::NotBegun);
        }
        let mut changes = match request {
            MetaRequest::Begin { .. } => self.begin(request)?,
            MetaRequest::Invite { peer } => return self.invite(peer),
            MetaRequest::Withdraw { node } => self.withdraw(*node),
            MetaRequest::Register { .. } => return self.register(request),
            MetaRequest::Locate { node, location } => self.locate(*node, location)?,
            MetaRequest::ReportRelays { node, relays } => self.report_relays(*node, relays)?,
            MetaRequest::MarkAbsent { incarnation, is_absent } => self.mark_absent(*incarnation, *is_absent),
            MetaRequest::Move(planned) => self.begin_move(planned),
            MetaRequest::End { incarnation, why } => self.end(*incarnation, *why),
            MetaRequest::Drain { node } => self.drain(*node)?,
            MetaRequest::DrainWhenSafe { node, is_safe, leaving } => self.drain_when_safe(*node, *is_safe, leaving)?,
            MetaRequest::DrainIfOthersServe { node } => self.drain_if_others_serve(*node)?,
            MetaRequest::Remove { node } => self.remove(*node)?,
            MetaRequest::CancelRemoval { node } => self.cancel_removal(*node)?,
            MetaRequest::Made { shard, voters } => self.made(*shard, voters),
            MetaRequest::RaiseFeatureLevel { to } => self.raise_feature_level(*to)?,
            MetaRequest::Set { key, value } => return self.set(key, value),
            MetaRequest::CompareAndSet { key, old, value } => return self.compare_and_set(key, old, value),
            MetaRequest::Cleared { account, cleared } => return Ok((self.cleared(account, cleared), MetaDone::Done)),
            MetaRequest::AddApiToken { name, token } => return self.add_api_token(name, token),
            MetaRequest::DeleteApiToken { name } => return self.delete_api_token(name),
            MetaRequest::AddAuditRows(rows) => return self.add_audit_rows(rows),
            MetaRequest::Console(request) => return self.decide_console(request),
            MetaRequest::EditBanList(edit) => return self.edit_ban_list(edit),
            MetaRequest::Acme(next) => return self.decide_acme(next),
            MetaRequest::Ban(jid, ban) => return self.decide_ban(jid, ban.as_ref()),
            MetaRequest::BackedUp { seconds } => {
                // Record the backup's time only from this feature level on, because older nodes cannot decode
                // `MetaChange::BackedUp`.
                let knows = self.has(Feature::BackupTimes) && *seconds != self.last_backup;
                return Ok((knows.then_some(MetaChange::BackedUp(*seconds)).into_iter().collect(), MetaDone::Done));
            }
            MetaRequest::Account(request) => return self.decide_account(request),
            MetaRequest::Team(request) => return self.decide_team(request),
            MetaRequest::AdmitAll { logins, now } => return self.admit_all(logins, *now),
            MetaRequest::DeleteAccount { account, now } => return self.delete_account(account, *now),
            MetaRequest::AddInvitation(digest, invitation) => return self.add_invitation(digest, invitation),
            MetaRequest::UseInvitation(used) => return self.use_invitation(used),
            MetaRequest::WithdrawInvitation(id) => return self.withdraw_invitation(*id),
            MetaRequest::ChangeOwnAccount(change) => return self.change_own_account(change),
            MetaRequest::LockOut(lockout) => return self.lock_out(lockout),
        };
        self.follow_up(&mut changes);
        Ok((changes, MetaDone::Done))
    }

    fn begin(&self, request: &MetaRequest) -> Result<Vec<MetaChange>, MetaRefusal> {
        let MetaRequest::Begin { cluster, shards, wait_for, secret, authority, nodes, service } = request else {
            return Ok(Vec::new());
        };
        if self.has_begun() {
            // The cluster already exists. A request with the same cluster name is a retry by the node that created it.
            return if self.cluster == *cluster { Ok(Vec::new()) } else { Err(MetaRefusal::HasBegun) };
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
        let former = self.nodes.get(node).ok_or(MetaRefusal::NoSuchNode(*node))?;
        self.check_feature_level(*node, *feature_level)?;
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
            location: self.recorded_location(location),
            absence: former.absence.and(Some(Absence::Returned)),
            relays: former.relays.clone(),
        };
        let registered = MetaDone::Registered(Incarnation { node: *node, number: entry.incarnation });
        let mut changes = vec![MetaChange::Node(*node, entry)];
        changes.extend(self.learn_service(service));
        self.follow_up(&mut changes);
        Ok((changes, registered))
    }

    fn end(&self, incarnation: Incarnation, why: EndReason) -> Vec<MetaChange> {
        let drained = why == EndReason::Drained;
        match self.nodes.get(&incarnation.node) {
            // Meta may have wrongly declared the node dead. Such a node still runs and can report a finished drain. So update
            // `drained` even if `lives` is already false.
            Some(entry) if entry.incarnation == incarnation.number && (entry.lives || entry.drained != drained) => {
                vec![MetaChange::Node(incarnation.node, NodeEntry { lives: false, drained, ..entry.clone() })]
            }
            _ => Vec::new(),
        }
    }

    fn drain(&self, node: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.draining {
            return Ok(Vec::new());
        }
        self.check_not_last(node)?;
        Ok(vec![MetaChange::Node(node, NodeEntry { draining: true, ..entry.clone() })])
    }

    /// Records that a shard's Raft group exists with these `voters`. Clears `maker`, which names the node that had to create the
    /// group. Ignores an empty `voters`, because the shard would be left without any node.
    fn made(&self, shard: u16, voters: &[u32]) -> Vec<MetaChange> {
        let voters: Vec<u32> = voters.iter().copied().collect::<BTreeSet<u32>>().into_iter().collect();
        let Some(placement) = self.placements.get(&shard).filter(|placement| !voters.is_empty() && placement.voters != voters)
        else {
            return Vec::new();
        };
        vec![MetaChange::Place(shard, Placement { voters, maker: None, ..placement.clone() })]
    }

    pub(super) fn check_not_last(&self, node: u32) -> Result<(), MetaRefusal> {
        let another = self.nodes.keys().any(|other| *other != node && self.may_lead(*other));
        if another { Ok(()) } else { Err(MetaRefusal::LastNode(node)) }
    }

    pub(super) fn runs(&self, node: u32) -> bool {
        self.nodes.get(&node).is_some_and(NodeEntry::runs)
    }

    /// Appends the consequences of `changes`. It places new shards, chooses meta's voters, and ends removals.
    fn follow_up(&self, changes: &mut Vec<MetaChange>) {
        let mut after = self.clone();
        changes.iter().for_each(|change| after.apply(change));
        let follows = after.place_new_shards().into_iter().chain(after.choose_meta_voters());
        let follows: Vec<MetaChange> = follows.collect();
        follows.iter().for_each(|change| after.apply(change));
        changes.extend(follows);
        changes.extend(after.end_removals());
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
