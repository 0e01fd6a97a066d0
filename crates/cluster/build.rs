//! Compiles `proto/` without a protoc on the system.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let proto = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    println!("cargo::rerun-if-changed={}", proto.display());
    let mut files: Vec<_> = std::fs::read_dir(&proto)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    // This crate does not use these files.
    let unused = ["accounts.proto", "keeper.proto", "meta.proto", "peers.proto", "raft.proto"];
    let of_others = |path: &std::path::Path| unused.iter().any(|name| path.ends_with(name));
    files.retain(|path| path.extension().is_some_and(|extension| extension == "proto") && !of_others(path));
    files.sort();
    let descriptors = protox::compile(&files, [&proto])?;
    let mut config = prost_build::Config::new();
    config
        .bytes([".conclave.account_steps.v1", ".conclave.delivery.v1", ".conclave.journal.v1"])
        .btree_map([".conclave.journal.v1"]);
    config.boxed(".conclave.journal.v1.Page.cover");
    config.compile_fds(descriptors)?;
    Ok(())
}
