//! Compiles `proto/` without a protoc on the system.

use std::error::Error;

use prost::Message;

fn main() -> Result<(), Box<dyn Error>> {
    let proto = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    println!("cargo::rerun-if-changed={}", proto.display());
    let mut files: Vec<_> = std::fs::read_dir(&proto)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    // What is in these is none of this crate's business.
    let of_others =
        |path: &std::path::Path| ["raft.proto", "peers.proto", "keeper.proto"].iter().any(|name| path.ends_with(name));
    files.retain(|path| path.extension().is_some_and(|extension| extension == "proto") && !of_others(path));
    files.sort();
    let descriptors = protox::compile(&files, [&proto])?;
    let mut config = prost_build::Config::new();
    config.bytes([".conclave.delivery.v1", ".conclave.journal.v1"]).btree_map([".conclave.journal.v1"]);
    config.boxed(".conclave.journal.v1.Page.cover").compile_fds(descriptors)?;
    ["level1", "level2", "level3", "level4"].into_iter().try_for_each(describe_released)
}

/// Describes the messages that programs of an earlier feature level know, for the tests.
#[allow(clippy::disallowed_methods)] // cargo tells a build script by the environment where to write
fn describe_released(level: &str) -> Result<(), Box<dyn Error>> {
    let protos = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(level);
    println!("cargo::rerun-if-changed={}", protos.display());
    let files: Vec<_> = std::fs::read_dir(&protos)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    let descriptors = protox::compile(&files, [&protos])?;
    let out = std::path::Path::new(&std::env::var("OUT_DIR")?).join(level).with_extension("fds");
    std::fs::write(out, descriptors.encode_to_vec())?;
    Ok(())
}
