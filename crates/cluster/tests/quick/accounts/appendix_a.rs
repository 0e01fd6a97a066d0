//! The tables of RFC 6121, appendix A, cell by cell. Ann is the user, and Bob the contact.

use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::subscription::Subscription;
use conclave_accounts::{AccountStep, Content, DataChange};
use conclave_xmpp::Stanza;

use super::stanzas::{between, presence};
use super::world::{Lane, World, account};

const KINDS: [&str; 4] = ["subscribe", "unsubscribe", "subscribed", "unsubscribed"];

/// Tables 2 to 5. A row has the existing state, and a cell for each of `KINDS`: whether the stanza is routed, and the new state.
/// `out` and `in` are the pending requests. `pre` is a pre-approval; its rows follow §3.4.
const OUTBOUND: &str = "
    none         | yes none+out     | yes -       | no none+pre     | no -
    none+out     | yes -            | yes none    | no none+out+pre | no -
    none+in      | yes none+out+in  | yes -       | yes from        | yes none
    none+out+in  | yes -            | yes none+in | yes from+out    | yes none+out
    to           | yes -            | yes none    | no to+pre       | no -
    to+in        | yes -            | yes none+in | yes both        | yes to
    from         | yes from+out     | yes -       | no -            | yes none
    from+out     | yes -            | yes from    | no -            | yes none+out
    both         | yes -            | yes from    | no -            | yes to
    none+pre     | yes none+out+pre | yes -       | no -            | no none";

/// Tables 6 to 9: whether the stanza is delivered. With `auto` it is not, and the server answers `subscribed`. It does not
/// answer `unsubscribe` (footnote of table 7), because that answer would cancel a new request that follows at once.
const INBOUND: &str = "
    none         | yes none+in     | no -         | no -       | no -
    none+out     | yes none+out+in | no -         | yes to     | yes none
    none+in      | no -            | yes none     | no -       | no -
    none+out+in  | no -            | yes none+out | yes to+in  | yes none+in
    to           | yes to+in       | no -         | no -       | yes none
    to+in        | no -            | yes to       | no -       | yes none+in
    from         | auto -          | yes none     | no -       | no -
    from+out     | auto -          | yes none+out | yes both   | yes from
    both         | auto -          | yes to       | no -       | yes from
    none+pre     | auto from       | no -         | no -       | no -
    none+out+pre | auto from+out   | no -         | yes to+pre | yes none+pre
    to+pre       | auto both       | no -         | no -       | yes none+pre";

fn parse(state: &str) -> (Subscription, bool) {
    let has = |word| state.split('+').any(|part| part == word);
    let (to, from) = (has("to") || has("both"), has("from") || has("both"));
    (Subscription { to, from, is_asked: has("out"), is_approved: has("pre") }, has("in"))
}

fn records(user: &str, contact: &str, state: &str) -> [AccountStep; 2] {
    let (subscription, is_pending) = parse(state);
    let request = Stanza::from_text(presence(user, "subscribe").as_bytes()).unwrap().relayed_from(account(contact).as_str());
    let item = DataChange::Contact(account(contact), Some(Contact { subscription, ..Contact::default() }));
    [item, DataChange::Request(account(contact), is_pending.then_some(request))]
        .map(|change| AccountStep::Data(account(user), change))
}

/// The push that shows a state.
fn item(state: &str) -> String {
    let Subscription { is_asked, is_approved, .. } = parse(state).0;
    let (ask, approved) = (if is_asked { " ask='subscribe'" } else { "" }, if is_approved { " approved='true'" } else { "" });
    format!("jid='bob@o' subscription='{}'{ask}{approved}", state.split('+').next().unwrap())
}

/// The types of the subscription stanzas in the outbox of Ann's shard.
fn routed(world: &World) -> Vec<&str> {
    let envelopes = world.homes[0].replica.shard().accounts().outbox().after(1, 0);
    envelopes.filter_map(|envelope| if let Content::Stanza(stanza) = &envelope.content { stanza.kind() } else { None }).collect()
}

fn check(table: &str, is_inbound: bool) {
    for row in table.trim().lines() {
        let mut cells = row.split('|').map(str::trim);
        let before = cells.next().unwrap();
        for kind in KINDS {
            let (passes, after) = cells.next().unwrap().split_once(' ').unwrap();
            let (after, cell) = (if after == "-" { before } else { after }, format!("{kind} in {before}"));
            let mut world = World::with(&["ann/1", "bob/1"]);
            world.preload(0, records("ann", "bob", before));
            world.held.push((0, Lane::Batches));
            if is_inbound {
                // In this state, Bob's home routes all four kinds.
                world.preload(1, records("bob", "ann", "none+in"));
                world.send("bob/1", &presence("ann", kind));
            } else {
                world.send("ann/1", &presence("bob", kind));
            }
            let (got, data, bob) = (world.read("ann/1"), world.data("ann"), account("bob"));
            let sent = if is_inbound { (passes == "auto").then_some("subscribed") } else { (passes == "yes").then_some(kind) };
            assert_eq!(routed(&world), sent.as_slice(), "{cell}");
            assert_eq!(
                between(&got, "from='bob@o' type='", '\''),
                (is_inbound && passes == "yes").then_some(kind).as_slice(),
                "{cell}"
            );
            assert_eq!(
                (data.contacts.get(&bob).unwrap().subscription, data.requests.get(&bob).is_some()),
                parse(after),
                "{cell}"
            );
            assert_eq!(between(&got, "<item ", '/'), (item(after) != item(before)).then(|| item(after)).as_slice(), "{cell}");
        }
    }
}

#[test]
fn outbound_subscription_stanzas_follow_tables_2_to_5() {
    check(OUTBOUND, false);
}

#[test]
fn inbound_subscription_stanzas_follow_tables_6_to_9() {
    check(INBOUND, true);
}
