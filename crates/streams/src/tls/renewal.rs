//! Reloads a renewed certificate while the node runs. New connections get it, and no client is disconnected.
//!
//! The certificate comes from files. With ACME, it comes from meta as soon as that has one.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use conclave_config::CertificateFiles;
use conclave_meta::{Acme, Meta};
use conclave_node::node::{CertificateCovers, LookAgain};
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::telemetry::dependencies::Dependency;
use conclave_node::telemetry::metrics::Metrics;
use conclave_node::ticks;
use tokio::signal::unix::Signal;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{MissedTickBehavior, interval};
use tracing::{info, warn};

use super::lifetime::{Warnings, time_of};
use super::pem_files::PemContents;
use super::{Tls, TlsError, in_meta};

/// How often the certificate and key files are reread. A renewed certificate takes effect within this time.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// The maximum number of queued requests to reload the certificate. A few suffice, because a reload takes milliseconds.
const ASKED_MAX: usize = 8;

pub struct Renewal {
    /// Where the next certificate comes from.
    files: CertificateFiles,
    /// Meta's record; empty if the node does not use ACME.
    acme: Arc<Acme>,
    /// Whether `current` is self-signed, and stands in until meta has a certificate.
    is_provisional: bool,
    domain: String,
    /// The contents of the certificate and key files from which `current` was built.
    taken: PemContents,
    current: watch::Sender<Tls>,
    warnings: Warnings,
    /// Why the last reload rejected the certificate or key file, if it did. Kept so that the same cause is logged only once.
    refused: Option<String>,
    look_again: LookAgain,
    asked: mpsc::Receiver<oneshot::Sender<Result<String, String>>>,
}

impl Renewal {
    pub fn begin(files: &CertificateFiles, domain: &str) -> Result<Renewal, TlsError> {
        let mut renewal = Renewal::new(PemContents::read(files)?, files.clone(), domain)?;
        renewal.warn_of_flaws(SystemTime::now());
        renewal.warn_of_the_end(SystemTime::now());
        Ok(renewal)
    }

    /// Begins with a self-signed certificate, which any from meta replaces.
    pub fn provisional(chain: &str, key: &str, domain: &str) -> Result<Renewal, TlsError> {
        Ok(Renewal { is_provisional: true, ..Renewal::new(PemContents::new(chain, key), in_meta(), domain)? })
    }

    fn new(taken: PemContents, files: CertificateFiles, domain: &str) -> Result<Renewal, TlsError> {
        let tls = Tls::of(&taken, &files)?;
        let (look_again, asked) = mpsc::channel(ASKED_MAX);
        Ok(Renewal {
            files,
            acme: Arc::default(),
            is_provisional: false,
            domain: domain.to_owned(),
            taken,
            warnings: Warnings::of(tls.expiry()),
            current: watch::Sender::new(tls),
            refused: None,
            look_again,
            asked,
        })
    }

    pub fn current(&self) -> watch::Receiver<Tls> {
        self.current.subscribe()
    }

    pub fn covers(&self) -> CertificateCovers {
        let current = self.current();
        Box::new(move |host| current.borrow().is_for(host))
    }

    /// The channel by which administrators request a reload of the certificate.
    pub fn look_again(&self) -> LookAgain {
        self.look_again.clone()
    }

    /// Rereads the certificate and key files regularly, and at once after a SIGHUP or when an administrator asks. A node
    /// that uses ACME passes `meta`.
    pub async fn follow(mut self, mut hangups: Signal, mut meta: Option<watch::Receiver<Arc<Meta>>>, metrics: Arc<Metrics>) {
        let mut looks = interval(LOOK_EVERY);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let (asked, answer) = tokio::select! {
                biased;
                Some(acme) = next_record(meta.as_mut(), self.acme.revision) => {
                    self.take_record(acme);
                    (false, None)
                }
                _ = looks.tick() => (false, None),
                Some(()) = hangups.recv() => (true, None),
                Some(answer) = self.asked.recv() => (true, Some(answer)),
            };
            let outcome = self.look(asked, SystemTime::now());
            self.report(&outcome, &metrics);
            if let Some(answer) = answer {
                // The administrator may have stopped waiting.
                let _ = answer.send(outcome);
            }
            self.warn_of_the_end(SystemTime::now());
        }
    }

    fn take_record(&mut self, acme: Arc<Acme>) {
        if acme.certificate.is_some() {
            self.files = in_meta();
        }
        self.acme = acme;
    }

    /// Each look is the probe of the certificate. A wrong name raises no alarm, because clients may have been told to accept it.
    fn report(&self, look: &Result<String, String>, metrics: &Metrics) {
        let flaws = self.current.borrow().flaws(&self.domain, SystemTime::now());
        let failure = match look {
            Err(refusal) => Some(refusal.clone()),
            Ok(_) if flaws.has_wrong_dates() && !metrics.alarms.is_raised(Alarm::ClockWrong) => {
                Some(format!("clients reject the certificate in {}, which {flaws}; replace it", self.files.certificate.display()))
            }
            Ok(_) => None,
        };
        let failure = self.acme.alarm(ticks::unix_seconds()).or(failure);

        if failure.is_some() {
            metrics.dependency_failures.note(Dependency::Certificate);
        }
        metrics.alarms.set(Alarm::Failing(Dependency::Certificate), failure);
    }

    /// Loads a new certificate, if there is one, and returns the outcome as text. `asked` is true for an explicit reload, which
    /// logs the outcome even if nothing has changed.
    fn look(&mut self, asked: bool, now: SystemTime) -> Result<String, String> {
        let renewed = self.renewed(now);
        let refused_before = std::mem::replace(&mut self.refused, renewed.as_ref().err().cloned());
        let certificate = self.files.certificate.display();
        match renewed {
            Ok(None) => {
                let text =
                    format!("{certificate} and its key have not changed; other settings are read only when the node starts");
                if asked {
                    info!("{text}");
                }
                Ok(text)
            }
            Ok(Some((contents, tls))) => {
                let flaws = tls.flaws(&self.domain, now);
                let rest =
                    if flaws.is_empty() { tls.until() } else { format!("; it {flaws}, but the previous one was no better") };
                let text = format!("reloaded the certificate from {certificate} for new connections{rest}");
                info!(name: "certificate_taken", "{text}");
                (self.taken, self.warnings) = (contents, Warnings::of(tls.expiry()));
                self.current.send_replace(tls);
                self.is_provisional = false;
                self.warn_of_flaws(now);
                Ok(text)
            }
            Err(cause) => {
                let text = format!("keeping the previous certificate, because the new one cannot be used: {cause}");
                if asked || refused_before != self.refused {
                    warn!(name: "certificate_refused", "{text}");
                }
                Err(text)
            }
        }
    }

    /// Reads the certificate and its key. Returns `None` if that certificate is already in use. A previously rejected
    /// certificate is checked again, because it may have become valid since.
    fn renewed(&self, now: SystemTime) -> Result<Option<(PemContents, Tls)>, String> {
        let contents = match &self.acme.certificate {
            Some(issued) => PemContents::new(&issued.chain, &issued.key.0),
            None if self.is_provisional => return Ok(None),
            None => PemContents::read(&self.files).map_err(|cause| cause.to_string())?,
        };
        if contents == self.taken {
            return Ok(None);
        }
        let tls = Tls::of(&contents, &self.files).map_err(|cause| cause.to_string())?;
        let flaws = tls.flaws(&self.domain, now);
        if !self.is_provisional && flaws.are_worse_than(&self.current.borrow().flaws(&self.domain, now)) {
            let advice = match flaws.starts {
                Some(_) if flaws.lacks.is_none() => "the node loads it then; if that time has passed, check this machine's clock",
                _ => "replace it, or restart the node to use it anyway",
            };
            return Err(format!("the certificate in {} {flaws}; {advice}", self.files.certificate.display()));
        }
        Ok(Some((contents, tls)))
    }

    fn warn_of_the_end(&mut self, now: SystemTime) {
        let Some(what) = self.warnings.due(now) else { return };
        let next = match &self.refused {
            Some(cause) => format!("The new one cannot be used: {cause}"),
            None if self.acme.certificate.is_some() => "See `conclave certificate status`".to_owned(),
            None => "Replace the file; the node reloads it automatically".to_owned(),
        };
        warn!(name: "certificate_ends", "the certificate in {} {what}. {next}", self.files.certificate.display());
    }

    fn warn_of_flaws(&self, now: SystemTime) {
        let (flaws, file) = (self.current.borrow().flaws(&self.domain, now), self.files.certificate.display());
        if let Some(domain) = flaws.lacks {
            warn!(name: "certificate_of_another", "the certificate in {file} is not valid for {domain}; most clients will reject it");
        }
        if let Some(start) = flaws.starts.map(time_of) {
            warn!(name: "certificate_not_yet_valid", "the certificate in {file} is not valid before {start}; clients reject it");
        }
    }
}

/// Waits until meta's record of ACME has another revision.
async fn next_record(meta: Option<&mut watch::Receiver<Arc<Meta>>>, revision: u64) -> Option<Arc<Acme>> {
    let meta = meta?.wait_for(|meta| meta.acme().revision != revision).await.ok()?;
    Some(meta.acme().clone())
}

#[cfg(test)]
mod tests;
