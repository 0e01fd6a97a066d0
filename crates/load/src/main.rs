fn main() -> std::process::ExitCode {
    conclave_load::run()
}
