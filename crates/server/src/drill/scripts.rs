//! `conclave drill SCRIPT...`: plays each script on a throwaway cluster, and then again with a kill after each of its steps.

mod plan;
mod plays;
mod receipts;

use std::collections::BTreeSet;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use conclave_config::{Behaviour, ErrorList};
use conclave_scansion::files;

use super::Interrupts;
use super::report::{Case, Report};
use plan::Plan;
use plays::Plays;

/// How many wrong scripts a refusal names. That many fit on a screen.
const MISTAKES_MAX: usize = 20;

pub(crate) struct ScriptDrill<'a> {
    /// Files, and folders of them.
    pub paths: &'a [PathBuf],
    pub nodes: u16,
    pub settings: Option<&'a Path>,
    /// Without it, the logs go into a temporary folder that stays only after a failure.
    pub logs: Option<&'a Path>,
    /// How long a step may take.
    pub timeout: Duration,
}

impl ScriptDrill<'_> {
    /// An error means that no node was started. The report has all later failures.
    pub async fn run(&self, report: &mut Report) -> Result<(), Box<dyn Error>> {
        let behaviour = self.settings.map(Behaviour::read).transpose()?.unwrap_or_default();
        let plans = self.plans(&behaviour)?;

        let temporary = tempfile::Builder::new().prefix("conclave-drill-").tempdir();
        let temporary = temporary.map_err(crate::dev::DevError::Temporary)?;
        let logs = self.logs.unwrap_or(temporary.path());
        let folders = log_folders(logs, &plans)?;

        if let Some(settings) = self.settings.filter(|_| !behaviour.ignored.is_empty()) {
            report.say(&format!("ignored in {}: {}", settings.display(), behaviour.ignored.join(", ")));
        }

        let mut interrupts = Interrupts::catch()?;
        for (plan, folder) in plans.iter().zip(&folders) {
            let began = Instant::now();
            let mut plays = Plays::new(plan, folder, self.timeout);
            let played = interrupts.unless_interrupted(plays.run(report)).await;
            plays.end().await;

            if let Err(interruption) = played {
                report.add(Case::new(&plan.title(), "the remaining plays", began, Some(interruption)));
                break;
            }
        }

        report.logs = match self.logs {
            Some(logs) => Some(logs.to_owned()),
            None => (!report.has_passed()).then(|| temporary.keep()),
        };
        Ok(())
    }

    /// Names the first mistake of each script.
    fn plans(&self, behaviour: &Behaviour) -> Result<Vec<Plan>, Box<dyn Error>> {
        let mut plans = Vec::new();
        let mut mistakes = ErrorList::new(MISTAKES_MAX);
        for path in self.paths {
            let scripts = files::scripts(path)?;
            if scripts.is_empty() {
                mistakes.push(format!("{} has no scripts (*.scs)", path.display()));
            }

            for script in scripts {
                match Plan::read(&script, self.nodes, behaviour) {
                    Ok(plan) => plans.push(plan),
                    Err(mistake) => mistakes.push(mistake.to_string()),
                }
            }
        }
        if mistakes.is_empty() { Ok(plans) } else { Err(mistakes.join("\n").into()) }
    }
}

/// Creates a folder for each script, with the script's name. A second script of that name gets a number too.
fn log_folders(logs: &Path, plans: &[Plan]) -> Result<Vec<PathBuf>, String> {
    let mut taken = BTreeSet::new();
    let mut folders = Vec::new();
    for (number, plan) in (1..).zip(plans) {
        let name = plan.script.path.file_stem().unwrap_or_default().to_string_lossy();
        let folder = if taken.insert(name.clone()) { logs.join(&*name) } else { logs.join(format!("{name}-{number}")) };

        std::fs::create_dir_all(&folder).map_err(|cause| format!("cannot create {}: {cause}", folder.display()))?;
        folders.push(folder);
    }
    Ok(folders)
}
