//! Links end with the access of their issuer. Otherwise a dismissed admin could return by a saved link.

use std::fmt;

use conclave_accounts::AccountChange;
use conclave_xmpp::BareJid;

use crate::{Actor, Meta, MetaChange};

/// The caller of the HTTP API who has created an invitation or a reset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Issuer {
    /// The API token of this name.
    Token(String),
    /// This console admin.
    Admin(BareJid),
}

impl Issuer {
    /// `None` unless the actor calls the HTTP API.
    pub fn of(actor: &Actor) -> Option<Issuer> {
        match actor {
            Actor::Token(name) => Some(Issuer::Token(name.clone())),
            Actor::Admin(account) => Some(Issuer::Admin(account.clone())),
            Actor::Socket => None,
        }
    }

    pub(super) fn actor(&self) -> Actor {
        match self {
            Issuer::Token(name) => Actor::Token(name.clone()),
            Issuer::Admin(account) => Actor::Admin(account.clone()),
        }
    }
}

impl fmt::Display for Issuer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.actor().fmt(f)
    }
}

impl Meta {
    /// Removes the issuer's links, so that a later admin or token of the same name does not revive them.
    pub(super) fn end_links_of(&self, issuer: &Issuer) -> Vec<MetaChange> {
        let issued = self.access.invitations.iter().filter(|(_, invitation)| invitation.issuer.as_ref() == Some(issuer));
        issued.map(|(digest, _)| MetaChange::Invitation(*digest, None)).collect()
    }

    /// Removes the links of `account`, if `change` takes the console from it.
    pub(crate) fn end_links_of_dismissed(&self, account: &BareJid, change: &AccountChange) -> Vec<MetaChange> {
        let stays = matches!(change, AccountChange::Put(_, after) if after.is_admin && !after.standing().is_suspended);
        if stays || !self.is_console_admin(account) {
            return Vec::new();
        }
        self.end_links_of(&Issuer::Admin(account.clone()))
    }
}
