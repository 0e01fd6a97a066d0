//! The program `load` under its former name.

fn main() -> std::process::ExitCode {
    conclave_load::run()
}
