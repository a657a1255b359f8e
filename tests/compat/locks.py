"""The nodes, the contenders, the faults and the verdicts of tests/compat/locks.sh, which describes the options.

Each contender is a thread of this process. So one list of holders shows any overlap, without a comparison of clocks.
"""

import argparse
import base64
import collections
import contextlib
import email.utils
import http.client
import json
import os
import random
import signal
import struct
import subprocess
import sys
import threading
import time
import uuid
from pathlib import Path

parser = argparse.ArgumentParser(prog="locks.sh", usage="see --help")
for name in "work", "binary", "crowds", "port", "faketime":
    parser.add_argument(name)
for name, default in dict(contenders=50, ttl=10, kills=200, freezes=10, hangs=10, clocks=9).items():
    parser.add_argument(f"--{name}", type=int, default=default)
parser.add_argument("--late-max", type=float, default=float("inf"))
parser.add_argument("--steal", action="store_true")
ARGS = parser.parse_args()
WORK, TTL, NODES = Path(ARGS.work), ARGS.ttl, (1, 2, 3)
NATIVE, ETCD, PEER = (int(ARGS.port) + offset for offset in (0, 10, 100))
FAULT_SECONDS, HOUR, PATIENCE = 5, 3600, 180
FAILURES = OSError, http.client.HTTPException, ValueError

nodes, ahead, processes = {}, dict.fromkeys(NODES, 0), set()
holders, counts = collections.defaultdict(list), collections.Counter()
guard, finished, last_fault = threading.Lock(), threading.Event(), None


def note(what, detail=None):
    with guard:
        counts[what] += 1
        if detail and counts[what] <= 5:
            print(f"{time.strftime('%T')} {what}: {detail}; last fault: {last_fault}")


def spawn(command, log, **options):
    with guard, open(WORK / f"{log}.log", "a") as errors:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=errors, **options)
        processes.add(process)
    return process


def wait_for(what, probe, seconds=PATIENCE):
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(*FAILURES):
            if found := probe():
                return found
        time.sleep(0.1)
    sys.exit(f"FAILED: waited {seconds} s for {what}")


@contextlib.contextmanager
def request(port, method, path, body=None, headers={}):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=2)) as connection:
        connection.request(method, path, body and json.dumps(body), {"content-type": "application/json", **headers})
        yield connection.getresponse()


def call(base, method, path, body=None):
    """Asks the nodes in turn until one of them decides, and returns its answer."""
    node, headers = random.choice(NODES), {"idempotency-key": str(uuid.uuid4())} if base == NATIVE else {}
    while True:
        with contextlib.suppress(*FAILURES), request(base + node, method, path, body, headers) as answer:
            if answer.status < 300 or answer.status == 404:
                return json.loads(answer.read() or "{}")
            if 400 <= answer.status < 500 and answer.status not in (409, 429):
                raise RuntimeError(f"{method} {path}: {answer.read()}")
        node = node % len(NODES) + 1
        time.sleep(0.1)


def etcd(path, **body):
    return call(ETCD, "POST", f"/v3/{path}", body)


def b64(text):
    return base64.b64encode(text.encode()).decode()


# ---- Contenders. `acquire` returns the key or None, and `believes` says whether the client still counts on its lock.


class Program:
    """A program that prints its key when it holds the lock, and releases the lock at SIGTERM."""

    def acquire(self, name):
        self.process = spawn(self.command(name, random.sample(NODES, len(NODES))), "clients", stdout=subprocess.PIPE, text=True)
        self.words = self.process.stdout.readline().split()
        return self.words[0] if self.words else None

    def believes(self):
        return self.process.poll() is None

    def release(self):
        self.process.terminate()
        self.process.communicate()
        with guard:
            processes.discard(self.process)

    def die(self):
        self.process.kill()


class QuorateLock(Program):
    def command(self, name, order):
        endpoints = ",".join(f"http://127.0.0.1:{NATIVE + node}" for node in order)
        program = 'echo "$QUORATE_LOCK_KEY" $$ && exec sleep infinity'
        return [ARGS.binary, "lock", name, "--ttl", f"{TTL}s", "--endpoint", endpoints, "--", "sh", "-c", program]

    def believes(self):
        return Path("/proc", self.words[1]).exists()


class EtcdctlLock(Program):
    def command(self, name, order):
        return ["etcdctl", "lock", name, "--ttl", str(TTL), "--endpoints", ",".join(f"127.0.0.1:{ETCD + node}" for node in order)]


class RustLock(Program):
    def command(self, name, order):
        return [ARGS.crowds, "lock", ",".join(f"127.0.0.1:{ETCD + node}" for node in order), name, str(TTL)]


class Recipe:
    """etcd's recipe: the oldest key holds the lock, and each other one waits for the key before it. It never stops renewing."""

    def acquire(self, name):
        self.stopped, self.lease = threading.Event(), self.grant()
        threading.Thread(target=self.keep_alive, daemon=True).start()
        key = f"{name}/{int(self.lease):x}"
        self.put(key)
        while True:
            queue, since = self.queue(name)
            if key not in queue:
                return note("ended early", f"{key} has left the queue")
            if queue[0] == key:
                return key
            # A silent stream times out, and the loop looks again.
            with contextlib.suppress(*FAILURES), self.watch(random.choice(NODES), queue[queue.index(key) - 1], since) as lines:
                if not any(b"delete" in line.lower() for line in lines):
                    time.sleep(0.1)

    def keep_alive(self):
        while not self.stopped.wait(TTL / 3):
            if not self.renew() and not self.stopped.is_set():
                return note("ended early", f"the renewal of {int(self.lease):x} was refused")

    def believes(self):
        return True

    def release(self):
        self.stopped.set()
        self.revoke()

    def die(self):
        self.stopped.set()


class Gateway(Recipe):
    def grant(self):
        return etcd("lease/grant", TTL=TTL)["ID"]

    def renew(self):
        while "result" not in (answer := etcd("lease/keepalive", ID=self.lease)):
            time.sleep(0.1)
        return "TTL" in answer["result"]

    def revoke(self):
        etcd("lease/revoke", ID=self.lease)

    def put(self, key):
        absent = {"key": b64(key), "target": "CREATE", "create_revision": 0}
        etcd("kv/txn", compare=[absent], success=[{"request_put": {"key": b64(key), "lease": self.lease}}])

    def queue(self, name):
        found = etcd("kv/range", key=b64(f"{name}/"), range_end=b64(f"{name}0"), sort_target="CREATE", sort_order="ASCEND")
        return [base64.b64decode(row["key"]).decode() for row in found.get("kvs", [])], found["header"]["revision"]

    def watch(self, node, key, since):
        return request(ETCD + node, "POST", "/v3/watch", {"create_request": {"key": b64(key), "start_revision": since}})


class Native(Recipe):
    def grant(self):
        return call(NATIVE, "POST", "/v1/leases", {"ttl": f"{TTL}s"})["id"]

    def renew(self):
        return "id" in call(NATIVE, "POST", f"/v1/leases/{self.lease}/renew")

    def revoke(self):
        call(NATIVE, "DELETE", f"/v1/leases/{self.lease}")

    def put(self, key):
        call(NATIVE, "PUT", f"/v1/kv/{key}?lease={self.lease}")

    def queue(self, name):
        found = call(NATIVE, "GET", f"/v1/kv?prefix={name}/&limit=1000")
        return [row["key"] for row in sorted(found["data"], key=lambda row: int(row["create_revision"]))], found["index"]

    def watch(self, node, key, since):
        return request(NATIVE + node, "GET", f"/v1/kv-watch?prefix={key}&since={since}")


KINDS = QuorateLock, EtcdctlLock, RustLock, Gateway, Native


def hold(client, name, key, seconds):
    with guard:
        others = [other for other, holder in holders[name] if holder.believes()]
        holders[name].append((key, client))
    if others:
        note("two holders", f"{key} and {others}")
    if ARGS.steal:
        etcd("kv/deleterange", key=b64(key))
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline and not finished.wait(min(seconds, 0.5)):
        exists = "kvs" in etcd("kv/range", key=b64(key))
        if not client.believes():
            note("gave up", f"{type(client).__name__} on {key}")
            break
        if not exists:
            note("ended early", f"{key} is gone")
            break
    with guard:
        holders[name].remove((key, client))


def contend(kind, name, seconds):
    while not finished.is_set():
        client = kind()
        if key := client.acquire(name):
            note((kind, name))
            hold(client, name, key, seconds)
        else:
            note("not acquired")
            time.sleep(0.5)
        client.release()


def outlive(kind, waits):
    """Measures how long the lock of a holder stays that dies right after it got the lock."""
    victim, heir, name = kind(), kind(), f"dead-{kind.__name__}"
    if victim.acquire(name):
        victim.die()
        died = time.monotonic()
        if heir.acquire(name):
            waits[kind] = time.monotonic() - died
        heir.release()


# ---- Nodes and faults


def set_clock(node, seconds):
    (WORK / "clock").write_text(f"{seconds:+}\n")
    (WORK / "clock").rename(WORK / f"clock{node}")


def start(node):
    data = WORK / f"node{node}"
    environment = dict(
        os.environ, LD_PRELOAD=f"{WORK}/errors.so {ARGS.faketime}", QUORATE_ERRORS=f"{WORK}/disk{node}", QUORATE_ERRORS_IN=str(data),
        FAKETIME_TIMESTAMP_FILE=f"{WORK}/clock{node}", FAKETIME_CACHE_DURATION="1", FAKETIME_DONT_FAKE_MONOTONIC="1",
    )
    ports = {"listen": NATIVE, "etcd-listen": ETCD, "peer-listen": PEER}
    flags = [f"--{flag}=127.0.0.1:{base + node}" for flag, base in ports.items()]
    nodes[node] = spawn([ARGS.binary, "serve", f"--node-id={node}", f"--data-dir={data}", *flags], f"node{node}", env=environment)


def is_ready(node):
    if nodes[node].poll() is not None:
        sys.exit(f"FAILED: node {node} has ended by itself")
    with request(NATIVE + node, "GET", "/readyz") as answer:
        return answer.status == 200


def leads(node):
    with request(ETCD + node, "POST", "/v3/maintenance/status") as answer:
        status = json.load(answer)
    return "leader" in status and status["leader"] == status["header"]["member_id"]


def leader(among=NODES):
    return wait_for("a leader", lambda: next(filter(leads, among), None))


def kill(node, _):
    nodes[node].kill()
    nodes[node].wait()
    leader([other for other in NODES if other != node])
    start(node)


def freeze(node, _):
    nodes[node].send_signal(signal.SIGSTOP)
    time.sleep(FAULT_SECONDS)
    nodes[node].send_signal(signal.SIGCONT)


def hang(node, _):
    """The file has the four numbers of tests/faults/harness/errors.c: held syncs, of the log, at once, and a count of them."""
    with open(WORK / f"disk{node}", "r+b", buffering=0) as control:
        os.pwrite(control.fileno(), struct.pack("4I", 7, 1, 0, 0), 0)
        wait_for("a sync that hangs", lambda: any(os.pread(control.fileno(), 4, 12)))
        time.sleep(FAULT_SECONDS)
        os.pwrite(control.fileno(), bytes(4), 0)


def shift(node, turn):
    def shows(node, seconds):
        with request(NATIVE + node, "GET", "/livez") as answer:
            return abs(email.utils.parsedate_to_datetime(answer.headers["date"]).timestamp() - time.time() - seconds) < 60

    if turn % 3 == 2:
        for other in NODES:
            ahead[other] += HOUR
            set_clock(other, ahead[other])
        wrong = ahead[node]
    else:
        wrong = ahead[node] + (HOUR, -HOUR)[turn % 3]
        set_clock(node, wrong)
    # The header stays until the clock passes its time again, so it shows only steps to a time that the node has never seen.
    if turn == 0:
        wait_for("the wrong clock", lambda: shows(node, wrong))
    time.sleep(FAULT_SECONDS)
    set_clock(node, ahead[node])


def begin(target, *arguments):
    thread = threading.Thread(target=target, args=arguments, daemon=True)
    thread.start()
    return thread


def main():
    global last_fault
    for node in NODES:
        set_clock(node, 0)
        (WORK / f"disk{node}").write_bytes(bytes(16))
        start(node)
    members = [f"--member={node}=127.0.0.1:{PEER + node},http://127.0.0.1:{NATIVE + node}" for node in NODES]
    subprocess.run([ARGS.binary, "init", f"--endpoint=http://127.0.0.1:{NATIVE + 1}", *members], check=True, stdout=subprocess.DEVNULL)
    wait_for("ready nodes", lambda: all(map(is_ready, NODES)))

    waits = {}
    heirs = [begin(outlive, kind, waits) for kind in KINDS]
    wait_for("the locks of dead holders", lambda: not any(heir.is_alive() for heir in heirs), TTL + PATIENCE)

    keepers = [begin(contend, kind, f"own-{kind.__name__}", float("inf")) for kind in KINDS]
    for number in range(ARGS.contenders):
        begin(contend, KINDS[number % len(KINDS)], "shared", 0.3)
    plan = {kill: ARGS.kills, freeze: ARGS.freezes, hang: ARGS.hangs, shift: ARGS.clocks}
    faults = sorted(((fault, turn) for fault in plan for turn in range(plan[fault])), key=lambda it: (it[1] + 0.5) / plan[it[0]])
    wait_for("a first holder", lambda: any(counts[kind, "shared"] for kind in KINDS))
    for number, (fault, turn) in enumerate(faults, 1):
        last_fault = fault.__name__
        fault(leader(), turn)
        wait_for("ready nodes", lambda: all(map(is_ready, NODES)))
        if number % 10 == 0:
            print(f"{number} of {len(faults)} faults, {sum(counts[kind, 'shared'] for kind in KINDS)} holders")
    before = counts.copy()
    for kind in KINDS:
        wait_for(f"a holder of the kind {kind.__name__} after the faults", lambda key=(kind, "shared"): counts[key] > before[key])
    finished.set()
    for thread in keepers:
        thread.join(TTL)

    rows = [(f"holders, {kind.__name__}", counts[kind, "shared"], True) for kind in KINDS]
    rows += [(what, counts[what], True) for what in ("not acquired", "gave up")]
    rows += [(what, counts[what], not counts[what]) for what in ("two holders", "ended early", "errors of this script")]
    for kind in KINDS:
        wait = waits.get(kind, float("inf"))
        is_free = kind in waits and wait <= TTL + ARGS.late_max
        rows.append((f"seconds until a dead holder's lock is free, {kind.__name__}", f"{wait:.1f}", is_free))
    for what, value, holds in rows:
        print(f"  {what:<62} {value:>8}   {'ok' if holds else 'FAILED'}")
    return not all(holds for *_, holds in rows)


threading.excepthook = lambda failure: note("errors of this script", repr(failure.exc_value))
signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
try:
    sys.exit(main())
finally:
    # The guard stays taken, so that no thread starts another process.
    guard.acquire()
    for process in processes:
        process.kill()
    for process in processes:
        process.wait()
