//! Checks and issues FAST tokens with the account's home. The rules are in `conclave_accounts::fast`.

use conclave_accounts::Account;
use conclave_accounts::fast::{Evidence, TokenLogin, TokenOutcome, TokenRequest};
use conclave_cluster::delivery::pairs::TokenReply;
use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::Denial;
use conclave_xmpp::stream::{Accepted, IssuedToken, TokenWish};

use super::Hub;
use crate::{seed, ticks};

/// How often a login begins again because another login of the same client has changed the tokens meanwhile.
const TRIES_MAX: usize = 3;

impl Hub {
    /// Decides a login that uses a token or asks for one, and commits its consequences. The home is also asked if `account` is
    /// `None`, so that the timing does not reveal which accounts exist.
    pub async fn settle_tokens(
        &self,
        (jid, account): (&BareJid, Option<&Account>),
        meta_applied: u64,
        wish: &TokenWish,
        evidence: Evidence<'_>,
    ) -> Result<Accepted, Denial> {
        let secret = self.peers.meta.borrow().accounts().secret("fast").ok_or(Denial::TryLater)?;
        let generation = account.map_or(0, |account| account.generation);
        let ask = |change| {
            self.ask_tokens(TokenRequest { account: jid.clone(), generation, agent: wish.agent.as_str().into(), change })
        };
        for _ in 0..TRIES_MAX {
            let TokenReply::Read { stored, now } = ask(None).await? else { break };
            let denial = stored.denial(meta_applied, now);
            let login = TokenLogin { secret, jid, account: account.ok_or(denial)?, meta_applied, wish, evidence };
            let TokenOutcome { slots, answer, issued } = login.decide(*stored, now, seed::fresh()).ok_or(denial)?;
            if slots.is_none() || ask(Some(stored.version).zip(slots)).await? == TokenReply::Changed {
                let token = issued.map(|(token, lifetime)| IssuedToken { token, expiry: ticks::wall_clock().plus(lifetime) });
                return Ok(Accepted { account: jid.clone(), additional: answer, token });
            }
        }
        Err(Denial::TryLater)
    }

    async fn ask_tokens(&self, request: TokenRequest) -> Result<TokenReply, Denial> {
        let shard = self.shard_of(&request.account);
        if self.has_long_been_without_home(shard) {
            return Err(Denial::TryLater);
        }
        self.ask_home(shard, request).await.ok_or(Denial::TryLater)
    }
}
