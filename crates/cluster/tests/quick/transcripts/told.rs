//! Messages between edges and homes, each as a line.

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::shard::entry::ShardChange;
use conclave_cluster::wire::delivery::{Subscribe, ToEdge, ToHome};
use conclave_cluster::wire::log;

pub fn subscribe(subscribe: &Subscribe) -> String {
    let after = subscribe.after.map_or("it has nothing".to_owned(), |after| format!("it has everything up to {after}"));
    let more = [
        (subscribe.away_from_home, ", any replica will do"),
        (subscribe.asked_others, ", nobody else has more"),
        (subscribe.astray, ", it was told to begin again"),
    ];
    more.iter().filter(|(is_so, _)| *is_so).fold(after, |line, (_, words)| line + words)
}

pub fn to_home(word: &ToHome) -> String {
    match word {
        ToHome::Subscribe(word) => subscribe(word),
        ToHome::Acknowledge(index) => format!("everything up to {index} is here"),
        ToHome::Taken(reports) => format!("clients have taken {reports:?}"),
        ToHome::Request(request) => {
            let what = match &request.kind {
                RequestKind::Room(_, stanza) => {
                    format!("{} {:?}", variant(stanza), stanza.head().to.as_ref().map(ToString::to_string).unwrap_or_default())
                }
                other => variant(other),
            };
            format!("request {} of session {}: {what}", request.number, request.session.id)
        }
    }
}

pub fn to_edge(said: &ToEdge) -> String {
    match said {
        ToEdge::Frame { previous, frame } => {
            let index = frame.encoded.index.map_or("a frame of its own".to_owned(), |index| format!("frame {index}"));
            format!("{index} after {previous}")
        }
        ToEdge::Joined { epoch, from, reset } => {
            let epoch = epoch.map_or("no home".to_owned(), |epoch| format!("home since entry {epoch}"));
            format!("{epoch}; frames after {from} follow{}", if *reset { "; begin again" } else { "" })
        }
        ToEdge::NotHome { home } => {
            format!("not the home; {}", home.map_or("nobody is known".to_owned(), |home| format!("node {home} is")))
        }
        ToEdge::Position(index) => format!("nothing for you up to {index}"),
        ToEdge::Missing => "frames are missing here, too".to_owned(),
    }
}

pub fn entry(bytes: &[u8]) -> String {
    match log::decode(bytes).expect("the home encodes what it can read").change {
        ShardChange::Room { room, change, .. } => format!("{} in {room}", variant(&change)),
        other => variant(&other),
    }
}

/// The name of a value's variant, from its `Debug` output.
fn variant(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").chars().take_while(|letter| letter.is_alphanumeric()).collect()
}
