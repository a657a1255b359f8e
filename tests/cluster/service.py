"""Nodes under a service manager that the test plays. tests/cluster/service.sh starts it."""

import itertools
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from contextlib import suppress
from pathlib import Path

import testbed
from testbed import BINARY, NETWORK_ERRORS, Node, ask, request, run, send, wait_for

# Seconds without a sign of life after which the manager would restart a node.
WATCHDOG = 5


class Service(Node):
    """A node with a notify socket, whose log counts as journald."""

    def __init__(self, number: int) -> None:
        super().__init__()
        self.number, self.data = number, self.folder / "data"
        self.member = f"{number}={self.peer},{self.url}"
        self.messages: list[tuple[float, str]] = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(self.folder / "notify"))
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def _listen(self) -> None:
        while message := self.socket.recv(4096):
            self.messages.append((time.monotonic(), message.decode().strip()))

    def __exit__(self, *_: object) -> None:
        self.socket.shutdown(socket.SHUT_RD)
        self.listener.join()
        self.socket.close()
        super().__exit__()

    def launch(self, *flags: str, before: str = "", **env: str) -> "Service":
        """Starts the node. `before` is a command that executes its arguments in the same process."""
        self.log.touch()
        self.messages.clear()
        stream = self.log.stat()
        of_manager = {
            "NOTIFY_SOCKET": str(self.folder / "notify"),
            "WATCHDOG_USEC": str(WATCHDOG * 10**6),
            "JOURNAL_STREAM": f"{stream.st_dev}:{stream.st_ino}",
        }
        program = self.folder / "program"
        program.write_text(f'#!/bin/sh\nexec {before} {shlex.quote(BINARY)} "$@"\n')
        program.chmod(0o755)
        self.start(f"--node-id={self.number}", *flags, env=os.environ | of_manager | env, program=program)
        return self

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait() == 0

    def told(self, beginning: str) -> list[str]:
        return [text for _, text in self.messages if text.startswith(beginning)]

    def wait_for_status(self, pattern: str) -> None:
        wait_for(f"the status {pattern}", lambda: re.fullmatch(f"STATUS={pattern}", ["", *self.told("STATUS=")][-1]))

    def wait_for_line(self, pattern: str) -> "re.Match[str]":
        return wait_for(f"the line {pattern}", lambda: re.search(pattern, self.log.read_text(), re.MULTILINE))

    def longest_silence(self) -> float:
        """Returns the longest time without a sign of life since the first one."""
        times = [at for at, text in self.messages if text == "WATCHDOG=1"]
        assert times, "no sign of life"
        return max(later - earlier for earlier, later in itertools.pairwise([*times, time.monotonic()]))

    def outlast_watchdog(self) -> None:
        """Waits until the node has sent signs of life for twice the time of the watchdog."""
        end = time.monotonic() + 2 * WATCHDOG
        wait_for("signs of life", lambda: any(at > end and text == "WATCHDOG=1" for at, text in self.messages))


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-service.")))

    def node(self, number: int = 1) -> Service:
        return self.enterContext(Service(number))

    def form(self, *nodes: Service) -> None:
        self.endpoints = ",".join(node.wait_for("/livez").url for node in nodes)
        self.quorate("init", *(f"--member={node.member}" for node in nodes))
        for node in nodes:
            node.wait_for("/readyz")

    def quorate(self, *arguments: object) -> "subprocess.CompletedProcess[str]":
        return run(BINARY, "--endpoint", self.endpoints, "--timeout", f"{testbed.PATIENCE}s", *arguments)

    def small_disk(self, folder: Path, size: str) -> Path:
        run("mount", "--mkdir", "--types", "tmpfs", "--options", f"size={size},mode=700", "tmpfs", folder)
        self.addCleanup(run, "umount", "--lazy", folder)
        return folder

    def delay(self, calls: str, seconds: int, *threads: object) -> "subprocess.Popen[bytes]":
        """Makes these system calls of running threads slow, until the returned process is killed."""
        command = ["strace", "-qq", "--output=/dev/null", f"--trace={calls}", f"--inject={calls}:delay_enter={seconds}s"]
        tracer = subprocess.Popen([*command, *(f"--attach={thread}" for thread in threads)])
        self.addCleanup(tracer.wait)
        self.addCleanup(tracer.kill)
        return tracer


def threads_of(node: Service) -> dict[str, str]:
    """Returns the name of each thread by its id."""
    names = {}
    for thread in Path(f"/proc/{node.process.pid}/task").iterdir():
        with suppress(OSError):
            names[thread.name] = (thread / "comm").read_text().strip()
    return names


class Watchdog(Case):
    def test_a_frozen_process_sends_no_sign_of_life(self) -> None:
        node = self.node().launch()
        self.form(node)
        node.process.send_signal(signal.SIGSTOP)
        wait_for("a silence", lambda: node.longest_silence() > WATCHDOG)
        node.process.send_signal(signal.SIGCONT)
        node.wait_for_line(r"^<4>.* this node has stood still for \d+\.\d s")

    def test_a_node_whose_threads_for_requests_hang_sends_no_sign_of_life(self) -> None:
        node = self.node().launch()
        self.form(node)
        self.delay("all", testbed.PATIENCE * 2, *(thread for thread, name in threads_of(node).items() if name == "quorate"))
        wait_for("a silence", lambda: node.longest_silence() > WATCHDOG)

    def test_a_node_with_a_tenth_of_a_processor_and_many_clients_is_kept(self) -> None:
        node, is_over = self.node().launch("--workers=1"), threading.Event()
        self.form(node)

        def write() -> None:
            while not is_over.is_set():
                with suppress(*NETWORK_ERRORS):
                    send(node.url, "PUT", "/v1/kv/a", "x" * 10_000)

        clients = [threading.Thread(target=write) for _ in range(32)]
        self.addCleanup(is_over.set)
        for client in clients:
            client.start()
        # These times are the fault under test.
        for _ in range(3 * WATCHDOG):
            node.process.send_signal(signal.SIGSTOP)
            time.sleep(0.9)
            node.process.send_signal(signal.SIGCONT)
            time.sleep(0.1)
        is_over.set()
        for client in clients:
            client.join()
        self.assertLess(node.longest_silence(), WATCHDOG)

    def test_a_node_whose_disk_is_slower_than_the_watchdog_is_kept(self) -> None:
        node = self.node().launch("--workers=1")
        self.form(node)
        self.delay("fsync,fdatasync", WATCHDOG + 1, *threads_of(node))

        def is_write_slow() -> bool:
            began = time.monotonic()
            request(node.url, "PUT", "/v1/kv/a", "1")
            return time.monotonic() - began > WATCHDOG

        wait_for("a slow write", is_write_slow)
        self.assertLess(node.longest_silence(), WATCHDOG)

    def test_a_node_that_waits_for_room_ends_its_start_and_is_kept(self) -> None:
        node = self.node()
        self.small_disk(node.data, "200m")
        self.form(node.launch("--log-segment-bytes=4MiB"))
        node.stop()
        # A node tolerates this folder in its directory.
        filler = node.data / "lost+found/filler"
        filler.parent.mkdir()
        run("dd", "if=/dev/zero", f"of={filler}", "bs=1M", status=1)
        node.launch("--log-segment-bytes=4MiB")
        wait_for("the end of the start", lambda: node.told("READY=1"))
        node.outlast_watchdog()
        self.assertEqual(node.told("STATUS=")[-1], "STATUS=starts: it waits for free disk space")
        filler.unlink()
        node.wait_for_status(r"node 1, leader in term \d+")
        self.assertLess(node.longest_silence(), WATCHDOG)

    def test_a_node_that_installs_a_large_snapshot_is_kept(self) -> None:
        leader, new = self.node(1), self.node(2)
        self.form(leader.launch("--log-segment-bytes=1MiB", "--snapshot-log-bytes=40MiB", "--log-keep-bytes=1MiB"))
        for key in range(96):
            request(leader.url, "PUT", f"/v1/kv/{key}", os.urandom(1 << 18).hex())
        wait_for("a purged log", lambda: re.search(rb"\nquorate_raft_purged_index [1-9]", request(leader.url, "GET", "/metrics")))
        slow_disk = "strace -D -f -qq --seccomp-bpf --output=/dev/null --trace=fsync,fdatasync --inject=fsync,fdatasync:delay_enter=300ms"
        new.launch("--workers=1", "--log-segment-bytes=1MiB", before=slow_disk).wait_for_status("node 2; .* does not belong to a cluster yet")
        self.quorate("node", "add", new.member)
        new.wait_for_line("receiving a snapshot")
        began = time.monotonic()
        new.wait_for_line("installed the snapshot")
        self.assertGreater(time.monotonic() - began, WATCHDOG, "the snapshot is too small for this test")
        new.wait_for_status(r"node 2, learner of node 1 in term \d+")
        self.assertLess(new.longest_silence(), WATCHDOG)


class Log(Case):
    def test_the_log_and_the_status_follow_the_leader_and_the_majority(self) -> None:
        nodes = [self.node(number).launch() for number in (1, 2, 3)]
        self.form(*nodes)
        self.quorate("leader", "transfer", "--to", "1")
        for node in nodes[1:]:
            node.wait_for_status(rf"node {node.number}, follower of node 1 in term \d+")
        nodes[0].kill()
        elected = nodes[1].wait_for_line(r"^<6>.* node ([23]) .*leads in term (\d+), \S+ s after the last sign of node 1 ")
        number, term = int(elected[1]), elected[2]
        leader, follower = nodes[number - 1], nodes[4 - number]
        leader.wait_for_status(f"node {number}, leader in term {term}")
        nodes[2].wait_for_line(f"node {number} .*leads in term {term}")

        follower.kill()
        leader.wait_for_line(r"^<4>.* this node has served no writes for \S+ s: it leads, but no majority answers it")
        leader.wait_for_status(".*; serves no writes: it leads, but no majority answers it")
        leader.outlast_watchdog()
        self.assertEqual(leader.log.read_text().count("no majority answers it"), 1)
        follower.launch()
        leader.wait_for_line(r"no majority answers it(.*\n)+.* this node serves writes, after \d\d+\.\d s without")

    def test_a_lone_follower_names_the_nodes_whose_votes_it_lacks(self) -> None:
        nodes = [self.node(number).launch() for number in (1, 2, 3)]
        self.form(*nodes)
        self.quorate("leader", "transfer", "--to", "1")
        nodes[2].wait_for_status(r"node 3, follower of node 1 in term \d+")
        nodes[1].kill()
        nodes[0].kill()
        for line in ("its last leader, node 1, is silent", "node 1 does not answer", "node 2 does not answer"):
            nodes[2].wait_for_line(f"^<4>.*{line}")

    def test_only_journald_gets_priorities(self) -> None:
        node = self.node()
        self.assertEqual(node.launch("--heartbeat=never", "--workers=some").process.wait(), 2)
        self.assertRegex(node.log.read_text(), r"\A<3>quorate: --heartbeat.*\n<3>--workers.*\n\Z|\A<3>quorate: --workers.*\n<3>--heartbeat.*\n\Z")
        node.log.write_text("")
        self.form(node.launch(JOURNAL_STREAM="1:1"))
        node.wait_for_line("this node serves writes")
        self.assertNotRegex(node.log.read_text(), "(?m)^<")


class Certificates(Case):
    def start_encrypted(self) -> Service:
        """Starts a cluster of one node with the settings in `self.settings`."""
        node, self.settings = self.node(), self.dir / "quorate.toml"
        run(BINARY, "certs", "--dir", self.dir, "1=127.0.0.1")
        files = {"tls_cert": "node-1.pem", "tls_key": "node-1.key", "tls_ca": "ca.pem"}
        lines = [f'join = "1=127.0.0.1:{node.port}"', *(f'{name} = "{self.dir / file}"' for name, file in files.items())]
        self.settings.write_text("\n".join([*lines, "require_tokens = true", ""]))
        node.launch(f"--config={self.settings}").wait_for_status(r"node 1, leader in term \d+")
        return node

    def test_sighup_reads_the_certificates_again_and_stops_no_node(self) -> None:
        node = self.start_encrypted()
        run(BINARY, "certs", "--dir", self.dir, "--days", "100", "1=127.0.0.1")
        node.process.send_signal(signal.SIGHUP)
        node.wait_for_line("SIGHUP: read the certificates again.* valid for 99 more days")
        (self.dir / "node-1.key").write_text("no key")
        node.process.send_signal(signal.SIGHUP)
        node.wait_for_line("^<4>.* SIGHUP: this node keeps its certificates: .*node-1.key")
        # SIGHUP must not count as the first of the two signals that end a node at once.
        node.stop()

    def test_sighup_stops_no_node_without_certificates(self) -> None:
        node = self.node().launch().wait_for("/livez")
        node.process.send_signal(signal.SIGHUP)
        node.wait_for_line("SIGHUP: this node has no certificates")
        node.stop()

    def test_only_commands_that_show_the_health_get_the_certificate_of_the_node(self) -> None:
        node = self.start_encrypted()
        with self.settings.open("a") as file:
            print("a_mistake = 1", file=file)
        env = os.environ | {"QUORATE_CONFIG": str(self.settings)}
        for command in ("status", "lag", "leader show"):
            run(BINARY, *command.split(), env=env)
        access = ["--endpoint", f"https://127.0.0.1:{node.port}", "--ca", self.dir / "ca.pem"]
        for command in ("status", "kv put a 1"):
            done = subprocess.run([BINARY, *command.split(), *access], env=env, capture_output=True, text=True, check=False)
            self.assertIn("unauthenticated", done.stderr)
        # Without its key, a command that uses the certificate fails before it sends anything.
        (self.dir / "node-1.key").unlink()
        self.assertIn("as root", run(BINARY, "status", env=env, status=2).stderr)
        refused = run(BINARY, "kv", "put", "a", "1", "--session", self.settings, env=env, status=2)
        self.assertIn("--session", refused.stderr)

    def test_each_name_of_a_new_certificate_is_synced(self) -> None:
        folder, trace = self.dir / "new/certs", self.dir / "trace"
        run("strace", "-f", "-y", f"--output={trace}", "--trace=fsync,/^rename,/^mkdir", BINARY, "certs", "--dir", folder, "1=a.test", "--user=admin")
        calls = trace.read_text()
        for path in (folder.parent, folder, *folder.iterdir()):
            self.assertRegex(calls, rf'"{re.escape(str(path))}".* = 0\n(.*\n)*.*fsync\(\d+<{re.escape(str(path.parent))}>\)')


class Backups(Case):
    def test_a_follower_that_could_not_write_backups_is_named_until_it_can(self) -> None:
        nodes, flag = [self.node(number) for number in (1, 2, 3)], f"--backup-target={self.dir}"
        self.form(*(node.launch(flag) for node in nodes))
        self.quorate("leader", "transfer", "--to", "1")
        self.quorate("backup", "now")
        nodes[2].stop()
        nodes[2].launch(flag, before=f"""unshare --mount sh -ec 'mount --bind -o ro "$0" "$0"; exec "$@"' {self.dir}""")
        nodes[2].wait_for_line("^<4>.* could not write backups as the leader")
        self.assertRegex(self.status_warnings(), r"n3: this node could not write backups as the leader: .*Read-only.*ReadWritePaths=")
        self.assertIn(b"\nquorate_backup_failing 1", request(nodes[2].url, "GET", "/metrics"))

        run("nsenter", "--target", nodes[2].process.pid, "--mount", "umount", "--lazy", self.dir)
        nodes[2].wait_for_line("this node can write backups again")
        self.assertNotIn("could not write", self.status_warnings())
        self.assertEqual(list(self.dir.glob("*/probe*")), [])

    def test_a_node_serves_without_the_credentials_of_its_bucket(self) -> None:
        node = self.node()
        unset = " ".join(f"--unset={name}" for name in os.environ if name.startswith("AWS_"))
        self.form(node.launch("--backup-target=s3://backups/quorate", before=f"env {unset} AWS_ENDPOINT_URL=http://127.0.0.1:{node.etcd_port}"))
        self.quorate("kv", "put", "a", "1")
        self.assertRegex(self.status_warnings(), "backups fail: .*AWS_ACCESS_KEY_ID.*restart the node")

    def status_warnings(self) -> str:
        command = [BINARY, "--endpoint", self.endpoints, "status"]

        def healthy() -> "subprocess.CompletedProcess[str] | None":
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            # A node that has not answered in time has no version.
            return done if done.returncode == 0 and not re.search(" -$", done.stdout, re.MULTILINE) else None

        return wait_for("a healthy cluster", healthy).stderr

    def test_a_rehearsal_takes_target_key_and_cluster_from_the_node_and_spares_its_disk(self) -> None:
        node, target, key, settings = self.node(), self.dir / "target", self.dir / "backup.key", self.dir / "quorate.toml"
        # An earlier cluster, as after a restore.
        (target / ("0" * 32)).mkdir(parents=True)
        run(BINARY, "backup", "new-key", key)
        values = {"data_dir": node.data, "listen": f"127.0.0.1:{node.port}", "peer_listen": node.peer, "backup_target": target}
        values |= {"node_id": 1, "backup_key_file": key, "disk_low_bytes": "64MiB", "disk_full_bytes": "16MiB"}
        settings.write_text("".join(f'{name} = "{value}"\n' for name, value in values.items()))
        self.form(node.launch(f"--config={settings}"))
        self.quorate("backup", "now")
        rehearsal = [BINARY, "backup", "verify", "--config", settings, "--output", "json", "--scratch"]
        self.assertEqual(json.loads(run(*rehearsal, self.dir).stdout)["cluster_id"], ask(node.url, "GET", "/v1/cluster")["cluster_id"])
        self.assertIn("choose another disk with --scratch", run(*rehearsal, self.small_disk(self.dir / "small", "60m"), status=1).stderr)


testbed.main()
