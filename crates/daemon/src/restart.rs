//! A node restarts itself with `exec`. Its process id stays, so systemd, a container runtime and `conclave dev` see no exit.

use std::os::unix::process::CommandExt;
use std::{env, io, process};

use clap::Parser;
use conclave_config::Settings;
use conclave_streams::tls::Tls;

use crate::acme::Ca;
use crate::args::Serve;

/// The only command whose process is a node.
#[derive(Parser)]
enum NodeCommand {
    Serve(Serve),
}

/// Checks the settings and the certificate, which may have been edited since the last start.
pub(crate) fn check() -> Result<(), String> {
    let Ok(NodeCommand::Serve(serve)) = NodeCommand::try_parse() else {
        return Err("its process is not `conclave serve`".to_owned());
    };
    let settings = Settings::load(serve.config.as_deref(), env::vars_os(), &serve.settings).map_err(|error| error.to_string())?;
    Ca::load(&settings)?;
    settings.certificate.as_ref().map(Tls::load).transpose().map(drop).map_err(|error| error.to_string())
}

/// Replaces this process with a new run of the same program, with the same arguments. Returns only if that fails.
pub(crate) fn exec() -> io::Error {
    // Prefer the executable's path, because it becomes the process name. But an upgrade may have replaced the file, and then
    // `current_exe` returns a nonexistent path. A restart must keep the version, so run the old binary through `/proc`.
    let program = env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    let mut arguments = env::args_os();
    process::Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
}
