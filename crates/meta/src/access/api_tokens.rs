//! Tokens for the HTTP API. Meta stores only digests of the secrets, so the data on disk reveals no secret.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};

use crate::decide::Decided;
use crate::{Issuer, Meta, MetaChange, MetaDone, MetaRefusal, UnixSeconds};

/// The maximum number of tokens. Every node keeps all of them in memory, and each API call scans them.
pub const TOKENS_MAX: usize = 1_000;

/// The maximum length of a token's name. The name appears in the log line of every change made with the token.
const NAME_CHARS_MAX: usize = 64;

/// The maximum lifetime of a token: ten years. Operators would lose track of a token that never expires.
const DAYS_MAX: u32 = 3_650;

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// A permission of an API token.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ApiRight {
    /// Allows viewing and changing rooms, their affiliations and their occupants, and inviting users to rooms.
    Rooms,
    /// Allows sending messages to rooms.
    Messages,
    /// Allows viewing and changing accounts and their sessions.
    Accounts,
    /// Allows viewing the state of the cluster.
    Cluster,
    /// Allows reading and searching the messages of rooms.
    Archive,
    /// Allows retracting the messages of rooms.
    Moderate,
    /// Allows reading the feed of events.
    Events,
    /// Allows viewing and changing groups.
    Groups,
    /// Allows draining nodes.
    Operate,
    /// Allows viewing and changing the settings of the service.
    Settings,
    /// Allows sending announcements to accounts.
    Announce,
    /// Allows reading and setting the full names of accounts.
    Names,
    /// Allows reading the audit trail.
    Audit,
    /// Allows reading and changing the bans of remote addresses.
    Bans,
    /// Allows reading users' reports of abuse.
    Reports,
    /// Allows deleting uploaded files.
    Files,
}

/// An API token as meta stores it, without its secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ApiToken {
    /// The SHA-256 digest of the token's secret.
    pub digest: [u8; 32],
    /// What a caller with this token may do.
    pub may: BTreeSet<ApiRight>,
    /// When the token expires.
    pub until: UnixSeconds,
}

impl ApiRight {
    /// All permissions, each with its name.
    pub const ALL: [(&'static str, ApiRight); 16] = [
        ("rooms", ApiRight::Rooms),
        ("messages", ApiRight::Messages),
        ("accounts", ApiRight::Accounts),
        ("cluster", ApiRight::Cluster),
        ("archive", ApiRight::Archive),
        ("moderate", ApiRight::Moderate),
        ("events", ApiRight::Events),
        ("groups", ApiRight::Groups),
        ("operate", ApiRight::Operate),
        ("settings", ApiRight::Settings),
        ("announce", ApiRight::Announce),
        ("names", ApiRight::Names),
        ("audit", ApiRight::Audit),
        ("bans", ApiRight::Bans),
        ("reports", ApiRight::Reports),
        ("files", ApiRight::Files),
    ];

    /// The name of this permission, such as `rooms`.
    pub fn name(self) -> &'static str {
        ApiRight::ALL.iter().find(|(_, right)| *right == self).map_or("", |(name, _)| name)
    }
}

impl ApiToken {
    /// Creates a token with the permissions `may`, valid for `days` from `now`. An error says what is allowed.
    pub fn new(secret: &str, may: &[String], days: u32, now: UnixSeconds) -> Result<ApiToken, String> {
        if !(1..=DAYS_MAX).contains(&days) {
            return Err(format!("a token must be valid for 1 to {DAYS_MAX} days, not {days}"));
        }
        let until = now + u64::from(days) * DAY_SECONDS;
        Ok(ApiToken { digest: ApiToken::digest_of(secret), may: rights(may)?, until })
    }

    /// The digest that meta stores for a secret. The secret is long and random, so one round of hashing is enough.
    pub fn digest_of(secret: &str) -> [u8; 32] {
        Sha256::digest(secret.as_bytes()).into()
    }

    /// Whether the token has expired.
    pub fn has_run_out(&self, now: UnixSeconds) -> bool {
        now >= self.until
    }

    /// Checks that a token name can appear in logs and commands without quotes.
    pub fn check_name(name: &str) -> Result<(), String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let begins = name.starts_with(|c: char| c.is_ascii_alphanumeric());
        if begins && name.len() <= NAME_CHARS_MAX && name.chars().all(is_plain) {
            return Ok(());
        }
        Err(format!(
            "invalid token name {name:?}: use up to {NAME_CHARS_MAX} ASCII letters, digits, dots, hyphens and underscores, \
             starting with a letter or digit, such as billing-2"
        ))
    }
}

fn rights(names: &[String]) -> Result<BTreeSet<ApiRight>, String> {
    let all = || ApiRight::ALL.map(|(name, _)| name).join(", ");
    let right = |name: &String| {
        let known = ApiRight::ALL.iter().find(|(known, _)| known == name);
        known.map(|(_, right)| *right).ok_or_else(|| format!("unknown permission {name:?}; valid permissions are {}", all()))
    };
    let rights = names.iter().map(right).collect::<Result<BTreeSet<_>, _>>()?;
    if rights.is_empty() { Err(format!("a token needs at least one of these permissions: {}", all())) } else { Ok(rights) }
}

impl Meta {
    /// Looks up an API token by its secret, and returns its name and the token. Finds expired tokens too.
    pub fn api_token(&self, secret: &str) -> Option<(&str, &ApiToken)> {
        // The comparison need not be constant-time: its timing could leak only a digest, which does not reveal the secret.
        let digest = ApiToken::digest_of(secret);
        self.access.api_tokens.iter().find(|(_, token)| token.digest == digest).map(|(name, token)| (name.as_str(), token))
    }

    /// All tokens, by name. Some may have expired.
    pub fn api_tokens(&self) -> &BTreeMap<String, ApiToken> {
        &self.access.api_tokens
    }

    pub(crate) fn add_api_token(&self, name: &str, token: &ApiToken) -> Decided {
        match self.access.api_tokens.get(name) {
            // An identical token exists, so this is the retry of a request whose answer was lost.
            Some(known) if known == token => return Ok((Vec::new(), MetaDone::Done)),
            Some(_) => return Err(MetaRefusal::ApiTokenExists(name.to_owned())),
            None if self.access.api_tokens.len() >= TOKENS_MAX => {
                return Err(MetaRefusal::TooManyApiTokens { max: TOKENS_MAX as u32 });
            }
            None => {}
        }
        Ok((vec![MetaChange::ApiToken(name.to_owned(), Some(token.clone()))], MetaDone::Done))
    }

    pub(crate) fn delete_api_token(&self, name: &str) -> Decided {
        if !self.access.api_tokens.contains_key(name) {
            return Err(MetaRefusal::NoSuchApiToken(name.to_owned()));
        }

        let mut changes = vec![MetaChange::ApiToken(name.to_owned(), None)];
        changes.extend(self.end_links_of(&Issuer::Token(name.to_owned())));
        Ok((changes, MetaDone::Done))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MetaRequest;

    const NOW: u64 = 1_800_000_000;

    fn begun() -> Meta {
        let mut meta = Meta::default();
        ask(&mut meta, &crate::tests::begin(1, 1)).unwrap();
        meta
    }

    fn ask(meta: &mut Meta, request: &MetaRequest) -> Result<(), MetaRefusal> {
        let (changes, _) = meta.decide(request)?;
        changes.iter().for_each(|change| meta.apply(change));
        Ok(())
    }

    fn token(secret: &str) -> ApiToken {
        ApiToken::new(secret, &["rooms".to_owned()], 1, UnixSeconds(NOW)).unwrap()
    }

    fn add(name: &str, secret: &str) -> MetaRequest {
        MetaRequest::AddApiToken { name: name.to_owned(), token: token(secret) }
    }

    #[test]
    fn a_token_is_found_by_its_secret_until_it_is_deleted() {
        let mut meta = begun();
        ask(&mut meta, &add("billing", "one")).unwrap();
        // The answer may have been lost, so the same request again is no error.
        ask(&mut meta, &add("billing", "one")).unwrap();
        assert_eq!(ask(&mut meta, &add("billing", "two")), Err(MetaRefusal::ApiTokenExists("billing".to_owned())));
        assert_eq!(meta.api_token("one"), Some(("billing", &token("one"))));
        assert_eq!(meta.api_token("two"), None);
        let delete = MetaRequest::DeleteApiToken { name: "billing".to_owned() };
        ask(&mut meta, &delete).unwrap();
        assert_eq!(meta.api_token("one"), None);
        assert_eq!(ask(&mut meta, &delete), Err(MetaRefusal::NoSuchApiToken("billing".to_owned())));
    }

    #[test]
    fn there_are_no_more_tokens_than_every_call_can_look_through() {
        let mut meta = begun();
        for number in 0..TOKENS_MAX {
            ask(&mut meta, &add(&number.to_string(), &number.to_string())).unwrap();
        }
        assert_eq!(ask(&mut meta, &add("more", "more")), Err(MetaRefusal::TooManyApiTokens { max: TOKENS_MAX as u32 }));
    }

    #[test]
    fn a_token_runs_out_at_the_end_of_its_last_day() {
        let token = token("one");
        assert!(!token.has_run_out(UnixSeconds(NOW + DAY_SECONDS - 1)));
        assert!(token.has_run_out(UnixSeconds(NOW + DAY_SECONDS)));
    }

    #[test]
    fn wrong_names_rights_and_days_are_told() {
        let new = |may: &[&str], days| {
            let may: Vec<String> = may.iter().map(|name| (*name).to_owned()).collect();
            ApiToken::new("one", &may, days, UnixSeconds(NOW)).unwrap_err()
        };
        assert_eq!(
            new(&["rooms", "all"], 1),
            "unknown permission \"all\"; valid permissions are rooms, messages, accounts, cluster, archive, moderate, events, \
             groups, operate, settings, announce, names, audit, bans, reports, files"
        );
        assert_eq!(
            new(&[], 1),
            "a token needs at least one of these permissions: rooms, messages, accounts, cluster, archive, moderate, events, \
             groups, operate, settings, announce, names, audit, bans, reports, files"
        );
        assert_eq!(new(&["rooms"], 0), "a token must be valid for 1 to 3650 days, not 0");
        assert_eq!(new(&["rooms"], 3_651), "a token must be valid for 1 to 3650 days, not 3651");
        for name in ["a", "billing-2", "7.x_y", &"a".repeat(64)] {
            ApiToken::check_name(name).unwrap();
        }
        for name in ["", "-a", "two words", "a\nb", "ö", &"a".repeat(65)] {
            ApiToken::check_name(name).unwrap_err();
        }
    }
}
