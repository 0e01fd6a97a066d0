//! `conclave disk`: what uses the disk of a node.

use std::io::{self, Write};

use clap::Args;

use crate::args::WhichNode;

/// The arguments of `conclave disk`.
#[derive(Args, Debug)]
pub struct Disk {
    #[command(flatten)]
    pub node: WhichNode,
}

/// Prints what uses the disk.
pub fn run(_: &Disk, _: &mut impl Write) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
