//! A room drops what another server repeats on its next stream.

use crate::stage::{Stage, join};

const FAR: &str = "eve@far";
const LINE: &str = "<message to='r@c' type='groupchat' id='1'><body>sell</body></message>";

fn with_eve() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&join(FAR, "Eve"));
    stage
}

fn is_delivered(stage: &mut Stage, stream: u64, stanza: &str) -> bool {
    stage.stream = Some(stream);
    let sent = stage.play(&format!("{FAR}: {stanza}"));
    assert!(!sent.contains("type='error'"), "{sent}");
    sent.contains("owner < ")
}

#[test]
fn only_the_same_message_on_another_stream_is_a_duplicate() {
    let whisper = LINE.replace("to='r@c' type='groupchat'", "to='r@c/Owner' type='chat'");
    let dated = LINE.replace("</body>", "</body><delay xmlns='urn:xmpp:delay' stamp='2023-11-14T22:13:20Z'/>");
    let unnamed = LINE.replace(" id='1'", "");

    for (first, stream, second, is_new) in [
        (LINE, 2, LINE, false),
        (LINE, 2, &dated, false),
        (&whisper, 2, &whisper, false),
        (LINE, 1, LINE, true),
        (LINE, 2, &LINE.replace("sell", "buy"), true),
        (LINE, 2, &LINE.replace("id='1'", "id='2'"), true),
        (LINE, 2, &whisper, true),
        (&unnamed, 2, &unnamed, true),
    ] {
        let mut stage = with_eve();
        assert!(is_delivered(&mut stage, 1, first));
        assert_eq!(is_delivered(&mut stage, stream, second), is_new, "{second} on stream {stream} after {first}");
    }
}

#[test]
fn a_room_remembers_a_thousand_messages_for_two_minutes() {
    let mut stage = with_eve();
    is_delivered(&mut stage, 1, LINE);

    stage.now = stage.now.plus(119_999);
    assert!(!is_delivered(&mut stage, 2, LINE));
    stage.now = stage.now.plus(1);
    assert!(is_delivered(&mut stage, 2, LINE));

    for id in 2..1100 {
        is_delivered(&mut stage, 2, &LINE.replace("id='1'", &format!("id='{id}'")));
    }
    assert_eq!(stage.room.state().unwrap().remote_lines.items().size(), 1000);

    stage.now = stage.now.plus(120_000);
    stage.play(&join("ann", "Ann"));
    assert!(stage.room.state().unwrap().remote_lines.items().is_empty());
}
