//! A session outlives a stanza that is too large.

use std::sync::LazyLock;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::stream::oversized::SKIPPED_FACTOR_MAX;
use crate::web_socket::tests::held;

const BYTES_MAX: usize = 300;

/// The longest header of a WebSocket frame, which waits until it is complete.
const FRAME_HEADER_BYTES: usize = 14;

/// Content that looks like the end of a stanza, or like the next one.
const CONTENTS: [&str; 6] = ["AAAA", "ä&amp;>", "<a b='/>'/>", "<iq></iq>", "<![CDATA[</iq><presence/>]]]>", "<presence/>"];

static SETTINGS: LazyLock<Arc<StreamSettings>> = LazyLock::new(|| {
    let limits = ParserLimits { stanza_bytes_max: BYTES_MAX, ..LIMITS };
    let usual = StreamSettings::clone(&open(Way::Dev).settings);
    Arc::new(StreamSettings { before_authentication: limits, authenticated: limits, ..usual })
});

/// A stream with a session. It skips the login, whose key derivation is slow.
fn session(is_web: bool, is_managed: bool) -> Stream {
    let new = if is_web { Stream::over_web } else { Stream::new };
    let mut stream = new(SETTINGS.clone(), [2; 32], None);
    step(&mut stream, if is_web { "W: {open}" } else { OPEN }, usize::MAX, &mut Vec::new());
    Stream { session: FullJid::parse("user@localhost/phone").ok(), is_managed, ..stream }
}

fn fragments(xml: &str, bytes: usize) -> Vec<u8> {
    let mut frames = masked(0x01, b"");
    for fragment in xml.as_bytes().chunks(bytes) {
        frames.extend(masked(0x00, fragment));
        frames.extend(masked(0x8a, b"pong"));
    }
    frames.extend(masked(0x80, b""));
    frames
}

fn feed(stream: &mut Stream, elements: &[String], fragment: usize, piece: usize) -> Vec<Action> {
    let bytes = match stream.framing() {
        Framing::Stream => elements.concat().into_bytes(),
        Framing::Web => elements.iter().flat_map(|xml| fragments(xml, fragment)).collect(),
    };

    let mut out = Vec::new();
    for piece in bytes.chunks(piece) {
        stream.received(piece, &mut out);
        let held = stream.parser.unread() + stream.frames.as_deref().map_or(0, held);
        assert!(stream.stage == Stage::Closed || held <= BYTES_MAX + FRAME_HEADER_BYTES, "{held} bytes are held");
    }
    out
}

fn padded(start: &str, bytes: usize) -> String {
    format!("{start:<0$}/>", bytes - 2)
}

#[test]
fn the_error_names_the_limit_and_answers_no_answer() {
    let starts = ["<message id='1' from='x@y' to='r@c'", "<message type='error'", "<iq id='2' type='result'"];
    let stanzas = starts.map(|start| padded(start, BYTES_MAX + 1));

    for is_web in [false, true] {
        let out = feed(&mut session(is_web, false), &stanzas, usize::MAX, 7);
        out.iter().map(shown).collect::<String>().replace("  ", "").assert_is(expect![[r#"
            Skipped { stanzas: 2 }
            S: <message to='user@localhost/phone' from='r@c' id='1' type='error'><error type='modify' by='r@c'><policy-violation xmlns='…stanzas'/><text xmlns='…stanzas'>the stanza exceeds the maximum of 300 bytes (`stanza_bytes_max`)</text><stanza-too-big xmlns='urn:xmpp:errors'/></error></message>
            Skipped { stanzas: 2 }
            Skipped { stanzas: 2 }
        "#]]);
    }
}

#[test]
fn the_stream_ends_far_above_the_limit_and_for_other_elements() {
    let far = BYTES_MAX * SKIPPED_FACTOR_MAX;
    let rows = [("<message", far, false), ("<message", far + 1, true), ("<r xmlns='urn:xmpp:sm:3'", BYTES_MAX + 1, true)];

    for (start, bytes, ends) in rows {
        for (is_web, piece) in [(false, 1), (false, usize::MAX), (true, 1), (true, usize::MAX)] {
            let out = feed(&mut session(is_web, false), &[padded(start, bytes)], 1000, piece);
            assert!(out.iter().any(|action| shown(action).contains("<stanza-too-big ")));
            assert_eq!(out.contains(&Action::Close), ends, "{start} of {bytes} bytes");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1312), ..ProptestConfig::default() })]

    #[test]
    fn each_stanza_is_routed_or_refused_once_however_it_is_cut(
        contents in prop::collection::vec(prop::collection::vec(prop::sample::select(&CONTENTS[..]), 0..70), 1..6),
        is_web in any::<bool>(),
        fragment in 1..900_usize,
        piece in 1..900_usize,
    ) {
        let write = |(id, content): (usize, &Vec<&str>)| format!("<iq type='set' id='{id}'><a>{}</a></iq>", content.concat());
        let stanzas: Vec<String> = contents.iter().enumerate().map(write).collect();
        let mut out = feed(&mut session(is_web, true), &stanzas, fragment, piece).into_iter();

        for (id, xml) in stanzas.iter().enumerate() {
            if xml.len() <= BYTES_MAX {
                let Some(Action::Stanza(stanza)) = out.next() else { panic!("{xml} is not routed") };
                assert_eq!(stanza.head().id, Some(id.to_string().into()));
                continue;
            }

            assert_eq!(out.next(), Some(Action::Skipped { stanzas: xml.len().div_ceil(BYTES_MAX) as u32 }));
            let Some(Action::Refused(Some(reply))) = out.next() else { panic!("{xml} is not refused") };
            assert!(String::from_utf8_lossy(&reply.for_receiver("a")).contains(&format!("id='{id}' type='error'")));
        }
        assert_eq!(out.next(), None);
    }
}
