"""For patroni.sh: runs the servers, the writers and the kills, and gives the verdicts."""

import collections
import contextlib
import http.client
import itertools
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path

import psutil
import psycopg

WORK, STORE, LEADER_KILLS, PRIMARY_KILLS, SPLIT = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]), int(sys.argv[4]), sys.argv[5] == "yes"
NODES = 1, 2, 3
# Node N listens on QUORATE_PORT + N + one of these.
NATIVE, GATEWAY, PATRONI, POSTGRES, PEER = 0, 10, 30, 40, 100
# Each writer waits this long between two writes. Shorter gaps and overlaps cannot be seen.
PAUSE = 0.05
WAIT_SECONDS = 120
now = time.monotonic

# A term is a server with a timeline. Each promotion begins a new timeline.
Row = collections.namedtuple("Row", "id term sent acknowledged")
Put = collections.namedtuple("Put", "sent acknowledged")
rows, puts, patronis, stores = [], [], {}, {}


class Stuck(Exception):
    pass


def port(kind, node):
    return int(os.environ["QUORATE_PORT"]) + kind + node


def address(kind, node):
    return f"127.0.0.1:{port(kind, node)}"


def wait_for(what, condition):
    deadline = now() + WAIT_SECONDS
    while not (result := condition()):
        if now() > deadline:
            raise Stuck(f"waited {WAIT_SECONDS} s for {what}")
        time.sleep(0.1)
    return result


def spawn(name, command, **options):
    with open(WORK / f"{name}.log", "a") as log:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=WORK, start_new_session=True, **options)


# ---- The store


def ask(node, path, body, timeout=2):
    """The answer of a node of the store. It is empty after any failure."""
    with contextlib.suppress(OSError, http.client.HTTPException):
        with contextlib.closing(http.client.HTTPConnection(address(GATEWAY, node), timeout=timeout)) as connection:
            connection.request("POST", path, json.dumps(body))
            response = connection.getresponse()
            if response.status == 200:
                return json.load(response)
    return {}


def start_store(node):
    """Starts a node without cluster.sh, whose checks would take longer than the rest of a round on a busy machine."""
    data, client, peer = WORK / f"store/{node}", address(GATEWAY, node), address(PEER, node)
    if STORE == "etcd":
        command = [os.environ["ETCD"], "--name", f"n{node}", "--data-dir", data,
                   "--listen-client-urls", f"http://{client}", "--advertise-client-urls", f"http://{client}",
                   "--listen-peer-urls", f"http://{peer}", "--initial-advertise-peer-urls", f"http://{peer}",
                   "--initial-cluster", ",".join(f"n{other}=http://{address(PEER, other)}" for other in NODES)]
    else:
        command = [os.environ["QUORATE_BIN"], "serve", "--node-id", str(node), "--data-dir", data,
                   "--listen", address(NATIVE, node), "--peer-listen", peer, "--etcd-listen", client]
    stores[node] = spawn(f"store{node}", command, env={"PATH": os.environ["PATH"]})


def kill_store(node):
    stores[node].kill()
    stores[node].wait()


def form_quorate():
    members = [f"--member={node}={address(PEER, node)},http://{address(NATIVE, node)}" for node in NODES]
    return spawn("init", [os.environ["QUORATE_BIN"], "init", "--endpoint", f"http://{address(NATIVE, 1)}", *members], env={}).wait() == 0


def store_leader():
    """The leader, if all nodes serve linearizable reads and name the same one."""
    if all(ask(node, "/v3/kv/range", {"key": "Z2Fw"}) for node in NODES):
        states = {node: ask(node, "/v3/maintenance/status", {}) for node in NODES}
        if all(states.values()) and len({state.get("leader") for state in states.values()}) == 1:
            return next((node for node, state in states.items() if state["header"]["member_id"] == state.get("leader")), None)
    return None


def write_to_store(node):
    while True:
        sent = now()
        # etcd holds a request for seconds if it was forwarded to a dead leader. A short timeout keeps this out of the gaps.
        if ask(node, "/v3/kv/put", {"key": "Z2Fw"}, timeout=0.5):
            puts.append(Put(sent, now()))
        time.sleep(PAUSE)


# ---- Patroni and PostgreSQL


def start_patroni(node):
    config = WORK / f"patroni{node}.yml"
    config.write_text(json.dumps({
        "scope": "judge",
        "name": f"n{node}",
        "restapi": {"listen": address(PATRONI, node), "connect_address": address(PATRONI, node)},
        "etcd3": {"hosts": [address(GATEWAY, other) for other in NODES]},
        "bootstrap": {
            # Patroni allows no shorter ttl and loop_wait, and with them no longer retry_timeout. Replication is asynchronous:
            # a second primary without a synchronous standby would acknowledge nothing, and so stay hidden.
            "dcs": {"ttl": 20, "loop_wait": 1, "retry_timeout": 9, "postgresql": {"use_pg_rewind": True, "use_slots": False}},
            "initdb": ["no-sync", {"wal-segsize": "1"}],
        },
        "postgresql": {
            "listen": address(POSTGRES, node),
            "connect_address": address(POSTGRES, node),
            "bin_dir": os.environ["PG_BIN"],
            "data_dir": str(WORK / f"postgres/{node}"),
            "pgpass": str(WORK / f"postgres/pgpass{node}"),
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
            "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
            "basebackup": {"checkpoint": "fast"},
            # A killed process loses nothing that it has written, so syncs would only load the disk of the store.
            "parameters": {"fsync": "off", "shared_buffers": "16MB", "unix_socket_directories": "", "dynamic_shared_memory_type": "mmap"},
        },
        "watchdog": {"mode": "off"},
    }))
    user = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.getuid() == 0 else {}
    environment = {"PATH": os.defpath, "HOME": str(WORK / "postgres"), "LC_ALL": "C.UTF-8"}
    patronis[node] = spawn(f"patroni{node}", [WORK / "python/bin/patroni", config], env=environment, **user)


def kill_patroni(node, server_signal=signal.SIGKILL):
    """Kills Patroni, and sends a signal to its PostgreSQL. The server is not a child of Patroni, but it works in its data directory."""
    patroni = patronis.pop(node)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(patroni.pid, signal.SIGKILL)
    patroni.wait()

    def signal_servers():
        wanted = {"name": "postgres", "cwd": str(WORK.resolve() / f"postgres/{node}")}
        servers = [process for process in psutil.process_iter(list(wanted)) if process.info == wanted]
        for process in servers:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.send_signal(server_signal)
        return not servers

    wait_for(f"the end of PostgreSQL {node}", signal_servers)


def patroni_log(node):
    return (WORK / f"patroni{node}.log").read_text(errors="replace")


def connect(node):
    # Without the option, a standby would log each refused write.
    return psycopg.connect(host="127.0.0.1", port=port(POSTGRES, node), user="postgres", dbname="postgres", autocommit=True,
                           connect_timeout=2, sslmode="disable", gssencmode="disable", options="-c log_min_messages=fatal")


def query(node, text):
    """The first column of the result. It is empty after any failure."""
    with contextlib.suppress(psycopg.Error), connect(node) as connection:
        return [row[0] for row in connection.execute(text)]
    return []


def full_primary():
    """The primary, if both standbys stream from it."""
    text = "select count(*) from pg_stat_replication where state = 'streaming' and application_name like 'n_' and not pg_is_in_recovery()"
    return next((node for node in NODES if query(node, text) == [2]), None)


def write_to_postgres(node):
    ids = itertools.count(node, len(NODES))
    while True:
        with contextlib.suppress(psycopg.Error), connect(node) as connection:
            while True:
                row, sent = next(ids), now()
                with contextlib.suppress(psycopg.errors.ReadOnlySqlTransaction):
                    text = "insert into rows values (%s) returning left(pg_walfile_name(pg_current_wal_lsn()), 8)"
                    timeline = int(connection.execute(text, [row]).fetchone()[0], 16)
                    rows.append(Row(row, (node, timeline), sent, now()))
                time.sleep(PAUSE)
        time.sleep(PAUSE)


def wait_for_write(what, writes):
    """Waits for the acknowledgement of a write that is sent from now on."""
    since = now()
    wait_for(what, lambda: writes and writes[-1].sent > since)


# ---- The run


def start():
    for kind, node in itertools.product((NATIVE, GATEWAY, PATRONI, POSTGRES, PEER), NODES):
        # The writers must not reach a server that was there before.
        try:
            socket.create_server(("127.0.0.1", port(kind, node))).close()
        except OSError:
            raise Stuck(f"port {port(kind, node)} is in use; choose another QUORATE_PORT") from None
    for node in NODES:
        start_store(node)
    if STORE == "quorate":
        wait_for("the nodes to form a cluster", form_quorate)
    wait_for("a leader of the store", store_leader)
    (WORK / "postgres").mkdir()
    if os.getuid() == 0:
        shutil.chown(WORK / "postgres", "postgres")
    for node in NODES:
        start_patroni(node)
    with connect(wait_for("a primary with two standbys", full_primary)) as connection:
        connection.execute("create table rows (id bigint primary key)")
    for writer, node in itertools.product((write_to_store, write_to_postgres), NODES):
        threading.Thread(target=writer, args=[node], daemon=True).start()
    wait_for_write("a write to the store", puts)
    wait_for_write("a write to PostgreSQL", rows)


def kill_store_leader():
    leader = wait_for("a leader of the store", store_leader)
    kill_store(leader)
    wait_for_write("a write to the store", puts)

    def renewals():
        return sum(patroni_log(node).count("the leader with the lock") for node in NODES)

    # The victim stays down until Patroni has renewed its lock without it. Otherwise Patroni could miss the whole round.
    before = renewals()
    wait_for("a renewal of Patroni's lock", lambda: renewals() > before)
    start_store(leader)


def kill_primary():
    primary = wait_for("a primary with two standbys", full_primary)
    kill_patroni(primary)
    # An earlier start would let the victim take its own lock again. Now the lease must end, and the standbys race for the lock.
    wait_for_write("a write to a new primary", rows)
    start_patroni(primary)
    wait_for("a primary with two standbys", full_primary)


def split():
    standby = wait_for("a primary with two standbys", full_primary) % len(NODES) + 1
    count = len(rows)
    query(standby, "select pg_promote()")
    wait_for("a write to the promoted standby", lambda: any(row.term[0] == standby for row in rows[count:]))
    since = now()
    wait_for("a later write to the primary", lambda: any(row.term[0] != standby and row.sent > since for row in rows[count:]))


def rounds(name, count, action):
    """Runs a part. Prints the longest gap between two acknowledged writes in a round: the median and the maximum of all rounds."""
    edges = [now()]
    for number in range(1, count + 1):
        action()
        wait_for_write("a write to the store", puts)
        wait_for_write("a write to PostgreSQL", rows)
        edges.append(now())
        if number == count or (edges[-1] - edges[0]) // 10 > (edges[-2] - edges[0]) // 10:
            print(f"{name}: {number} of {count} after {edges[-1] - edges[0]:.0f} s")
    for target, writes in (("the store", puts), ("PostgreSQL", rows)) if count else ():
        times = sorted(write.acknowledged for write in writes)
        gaps = [max(b - a for a, b in zip(times, times[1:]) if begin < b <= end) for begin, end in zip(edges, edges[1:])]
        print(f"  gap in the writes to {target}: median {statistics.median(gaps):.2f} s, longest {max(gaps):.2f} s")


def terms():
    """For each term, the time in which it certainly accepted writes: from its first acknowledgement to its last acknowledged request."""
    spans = {}
    for row in list(rows):
        spans[row.term] = spans.get(row.term, [row.acknowledged])[0], row.sent
    return spans


def verdict(name, faults):
    print(f"  {name:62} {faults:6}   {'FAILED' if faults else 'ok'}")
    return not faults


def run():
    verdicts = []
    try:
        start()
        marks = {node: len(patroni_log(node)) for node in NODES}
        rounds("killed leaders of the store", LEADER_KILLS, kill_store_leader)
        acknowledged = {row.id for row in list(rows)}
        present = query(wait_for("a primary with two standbys", full_primary), "select id from rows")
        verdicts += [
            verdict("demotions in Patroni's logs", sum(patroni_log(node)[marks[node]:].count("Demoting self") for node in NODES)),
            verdict("changes of the primary or of its timeline", len(terms()) - 1),
            verdict(f"missing rows, of {len(acknowledged)} acknowledged", len(acknowledged - set(present))),
        ]
        rounds("killed primaries", PRIMARY_KILLS, kill_primary)
        if SPLIT:
            split()
    except Stuck as reason:
        print(f"FAILED: {reason}")
        verdicts.append(False)
    overlaps = [(a, b) for (a, x), (b, y) in itertools.combinations(terms().items(), 2) if x[0] < y[1] and y[0] < x[1]]
    for a, b in overlaps:
        print(f"  server {a[0]} on timeline {a[1]} and server {b[0]} on timeline {b[1]} accepted writes at the same time")
    return verdict(f"pairs of primaries at the same time, of {len(terms())} primaries", len(overlaps)) and all(verdicts)


signal.signal(signal.SIGTERM, lambda *_: sys.exit(130))
try:
    sys.exit(0 if run() else 1)
finally:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    for member in list(patronis):
        # After SIGQUIT the server ends at once, and still frees its shared memory.
        kill_patroni(member, signal.SIGQUIT)
    for member in stores:
        kill_store(member)
