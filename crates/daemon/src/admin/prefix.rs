//! Restricts a list of accounts or rooms to the JIDs that begin with a text.

/// The beginning of a bare JID. The empty one matches all.
pub(super) struct Prefix(String);

impl Prefix {
    pub fn new(text: Option<&str>) -> Prefix {
        Prefix(text.unwrap_or_default().to_lowercase())
    }

    pub fn matches(&self, jid: &str) -> bool {
        jid.starts_with(&self.0)
    }

    /// The cursor for a page that follows `after`. In a sorted list of one domain, the matches follow the cursor.
    pub fn cursor<'a>(&'a self, after: Option<&'a str>) -> &'a str {
        // A cursor excludes itself, so it must not be a whole JID.
        let start = self.0.split_inclusive('@').next().unwrap_or_default();
        start.max(after.unwrap_or_default())
    }
}

#[test]
fn the_matches_follow_the_cursor() {
    let jids = ["a@x.org", "ro.b@x.org", "ro@x.org", "romeo@x.org", "z@x.org"];
    for text in ["", "r", "RO", "ro@", "ro@x.org", "ro@y", "romeo", "b", "@", "zz"] {
        let prefix = Prefix::new(Some(text));
        for after in jids.map(Some).into_iter().chain([None]) {
            let rest = jids.into_iter().filter(|jid| *jid > prefix.cursor(after));
            let expected = jids.into_iter().filter(|jid| Some(*jid) > after && jid.starts_with(&text.to_lowercase()));
            assert!(rest.take_while(|jid| prefix.matches(jid)).eq(expected), "{text:?} after {after:?}");
        }
    }
}
