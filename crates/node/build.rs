//! Compiles the files of `proto/` that this crate reads and writes, without a protoc on the system.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let proto = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    let files = [
        "peers.proto",
        "entering.proto",
        "backup.proto",
        "archives.proto",
        "keeper.proto",
        "probe.proto",
        "gateway.proto",
        "files.proto",
        "inventory.proto",
        "erasure.proto",
    ]
    .map(|name| proto.join(name));
    files.iter().for_each(|file| println!("cargo::rerun-if-changed={}", file.display()));
    let descriptors = protox::compile(files, [&proto])?;
    tonic_prost_build::configure()
        .bytes(".conclave.backup.v1")
        .bytes(".conclave.files.v1")
        .message_attribute(".conclave.inventory.v1", "#[derive(serde::Serialize, serde::Deserialize)] #[serde(default)]")
        .field_attribute("ReplicaInventory.has_lost_files", "#[serde(skip_serializing_if = \"std::ops::Not::not\")]")
        .message_attribute(".conclave.inventory.v1.NodeInventory", "#[derive(Eq)]")
        .message_attribute(".conclave.inventory.v1.ScrubReply", "#[derive(Eq)]")
        .compile_fds(descriptors)?;
    Ok(())
}
