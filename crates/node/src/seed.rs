//! Randomness, from the operating system only.

/// 32 cryptographically secure random bytes.
pub fn fresh() -> [u8; 32] {
    let mut seed = [0; 32];
    // Panic on failure: logins need unpredictable nonces.
    getrandom::fill(&mut seed).expect("the operating system gives random bytes");
    seed
}
