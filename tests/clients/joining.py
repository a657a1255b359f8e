"""The rules for joined calls and for connections. check.py runs them for Rust, Python and TypeScript."""

import json
import os
import random
import signal
import socket
import subprocess
import threading
from collections import Counter
from concurrent.futures import wait
from contextlib import suppress

from support import CLUSTER, FULL, NODE, NUMBERS, WORK, Driver, Remote, any_request, forward, hang, lose_answer, problem
from testbed import PATIENCE, Cluster, spare_port, wait_for, with_elections

BURST = 30


def of_joined(request):
    return request.path == "/v1/requests"


def ids_in(request):
    body = json.loads(request.body)
    return [own["body"]["id"] for own in body["requests"]] if of_joined(request) else [body["id"]]


def outcome(call):
    failure = call.exception(PATIENCE)
    return failure.error if failure else "created" if call.result()["created"] else "exists"


class Balancer:
    """One address that passes each TCP connection on. After `cut`, the open ones carry nothing more, as if their machine had died."""

    def __init__(self, target, host="127.0.0.1", port=None):
        self.listener = socket.create_server((host, port or spare_port()), backlog=256)
        self.url, self.target = f"http://{host}:{self.listener.getsockname()[1]}", ("127.0.0.1", int(target.rpartition(":")[2]))
        self.sockets, self.dead, self.swallowed = [], set(), set()
        #: If set, a dead connection ends when it is used, as it does at a firewall that has forgotten it.
        self.resets = False
        self.open = threading.Event()
        self.open.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def cut(self):
        self.dead = set(self.sockets)

    def accept(self):
        while True:
            try:
                near = self.listener.accept()[0]
            except OSError:
                return
            try:
                far = socket.create_connection(self.target)
            except OSError:
                near.close()
                continue
            self.sockets += near, far
            for pair in (near, far), (far, near):
                threading.Thread(target=self.carry, args=pair, daemon=True).start()

    def carry(self, source, sink):
        with suppress(OSError):
            while data := source.recv(65536):
                self.open.wait()
                if source in self.dead:
                    self.swallowed.add(source)
                    if self.resets:
                        source.shutdown(socket.SHUT_RDWR)
                else:
                    sink.sendall(data)
        if source not in self.dead:
            with suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)

    def stop(self):
        self.open.set()
        for own in self.listener, *self.sockets:
            with suppress(OSError):
                own.shutdown(socket.SHUT_RDWR)
            own.close()


class Connections:
    def balancer(self, *arguments):
        balancer = Balancer(*arguments)
        self.addCleanup(balancer.stop)
        return balancer

    def test_one_dead_connection_is_the_last_one_that_costs_an_attempt(self):
        for resets in False, True:
            with self.subTest(resets=resets):
                balancer = self.balancer(CLUSTER.urls[0])
                client, balancer.resets = self.connect(balancer), resets
                balancer.open.clear()
                reads = [client.begin("get", "missing") for _ in range(6)]
                wait_for("six connections", lambda balancer=balancer: len(balancer.sockets) >= 12)
                balancer.open.set()
                self.assertEqual([read.result(PATIENCE) for read in reads], [None] * 6)
                balancer.cut()
                client.put(self.name, "v")
                self.assertEqual(len(balancer.swallowed), 1)

    def test_each_address_of_a_name_gets_its_chance(self):
        hosts = WORK / f"{self.name}.hosts"
        hosts.write_text("127.0.0.2 localhost\n127.0.0.3 localhost\n")
        # Only the driver sees this file.
        own_hosts = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
        if subprocess.run([*own_hosts, "true"], capture_output=True, check=False).returncode:
            self.skipTest("this machine allows no mount namespace")
        driver = Driver([*own_hosts, *self.command])
        self.addCleanup(driver.stop)
        # The resolver decides which address comes first.
        for dead, alive in ("127.0.0.2", "127.0.0.3"), ("127.0.0.3", "127.0.0.2"):
            with self.subTest(dead):
                port = spare_port()
                self.balancer(CLUSTER.urls[0], alive, port)
                # A listener whose queue is full drops new connections without an answer, as a dead machine does.
                self.enterContext(socket.create_server((dead, port), backlog=0))
                self.enterContext(socket.create_connection((dead, port)))
                Remote(driver).connect(f"http://localhost:{port}", timeout=PATIENCE // 2).put(self.name, "v")


class Joining:
    def bursts(self, client, is_enough):
        """Sends bursts of transfers until enough has happened, because a slow machine can spread a burst out. Returns their outcomes."""
        outcomes = {}

        def burst():
            ids = [f"{self.tid}{next(NUMBERS)}" for _ in range(BURST)]
            calls = {id: client.begin("transfer", id, self.bank, self.wallet, "1.00") for id in ids}
            outcomes.update({id: outcome(call) for id, call in calls.items()})
            return is_enough()

        wait_for("joined calls", burst)
        return outcomes

    def test_a_lone_call_is_not_joined(self):
        proxy = self.proxy(forward)
        self.pay_each(self.connect(proxy), 5)
        self.assertEqual([request for request in proxy.picked if of_joined(request)], [])

    def test_each_joined_call_has_its_own_result(self):
        proxy = self.proxy(forward, picks=of_joined)
        client, posted = self.connect(proxy), []
        cases = [("created", "t", self.bank, self.wallet, "1.00"), ("Refused", "t", self.wallet, self.bank, "9999.00")]
        cases += [("Refused", "no id ", self.bank, self.wallet, "1.00"), ("Refused", "t", self.bank, self.bank, "1.00")]

        def burst():
            calls = [(wanted, id := f"{name}{next(NUMBERS)}", client.begin("transfer", id, *rest)) for wanted, name, *rest in cases * 8]
            self.assertEqual([outcome(call) for _, _, call in calls], [wanted for wanted, _, _ in calls])
            posted.extend(id for wanted, id, _ in calls if wanted == "created")
            return any(len(ids_in(request)) >= len(cases) for request in proxy.picked)

        wait_for("joined calls", burst)
        self.assertEqual(self.balance(), f"{100 + len(posted)}.00")

    def test_calls_go_alone_where_joining_is_refused(self):
        for refusal in problem(404, "not_found"), (403, {}, b""), (413, {}, b""):
            with self.subTest(refusal):
                proxy = self.proxy(refusal, picks=of_joined)
                client = self.connect(proxy)
                outcomes = self.bursts(client, lambda proxy=proxy: proxy.picked)
                refused = len(proxy.picked)
                outcomes |= self.bursts(client, lambda: True)
                self.assertLessEqual(set(outcomes.values()), {"created", "exists"})
                self.assertEqual(len(proxy.picked), refused)

    def test_the_failure_of_a_joined_request_is_that_of_each_call_in_it(self):
        def too_few(request):
            status, _, body = forward(request)
            return status, NODE, json.dumps({"responses": json.loads(body)["responses"][1:]}).encode()

        def each(status, headers, body):
            own = {"status": status, "headers": {name: value for name, value in headers.items() if name not in NODE}, "body": json.loads(body)}
            return lambda request: (200, NODE, json.dumps({"responses": [own] * len(ids_in(request))}).encode())

        frozen = problem(422, "account_frozen")
        for first, then, wanted in [
            (lose_answer, forward, "exists"), (too_few, forward, "exists"), ((502, {}, b""), forward, "created"),
            (lose_answer, FULL, "Unknown"), (lose_answer, frozen, "Unknown"), ((200, {}, b'{"responses": []}'), FULL, "Unknown"),
            (each(*problem(504, "commit_timeout", "unknown")), frozen, "Unknown"), (each(*problem(503, "no_leader")), frozen, "Refused"),
            (FULL, forward, "Unavailable"), (each(*FULL), forward, "Unavailable"), (problem(410, "history_changed"), forward, "Refused"),
        ]:
            with self.subTest(first=first, then=then):
                joined = set()

                def step(request, first=first, then=then, joined=joined):
                    chosen = first if of_joined(request) else then if joined.intersection(ids_in(request)) else forward
                    joined.update(ids_in(request) if of_joined(request) else ())
                    return chosen(request) if callable(chosen) else chosen

                outcomes = self.bursts(self.connect(self.proxy(step)), lambda joined=joined: joined)
                self.assertEqual({outcomes[id] for id in joined}, {wanted})

    def test_a_stuck_request_does_not_hold_up_later_calls(self):
        is_answered = threading.Event()

        def step(request):
            if self.tid in ids_in(request):
                is_answered.wait(PATIENCE)
            return forward(request)

        proxy = self.proxy(step)
        client = self.connect(proxy)
        stuck = client.begin("transfer", self.tid, self.bank, self.wallet, "1.00")
        wait_for("the first request", lambda: proxy.picked)
        self.assertLessEqual(set(self.bursts(client, lambda: True).values()), {"created", "exists"})
        self.assertFalse(stuck.done())
        is_answered.set()
        stuck.result(PATIENCE)

    def test_the_timeout_ends_each_joined_call_and_only_a_sent_one_is_unknown(self):
        proxy = self.proxy(hang)
        client = self.connect(proxy, timeout=2)
        outcomes = self.bursts(client, lambda: any(map(of_joined, proxy.picked)))
        self.assertLessEqual(set(outcomes.values()), {"Unknown", "Unavailable"})
        unknown = {id for id, end in outcomes.items() if end == "Unknown"}
        wait_for("exactly the unknown calls", lambda: {id for request in proxy.picked for id in ids_in(request)} == unknown)

    def test_each_outcome_of_a_joined_call_is_true_under_kills_pauses_and_cut_links(self):
        cluster, chance = self.enterContext(Cluster(3, env=with_elections())), random.Random(1)
        self.open_books(cluster)
        balancers, calls = [self.balancer(url) for url in cluster.urls], {}
        # Short timeouts make the outcomes `Unavailable` and `Unknown` frequent.
        clients = [self.connect(*balancers, timeout=timeout) for timeout in (0.5, 3)]

        def burst():
            begun = {}
            for _ in range(2 * BURST):
                # The wallet is often empty, so refusals are frequent too.
                id, (amount, *accounts) = f"{self.tid}{next(NUMBERS)}", chance.choice([(1, self.bank, self.wallet), (-9, self.wallet, self.bank)])
                begun[id] = amount, chance.choice(clients).begin("transfer", id, *accounts, f"{abs(amount)}.00")
            calls.update(begun)
            return [call for _, call in begun.values()]

        for fault in ["kill", "pause", "cut"] * (int(os.environ["KILLS"]) // 2):
            wait_for("a calm cluster", lambda: "created" in list(map(outcome, burst())))
            leader, running = cluster.leader(), burst()
            wait(running, PATIENCE, "FIRST_COMPLETED")
            if fault == "cut":
                for balancer in balancers:
                    balancer.cut()
            else:
                cluster.signal(leader, signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
            wait(running + burst(), PATIENCE)
            if fault == "kill":
                cluster.do("restart", leader)
            cluster.signal(leader, signal.SIGCONT)

        outcomes = {id: outcome(call) for id, (_, call) in calls.items()}
        for id in [id for id, end in outcomes.items() if end == "Unknown"]:
            accounts = (self.bank, self.wallet)[:: 1 if calls[id][0] > 0 else -1]
            outcomes[id] = outcome(self.q.begin("transfer", id, *accounts, f"{abs(calls[id][0])}.00"))
        posted = [id for id, end in outcomes.items() if end in ("created", "exists")]
        self.assertLessEqual(set(outcomes.values()), {"created", "exists", "Refused", "Unavailable"}, Counter(outcomes.values()))
        self.assertCountEqual([row["id"] for row in cluster.rows(f"/v1/transfers?ledger={self.name}")], [self.name, *posted])
        balance = cluster.ask("GET", f"/v1/accounts/{self.wallet}")["balance"]["display"]
        self.assertEqual(balance, f"{100 + sum(calls[id][0] for id in posted)}.00")


class Greetings:
    """The command line has these rules too."""

    def test_a_request_names_its_program_and_rules_out_compression(self):
        proxy = self.proxy(forward, picks=any_request)
        self.connect(proxy).put(self.name, "v")
        for request in proxy.picked:
            self.assertRegex(request.headers["user-agent"], "^quorate-")
            self.assertEqual(request.headers["accept-encoding"], "identity")

    def test_a_switch_of_the_protocol_ends_the_attempt(self):
        def switch(request):
            request.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
            return hang(request)

        self.assertIsNone(self.connect(self.proxy(switch, forward, picks=any_request)).get(self.name))
