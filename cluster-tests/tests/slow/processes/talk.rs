//! A room full of speakers. At the end the test judges that I1-I4 hold, and that nobody was refused or removed.

use std::path::Path;
use std::sync::Arc;

use cluster_tests::arena::wait::LIMIT;
use cluster_tests::traffic::client::SERVICE;
use cluster_tests::traffic::speaker::{LAST, Speaker, Talk, spoken};
use cluster_tests::{CHECKERS, ClusterClient, Committed, Event, History, ProcessCluster, Recorder};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The client that reads the room's history at the end.
const WITNESS: &str = "witness";

/// The history of a room may be this long, so that it keeps everything that is said.
pub const HISTORY_MAX: (&str, &str) = ("CONCLAVE_HISTORY_MAX", "5000");

/// Two speakers on each node.
pub const SPEAKERS: [(&str, u32); 6] = [("user", 1), ("user2", 2), ("user3", 3), ("user4", 1), ("user5", 2), ("user6", 3)];

/// A room that keeps everything, and the speakers in it.
pub struct Talking {
    pub room: &'static str,
    pub talk: Talk,
    speakers: Vec<JoinHandle<()>>,
}

impl Talking {
    /// `user` owns the room and enters first. Then the speakers enter, each with `sends` messages to say. Returns when all of
    /// them are in.
    pub async fn begin(cluster: &ProcessCluster, room: &'static str, sends: usize) -> Talking {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{room}.jsonl"));
        let talk = Talk {
            doors: cluster.doors(),
            recorder: Recorder::to(&path).unwrap(),
            permits: Arc::new(Semaphore::new(0)),
            settled: watch::Sender::new(0),
            entered: watch::Sender::new(0),
        };
        let mut owner = cluster.client(1, "user", "owner").await;
        owner.create(room, "owner", &[("historylength", "5000")]).await;
        let mut talking = Talking { room, talk, speakers: Vec::new() };
        for (user, node) in SPEAKERS {
            talking.speak(user, node, sends);
        }
        talking.entered(SPEAKERS.len()).await;
        owner.close().await;
        talking
    }

    /// Adds a speaker.
    pub fn speak(&mut self, user: &str, node: u32, sends: usize) {
        let (user, room) = (user.to_owned(), self.room.to_owned());
        let speaker = Speaker { user, node, room, sends, talk: self.talk.clone() };
        self.speakers.push(tokio::spawn(speaker.run()));
    }

    /// Lets the speakers say this many more messages.
    pub fn permit(&self, sends: usize) {
        self.talk.permits.add_permits(sends);
    }

    /// Waits until the outcome of this many messages is known.
    pub async fn settled(&self, sends: usize) {
        reached(&self.talk.settled, sends, "messages").await;
    }

    /// Waits until speakers have entered this many times.
    pub async fn entered(&self, times: usize) {
        reached(&self.talk.entered, times, "entries").await;
    }

    /// A client says the last message through the first of these nodes, and all speakers receive it. A witness enters through the
    /// second node and reads the room's history. Then everything is compared. Returns what happened.
    pub async fn judge(self, cluster: &ProcessCluster, nodes: [u32; 2]) -> History {
        // A room ends with its last occupant, so the closer stays until the witness has read the history.
        let closer = self.end(cluster, nodes[0]).await;
        for speaker in self.speakers {
            timeout(LIMIT, speaker).await.expect("a speaker is not shown the last message").unwrap();
        }
        look(cluster, self.room, nodes[1], &self.talk.recorder).await;
        closer.close().await;
        judge(self.room, &self.talk.recorder)
    }

    async fn end(&self, cluster: &ProcessCluster, node: u32) -> ClusterClient {
        let mut closer = cluster.client(node, "user2", "closer").await;
        closer.enter(self.room, "closer").await;
        let (room, recorder) = (format!("{}@{SERVICE}", self.room), &self.talk.recorder);
        recorder.record("closer", node, &room, Event::say(LAST));
        closer.say(self.room, LAST).await;
        let (stanza_id, send, _) = spoken(&closer.hear(LAST).await).expect("it has a text");
        recorder.record("closer", node, &room, Event::said(&send.expect("its id"), &stanza_id));
        closer
    }
}

async fn reached(count: &watch::Sender<usize>, target: usize, what: &str) {
    // Three times the limit, because in the longest stretch a home dies and hundreds of messages are said.
    let reached = timeout(LIMIT * 3, count.subscribe().wait_for(|count| *count >= target)).await.map(|waited| waited.is_ok());
    assert!(reached.is_ok(), "{} of {target} {what} after {} s", *count.borrow(), LIMIT.as_secs() * 3);
}

/// A witness enters, and records the whole history of the room.
async fn look(cluster: &ProcessCluster, room: &str, node: u32, recorder: &Recorder) {
    let mut witness = cluster.client(node, "user3", WITNESS).await;
    witness.ask_to_enter(room, WITNESS, "<history maxstanzas='5000'/>").await;
    witness.until("the subject of the room", cluster_tests::traffic::client::is_subject).await;
    for (stanza_id, send, delayed) in witness.passed().iter().filter_map(spoken) {
        recorder.record(WITNESS, node, &format!("{room}@{SERVICE}"), Event::received(stanza_id, send, delayed));
    }
}

fn judge(room: &str, recorder: &Recorder) -> History {
    let history = recorder.history();
    let committed = Committed::shown_to(WITNESS, &history, &format!("{room}@{SERVICE}"));
    let verdicts = CHECKERS.map(|(promise, check)| (promise, check(&history, &committed)));
    let report: String = verdicts.iter().map(|(promise, verdict)| format!("{promise}: {verdict}\n")).collect();
    let at = recorder.path().display();
    assert!(verdicts.iter().all(|(_, verdict)| verdict.passed()), "{report}all lines are in {at}");
    assert_eq!(against_the_promise_of_a_pause(&history), Vec::<String>::new(), "all lines are in {at}");
    history
}

/// The end of a home is only a pause: nobody is removed, and nothing is refused.
fn against_the_promise_of_a_pause(history: &History) -> Vec<String> {
    let wrong = history.lines.iter().filter(|line| match &line.event {
        Event::Refused { .. } => true,
        Event::Left { why } => why.starts_with("removed") || why.starts_with("not let in") || why == "silence",
        _ => false,
    });
    wrong.map(ToString::to_string).collect()
}
