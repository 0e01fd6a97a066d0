//! The header of the PROXY protocol, read in the steps that the parser asks for.

#![no_main]

use conclave_streams::proxy_protocol::{HeaderProgress, progress};

/// The fixed part of a binary header, and the longest rest.
const HEADER_BYTES_MAX: usize = 16 + 8 * 1024;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let mut read = 0;
    while let Some(header) = input.get(..read) {
        let Ok(HeaderProgress::Lacks(bytes)) = progress(header) else { return };
        assert!(bytes > 0, "the parser would never end");

        read += bytes;
        assert!(read <= HEADER_BYTES_MAX);
    }
});
