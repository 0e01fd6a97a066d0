//! The client's side of a login, with PLAIN or with SCRAM-SHA-256 (RFC 5802, RFC 7677).

use std::cell::RefCell;
use std::collections::HashMap;
use std::net::SocketAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::ValueEnum;
use conclave_client::login;
use conclave_xmpp::{FullJid, ns};
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

use crate::Result;
use crate::client::{LoadClient, between};

#[derive(Clone, Copy, ValueEnum)]
pub enum Mechanism {
    /// SCRAM-SHA-256. A client derives its salted password at the first login, and caches it
    Scram,
    /// The server derives the salted password at every login
    Plain,
}

impl Mechanism {
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Scram => "SCRAM-SHA-256",
            Mechanism::Plain => "PLAIN",
        }
    }
}

type SaltAndIterations = (Vec<u8>, u32);

pub struct Authenticator {
    mechanism: Mechanism,
    /// All accounts have the same password.
    salted_passwords: RefCell<HashMap<SaltAndIterations, [u8; 32]>>,
}

impl Authenticator {
    pub fn new(mechanism: Mechanism) -> Authenticator {
        Authenticator { mechanism, salted_passwords: RefCell::default() }
    }

    /// Returns a client that can bind a resource or resume a session.
    pub async fn log_in(&self, door: SocketAddr, jid: &FullJid) -> Result<LoadClient> {
        let (mut client, [open, plain, restart, _]) = (LoadClient::connect(door).await?, login::steps(jid, "password"));
        client.exchange(&open.say, open.mark).await?;
        let last = match self.mechanism {
            Mechanism::Plain => plain.say,
            Mechanism::Scram => {
                let challenge = client.request(&scram_auth(jid), "<challenge").await?;
                self.scram_response(jid, between(&challenge, ">", "<")?)?
            }
        };
        client.request(&last, plain.mark).await?;
        client.exchange(&restart.say, restart.mark).await?;
        Ok(client)
    }

    /// The element that answers a challenge, which is in Base64.
    pub fn scram_response(&self, jid: &FullJid, challenge: &str) -> Result<String> {
        let challenge = String::from_utf8(STANDARD.decode(challenge)?)?;
        let data = STANDARD.encode(self.client_final(&client_first(jid), &challenge)?);
        Ok(format!("<response xmlns='{}'>{data}</response>", ns::SASL))
    }

    fn client_final(&self, first: &str, challenge: &str) -> Result<String> {
        let field = |name| {
            challenge
                .split(',')
                .find_map(|field| field.strip_prefix(name))
                .ok_or_else(|| format!("no {name} in the challenge {challenge}"))
        };
        let parameters = (STANDARD.decode(field("s=")?)?, field("i=")?.parse()?);
        let derive =
            |(salt, iterations): &(Vec<u8>, u32)| pbkdf2::pbkdf2_hmac_array::<Sha256, 32>(b"password", salt, *iterations);
        let key = hmac(self.salted_passwords.borrow_mut().entry(parameters).or_insert_with_key(derive), "Client Key")?;
        let without_proof = format!("c=biws,r={}", field("r=")?);
        let signature = hmac(&Sha256::digest(key), &format!("{first},{challenge},{without_proof}"))?;
        let proof: [u8; 32] = std::array::from_fn(|at| key[at] ^ signature[at]);
        Ok(format!("{without_proof},p={}", STANDARD.encode(proof)))
    }
}

/// The element that begins a login with SCRAM.
pub fn scram_auth(jid: &FullJid) -> String {
    let data = STANDARD.encode(format!("n,,{}", client_first(jid)));
    format!("<auth xmlns='{}' mechanism='{}'>{data}</auth>", ns::SASL, Mechanism::Scram.name())
}

/// The password is public, so a fixed nonce gives nothing away.
fn client_first(jid: &FullJid) -> String {
    format!("n={},r=load", jid.local().unwrap_or_default())
}

pub fn hmac(key: &[u8], text: &str) -> Result<[u8; 32]> {
    Ok(Hmac::<Sha256>::new_from_slice(key)?.chain_update(text).finalize().into_bytes().into())
}
