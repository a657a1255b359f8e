"""Continuous backups as an operator meets them."""

import http.client
import io
import json
import math
import os
import random
import re
import shutil
import signal
import ssl
import tarfile
import threading
import time
import unittest
from contextlib import closing
from datetime import datetime
from urllib.parse import urlencode

from gateway import Gateway, Refusal, Rules
from harness import NO_S3, NODES, Bucket, Case, Directory, Load, get
from testbed import BINARY, IS_RELEASE, Node, local_url, request, spare_port, wait_for

# With these settings, only the backups keep a node from purging its log within seconds.
SHORT_LOG = "--snapshot-log-bytes 1MiB --log-keep-bytes 0B --log-segment-bytes 1MiB"


def sample(url):
    """Returns a log index and the digest there, which come from the node and not from the target."""
    with tarfile.open(fileobj=io.BytesIO(request(url, "GET", "/v1/backup?consistency=follower"))) as archive:
        fields = {line.split()[0]: line.split()[-1] for line in archive.extractfile("manifest").read().decode().splitlines()}
    return fields["last"], fields["digest"]


def metric(url, name):
    lines = request(url, "GET", "/metrics").decode().splitlines()
    return next((float(line.split()[1]) for line in lines if line.startswith(f"{name} ")), None)


def closed_index(url):
    return int(get(url, "/v1/history?consistency=follower")["closed_index"] or 0)


class Faults(Case):
    def test_random_moments_survive_killed_leaders_and_an_outage_of_the_target(self):
        flags = "--backup-full-every 10s --cut-every 5s --snapshot-log-bytes 8MiB --log-keep-bytes 4MiB --log-segment-bytes 1MiB"
        self.start(Directory(self) if NO_S3 else Bucket(self), flags, needs_elections=True)
        self.quorate("history", "set", "--age", "5s")
        load, dice, samples = Load(self), random.Random(1), []
        for step in range(20):
            # The 12 steps of the outage take more than a minute in the long form.
            load.go_on(dice.uniform(0, 0.5) + (5 if IS_RELEASE and 4 <= step < 16 else 0.5))
            samples.append(wait_for("a digest", lambda: sample(dice.choice(self.cluster.urls))))
            if step == 3:
                self.target.disappear()
            if step == 15:
                wait_for("a warning", lambda: "cannot use the backup target" in (self.status()["backup"].get("warning") or ""))
                self.target.appear()
            if step in (1, 8, 16, 18):
                leader = self.leader()
                self.cluster.do("kill", leader)
                self.cluster.do("restart", leader)
        load.stop()
        self.wait_backed_up()
        self.cluster.do("down")
        self.assertEqual(len(self.quorate("backup", "list", self.target.location)["data"]), 1)
        for index, digest in samples:
            folder, done = self.restore("--at-index", index)
            self.assertEqual(json.loads(done.stdout)["backup"]["index"], index)
            self.assertEqual(self.quorate("verify", folder)["state"]["digest"], digest, index)
            shutil.rmtree(folder)
        verified = self.quorate("backup", "verify", self.target.location)
        self.assertGreaterEqual(int(verified["summary"]["transfers"]), len(load.times) * load.BATCH)
        self.assertNotIn("hidden", "".join(self.cluster.do("logs", node) for node in NODES))

    def test_the_loss_of_all_disks_spares_what_the_status_calls_restorable(self):
        """benches/soak/backup-loss.sh measures how much is lost."""
        self.start(Directory(self))
        load = Load(self)
        wait_for("ten batches", lambda: len(load.times) >= 10)
        index = self.wait_backed_up()
        load.go_on(1)
        for node in NODES:
            self.cluster.signal(node, signal.SIGKILL)
        load.stop()
        self.cluster.do("wipe")
        folder, done = self.restore()
        old = json.loads(done.stdout)["backup"]
        complete = datetime.fromisoformat(old["complete_until"]).timestamp()
        self.assertGreaterEqual(int(old["index"]), index)
        url = self.serve(folder)
        promised = sum(time < complete for time in load.times)
        last = get(url, f"/v1/transfers/t{promised - 1}-{load.BATCH - 1}")
        self.assertEqual(int(last["balances_after"]["credit"]["credits_posted"]), promised * load.BATCH)

        # The new cluster has the same target, which now has two histories.
        wait_for("a backup of the new cluster", lambda: get(url, "/v1/cluster")["backup"]["restorable_at"])
        self.assertEqual([row["epoch"] for row in self.quorate("backup", "list", self.target.location)["data"]], [1, 2])
        self.assertIn("--cluster", self.restore(status=1)[1].stderr)
        _, done = self.restore("--cluster", old["cluster_id"][:8], "--at", get(url, "/v1/transfers/t7-0")["created_at"])
        self.assertEqual(int(json.loads(done.stdout)["backup"]["summary"]["transfers"]), 7 * load.BATCH)

    def test_a_long_outage_leaves_a_bounded_log_a_gap_and_a_new_full_backup(self):
        self.start(Directory(self), f"{SHORT_LOG} --backup-backlog-bytes-max 4MiB --backup-log-every 200ms")
        self.target.disappear()
        wait_for("the failure", lambda: all(metric(url, "quorate_backup_failing") == 1 for url in self.cluster.urls))
        indexes = [json.loads(request(self.url, "PUT", "/v1/kv/large", "x" * 500_000))["index"] for _ in range(60)]
        wait_for("short logs", lambda: all(metric(url, "quorate_log_bytes") < 10 << 20 for url in self.cluster.urls))
        self.assertIn("backups fail", self.run_command(BINARY, "status").stderr)
        self.target.appear()
        self.wait_backed_up()
        self.assertEqual(sum(metric(url, "quorate_backup_gaps_total") for url in self.cluster.urls), 1)
        self.assertIn("restorable up to", self.run_command(BINARY, "status").stdout)
        self.assertIn("gap", self.run_command(BINARY, "backup", "list", self.target.location).stderr)
        folder, refusal = self.restore("--at-index", indexes[5], status=1)
        self.assertIn("gap", refusal.stderr)
        self.assertEqual(list(folder.iterdir()), [])
        self.assertEqual(self.quorate("backup", "verify", self.target.location)["summary"]["keys"], "1")

    def test_a_target_that_hangs_stops_neither_writes_nor_a_restart(self):
        self.start(Directory(self), "--backup-log-every 200ms")
        head, pipe = next(self.target.folder.glob("*/head")), self.dir / "pipe"

        def hang():
            # Opening a pipe blocks as a lost network file system does. A running round may replace it once more.
            os.mkfifo(pipe)
            pipe.replace(head)
            request(self.url, "PUT", "/v1/kv/busy", "value")
            return self.status()["backup"]["age_ms"] > 2000

        wait_for("old backups", hang)
        request(self.url, "PUT", "/v1/kv/key", "value")
        self.quorate("backup", "save", "elsewhere.tar")
        leader = self.leader()
        self.cluster.do("stop", leader)
        self.assertRegex(self.cluster.do("logs", leader), r"(?s)too slow for a last upload.*stopped")

    def test_a_target_that_refuses_the_log_is_still_cleaned_up(self):
        self.start(Directory(self), "--backup-log-every 200ms")
        folder = next(self.target.folder.iterdir())
        (unfinished := folder / f"state/{1:020}-1").mkdir()
        shutil.rmtree(folder / "log", ignore_errors=True)
        (folder / "log").touch()
        request(self.url, "PUT", "/v1/kv/key", "value")
        wait_for("a clean-up", lambda: not unfinished.exists())
        self.assertIn("backups fail", self.status()["backup"]["warning"])

    def test_a_clean_stop_loses_nothing(self):
        self.start(Directory(self))
        request(self.url, "PUT", "/v1/kv/last", "value")
        self.cluster.do("down")
        self.assertEqual(self.quorate("backup", "verify", self.target.location)["summary"]["keys"], "1")
        self.assertIn("the backups end at", self.run_command(BINARY, "backup", "verify", self.target.location, "--age-max", "1ms", status=1).stderr)

    def test_an_idle_cluster_seldom_writes_its_head(self):
        self.start(Directory(self), "--backup-log-every 100ms")
        seen = []

        def three_heads_of_one_index():
            backup = self.status()["backup"]
            seen.append((backup["restorable_index"], datetime.fromisoformat(backup["restorable_at"])))
            times = sorted({at for index, at in seen if index == backup["restorable_index"]})
            return len(times) >= 3 and times

        *_, earlier, later = wait_for("three heads", three_heads_of_one_index)
        self.assertGreater((later - earlier).total_seconds(), 1.8)

    def test_a_node_repairs_the_log_and_names_a_period_file_that_it_cannot_save(self):
        self.target, node = Directory(self), self.enterContext(Node())
        self.env["QUORATE_ENDPOINTS"] = node.start("--cut-every", "1s").form().url
        self.quorate("upgrade", "finish")
        self.quorate("history", "set", "--age", "1s")
        request(node.url, "POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        index = int(get(node.url, "/v1/cluster")["applied_index"])
        wait_for("a period file", lambda: closed_index(node.url) >= index)
        # After a kill, the node could write the file again from its journal.
        node.process.terminate()
        self.assertEqual(node.process.wait(), 0)
        shutil.rmtree(node.folder / "data/periods")

        def backup():
            return get(node.url, "/v1/cluster").get("backup", {})

        flags = ["--backup-target", self.target.location, "--backup-log-every", "100ms"]
        node.start(*flags).wait_for("/readyz")
        wait_for("the warning", lambda: "lack period files" in (backup().get("warning") or ""))
        for key in ("first", "second"):
            index = int(self.quorate("kv", "put", key, "value")["index"])
            wait_for("its upload", lambda index=index: int(backup()["restorable_index"]) >= index)
        node.kill()
        (segment := sorted(self.target.folder.glob("*/log/0*"))[-2]).write_bytes(b"")
        node.start(*flags)
        wait_for("the repair", lambda: not segment.exists())
        node.kill()
        self.assertIn("period files", self.run_command(BINARY, "backup", "verify", self.target.location, status=1).stderr)
        self.assertEqual(self.quorate("backup", "verify", self.target.location, "--live")["summary"]["keys"], "2")


class BadDeployment(Case):
    def test_the_first_change_of_a_token_is_found_and_undone(self):
        self.start(Directory(self), "--backup-log-every 200ms", needs_elections=True)
        Load(self).stop()
        self.env["QUORATE_TOKEN"] = self.quorate("token", "create", "operator", "--scope", "admin")["secret"]
        deploy = self.quorate("token", "create", "deploy", "--scope", "admin")["secret"]
        self.cluster.flags = "--require-tokens"
        for node in NODES:
            self.cluster.do("restart", node)
        self.quorate("kv", "put", "fee", "good")
        for command in ("kv put fee bad", "transfer send --id wrong --debit bank --credit shop --amount 1.00"):
            self.run_command(BINARY, *command.split(), QUORATE_TOKEN=deploy)
        self.assertRegex(self.run_command(BINARY, "transfer", "show", "wrong").stdout, "author +deploy")
        bad, good = (line.split("  ") for line in self.run_command(BINARY, "kv", "log", "fee").stdout.splitlines())
        self.assertEqual([bad[-1], good[-1]], ['by "deploy"', 'by "operator"'])
        self.assertIn('"wrong"', self.run_command(BINARY, "log", "export").stdout)
        self.cluster.do("down")
        self.quorate("backup", "verify", self.target.location)
        self.env["QUORATE_ENDPOINTS"] = self.serve(self.restore("--at", bad[-2])[0])
        self.assertEqual(self.run_command(BINARY, "kv", "get", "fee").stdout.strip(), "good")
        self.assertIn("transfer_not_found", self.run_command(BINARY, "transfer", "show", "wrong", status=3).stderr)


class AfterRestore(Case):
    """The promises of docs/reference/backups.md about a restored cluster."""

    def setUp(self):
        super().setUp()
        self.start(Directory(self), "--backup-log-every 200ms --backup-full-every 10s --cut-every 1s")
        self.quorate("upgrade", "finish")
        Load(self).stop()

    def send(self, id, amount, status=0):
        self.run_command(BINARY, *f"transfer send --id {id} --debit bank --credit shop --amount {amount}".split(), status=status)

    def lock(self, key):
        """Returns the id of a new lease, and the fencing token of its key."""
        lease = json.loads(request(self.url, "POST", "/v1/leases", {"ttl": "1h"}))["id"]
        request(self.url, "PUT", f"/v1/kv/{key}?lease={lease}", "held")
        return lease, int(get(self.url, f"/v1/kv?prefix={key}")["data"][0]["create_revision"])

    def switch_to(self, folder):
        self.url = self.serve(folder)
        self.env["QUORATE_ENDPOINTS"] = self.url

    def test_clients_meet_the_state_of_the_moment(self):
        self.send("early", "1.00")
        first_reply = self.quorate("kv", "put", "key", "1", "--idempotency-key", "early")
        early_lease, _ = self.lock("early")
        hold = self.quorate(*"transfer hold --id hold --debit bank --credit shop --amount 1.00 --expires-in 1s".split())
        self.send("late", "1.00")
        self.quorate("kv", "put", "key", "2", "--idempotency-key", "late", "--session", "session")
        late_lease, late_fence = self.lock("late")
        self.wait_backed_up()
        self.cluster.do("down")
        self.switch_to(self.restore("--at-index", hold["created_index"])[0])

        self.send("early", "2.00", status=4)
        self.send("late", "2.00")
        self.assertEqual(self.quorate("kv", "put", "key", "1", "--idempotency-key", "early"), first_reply)
        self.quorate("kv", "put", "key", "3", "--idempotency-key", "late")
        self.assertIn("history_changed", self.run_command(BINARY, "kv", "get", "key", "--session", "session", status=1).stderr)
        self.assertEqual(get(self.url, f"/v1/leases/{early_lease}")["keys"], ["early"])
        self.assertRaisesRegex(OSError, "404", get, self.url, f"/v1/leases/{late_lease}")
        self.assertGreater(self.lock("late")[1], late_fence)
        wait_for("the end of the hold", lambda: get(self.url, "/v1/transfers/hold")["status"] == "expired")

    def test_no_version_tag_of_the_lost_history_returns(self):
        def write_tags():
            return {self.quorate("kv", "put", "key", "value")["mod_index"] for _ in range(20)}

        kept = self.quorate("kv", "put", "key", "kept")
        lost = write_tags()
        self.wait_backed_up()
        self.cluster.do("down")
        self.switch_to(self.restore("--at-index", kept["index"])[0])
        new = self.quorate("kv", "put", "key", "new", "--if-match", kept["mod_index"])
        self.quorate("kv", "put", "key", "newer", "--if-match", new["mod_index"])
        self.assertEqual(write_tags() & lost, set())
        self.assertEqual(request(self.url, "GET", f"/v1/kv/key?at_index={new['index']}"), b"new")

    def test_balances_and_ids_survive_the_loss_of_the_period_files(self):
        self.send("old", "7.00")
        balance = self.quorate("account", "show", "shop")["balance"]
        self.quorate("history", "set", "--age", "1s")
        created = int(self.quorate("transfer", "show", "old")["created_index"])
        wait_for("a period file", lambda: all(closed_index(url) >= created for url in self.cluster.urls))
        index = int(self.quorate("kv", "put", "key", "1")["index"])
        # The pattern leaves out the temporary file of a running upload.
        wait_for("a full backup with it", lambda: any(int(done.name.split("-")[0]) >= index for done in self.target.folder.glob("*/done/0*")))
        self.cluster.do("down")
        shutil.rmtree(next(self.target.folder.glob("*/periods")))
        self.assertIn("periods", self.restore(status=1)[1].stderr)
        self.switch_to(self.restore("--live")[0])
        self.send("old", "8.00", status=4)
        self.assertEqual(self.quorate("account", "show", "shop")["balance"], balance)


class Outage(Rules):
    """The store fails in turns with 503 and without a response, from the first request on that `begins_with` selects."""

    # The library itself repeats a request for about a second.
    SECONDS = 120 if IS_RELEASE else 5

    def __init__(self, begins_with):
        self.begins_with, self.began, self.failures = begins_with, None, 0

    def age(self):
        return time.monotonic() - self.began if self.began else 0

    def is_over(self):
        return self.age() > self.SECONDS

    def before(self, request):
        if not self.began and self.begins_with(request):
            self.began = time.monotonic()
        if self.began and not self.is_over():
            self.failures += 1
            raise Refusal(503, "SlowDown") if self.failures % 2 else ConnectionError


class StrictStore(Outage):
    """It also demands checksums as Object Lock does, hides absence as Ceph can, and loses the response that ends an upload."""

    has_lost_response = False

    def before(self, request):
        if request.command == "PUT" and "x-amz-checksum-sha256" not in request.headers:
            raise Refusal(400, "InvalidRequest", "Object Lock requires Content-MD5 or a checksum")
        super().before(request)

    def after(self, request, status):
        if request.command == "GET" and status == 404:
            raise Refusal(403, "AccessDenied")
        if request.command == "POST" and "uploadId=" in request.path and not self.has_lost_response:
            self.has_lost_response = True
            raise ConnectionError


class BadLink(Rules):
    """The first part of one file always takes longer than the timeout, and the first upload of a manifest gets no response."""

    TIMEOUT = 5

    def __init__(self):
        self.slow_file, self.has_hung, self.ended = None, False, threading.Event()

    def piece(self, request):
        if part := re.search(r"([^/]+)\?partNumber=1", request.path):
            self.slow_file = self.slow_file or part[1]
            if part[1] == self.slow_file:
                self.ended.wait(self.TIMEOUT / 80)

    def before(self, request):
        if "/full/" in request.path and not self.has_hung:
            self.has_hung = True
            self.ended.wait()


@unittest.skipIf(NO_S3, NO_S3)
class S3(Case):
    def test_parts_pages_retries_removals_and_refusals(self):
        self.start(Bucket(self), "--backup-log-every 200ms", needs_elections=True)
        for number in range(30):
            request(self.url, "PUT", f"/v1/kv/large{number}", "x" * 500_000)
        # A list has 1,000 names on a page. These come before all segments.
        self.assertTrue(self.target.put(f"backups/of/quorate/{self.status()['cluster_id']}/log/{0:020}x[1-1001]"))
        index = self.wait_backed_up()
        self.cluster.do("down")
        outage = self.target.rules = Outage(lambda request: "/log/" in request.path)
        self.assertEqual(self.quorate("backup", "verify", self.target.location)["summary"]["keys"], "30")
        self.assertTrue(outage.is_over())

        self.cluster.flags = "--backup-log-every 200ms --backup-full-every 2s --backup-keep 1s"
        self.cluster.do("up")
        self.wait_backed_up()
        wait_for("a clean-up", lambda: any(line.startswith("DELETE") for line in self.target.requests))
        wait_for("its result", lambda: int(self.quorate("backup", "list", self.target.location)["data"][0]["from_index"]) >= index)
        self.cluster.do("down")
        self.assertEqual(self.quorate("backup", "verify", self.target.location)["summary"]["keys"], "30")
        for feature in ("continuation-token=", "partNumber=2"):
            self.assertTrue(any(feature in line for line in self.target.requests), feature)
        refusal = self.run_command(BINARY, "backup", "list", self.target.location, "--log", "trace", status=1, AWS_SECRET_ACCESS_KEY="hidden-2")
        self.assertRegex(refusal.stderr, "SignatureDoesNotMatch: .*signature")
        self.assertNotIn("hidden", refusal.stderr)
        # A restore waits only for trouble that can pass, and only as long as it may.
        refusal = self.run_command(BINARY, "backup", "verify", self.target.location, status=1, AWS_SECRET_ACCESS_KEY="wrong")
        self.assertNotIn("waiting", refusal.stderr)
        self.target.disappear()
        self.assertRegex(self.restore("--timeout", "1s", status=1)[1].stderr, "(?s)waiting up to.*cannot use the backup target")

    def back_up_large_node(self, rules, **env):
        """Lets a node make its first full backup under these rules. Returns the parts that have reached the store."""
        self.target, node = Bucket(self), self.enterContext(Node()).start(env=self.env).form()
        for number in range(18):
            request(node.url, "PUT", f"/v1/kv/large{number}", os.urandom(500_000))
        node.kill()
        self.target.rules = rules
        node.start("--backup-target", self.target.location, "--backup-log-every", "200ms", env=self.env | env)
        wait_for("a backup", lambda: get(node.url, "/v1/cluster").get("backup", {}).get("restorable_at"), timers=Outage.SECONDS)
        node.kill()
        self.assertEqual(self.quorate("backup", "verify", self.target.location)["summary"]["keys"], "18")
        return [part.groups() for line in self.target.requests if (part := re.search(r"([^/]+)\?partNumber=(\d+)", line))]

    def test_a_full_backup_continues_after_an_outage_of_a_strict_store(self):
        outage = StrictStore(lambda request: "partNumber=2" in request.path)
        # A system without certificate authorities can still use plain HTTP.
        (nothing := self.dir / "no-authorities").mkdir()
        parts = self.back_up_large_node(outage, SSL_CERT_DIR=str(nothing), SSL_CERT_FILE=os.devnull)
        self.assertTrue(outage.is_over() and outage.has_lost_response)
        self.assertCountEqual(parts, set(parts))

    def test_a_slow_request_goes_on_and_a_silent_one_is_repeated(self):
        link = BadLink()
        self.addCleanup(link.ended.set)
        self.back_up_large_node(link, AWS_TIMEOUT=f"{link.TIMEOUT}s")
        self.assertTrue(link.has_hung)

    def test_a_private_authority_is_trusted_only_if_it_is_named(self):
        bucket = Bucket(self)
        self.run_command(BINARY, "certs", "1=127.0.0.1")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.dir / "certs/node-1.pem", self.dir / "certs/node-1.key")
        self.env["AWS_ENDPOINT_URL"] = Gateway(self, bucket, tls).url
        for bundle, text in {"": "must have the authority", "s3.json": "has no certificate", "certs/ca.pem": "has no backups"}.items():
            self.assertIn(text, self.run_command(BINARY, "backup", "verify", bucket.location, status=1, AWS_CA_BUNDLE=bundle).stderr)


@unittest.skipUnless(shutil.which("prometheus"), "Prometheus cannot be installed (Debian: prometheus)")
class Monitoring(Case):
    def values(self, query):
        query = query.replace("$job", "quorate").replace("$__rate_interval", "1m")
        found = get(self.prometheus, "/api/v1/query?" + urlencode({"query": query}))["data"]["result"]
        return [value for series in found if not math.isnan(value := float(series["value"][1]))]

    def rules(self):
        return {rule["name"]: rule for group in get(self.prometheus, "/api/v1/rules")["data"]["groups"] for rule in group["rules"]}

    def test_each_panel_has_data_and_each_alert_evaluates(self):
        self.start(Directory(self), "--backup-log-every 200ms")
        alerts = self.run_command(BINARY, "alerts").stdout
        (self.dir / "alerts.yml").write_text(alerts)
        job = {"job_name": "quorate", "static_configs": [{"targets": [url.removeprefix("http://") for url in self.cluster.urls]}]}
        settings = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["alerts.yml"], "scrape_configs": [job]}
        (self.dir / "prometheus.yml").write_text(json.dumps(settings))
        port = spare_port()
        self.prometheus = local_url(port)
        self.spawn("prometheus", f"--web.listen-address=127.0.0.1:{port}", "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus")
        Load(self)
        request(self.url, "POST", "/v1/leases", {"ttl": "1h"})
        watch = self.enterContext(closing(http.client.HTTPConnection(self.url.removeprefix("http://"))))
        watch.request("GET", "/v1/kv-watch?prefix=quiet", headers={"accept": "text/event-stream"})

        panels = json.loads(self.run_command(BINARY, "dashboard").stdout)["panels"]
        queries = {panel["title"]: target["expr"] for panel in panels for target in panel.get("targets", [])}
        self.assertEqual(len(queries), sum(panel["type"] != "row" for panel in panels))
        for title, query in queries.items():
            wait_for(title, lambda query=query: self.values(query))
        for title, total in {"Nodes that answer": 3, "Leader": 1, "Keys": 50, "Leases": 1, "Watches": 1}.items():
            wait_for(title, lambda title=title, total=total: sum(self.values(queries[title])) == total)
        wait_for("all rules", lambda: [rule["health"] for rule in self.rules().values()] == ["ok"] * alerts.count("- alert:"))
        wait_for("quiet rules", lambda: all(rule["state"] == "inactive" for name, rule in self.rules().items() if "Backup" in name))
        self.target.disappear()
        wait_for("the alert", lambda: self.rules()["QuorateBackupsFail"]["state"] == "pending")
        # These nodes know no age, so the last one must keep the alert about it going.
        del self.env["QUORATE_BACKUP_TARGET"]
        self.cluster.do("down")
        self.cluster.do("up")
        wait_for("the alert without a target", lambda: self.rules()["QuorateBackupsEnded"]["state"] == "pending")
        self.assertEqual(len(self.values(self.rules()["QuorateBackupOld"]["query"].replace("> 300", ">= 0"))), len(NODES))
