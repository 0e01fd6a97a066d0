//! Pairs things of two kinds, so that each has at most one partner.

/// Makes as many pairs as `fits` allows. Returns the partner of each item on the left, if it has one.
///
/// It is not enough to take the first partner that fits: an expectation that suits every stanza could take the only one that
/// suits another expectation. This searches augmenting paths (Kuhn), with a handful of items.
pub fn pair(left: usize, right: usize, fits: impl Fn(usize, usize) -> bool) -> Vec<Option<usize>> {
    let mut holder: Vec<Option<usize>> = vec![None; right];
    for one in 0..left {
        place(one, &mut holder, &mut vec![false; right], &fits);
    }
    (0..left).map(|one| holder.iter().position(|held_by| *held_by == Some(one))).collect()
}

/// Finds a partner for `one`. Other items get another partner if that helps and they have one.
fn place(one: usize, holder: &mut [Option<usize>], tried: &mut [bool], fits: &impl Fn(usize, usize) -> bool) -> bool {
    for at in 0..holder.len() {
        if tried[at] || !fits(one, at) {
            continue;
        }
        tried[at] = true;
        if holder[at].is_none_or(|other| place(other, holder, tried, fits)) {
            holder[at] = Some(one);
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_that_takes_anything_leaves_room_for_one_that_is_choosy() {
        // 0 takes either; 1 takes only the first.
        assert_eq!(pair(2, 2, |l, r| l == 0 || r == 0), [Some(1), Some(0)]);
    }

    #[test]
    fn one_place_is_held_once() {
        assert_eq!(pair(2, 1, |_, _| true).iter().flatten().count(), 1);
        assert_eq!(pair(1, 0, |_, _| true), [None]);
    }
}
