use proptest::prelude::*;

use super::*;
use crate::{Fragment, StanzaName, StanzaWriter};

const ROOMY: Amount = Amount { stanzas: 1000, bytes: 1_000_000 };

const UNKNOWN: Timestamp = Timestamp(0);

fn message(number: usize) -> Outgoing {
    Outgoing::Whole(format!("<message id='{number}'/>").into())
}

fn presence(nick: u8, number: usize) -> Outgoing {
    let (from, status) = (format!("r@c/{nick}"), Fragment::from_stored(&format!("<status>{number}</status>")));
    Outgoing::Stanza(StanzaWriter::new(StanzaName::Presence).attribute("from", &from).fragment(&status).finish())
}

fn written(backlog: &mut Backlog, kept_max: Amount) -> Vec<Outgoing> {
    std::iter::from_fn(|| backlog.write_next(kept_max).map(Cow::into_owned)).collect()
}

#[test]
fn counts_fit_between_the_oldest_stanza_that_is_kept_and_the_newest_also_beyond_32_bits() {
    for before in [0, u64::from(u32::MAX) - 2] {
        let mut backlog = Backlog::of(Excerpt { before, ..Excerpt::default() }, 0);
        backlog.prove();
        (0..5).for_each(|number| backlog.push(message(number), UNKNOWN));
        written(&mut backlog, Amount { stanzas: 4, ..ROOMY });
        assert_eq!(backlog.positions(), before..before + 5, "a discarded stanza counts as taken");
        let answers = [0, 6, 3, 3, 2].map(|has| backlog.acknowledge((before + has) as u32));
        assert_eq!(answers, [Err(Miscount::Low), Err(Miscount::High(before + 5)), Ok(()), Ok(()), Err(Miscount::Low)]);
        assert_eq!(backlog.positions().start, before + 3);
        assert_eq!(backlog.resume((before + 3) as u32, "h"), Ok(()));
        assert_eq!(written(&mut backlog, ROOMY), [3, 4].map(message));
    }
    assert_eq!(Backlog::new(0).acknowledge(u32::MAX), Err(Miscount::High(0)));
}

#[test]
fn the_excerpt_of_a_moved_session_refuses_a_count_that_only_the_former_node_can_have_written() {
    let mut moved = Backlog::of(Excerpt::default(), 0);
    let mut at_standby = moved.excerpt(true);

    moved.push(message(1), UNKNOWN);
    at_standby.apply(moved.excerpt(false));
    assert!(at_standby.fits(0));
    assert!(!at_standby.fits(1));
    assert!(!moved.whole().fits(1));

    moved.prove();
    at_standby.apply(moved.excerpt(false));
    assert!(at_standby.fits(1));
}

#[test]
fn a_withheld_stanza_is_written_when_it_is_released() {
    let mut backlog = Backlog::new(0);
    backlog.push(message(0), UNKNOWN);
    backlog.withhold();
    (1..3).for_each(|number| backlog.push(message(number), UNKNOWN));
    assert_eq!(written(&mut backlog, ROOMY), [message(0)]);
    backlog.release(2);
    assert_eq!(written(&mut backlog, ROOMY), [message(1)]);
    assert_eq!(backlog.waiting(), Amount { stanzas: 1, bytes: message(2).len_with(0) });
}

#[test]
fn an_attempt_to_resume_that_the_client_has_given_up_gives_no_number_a_second_meaning() {
    let mut backlog = Backlog::of(Excerpt { before: 4, end: 5, stanzas: [message(4)].into(), ..Excerpt::default() }, 0);
    backlog.push(message(5), UNKNOWN);
    assert_eq!((backlog.resume(4, "h"), written(&mut backlog, ROOMY)), (Ok(()), vec![message(4)]));
    assert_eq!(backlog.resume(6, "h"), Err(Miscount::High(5)), "the sixth stanza came from the other node");
    backlog.prove();
    assert_eq!(written(&mut backlog, ROOMY), [message(5)]);
}

#[test]
fn a_stanza_that_waited_for_a_resumption_gets_one_delay_at_any_node() {
    let stamps = |backlog: &mut Backlog| -> Vec<String> {
        let stamps_of = |outgoing| {
            let (Outgoing::Stanza(Encoded { rest: bytes, .. }) | Outgoing::Whole(bytes) | Outgoing::Copy(bytes)) = outgoing;
            let stamps = str::from_utf8(&bytes).unwrap().split(" from='h' stamp='1970-01-01T00:00:").skip(1);
            stamps.map(|rest| &rest[..2]).collect::<String>()
        };
        written(backlog, ROOMY).into_iter().map(stamps_of).collect()
    };
    let mut backlog = Backlog::new(3);
    backlog.begin_counting();
    backlog.push(Outgoing::Whole("<message to='a@h'/>".into()), Timestamp(1000));
    assert_eq!(stamps(&mut backlog), [""]);
    backlog.push(Outgoing::Copy("<iq to='a@h'/>".into()), Timestamp(2000));
    backlog.set_active(false);
    backlog.push(presence(1, 1), Timestamp(3000));
    let moved = Backlog::of(backlog.whole(), 3);
    for mut backlog in [backlog, moved] {
        backlog.prove();
        backlog.resume(0, "h").unwrap();
        backlog.push(presence(2, 2), Timestamp(4000));
        assert_eq!(stamps(&mut backlog), ["01", "", "03", ""]);
        backlog.resume(2, "h").unwrap();
        assert_eq!(stamps(&mut backlog), ["03", "04"]);
    }
}

proptest! {
    #[test]
    fn applied_excerpts_give_the_whole_backlog(steps in prop::collection::vec((0..7_u8, 0..4_u8), 1..80)) {
        let mut backlog = Backlog::new(3);
        backlog.begin_counting();
        let mut kept = backlog.excerpt(true);
        for (number, (step, choice)) in steps.into_iter().enumerate() {
            match step {
                0 => backlog.push(message(number), Timestamp(number as u64)),
                1 | 2 => backlog.push(presence(choice, number), Timestamp(number as u64)),
                3 => backlog.set_active(choice == 0),
                4 => drop(written(&mut backlog, Amount { stanzas: 6, ..ROOMY })),
                5 => drop(backlog.acknowledge(backlog.written.saturating_sub(choice.into()) as u32)),
                _ => {
                    kept.apply(backlog.excerpt(choice == 0));
                    prop_assert_eq!(&kept, &backlog.whole());
                }
            }
        }
        let (h, mut moved) = (backlog.before as u32, Backlog::of(backlog.whole(), 3));
        prop_assert_eq!((backlog.resume(h, "h"), moved.resume(h, "h")), (Ok(()), Ok(())));
        moved.prove();
        prop_assert_eq!(moved.waiting(), backlog.waiting());
        prop_assert_eq!(written(&mut moved, ROOMY), written(&mut backlog, ROOMY));
    }
}

#[test]
fn the_presences_of_an_accounts_other_sessions_do_not_wake_a_phone() {
    let mut backlog = Backlog::new(3);
    backlog.set_active(false);
    let mut push = |attributes: &str| {
        backlog.push(Outgoing::Copy(format!("<presence to='a@h' from='a@h/desk'{attributes}/>").into()), Timestamp(1));
        backlog.waiting().stanzas
    };
    assert_eq!([push(""), push(" type='unavailable'"), push(" type='error'")], [0, 0, 2]);
}

#[test]
fn a_burst_that_waited_for_a_resumption_gets_rising_stamps() {
    let stanza = Outgoing::Whole("<message to='a@h'/>".into());
    let time = Timestamp(1000);
    let mut backlog = Backlog::new(3);
    backlog.begin_counting();
    (0..3).for_each(|_| backlog.push(stanza.clone(), time));
    backlog.resume(0, "h").unwrap();

    let stamps = [time.into(), Stamp::tied(time, 1), Stamp::tied(time, 2)];
    assert_eq!(written(&mut backlog, ROOMY), stamps.map(|stamp| stanza.delayed("h", stamp).unwrap()));
}
