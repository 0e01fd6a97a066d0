//! The program `conclave`, for the tests of this package. Only this copy can switch a planted bug on.

use std::process::ExitCode;

fn main() -> ExitCode {
    #[cfg(debug_assertions)]
    if let Err(error) = conclave_node::planted::plant_by_environment() {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    conclave_server::cli::program::main()
}
