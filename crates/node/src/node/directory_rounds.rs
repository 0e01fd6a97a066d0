//! Makes the cluster follow its LDAP directory, which reports no change by itself. Meta's leader asks it in rounds.
//!
//! A round binds the unbound accounts, ends the logins of those who have left, and updates the groups that have a filter.
//!
//! The LDAP members of such a group are the entries that match its filter. Its other members are the admins' business.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_accounts::doubts::Doubts;
use conclave_accounts::{Account, Source};
use conclave_logins::{Directory, LoginError, Presence, Round, Sought, check_filter};
use conclave_meta::{Actor, AuditOutcome, Binding, Meta, MetaRequest, Team, TeamEdit, TeamId, TeamRequest};
use conclave_xmpp::{BareJid, Feature};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use crate::membership::AuditText;
use crate::planted::{self, Bug};
use crate::telemetry::dependencies::Dependency;
use crate::{Node, ticks};

/// How often a node looks whether a round is due, or whether it has become meta's leader.
const LOOK_PAUSE: Duration = Duration::from_millis(500);

/// After a round without any working server, the next one waits at most this long.
const RETRY_MAX: Duration = Duration::from_secs(30);

/// The maximum number of bindings in one request. With the longest names and subjects, they fill a quarter of a log entry.
const BINDINGS_MAX: usize = 256;

/// An account that has logged in within this many seconds counts as in use: a month, which outlasts a holiday.
const IN_USE_SECONDS: u64 = 30 * 24 * 3600;

/// How many accounts an alarm names. The log names all.
const EXAMPLES_MAX: usize = 3;

/// What a leader remembers between its rounds. The next leader starts afresh.
struct Rounds<'a> {
    node: &'a Node,
    doubts: Doubts,
    group_doubts: BTreeMap<TeamId, Doubts>,
    /// The accounts about which the servers disagreed in the last round.
    formerly_disputed: BTreeSet<BareJid>,
    /// The same for the present round.
    disputed: BTreeSet<BareJid>,
    /// The texts for the alarm, from the present round.
    troubles: Vec<String>,
}

/// An LDAP account as it was before the search, and what the search has found.
struct Finding<'a> {
    jid: &'a BareJid,
    account: &'a Account,
    presence: Presence,
}

/// Never returns.
pub async fn watch(node: &Node) {
    let period = Duration::from_secs(node.settings.ldap_recheck_seconds);
    if period.is_zero() || node.settings.ldap_urls.is_empty() {
        return std::future::pending().await;
    }

    loop {
        lead(node, period).await;
        node.outside.set_trouble(None);
        sleep(LOOK_PAUSE).await;
    }
}

/// Makes rounds for as long as this node leads meta.
async fn lead(node: &Node, period: Duration) {
    let mut rounds = Rounds::new(node);
    let mut due = Instant::now();
    let mut level = 0;

    while node.cluster.meta_group().leads() {
        // An upgrade must not leave the accounts unbound until the next round.
        let meta = node.accounts.meta();
        let is_due = Instant::now() >= due || meta.topology().feature_level() != level;

        if let Some(directory) = node.outside.directory().filter(|_| is_due) {
            let began = Instant::now();
            let has_worked = rounds.make(directory).await;
            due = began + if has_worked { period } else { period.min(RETRY_MAX) };
            level = meta.topology().feature_level();
        }
        sleep(LOOK_PAUSE).await;
    }
}

impl Rounds<'_> {
    fn new(node: &Node) -> Rounds<'_> {
        Rounds {
            node,
            doubts: Doubts::default(),
            group_doubts: BTreeMap::new(),
            formerly_disputed: BTreeSet::new(),
            disputed: BTreeSet::new(),
            troubles: Vec::new(),
        }
    }

    /// Returns whether the round has come to its end. If no server has passed its probe, the node's own probe raises the alarm.
    async fn make(&mut self, directory: &Directory) -> bool {
        self.troubles.clear();
        let made = self.ask(directory).await;
        if made.is_err() || !self.troubles.is_empty() {
            self.node.metrics.dependency_failures.note(Dependency::Ldap);
        }

        if made.is_ok() || !self.troubles.is_empty() {
            self.node.outside.set_trouble((!self.troubles.is_empty()).then(|| self.troubles.join(". Also, ")));
        }
        made.inspect_err(|cause| debug!("no round of the directory: {cause}")).is_ok()
    }

    async fn ask(&mut self, directory: &Directory) -> Result<(), String> {
        let meta = self.node.accounts.meta();
        if ldap_accounts(&meta).next().is_none() {
            return Ok(());
        }

        let began = Instant::now();
        let mut round = directory.begin_round(ticks::unix_seconds().0).await?;
        let followed = self.follow(&mut round, &meta).await;
        if let Some(cause) = followed.as_ref().err().map(String::as_str).or(round.failure()) {
            self.troubles.push(format!("the cluster cannot tell who has left the directory: {cause}"));
        }
        followed?;

        for cause in &round.exclusions {
            warn!(name: "directory_server_skipped", "a round of the directory went without one server: {cause}");
        }
        debug!(elapsed = ?began.elapsed(), "round of the directory made");
        Ok(())
    }

    async fn follow(&mut self, round: &mut Round<'_>, meta: &Meta) -> Result<(), String> {
        self.disputed.clear();
        self.follow_accounts(round, meta).await?;
        self.follow_groups(round).await?;
        self.note_disputes();
        Ok(())
    }

    async fn follow_accounts(&mut self, round: &mut Round<'_>, meta: &Meta) -> Result<(), String> {
        // A suspended account has no logins to end, but must not go to the next holder of its name either.
        let is_open = |account: &Account| !account.has_left_source && (!account.is_suspended || account.source.is_unbound_ldap());
        let findings = find(round, ldap_accounts(meta).filter(|(_, account)| is_open(account)).collect(), None).await?;
        self.disputed.extend(findings.iter().filter(|found| found.presence == Presence::Disputed).map(|found| found.jid.clone()));
        self.bind(&findings).await;

        // A doubt protects sessions. It would only keep an unbound account open for the next holder of its name.
        let closes_at_once = |account: &Account| account.source.is_unbound_ldap() && meta.has(Feature::Identities);
        let is_judged = |found: &&Finding| {
            !found.account.is_suspended && !closes_at_once(found.account) && found.presence != Presence::Unknown
        };
        let judged = Vec::from_iter(findings.iter().filter(is_judged));
        let leavers = self.sift(&judged, meta);

        for found in &findings {
            match &found.presence {
                Presence::Missing if closes_at_once(found.account) || leavers.contains(found.jid) => {
                    self.log_out(found.jid, found.account, "has left the directory").await;
                }
                Presence::Disabled(subject) => {
                    let bound = Account { source: Source::Ldap(subject.clone()), ..found.account.clone() };
                    let searched = if meta.has(Feature::Identities) { &bound } else { found.account };
                    self.log_out(found.jid, searched, "is disabled in the directory, or outside `ldap_filter`").await;
                }
                Presence::Active(subject) if meta.check_subject(found.jid, &Source::Ldap(subject.clone())).is_err() => {
                    self.log_out(found.jid, found.account, "has the name of another account's person").await;
                }
                _ => {}
            }
        }
        Ok(())
    }

    async fn bind(&self, findings: &[Finding<'_>]) {
        if !self.node.accounts.meta().has(Feature::Identities) || planted::is(Bug::ImportUnbound) {
            return;
        }

        let binding = |found: &Finding| match &found.presence {
            Presence::Active(subject) | Presence::Disabled(subject) if found.account.source.is_unbound_ldap() => {
                Some(Binding { account: found.jid.clone(), generation: found.account.generation, subject: subject.clone() })
            }
            _ => None,
        };
        for some in Vec::from_iter(findings.iter().filter_map(binding)).chunks(BINDINGS_MAX) {
            match self.node.accounts.ask(MetaRequest::BindAccounts(some.to_vec())).await {
                Ok(()) => {
                    info!(name: "accounts_bound", accounts = some.len(), "accounts bound to their entries in the directory")
                }
                Err(cause) => warn!("cannot bind {} accounts to their entries: {cause}; will retry", some.len()),
            }
        }
    }

    fn sift(&mut self, judged: &[&Finding], meta: &Meta) -> BTreeSet<BareJid> {
        let now = ticks::unix_seconds();
        let is_in_use = |jid: &&BareJid| meta.notes_on(jid).last_login.is_some_and(|login| now.since(login) < IN_USE_SECONDS);
        let in_use = judged.iter().map(|found| found.jid).filter(is_in_use).cloned().collect();
        let missing = judged.iter().filter(|found| found.presence == Presence::Missing).map(|found| found.jid.clone());

        let (searched, known) = (judged.len(), self.doubts.accounts().clone());
        let mut leavers = self.doubts.sift(searched, missing.collect());
        leavers.extend(self.doubts.release(&in_use));

        let doubted = self.doubts.accounts();
        for account in doubted.difference(&known) {
            warn!(name: "directory_account_doubted", %account, "the directory lacks the account among too many others; its logins stay");
        }
        if !doubted.is_empty() {
            self.troubles.push(format!(
                "the directory no longer knows {} of {searched} LDAP accounts, such as {}, so their logins stay; check the \
                 directory and the `ldap_` settings, or end the logins with `conclave user suspend`",
                doubted.len(),
                examples(doubted),
            ));
        }
        leavers
    }

    /// Replication explains a disagreement in one round, but not in two.
    fn note_disputes(&mut self) {
        let lasting = &self.disputed & &self.formerly_disputed;
        if !lasting.is_empty() {
            self.troubles.push(format!(
                "the servers of `ldap_urls` disagree about {} LDAP accounts, such as {}, so their logins and groups stay; check the \
                 directory's replication",
                lasting.len(),
                examples(&lasting),
            ));
        }
        self.formerly_disputed = std::mem::take(&mut self.disputed);
    }

    /// Unlike a suspension, this lets the person log in again as soon as the entry is back.
    async fn log_out(&self, jid: &BareJid, searched: &Account, why: &str) {
        if let Err(cause) = self.node.accounts.log_out_leaver(jid, searched).await {
            return warn!("{jid} {why}, but its logins did not end: {cause}; will retry");
        }

        // Meta skips an account that has changed since the search.
        if self.node.accounts.get(jid).is_some_and(|account| account.has_left_source) {
            info!(name: "directory_account_left", account = %jid, "the account {why}; its logins have ended");
            self.record(&format!("end the logins of the account {:?}, which {why}", jid.as_str()));
        }
    }

    fn record(&self, sentence: &str) {
        let row = self.node.cluster.audit_afterwards(&Actor::Socket, AuditText::of_command(sentence));
        row.in_batch().finish(AuditOutcome::Done { link: None });
    }
}

fn ldap_accounts(meta: &Meta) -> impl Iterator<Item = (&BareJid, &Account)> {
    let all = meta.accounts().after(None).filter_map(|jid| Some((jid, meta.accounts().get(jid)?)));
    all.filter(|(_, account)| matches!(account.source, Source::Ldap(_)))
}

async fn find<'a>(
    round: &mut Round<'_>,
    accounts: Vec<(&'a BareJid, &'a Account)>,
    group: Option<&str>,
) -> Result<Vec<Finding<'a>>, String> {
    let sought = Vec::from_iter(accounts.iter().map(|(jid, account)| Sought { account: jid, subject: account.source.subject() }));
    let presences = round.find(&sought, group).await?;
    Ok(accounts.into_iter().zip(presences).map(|((jid, account), presence)| Finding { jid, account, presence }).collect())
}

fn examples(accounts: &BTreeSet<BareJid>) -> String {
    Vec::from_iter(accounts.iter().take(EXAMPLES_MAX).map(|jid| jid.as_str())).join(", ")
}

/// How a group differs from its filter.
#[derive(Default)]
pub struct Difference {
    /// The accounts that all servers have in the group.
    pub add: BTreeSet<BareJid>,
    /// The members that no server has in it.
    pub remove: BTreeSet<BareJid>,
    /// The accounts about which the servers disagree.
    disputed: BTreeSet<BareJid>,
    /// How many members were searched.
    searched: usize,
}

/// For an admin who gives a group its filter. Refuses one that is malformed, or matches nobody.
pub async fn try_filter(node: &Node, members: &BTreeSet<BareJid>, filter: &str) -> Result<Difference, LoginError> {
    check_filter(filter).map_err(LoginError::Refused)?;
    let directory = node.outside.directory().ok_or_else(|| LoginError::refused("a filter needs the setting `ldap_urls`"))?;

    let mut round = directory.begin_round(ticks::unix_seconds().0).await.map_err(LoginError::TryLater)?;
    if !round.has_entry_in(filter).await.map_err(LoginError::TryLater)? {
        return Err(LoginError::Refused(format!("nobody who can log in matches {filter}")));
    }

    let difference = compare(&mut round, &node.accounts.meta(), members, filter).await.map_err(LoginError::TryLater)?;
    if !difference.disputed.is_empty() {
        let accounts = examples(&difference.disputed);
        return Err(LoginError::Refused(format!(
            "the servers of `ldap_urls` disagree on who matches the filter, as about {accounts}"
        )));
    }
    round.failure().map_or(Ok(difference), |cause| Err(LoginError::TryLater(cause.to_owned())))
}

async fn compare(round: &mut Round<'_>, meta: &Meta, members: &BTreeSet<BareJid>, filter: &str) -> Result<Difference, String> {
    let mut difference = Difference::default();
    for found in find(round, ldap_accounts(meta).collect(), Some(filter)).await? {
        let is_member = members.contains(found.jid);
        difference.searched += usize::from(is_member);

        match found.presence {
            Presence::Active(_) if !is_member && !found.account.has_left_source => difference.add.insert(found.jid.clone()),
            Presence::Missing if is_member => difference.remove.insert(found.jid.clone()),
            Presence::Disputed => difference.disputed.insert(found.jid.clone()),
            _ => continue,
        };
    }
    Ok(difference)
}

impl Rounds<'_> {
    async fn follow_groups(&mut self, round: &mut Round<'_>) -> Result<(), String> {
        let meta = self.node.accounts.meta();
        self.group_doubts.retain(|id, _| meta.teams().get(*id).is_some_and(|team| team.ldap_filter.is_some()));

        for team in meta.teams().iter() {
            let Some(filter) = &team.ldap_filter else { continue };
            let Difference { add, remove, disputed, searched } = compare(round, &meta, &team.members, filter).await?;
            self.disputed.extend(disputed);
            let remove = self.sift_members(team, searched, remove);

            // A full group must still lose its leavers.
            self.edit(team, TeamEdit { remove, ..TeamEdit::default() }).await;
            self.edit(team, TeamEdit { add, ..TeamEdit::default() }).await;
        }
        Ok(())
    }

    fn sift_members(&mut self, team: &Team, searched: usize, missing: BTreeSet<BareJid>) -> BTreeSet<BareJid> {
        let doubts = self.group_doubts.entry(team.id).or_default();
        let leavers = doubts.sift(searched, missing);

        if !doubts.accounts().is_empty() {
            self.troubles.push(format!(
                "{} of {searched} LDAP members of the group {:?} no longer match its filter, such as {}, and stay; correct the \
                 filter, or confirm it with `conclave group set --ldap-filter`",
                doubts.accounts().len(),
                team.name,
                examples(doubts.accounts()),
            ));
        }
        leavers
    }

    async fn edit(&mut self, team: &Team, edit: TeamEdit) {
        // An admin may have changed the filter during the searches.
        let has_filter = self.node.accounts.meta().teams().get(team.id).is_some_and(|now| now.ldap_filter == team.ldap_filter);
        if !has_filter || edit == TeamEdit::default() {
            return;
        }

        if let Err(cause) = self.node.accounts.change_teams(TeamRequest::Edit(team.id, edit.clone())).await {
            return self.troubles.push(format!("the group {:?} cannot follow its filter: {cause}", team.name));
        }

        let (added, removed) = (edit.add.len(), edit.remove.len());
        info!(name: "group_followed_directory", group = team.id, added, removed, "a group has followed its filter");
        for account in &edit.add {
            self.record(&format!("add {account} to the group {:?}, by its filter", team.name));
        }
        for account in &edit.remove {
            self.record(&format!("remove {account} from the group {:?}, by its filter", team.name));
        }
    }
}
