//! The program `conclave`.

use std::process::ExitCode;

fn main() -> ExitCode {
    #[cfg(target_env = "gnu")]
    if cfg!(target_feature = "crt-static") && !use_built_in_resolver() {
        eprintln!(
            "conclave: cannot limit the lookup of host names to /etc/hosts and DNS; a module of nsswitch.conf may crash it"
        );
    }

    conclave_server::cli::program::main()
}

/// Static glibc loads the machine's NSS modules, and crashes in those with thread-local data, such as `myhostname`. `files` and
/// `dns` are built in. The program uses no NSS database but `hosts`: its ports are numbers, and it reads /etc/passwd itself.
///
/// This is not in the library, which may have been compiled for a dynamic program.
#[cfg(target_env = "gnu")]
#[allow(unsafe_code)] // glibc offers no other way
fn use_built_in_resolver() -> bool {
    use std::ffi::{c_char, c_int};

    unsafe extern "C" {
        fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
    }

    // SAFETY: the signature is that of <nss.h>, both strings are static and terminated, and no other thread looks up a name yet.
    unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) == 0 }
}
