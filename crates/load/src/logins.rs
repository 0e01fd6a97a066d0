//! The arguments of `load logins`.

use clap::{Args, ValueEnum};

use crate::accounts::Ring;
use crate::cluster::Clusters;
use crate::{Result, first_logins, login_cost, login_storm};

#[derive(Args)]
pub struct Logins {
    /// Only this part [default: all]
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
    /// The first logins that arrive at once
    #[arg(long, value_name = "NUMBER", default_value_t = 2000)]
    newcomers: u16,
    /// How many of the newcomers share one IP address
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    per_address: u16,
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
    /// First logins by JWT on three nodes, once. Fails unless each has a session within 20 s, without a retry
    First,
}

impl Logins {
    pub async fn measure(self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let (compared, killed) = (Ring::new(self.accounts, self.contacts)?, Ring::new(self.sessions, self.contacts)?);
        let is_chosen = |part| self.only.is_none_or(|only| only == part);

        if is_chosen(Part::Cost) {
            login_cost::measure(clusters, compared, self.alone, rounds).await?;
        }
        if is_chosen(Part::Kill) {
            login_storm::measure(clusters, killed).await?;
        }
        if is_chosen(Part::First) {
            first_logins::measure(clusters, self.newcomers, self.per_address).await?;
        }
        Ok(())
    }
}
