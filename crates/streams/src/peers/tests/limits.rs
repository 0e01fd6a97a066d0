//! The quotas, on a simulated clock.

use super::*;

#[tokio::test(start_paused = true)]
async fn failed_dialbacks_count_for_a_minute_and_only_for_their_address() {
    let quotas = quotas::Quotas::new(100);
    let may = |address: &str| quotas.dialback(address.parse().unwrap()).is_ok();
    assert_eq!((1..20).filter(|last| may(&format!("2001:db8::{last}"))).count(), 10);
    tokio::time::sleep(Duration::from_secs(59)).await;
    assert!(may("2001:db8:1::1") && !may("2001:db8::1"));
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(may("2001:db8::1"));
}
