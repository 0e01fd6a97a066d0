//! The rule for a password that a user chooses. An operator, an import and a directory may set any.

use conclave_xmpp::BareJid;

/// Openwall's list of the commonest passwords, in lower case. Solar Designer has compiled it, and it is in the public domain.
const COMMON: &str = include_str!("passwords/common.txt");

/// How many digits and signs at the end make no difference. Guessers try a year, or "123!", behind each word.
const SUFFIX_CHARS_MAX: usize = 5;

/// Why a password would be guessed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum WeakPassword {
    /// It is the account's name or address.
    #[error("this password is too close to your name; choose another one")]
    Name,
    /// Many people have it.
    #[error("this password is among the commonest; choose another one")]
    Common,
}

/// Fails if a guesser would try `password` for `account` early on.
pub fn check_chosen(account: &BareJid, password: &str) -> Result<(), WeakPassword> {
    let password = password.trim().to_lowercase();
    let suffix = password.char_indices().rev().take_while(|(_, last)| last.is_ascii() && !last.is_alphabetic());
    let stems = suffix.take(SUFFIX_CHARS_MAX).map(|(at, _)| &password[..at]);
    let guesses = Vec::from_iter([password.as_str()].into_iter().chain(stems));

    if guesses.iter().any(|guess| account.local() == Some(guess) || account.as_str() == *guess) {
        Err(WeakPassword::Name)
    } else if COMMON.lines().any(|common| guesses.contains(&common)) {
        Err(WeakPassword::Common)
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::WeakPassword::{Common, Name};
    use super::*;

    #[test]
    fn the_name_and_the_commonest_passwords_are_refused() {
        let account = BareJid::from_stored("romeo.montague@example.org");
        for (password, expected) in [
            ("romeo.montague", Err(Name)),
            ("Romeo.Montague2027!", Err(Name)),
            ("romeo.montague@example.org", Err(Name)),
            ("password", Err(Common)),
            ("12345678", Err(Common)),
            (" PassWord123! ", Err(Common)),
            ("qwertyuiop", Err(Common)),
            ("password of the garden", Ok(())),
            ("sunshine-4817-2209", Ok(())),
            ("73920584", Ok(())),
            ("пароль к саду", Ok(())),
        ] {
            assert_eq!(check_chosen(&account, password), expected, "{password}");
        }
    }
}
