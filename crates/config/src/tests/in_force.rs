//! The list of all settings with their sources.

use super::*;

/// Catches a new setting whose default the list does not know.
#[test]
fn a_default_is_listed_as_the_help_names_it() {
    let listed = load(MINIMAL, &[], &[]).settings().in_force(&BTreeMap::new());
    for (key, line) in key::Key::all().zip(listed).filter(|(_, line)| line.source == "default") {
        let named = key.help.split_once("[default: ").map(|(_, rest)| rest.trim_end_matches(']'));
        if let Some(word) = named.filter(|named| !named.contains(' ')) {
            assert_eq!(line.value, if word == "none" { "" } else { word }, "{}", key.name);
        }
    }
}

#[test]
fn the_last_source_is_named_and_the_cluster_overrules_it() {
    let file = format!("{MINIMAL}log = \"warn\"\n[limits]\nrooms_max = 5\n");
    let settings = load(&file, &[("CONCLAVE_LOG", "error")], &[("rooms_max", "6"), ("http", "[::1]:1,[::1]:2")]).settings();
    let cluster = [("rooms_max", "7"), ("history_max", "100")].map(|(key, value)| (key.to_owned(), value.to_owned()));
    let listed = settings.in_force(&cluster.into());
    let line = |name| listed.iter().find(|line| line.name == name).map(|line| (&*line.value, &*line.source)).unwrap();
    assert!(line("key").1.ends_with("conclave.toml:3"), "{listed:?}");
    assert_eq!(line("log"), ("error", "variable CONCLAVE_LOG"));
    assert_eq!(line("http"), ("[::1]:1 [::1]:2", "flag --http"));
    assert_eq!(line("rooms_max"), ("7", "cluster, overruling \"6\" (flag --rooms-max)"));
    assert_eq!(line("history_max"), ("100", "default"));
}
