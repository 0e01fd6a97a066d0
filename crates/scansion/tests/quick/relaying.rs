//! The options for clients at another server than their rooms.

use std::time::Duration;

use conclave_scansion::{Hook, Matching, Options, play_file};

use crate::command::Folder;
use crate::fake::{Fake, Lines};

const HEAD: &str = "[Client] Mara\n\tjid: mara@old/desk\n\tpassword: secret\n-----\nMara connects\n\
                    Mara sends: <message to='hall@rooms.old' id='ask'/>\n";

/// Plays in exact mode, with both domains renamed.
async fn passes(lines: Lines, steps: &str, extra: &str, options: Options) -> bool {
    let fake = Fake::start(lines).await;
    let folder = Folder::with(&fake.address, &[("t.scs", &format!("{HEAD}{steps}")), ("t.extra", extra)]);
    let domains = ["old=one.example", "rooms.old=far.example"].map(|text| text.parse().unwrap()).to_vec();
    let options = Options { targets: fake.targets.clone(), timeout: Duration::from_secs(20), exact: true, domains, ..options };
    play_file(&folder.0.join("t.scs"), &options).await.unwrap().passed()
}

#[tokio::test]
async fn domains_are_renamed_in_scripts_and_extra_files() {
    let lines = &[("id='ask'", "<message from='hall@far.example'/><presence from='one.example'/>")];
    let extra = "# Why.\nMara may receive:\n\t<presence from='old'/>";
    assert!(passes(lines, "Mara receives: <message from='hall@rooms.old'/>", extra, Options::default()).await);
}

#[tokio::test]
async fn exact_mode_flushes_a_renamed_domain() {
    assert!(!passes(&[("to='hall@far.example'><ping", "<message id='late'/>")], "", "", Options::default()).await);
}

#[tokio::test]
async fn a_value_is_captured_from_reordered_children() {
    let lines = &[("id='ask'", "<message><x xmlns='urn:x'><b id='7'/><a/></x></message>"), ("id='7'", "<presence/>")];
    let steps = "Mara receives: <message><x xmlns='urn:x'><a/><b id='{scansion:capture:b}'/></x></message>\n\
                 Mara sends: <message id='{scansion:capture:b}'/>\nMara receives: <presence/>";
    assert!(passes(lines, steps, "", Options { matching: Matching::Relayed, ..Options::default() }).await);
}

#[tokio::test]
async fn only_a_copy_is_a_repeat_and_only_on_request() {
    const COPY: Lines = &[("id='ask'", "<message id='1' type='chat'/><message type='chat' id='1'/>")];
    const OTHER: Lines = &[("id='ask'", "<message id='1'/><message id='1'><body>More</body></message>")];
    for steps in ["Mara receives: <message id='1'/>", "Mara receives: <message id='1'/>\nMara receives: nothing"] {
        for (lines, allow_repeats, expected) in [(COPY, true, true), (COPY, false, false), (OTHER, true, false)] {
            let options = Options { allow_repeats, ..Options::default() };
            assert_eq!(passes(lines, steps, "", options).await, expected, "{steps}: {lines:?}");
        }
    }
}

#[tokio::test]
async fn a_repeat_after_the_hook_satisfies_no_step() {
    // The third round of pings is the first after the hook.
    let lines = &[("id='ask'", "<presence id='1'/>"), ("drain-3-0", "<presence id='1'/>"), ("id='more'", "<presence id='2'/>")];
    let steps = "Mara receives: <presence/>\nMara sends: <message id='more'/>\nMara receives: <presence/>";
    let after_step = Some((3, Hook::new("nothing", || async { Ok(()) })));
    assert!(passes(lines, steps, "", Options { allow_repeats: true, after_step, ..Options::default() }).await);
}
