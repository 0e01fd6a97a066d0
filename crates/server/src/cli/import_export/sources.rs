//! `--source`: how the accounts of another server's files log in. A name tells nothing: a local `romeo` and the directory's
//! `romeo` can be two people.

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::import_export::LoginSource;

/// Fails unless `chosen` suits a node with these `sources`. `is_needed` says whether any account's file names no source.
pub(super) fn check_choice(chosen: Option<LoginSource>, sources: &[LoginSource], is_needed: bool) -> Result<(), CliError> {
    let why = match chosen {
        Some(source) if sources.contains(&source) => return Ok(()),
        Some(LoginSource::Token) => "--source token needs the setting `token_issuer`".to_owned(),
        Some(_) => "--source ldap needs the setting `ldap_urls`".to_owned(),
        None if !is_needed || sources == [LoginSource::Password] => return Ok(()),
        None => format!(
            "the files do not say how their accounts log in. Choose with --source {}. With `password`, the accounts keep the \
             passwords of the files, also after their removal from a directory. The other sources drop them. If the old server has \
             both kinds of accounts, import two folders",
            sources.iter().map(|source| source.as_str()).collect::<Vec<_>>().join("|")
        ),
    };
    Err(CliError::Refused(format!("nothing was imported, because {why}")))
}
