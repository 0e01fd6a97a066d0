//! Compares bytes with the `proto/` files of a released version.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::LazyLock;

use conclave_testkit::fixtures::files_in;
use prost::bytes::Buf;
use prost::encoding::{WireType, decode_key, decode_varint};
use prost_types::DescriptorProto;
use prost_types::field_descriptor_proto::Type;

use crate::released_log::releases;

/// The messages of a version, by their full names. Each has its field numbers, and for each field the type of message that the
/// field holds, if it holds one.
pub struct Released(BTreeMap<String, BTreeMap<u32, Option<String>>>);

impl Released {
    /// All releases in the order of their feature levels, with what their programs know.
    pub fn all() -> &'static [(u32, Released)] {
        static ALL: LazyLock<Vec<(u32, Released)>> = LazyLock::new(|| {
            let level = |release: &Path| std::fs::read_to_string(release.join("level")).unwrap().trim().parse().unwrap();
            let mut all: Vec<(u32, Released)> =
                releases().map(|release| (level(release.path()), Released::compile(&release.path().join("proto")))).collect();
            all.sort_by_key(|(level, _)| *level);

            // Several releases can share a level.
            let levels: BTreeSet<u32> = all.iter().map(|(level, _)| *level).collect();
            assert!(levels.len() >= 13 && levels.iter().zip(1..).all(|(level, next)| *level == next), "a level has no archive");
            all
        });
        &ALL
    }

    fn compile(protos: &Path) -> Released {
        let files = protox::compile(files_in(protos), [protos]).unwrap();
        let mut messages = BTreeMap::new();
        for file in &files.file {
            file.message_type.iter().for_each(|message| add(&format!(".{}", file.package()), message, &mut messages));
        }
        Released(messages)
    }

    /// Lists every field of `bytes` that the version does not know, also in nested messages.
    pub fn unknown(&self, message: &str, mut bytes: &[u8]) -> Vec<String> {
        let fields = self.0.get(message).unwrap_or_else(|| panic!("there is no {message}"));
        let mut unknown = Vec::new();
        while !bytes.is_empty() {
            let (number, wire_type) = decode_key(&mut bytes).unwrap();
            if !fields.contains_key(&number) {
                unknown.push(format!("{message} has no field {number}"));
            }
            match wire_type {
                WireType::Varint => drop(decode_varint(&mut bytes).unwrap()),
                WireType::SixtyFourBit => bytes.advance(8),
                WireType::ThirtyTwoBit => bytes.advance(4),
                WireType::LengthDelimited => {
                    let length = decode_varint(&mut bytes).unwrap() as usize;
                    let (value, rest) = bytes.split_at(length);
                    if let Some(Some(inner)) = fields.get(&number) {
                        unknown.extend(self.unknown(inner, value));
                    }
                    bytes = rest;
                }
                other => panic!("{other:?} in {message}"),
            }
        }
        unknown
    }
}

fn add(parent: &str, message: &DescriptorProto, messages: &mut BTreeMap<String, BTreeMap<u32, Option<String>>>) {
    let name = format!("{parent}.{}", message.name());
    message.nested_type.iter().for_each(|nested| add(&name, nested, messages));
    let inner =
        |field: &prost_types::FieldDescriptorProto| (field.r#type() == Type::Message).then(|| field.type_name().to_owned());
    let fields = message.field.iter().map(|field| (field.number() as u32, inner(field))).collect();
    messages.insert(name, fields);
}
