//! Reads the XML of an S3 server. Vendors differ in namespaces and in optional elements, so only the needed texts count.

/// The first page of a listing.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Listing {
    pub keys: Vec<String>,
    pub is_truncated: bool,
}

impl Listing {
    /// `None` unless `xml` is a whole listing. The page of a proxy must not pass for an empty one.
    pub(super) fn parse(xml: &str) -> Option<Listing> {
        let (content, _) = xml.split_once("</ListBucketResult>")?;
        Some(Listing {
            keys: texts(content, "<Key>").map(str::to_owned).collect(),
            is_truncated: texts(content, "<IsTruncated>").any(|text| text.eq_ignore_ascii_case("true")),
        })
    }
}

/// The code of an error. Its other parts can repeat the signature.
pub(super) fn error_code(xml: &str) -> String {
    texts(xml, "<Code>").next().unwrap_or_default().chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// The text after each `tag`. No character of our keys needs an entity.
fn texts<'a>(xml: &'a str, tag: &'a str) -> impl Iterator<Item = &'a str> {
    xml.split(tag).skip(1).filter_map(|rest| rest.split_once('<')).map(|(text, _)| text.trim())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const AMAZON: &str = "xmlns='http://s3.amazonaws.com/doc/2006-03-01/'";
    const GOOGLE: &str = "xmlns='http://doc.s3.amazonaws.com/2006-03-01'";

    #[test]
    fn a_whole_listing_of_any_vendor_is_read() {
        for (namespace, more, is_truncated) in [
            (AMAZON, "<IsTruncated>true</IsTruncated>", true),
            (AMAZON, "<IsTruncated>false</IsTruncated><NextContinuationToken></NextContinuationToken>", false),
            (GOOGLE, "<KeyCount>1</KeyCount><IsTruncated>false</IsTruncated>", false),
            ("", "", false),
        ] {
            let xml = format!("<ListBucketResult {namespace}>{more}<Contents><Key>a/b</Key></Contents></ListBucketResult>");
            assert_eq!(Listing::parse(&xml), Some(Listing { keys: vec!["a/b".to_owned()], is_truncated }), "{xml}");
            assert_eq!(Listing::parse(&xml[..xml.len() - 1]), None);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(3), failure_persistence: None, ..Default::default() })]

        #[test]
        fn a_listing_gives_all_its_keys_and_its_beginning_gives_none(
            keys in prop::collection::vec("[0-9a-f/]{1,8}", 0..4),
            other in "( |<KeyCount>1</KeyCount>|<Prefix>&lt;Key>a</Prefix>|<Owner/>){0,3}",
            is_truncated in any::<bool>(),
            cut in any::<usize>(),
        ) {
            let contents: Vec<String> = keys.iter().map(|key| format!("<Contents><Key>{key}</Key></Contents>")).collect();
            let contents = contents.join(other.as_str());
            let xml = format!("<ListBucketResult>{other}{contents}<IsTruncated>{is_truncated}</IsTruncated></ListBucketResult>");

            let expected = Listing { keys, is_truncated };
            prop_assert_eq!(Listing::parse(&xml), Some(expected));
            prop_assert_eq!(Listing::parse(&xml[..cut % xml.len()]), None);
        }
    }
}
