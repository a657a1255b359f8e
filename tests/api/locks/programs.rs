//! Signals and child processes of the commands that run programs.

use std::fs::File;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use tokio::process::Command;
use tokio::time::timeout;

use super::{PATIENCE, Running, formed};
use crate::cli::quorate;
use crate::nodes::run;

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");

impl Running {
    /// Starts `quorate` with a chosen handling of signals, because the tests themselves may run under `nohup`.
    fn with_signals(urls: &str, handling: &str, args: &[&str]) -> Running {
        Running::of(
            urls,
            Command::new("env")
                .args([handling, QUORATE])
                .args(args)
                .stdin(Stdio::null()),
        )
    }

    fn send(&self, signal: Signal) {
        let pid = Pid::from_raw(self.child.id().unwrap().cast_signed());
        kill_process(pid.unwrap(), signal).unwrap();
    }

    async fn printed_pid(&mut self) -> Pid {
        Pid::from_raw(self.line().await.unwrap().parse().unwrap()).unwrap()
    }

    async fn status(&mut self) -> ExitStatus {
        timeout(PATIENCE, self.child.wait()).await.unwrap().unwrap()
    }
}

#[test]
fn signals_reach_the_program_and_the_lock_is_released() {
    run(async {
        let (nodes, urls) = formed(1).await;
        let signals = [
            ("HUP", Signal::HUP),
            ("QUIT", Signal::QUIT),
            ("USR1", Signal::USR1),
            ("USR2", Signal::USR2),
            ("ALRM", Signal::ALARM),
            ("INT", Signal::INT),
        ];
        let script = "ulimit -c 0; for s in HUP QUIT USR1 USR2 ALRM INT; do trap \"echo $s\" $s; done; trap 'exit 3' TERM; echo; \
            while :; do sleep 0.1; done 2>/dev/null";
        let args = ["lock", "job", "--", "sh", "-c", script];
        let mut job = Running::with_signals(&urls, "--default-signal", &args);
        job.line().await.unwrap();
        for (name, signal) in signals {
            job.send(signal);
            assert_eq!(job.line().await.as_deref(), Some(name));
        }
        job.send(Signal::TERM);
        assert_eq!(job.status().await.code(), Some(3));

        let mut detached = Running::with_signals(&urls, "--ignore-signal=HUP", &args);
        detached.line().await.unwrap();
        detached.send(Signal::HUP);
        detached.send(Signal::USR1);
        assert_eq!(detached.line().await.as_deref(), Some("USR1"));
        detached.send(Signal::TERM);
        assert_eq!(detached.line().await, None);

        let mut elected = Running::with_signals(&urls, "--default-signal", &["elect", "job", "me"]);
        elected.line().await.unwrap();
        elected.send(Signal::HUP);
        assert_eq!(elected.status().await.code(), Some(0));
        assert_eq!(quorate(&urls, &["elect", "job"]).await.code, 3);
        nodes.end().await;
    });
}

#[test]
fn only_a_daemon_of_a_finished_program_outlives_the_lock() {
    run(async {
        let (nodes, urls) = formed(1).await;
        // The first child ignores SIGTERM, and the second one has a group of its own.
        let script = "(trap '' TERM; exec sleep 600) & echo $!; timeout 600 sleep 600 & echo $!; setsid sleep 600 & echo $!; exit 3";
        let check = async |name: &str, input: &str| {
            let mut command = Command::new(QUORATE);
            command.args(["lock", name, "--", "sh", "-c", script]);
            let mut job = Running::of(&urls, command.stdin(File::open(input).unwrap()));
            let children = [
                job.printed_pid().await,
                job.printed_pid().await,
                job.printed_pid().await,
            ];
            assert_eq!(quorate(&urls, &["lock", name, "--", "true"]).await.code, 0);
            assert_eq!(
                children.map(|pid| test_kill_process(pid).is_ok()),
                [false, false, true],
                "{name}"
            );
            kill_process(children[2], Signal::KILL).unwrap();
            assert_eq!(job.status().await.code(), Some(3));
        };
        tokio::join!(
            check("service", "/dev/null"),
            check("terminal", "/dev/ptmx")
        );
        nodes.end().await;
    });
}

#[test]
fn the_command_of_a_watch_ends_with_the_watch() {
    run(async {
        let (nodes, urls) = formed(1).await;
        // The command does not read the value, which is larger than a pipe.
        nodes.put(1, "/v1/kv/a", &[], &"x".repeat(200_000)).await;
        let script = "trap 'echo warned; exit' TERM HUP; sh -c 'echo; exec sleep 600' & wait";
        let args = ["kv", "watch", "a", "--since", "0", "--exec", script];
        for signal in [Signal::TERM, Signal::HUP, Signal::KILL] {
            let mut watch = Running::with_signals(&urls, "--default-signal", &args);
            watch.line().await.unwrap();
            watch.send(signal);
            if signal != Signal::KILL {
                assert_eq!(watch.line().await.as_deref(), Some("warned"));
            }
            assert_eq!(watch.line().await, None);
            assert_eq!(watch.status().await.signal(), Some(signal.as_raw()));
        }
        nodes.end().await;
    });
}

#[test]
fn a_program_ends_if_its_lock_is_killed_right_after_the_start() {
    run(async {
        let (nodes, urls) = formed(1).await;
        // On one processor, and with a policy that lets a process finish its time slice, the
        // program usually runs before `quorate` has learned its id.
        let allowed = std::fs::read_to_string("/proc/self/status").unwrap();
        let allowed = allowed.split_once("Cpus_allowed_list:").unwrap().1;
        let processor = allowed.trim().split(['-', ',', '\n']).next().unwrap();
        for round in 0..20 {
            let mut command = Command::new("taskset");
            command.args(["-c", processor, "chrt", "--batch", "0"]);
            command.args([QUORATE, "lock", &format!("job{round}")]);
            command.args(["--", "sh", "-c", "kill -9 $PPID; sleep 600; echo survived"]);
            let mut job = Running::of(&urls, command.stdin(Stdio::null()));
            assert_eq!(job.line().await, None);
            assert_eq!(job.status().await.signal(), Some(Signal::KILL.as_raw()));
        }
        nodes.end().await;
    });
}

#[test]
fn a_key_without_a_lease_is_named_and_is_not_elected() {
    run(async {
        let (nodes, urls) = formed(1).await;
        nodes.put(1, "/v1/kv/deploy/version", &[], "7").await;
        let named = "\"deploy/version\" has no lease";
        for (args, code) in [
            (&["lock", "deploy", "--wait", "0s", "--", "true"][..], 75),
            (&["elect", "deploy"], 3),
        ] {
            let ran = quorate(&urls, args).await;
            assert!(
                ran.code == code && ran.out.is_empty() && ran.err.contains(named),
                "{ran:?}"
            );
        }
        let line = "exec \"$0\" --log info lock deploy -- true 2>&1";
        let mut waiting = Running::of(&urls, Command::new("sh").args(["-c", line, QUORATE]));
        assert!(waiting.line().await.unwrap().contains(named));
        nodes
            .ask(1, "DELETE", "/v1/kv/deploy/version", &[], "")
            .await;
        assert!(waiting.status().await.success());
        nodes.end().await;
    });
}

#[test]
fn a_key_that_is_deleted_before_the_first_renewal_counts_as_a_loss() {
    run(async {
        let (nodes, urls) = formed(1).await;
        let delete = "\"$0\" kv delete $QUORATE_LOCK_KEY";
        for script in [
            delete,
            &format!("{delete}; \"$0\" kv put $QUORATE_LOCK_KEY again"),
        ] {
            let ran = quorate(
                &urls,
                &[
                    "lock", "job", "--ttl", "60s", "--", "sh", "-c", script, QUORATE,
                ],
            )
            .await;
            assert_eq!(ran.code, 76, "{ran:?}");
        }
        nodes.end().await;
    });
}
