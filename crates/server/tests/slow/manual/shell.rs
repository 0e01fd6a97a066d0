//! The operator's shell. The programs in `bin/` stand in for those that would reach beyond the test.

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use conclave_testkit::{CLUSTER_LIMIT, Finished, poll};
use rustix::process::{Pid, Signal, kill_process_group};

use super::site::Site;

const STAND_INS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/slow/manual/bin");

/// Kills a shell that has timed out, and the commands that it has started.
struct Shell(Child);

impl Drop for Shell {
    fn drop(&mut self) {
        if let Ok(None) = self.0.try_wait() {
            let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
            let _ = self.0.wait();
        }
    }
}

impl Site {
    /// Runs commands that must all succeed. Returns their standard output.
    #[track_caller]
    pub fn run(&mut self, machine: usize, script: &str) -> String {
        self.attempt(machine, script).success()
    }

    /// Runs commands on a machine, up to the first that fails.
    #[track_caller]
    pub fn attempt(&mut self, machine: usize, script: &str) -> Finished {
        let script = script.replace("/var/lib/conclave", "data").replace("/etc/conclave/", "");
        let has_absolute_path = script.split([' ', '\n', '=', '>', '"', '\'']).any(|word| word.starts_with('/'));
        assert!(!has_absolute_path, "replace the path outside the test's directory in: {script}");
        println!("machine{machine}$ {}", script.trim_end());

        let home = &self.cluster[machine].home;
        let output = tempfile::tempdir_in(home).unwrap();
        let create = |name| File::create(output.path().join(name)).unwrap();
        let read = |name| fs::read_to_string(output.path().join(name)).unwrap();

        let mut command = Command::new("sh");
        command.args(["-ec", &script]).current_dir(home).process_group(0);
        command.env("PATH", format!("{STAND_INS}:{}", std::env::var("PATH").unwrap()));
        command.env("SITE", self.cluster.root()).env("MACHINE", home);
        command.stdin(Stdio::null()).stdout(create("stdout")).stderr(create("stderr"));
        let mut shell = Shell(command.spawn().unwrap());

        let status = poll(CLUSTER_LIMIT, Duration::from_millis(20), || {
            self.answer_systemctl();
            shell.0.try_wait().unwrap().ok_or_else(|| read("stdout") + read("stderr").as_str())
        });

        let finished = Finished { status, stdout: read("stdout"), stderr: read("stderr") };
        print!("{}{}", finished.stdout, finished.stderr);
        finished
    }

    fn answer_systemctl(&mut self) {
        for machine in self.cluster.all() {
            let request = self.cluster[machine].home.join("systemctl");
            let Ok(arguments) = fs::read_to_string(&request) else { continue };

            match arguments.as_str() {
                "restart conclave" => {
                    self.cluster.stop([machine]);
                    self.cluster.spawn([machine]);
                    // Like systemd, do not wait until the node serves.
                    self.cluster.node(machine).await_said("listening for other nodes");
                }
                "enable --now conclave-backup.timer" => fs::write(request.with_file_name("timer"), "").unwrap(),
                _ => panic!("the test cannot stand in for `systemctl {arguments}`"),
            }
            fs::remove_file(request).unwrap();
        }
    }
}
