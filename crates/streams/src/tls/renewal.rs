//! A running node takes a renewed certificate. New connections get it, and no client is disconnected.

use std::time::{Duration, SystemTime};

use conclave_node::node::LookAgain;
use conclave_node::settings::CertificateFiles;
use tokio::signal::unix::Signal;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{MissedTickBehavior, interval};
use tracing::{info, warn};

use super::lifetime::{Warnings, day_of};
use super::pem_files::Contents;
use super::{Tls, TlsError};

/// How often the files are read. A person who renews a certificate and tries it at once waits no longer than this.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// Administrators that may wait for a look at one time. A look takes milliseconds.
const ASKED_MAX: usize = 8;

/// The certificate of a node, and the files that it comes from.
pub struct Renewal {
    files: CertificateFiles,
    domain: String,
    /// The contents of the files at the last check, valid or not, so that an error is logged only once.
    found: Result<Contents, String>,
    current: watch::Sender<Tls>,
    warnings: Warnings,
    /// Why the node does not take what is in the files now.
    refused: Option<String>,
    look_again: LookAgain,
    asked: mpsc::Receiver<oneshot::Sender<Result<String, String>>>,
}

impl Renewal {
    /// Reads the files for the first time.
    pub fn begin(files: &CertificateFiles, domain: &str) -> Result<Renewal, TlsError> {
        let contents = Contents::read(files)?;
        let tls = Tls::of(&contents, files)?;
        let warnings = Warnings::of(tls.end());
        let current = watch::Sender::new(tls);
        let (look_again, asked) = mpsc::channel(ASKED_MAX);
        let (files, domain, found) = (files.clone(), domain.to_owned(), Ok(contents));
        let mut renewal = Renewal { files, domain, found, current, warnings, refused: None, look_again, asked };
        renewal.warn_of_another_name();
        renewal.warn_of_the_end(SystemTime::now());
        Ok(renewal)
    }

    /// The certificate for new connections.
    pub fn current(&self) -> watch::Receiver<Tls> {
        self.current.subscribe()
    }

    /// Has the files looked at, and says what came of it.
    pub fn look_again(&self) -> LookAgain {
        self.look_again.clone()
    }

    /// Looks at the files regularly, and at once after a SIGHUP or when an administrator asks.
    pub async fn follow(mut self, mut hangups: Signal) {
        let mut looks = interval(LOOK_EVERY);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let (asked, answer) = tokio::select! {
                _ = looks.tick() => (false, None),
                Some(()) = hangups.recv() => (true, None),
                Some(answer) = self.asked.recv() => (true, Some(answer)),
            };
            let outcome = self.look(asked);
            if let Some(answer) = answer {
                // The administrator may have gone.
                let _ = answer.send(outcome);
            }
            self.warn_of_the_end(SystemTime::now());
        }
    }

    /// Loads a new certificate, if there is one. After an explicit reload, the log also says when nothing has changed.
    fn look(&mut self, asked: bool) -> Result<String, String> {
        let found = Contents::read(&self.files).map_err(|cause| cause.to_string());
        let is_known = found == self.found;
        if is_known && !asked {
            return Ok(String::new());
        }
        let certificate = self.files.certificate.display();
        let read = found.as_ref().map_err(String::clone);
        let outcome = match read.and_then(|contents| Tls::of(contents, &self.files).map_err(|cause| cause.to_string())) {
            Ok(_) if is_known => {
                let text =
                    format!("{certificate} and its key have not changed; other settings are read only when the node starts");
                info!("{text}");
                Ok(text)
            }
            Ok(tls) => {
                let end = tls.end();
                let until = end.map(|end| format!("; it expires on {}", day_of(end))).unwrap_or_default();
                let text = format!("reloaded the certificate from {certificate} for new connections{until}");
                info!(name: "certificate_taken", "{text}");
                self.warnings = Warnings::of(end);
                self.current.send_replace(tls);
                self.refused = None;
                self.warn_of_another_name();
                Ok(text)
            }
            Err(cause) => {
                let text = format!("keeping the previous certificate, because the new one cannot be used: {cause}");
                warn!(name: "certificate_refused", "{text}");
                self.refused = Some(cause);
                Err(text)
            }
        };
        self.found = found;
        outcome
    }

    fn warn_of_the_end(&mut self, now: SystemTime) {
        let Some(what) = self.warnings.due(now) else { return };
        let next = match &self.refused {
            Some(cause) => format!("The new one cannot be used: {cause}"),
            None => "Replace the file; the node reloads it automatically".to_owned(),
        };
        warn!(name: "certificate_ends", "the certificate in {} {what}. {next}", self.files.certificate.display());
    }

    fn warn_of_another_name(&self) {
        if !self.current.borrow().is_for(&self.domain) {
            warn!(
                name: "certificate_of_another",
                "the certificate in {} is not valid for {}; most clients will reject it",
                self.files.certificate.display(),
                self.domain
            );
        }
    }
}
