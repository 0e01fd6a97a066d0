//! Compiles `proto/accounts.proto` and `proto/meta.proto` without a protoc on the system.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let proto = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    let files = ["accounts.proto", "meta.proto"].map(|name| proto.join(name));
    for file in &files {
        println!("cargo::rerun-if-changed={}", file.display());
    }

    let descriptors = protox::compile(&files, [&proto])?;
    prost_build::Config::new().boxed(".conclave.accounts.v1.Change.change.put").compile_fds(descriptors)?;
    Ok(())
}
