//! Removes from a text the differences that a search ignores: case, accents, and the width and composition of characters.

use icu_casemap::CaseMapper;
use icu_properties::CodePointMapData;
use icu_properties::props::Script;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// These variation selectors only say whether a symbol is drawn as an emoji.
const EMOJI_STYLES: [char; 2] = ['\u{fe0e}', '\u{fe0f}'];

/// The form in which a search compares texts.
pub fn searchable(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }

    let decomposed: String = text.nfkd().collect();
    let folded = CaseMapper::new().fold_string(&decomposed);

    let mut base = ' ';
    let letters = folded.chars().filter(|one| {
        if is_combining_mark(*one) {
            return !is_accent(*one, base);
        }
        base = *one;
        true
    });

    // Without composition, か would be the start of が.
    letters.flat_map(plain_spelling).nfc().collect()
}

/// Whether writers may omit this mark. In other scripts, such as Japanese, Thai or Devanagari, a mark makes another letter.
fn is_accent(mark: char, base: char) -> bool {
    if EMOJI_STYLES.contains(&mark) {
        return true;
    }

    match CodePointMapData::<Script>::new().get(base) {
        Script::Latin | Script::Greek | Script::Hebrew | Script::Arabic => true,
        // The marks of stress, and the dots of ё. й and ї are letters of their own.
        Script::Cyrillic => matches!((base, mark), (_, '\u{300}' | '\u{301}') | ('е', '\u{308}')),
        _ => false,
    }
}

/// Unicode does not decompose these characters. The upper case of the Turkish ı is I, so it has to equal i.
fn plain_spelling(one: char) -> impl Iterator<Item = char> {
    let first = match one {
        'ı' => 'i',
        'ø' | 'œ' => 'o',
        'æ' => 'a',
        'ł' => 'l',
        'đ' => 'd',
        // Phones type these for an apostrophe.
        '’' | '‘' => '\'',
        _ => one,
    };
    let is_ligature = matches!(one, 'œ' | 'æ');
    std::iter::once(first).chain(is_ligature.then_some('e'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_accents_do_not_matter() {
        for (one, other) in [
            ("istanbul", "İstanbul"),
            ("ışık", "IŞIK"),
            ("grüße", "GRÜSSE"),
            ("προσοχή", "ΠΡΟΣΟΧΗ"),
            ("οδός", "ΟΔΟΣ"),
            ("cafe", "CAFE\u{301}"),
            ("lodz", "Łódź"),
            ("duong", "Đường"),
            ("oeuvre", "Œuvre"),
            ("don't", "don’t"),
            ("❤", "❤\u{fe0f}"),
            ("елка", "Ёлка"),
            ("שלום", "שָׁלוֹם"),
            ("محمد", "مُحَمَّد"),
            ("abcガ", "ＡＢＣｶﾞ"),
        ] {
            assert_eq!(searchable(one), searchable(other));
        }
    }

    #[test]
    fn a_mark_that_makes_another_letter_stays() {
        for (word, other) in [("かき", "かぎ"), ("มา", "ม้า"), ("कल", "कुल"), ("мои", "мой"), ("하", "한")]
        {
            assert!(!searchable(other).contains(&searchable(word)), "{other}");
        }
    }
}
