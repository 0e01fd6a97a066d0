//! The messages of every SASL mechanism that parses any. Each line of the input is one message of the client.

#![no_main]

use conclave_fuzz::DECOY;
use conclave_xmpp::sasl::{Denial, Exchange, SaslStep, TokenBinding};
use conclave_xmpp::{ChannelBinding, Mechanism};

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let of_tokens = TokenBinding::ALL.map(Mechanism::HashedToken);
    for mechanism in Mechanism::OF_PASSWORDS.into_iter().chain(of_tokens).chain([Mechanism::OauthBearer]) {
        log_in(mechanism, input);
    }
});

fn log_in(mechanism: Mechanism, input: &[u8]) {
    let binding = ChannelBinding { exporter: Some(b"abc".to_vec()), unique: None, server_end_point: Some(b"def".to_vec()) };
    let mut exchange = Exchange::new(mechanism, "localhost", binding, "server".to_owned());

    for message in input.split(|byte| *byte == b'\n') {
        let step = match exchange.respond(message) {
            // The account exists, and no password matches its credentials.
            Ok(SaslStep::LookUp { account }) => exchange.credentials(Some(&DECOY.credentials(&account)), &DECOY),
            Ok(SaslStep::Verify(_)) => exchange.denied(Denial::Refused),
            other => other,
        };

        let Ok(step) = step else { return };
        assert!(matches!(step, SaslStep::Challenge(_)), "{mechanism:?} gave {step:?} without a password");
    }
}
