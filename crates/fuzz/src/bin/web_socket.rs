//! WebSocket frames, and the XMPP stream inside them (RFC 7395).

#![no_main]

use conclave_fuzz::{serve, settings};
use conclave_xmpp::Stream;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    serve(Stream::over_web(settings(), [2; 32], None), input);
});
