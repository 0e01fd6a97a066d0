//! The arguments of `load logins`.

use clap::{Args, ValueEnum};

use crate::accounts::Ring;
use crate::cluster::Clusters;
use crate::{Result, login_cost, login_storm};

#[derive(Args)]
pub struct Logins {
    /// Only this part [default: both]
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
    /// The sessions of the node that is killed, each with its own account
    #[arg(long, value_name = "NUMBER", default_value_t = 3000)]
    sessions: usize,
    /// The accounts of each server whose CPU time is measured
    #[arg(long, value_name = "NUMBER", default_value_t = 500)]
    accounts: usize,
    /// The contacts of each account
    #[arg(long, value_name = "NUMBER", default_value_t = 50)]
    contacts: usize,
    /// Measure only Conclave
    #[arg(long)]
    alone: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The CPU time of a login and of a direct message
    Cost,
    /// One of three nodes is killed, once. Half of its clients resume, and half log in anew
    Kill,
}

impl Logins {
    pub async fn measure(self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let (compared, killed) = (Ring::new(self.accounts, self.contacts)?, Ring::new(self.sessions, self.contacts)?);
        if self.only != Some(Part::Kill) {
            login_cost::measure(clusters, compared, self.alone, rounds).await?;
        }
        if self.only != Some(Part::Cost) {
            login_storm::measure(clusters, killed).await?;
        }
        Ok(())
    }
}
