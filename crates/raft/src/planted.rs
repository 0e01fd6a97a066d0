//! A bug that is planted on purpose, to prove that the tests find it. Release builds lack it.

/// Leaders and followers take a pulse for good long after its time is over.
#[cfg(any(test, debug_assertions))]
pub const PULSE_TRUSTED: &str = "pulse-trusted";

#[cfg(debug_assertions)]
static IS_PLANTED: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Plants the bug in the whole process if it has this name, and else removes it. Returns whether it is planted.
#[cfg(debug_assertions)]
pub fn plant(name: &str) -> bool {
    IS_PLANTED.store(name == PULSE_TRUSTED, std::sync::atomic::Ordering::SeqCst);
    name == PULSE_TRUSTED
}

pub(crate) fn is_pulse_trusted() -> bool {
    #[cfg(test)]
    if std::env::var_os(PULSE_TRUSTED).is_some() {
        return true;
    }
    #[cfg(debug_assertions)]
    if IS_PLANTED.load(std::sync::atomic::Ordering::Relaxed) {
        return true;
    }
    false
}
