"""The rules of all clients, as docs/reference/clients.md lists them. check.py runs them for Rust, Python, TypeScript and the command line."""

import itertools
import os
import re
import signal
import socket
import threading
from concurrent.futures import wait
from functools import partial

from support import BUSY, CLUSTER, FULL, NODE, WORK, any_request, forward, hang, lose_answer, problem, trickle
from testbed import BINARY, IS_RELEASE, PATIENCE, run, send, wait_for

STREAM = {**NODE, "content-type": "text/event-stream"}
CALLS_MAX = 64


def of_watch(request):
    return "kv-watch" in request.path


def of_report(request):
    return "trial-balance" in request.path


def granted(request):
    """Returns the seconds that the client gives the node."""
    return int(request.headers["quorate-timeout"].removesuffix("ms")) / 1000


def forward_to(node, request):
    answer = send(CLUSTER.url(node), request.command, request.path, request.body, dict(request.headers))
    request.was_forwarded = answer[1]["quorate-node"] != answer[1]["quorate-served-by"]
    return answer


def send_bytes(answer, request):
    request.wfile.write(answer)


def writes(*proxies):
    """Returns the writes that these proxies have got, in their order."""
    return sorted((request for proxy in proxies for request in proxy.picked if request.command != "GET"), key=lambda request: request.time)


class Outcomes:
    def test_a_dead_node_is_passed_over(self):
        self.assertTrue(self.pay(self.connect(self.dead(), CLUSTER.urls[1]))["created"])

    def test_a_lost_answer_is_asked_for_again(self):
        self.assertFalse(self.pay(self.connect(self.proxy(lose_answer, forward)))["created"])
        self.assertEqual(self.balance(), "99.00")
        self.connect(self.proxy(lose_answer, forward)).put(self.name, "v", if_absent=True)
        self.connect(self.proxy(lose_answer, forward)).delete(self.name)

    def test_an_unknown_write_is_settled_with_its_key(self):
        with self.fails("Unknown") as caught:
            self.connect(self.proxy(lose_answer, FULL)).put(self.name, "v", if_absent=True)
        self.q.put(self.name, "v", if_absent=True, idempotency_key=caught.exception.idempotency_key)

    def test_each_series_of_answers_has_its_outcome(self):
        invalid, unproven, proven = problem(400, "invalid_value"), problem(403, "forbidden"), problem(422, "exceeds_credits", index="5", final=True)
        for error, *script in [
            ("Unavailable", BUSY, FULL), ("Unavailable", problem(421, "not_leader"), FULL), ("Unavailable", (404, {}, b""), FULL),
            ("Refused", invalid), ("Unauthorized", BUSY, unproven), ("Refused", None, proven), ("Refused", (413, {}, b"")),
            ("Unauthorized", problem(401, "unauthenticated")), ("Unauthorized", (407, {}, b"")), ("Unknown", (307, {"location": "/"}, b""), FULL),
            ("Unknown", None, FULL), ("Unknown", None, unproven), ("Unknown", problem(504, "timeout", "unknown"), FULL),
            ("Unknown", (502, {}, b""), FULL), ("Unknown", (408, {}, b""), FULL), ("Unknown", None, (413, {}, b""), FULL),
            ("Unknown", (200, {}, b'{"ok": true}'), FULL),
        ]:
            with self.subTest(script), self.fails(error):
                self.connect(self.proxy(*script)).delete(self.name)
        with self.fails("Unknown"):
            self.connect(self.proxy(hang), timeout=1).delete(self.name)

    def test_reads_and_unsent_writes_are_never_unknown(self):
        with self.fails("Unavailable"):
            self.connect(self.dead(), self.dead(), timeout=0.3).put(self.name, "v")
        with self.fails("Unavailable"):
            self.connect(self.proxy(None, picks=any_request), timeout=0.3).get(self.name)

    def test_a_silent_node_is_passed_over_and_then_avoided(self):
        silent = self.proxy(hang, picks=any_request)
        self.pay_each(self.connect(silent, CLUSTER.urls[CLUSTER.leader() - 1]), 3)
        self.assertEqual(len(silent.picked), 1)

    def test_pauses_grow_and_follow_the_wish_of_a_node(self):
        busy = self.proxy(BUSY, picks=any_request)
        with self.fails("Unavailable", "no_leader"):
            self.connect(busy, timeout=2).get(self.name)
        self.assertIn(len(busy.picked), range(2, 20))
        full = self.proxy(problem(429, "overloaded", retryable=True, headers={"retry-after": "1"}), forward)
        self.connect(full).put(self.name, "v")
        self.assertGreaterEqual(full.picked[1].time - full.picked[0].time, 1)

    def test_the_timeout_ends_an_answer_that_arrives_slowly(self):
        for start in (b"long-header: ", b"\r\n"):
            # The answer has no end, so only the timeout can end the call.
            client = self.connect(self.proxy(trickle(start, itertools.cycle(b"x"), 0.02), picks=any_request), timeout=1)
            with self.subTest(start), self.fails("Unknown"):
                client.put(self.name, "v")

    def test_a_connection_that_the_server_has_closed_is_not_used(self):
        closed = threading.Event()

        def answer_and_close(request):
            _, _, body = problem(404, "key_not_found")
            request.wfile.write(b"HTTP/1.1 404 X\r\nquorate-served-by: 1\r\ncontent-length: %d\r\n\r\n%b" % (len(body), body))
            answered.wait(PATIENCE)
            request.connection.shutdown(socket.SHUT_RDWR)
            closed.set()

        answered, client = threading.Event(), self.connect(self.proxy(answer_and_close, FULL, picks=any_request))
        client.get("k")
        answered.set()
        closed.wait(PATIENCE)
        # The client has just used the connection, and its event loop must come round.
        for _ in range(50):
            client.session()
        with self.fails("Unavailable"):
            client.delete("k")

    def test_every_framing_of_an_answer_is_read_and_a_cut_one_is_not(self):
        _, _, body = problem(422, "exceeds_credits", index="5", final=True)
        head = b"HTTP/1.1 422 X\r\nQuorate-Served-By: 1\r\nConnection: close\r\n"
        chunked = head + b"Transfer-Encoding: chunked\r\n\r\n5\r\n%b\r\n%x\r\n%b\r\n" % (body[:5], len(body) - 5, body[5:])
        for error, answer in [
            ("Refused", b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + chunked + b"0\r\n\r\n"), ("Unknown", chunked),
            ("Unknown", head + b"Content-Length: 999\r\n\r\n" + body), ("Unknown", b"SSH-2.0\r\n"),
        ]:
            with self.subTest(answer), self.fails(error):
                self.connect(self.proxy(partial(send_bytes, answer), FULL)).delete("k")

    def test_an_answer_that_keeps_arriving_at_the_only_endpoint_outlasts_its_attempt(self):
        status, _, body = problem(404, "key_not_found")
        slow = self.proxy(trickle(b"\r\n", body, 2.5 / len(body), status), picks=any_request)
        self.assertIsNone(self.connect(slow).get(self.name))
        self.assertEqual(len(slow.picked), 1)

    def test_a_node_gets_more_time_after_it_has_used_up_an_attempt(self):
        def exhaust(request):
            request.server.ended.wait(granted(request))
            return BUSY

        proxy = self.proxy(exhaust, forward)
        self.connect(proxy).put(self.name, "v")
        self.assertGreater(granted(proxy.picked[1]), 1.5 * granted(proxy.picked[0]))

    def test_all_attempts_of_a_write_have_one_key_and_two_writes_have_two(self):
        proxy = self.proxy(BUSY, None, forward)
        client = self.connect(proxy)
        for value in "12":
            client.put(self.name, value)
        keys = [request.headers["idempotency-key"] for request in proxy.picked]
        self.assertEqual(keys[:3], keys[:1] * 3)
        self.assertNotIn(keys[-1], (keys[0], None))

    def test_a_write_is_sent_once_without_the_key_of_the_client_if_the_cluster_is_full_of_keys(self):
        full = problem(429, "idempotency_keys_full", retryable=True)
        for script, options, error, have_keys in [
            ((full, None), {}, "Unknown", [True, False]),
            # The proxy may have sent the write twice.
            ((full, (412, {}, b"")), {}, "Unknown", [True, False]),
            ((None, full, FULL), {}, "Unknown", [True] * 3),
            ((full, FULL), {"idempotency_key": "own"}, "Unavailable", [True] * 2),
        ]:
            with self.subTest(script):
                proxy = self.proxy(*script)
                with self.fails(error):
                    self.connect(proxy).put(self.name, "v", **options)
                self.assertEqual(["idempotency-key" in request.headers for request in proxy.picked], have_keys)


class Reports:
    def test_a_slow_report_is_asked_for_once_and_gets_the_whole_timeout(self):
        def work(request):
            # This is longer than the first attempt of any other request.
            request.server.ended.wait(3)
            return forward(request)

        for count in (1, 2):
            with self.subTest(endpoints=count):
                proxies = [self.proxy(work, picks=of_report) for _ in range(count)]
                self.assertTrue(self.connect(*proxies, timeout=100).trial_balance(self.name)["balanced"])
                [request] = (request for proxy in proxies for request in proxy.picked)
                self.assertGreater(granted(request), 80)

    def test_a_node_that_fails_during_a_report_is_left(self):
        def step(failure, probes, request):
            if of_report(request) and not failed:
                failed.append(request.server)
                return hang(request)
            if request.server not in failed:
                return forward(request)
            # The node passes its first probe, so a single one is not enough.
            return failure(request) if next(probes) else forward(request)

        for name, failure in {"frozen": hang, "not ready": lambda _: (503, NODE, b"")}.items():
            with self.subTest(name):
                failed, script = [], partial(step, failure, itertools.count())
                proxies = [self.proxy(script, picks=any_request) for _ in "12"]
                # The first node never answers, and the timeout is too long to wait for.
                self.assertTrue(self.connect(*proxies, timeout=10 * PATIENCE).trial_balance(self.name)["balanced"])
                self.assertEqual([sum(map(of_report, proxy.picked)) for proxy in proxies], [1, 1])

    def test_a_report_that_has_used_up_the_time_of_the_node_is_not_begun_again(self):
        proxy = self.proxy(problem(504, "read_timeout", retryable=True), forward, picks=of_report)
        with self.fails("Unavailable", "read_timeout"):
            self.connect(proxy).trial_balance(self.name)

    def test_the_timeout_ends_a_report_at_a_node_that_stays_ready(self):
        with self.fails("Unavailable"):
            self.connect(*(self.proxy(hang, picks=of_report) for _ in "12"), timeout=1.5).trial_balance(self.name)

    def test_the_read_of_one_key_is_repeated_even_if_the_endpoint_stays_ready(self):
        """A load balancer can send the read to a frozen node, and a probe to another one."""
        proxy = self.proxy(hang, forward, picks=lambda request: "/v1/kv/" in request.path)
        self.assertIsNone(self.connect(proxy, timeout=10 * PATIENCE).get(self.name))


class Leaders:
    """Nodes advertise their own URLs, so a client can tell those behind proxies only by their ids."""

    def roles(self):
        leader = CLUSTER.leader()
        return leader, *(node for node in (1, 2, 3) if node != leader)

    def before(self, node):
        return self.proxy(partial(forward_to, node), picks=any_request)

    def test_the_client_finds_the_leader_and_follows_it(self):
        leader, first, second = self.roles()
        numbers = itertools.count()

        def step(node, request):
            if next(numbers) == 10:
                run(BINARY, "--endpoint", CLUSTER.url(leader), "--timeout", f"{PATIENCE}s", "leader", "transfer", "--to", second)
            return forward_to(node, request)

        proxies = [self.proxy(partial(step, node)) for node in (first, second, leader)]
        self.pay_each(self.connect(*proxies), 20)
        forwarded = [request.was_forwarded for request in writes(*proxies) if hasattr(request, "was_forwarded")]
        self.assertLessEqual(max(sum(forwarded[:10]), sum(forwarded[10:])), 2, forwarded)

    def test_the_client_goes_straight_to_a_listed_url_of_the_leader(self):
        leader, *followers = self.roles()
        proxies = list(map(self.before, followers))
        self.pay_each(self.connect(*proxies, CLUSTER.url(leader)), 5)
        self.assertLessEqual(sum(getattr(request, "was_forwarded", False) for proxy in proxies for request in proxy.picked), 1)

    def test_the_search_ends_if_the_leader_is_not_listed(self):
        _, *followers = self.roles()
        for count in (1, 2):
            with self.subTest(count):
                proxies = list(map(self.before, followers[:count]))
                self.pay_each(self.connect(*proxies), 8)
                sent = writes(*proxies)
                self.assertGreaterEqual(len(sent), 8)
                self.assertEqual(len({request.server for request in sent[-5:]}), 1)

    def test_the_search_ends_at_load_balancers(self):
        nodes = itertools.cycle(self.roles())
        proxies = [self.proxy(lambda request: forward_to(next(nodes), request)) for _ in "12"]
        self.pay_each(self.connect(*proxies), 10)
        self.assertEqual(len({request.server for request in writes(*proxies)[-5:]}), 1)

    def test_a_leader_that_only_the_followers_reach_costs_one_attempt(self):
        _, follower, _ = self.roles()
        silent = self.proxy(hang, picks=any_request)

        def name_silent(request):
            status, headers, body = forward_to(follower, request)
            # The client has time to forget the failure.
            request.server.ended.wait(0.3 if silent.picked else 0)
            return status, {**headers, "quorate-leader-url": silent.url}, body

        self.pay_each(self.connect(self.proxy(name_silent, picks=any_request), silent), 6)
        # Rust tests an endpoint with a cheap read, which it repeats sooner.
        self.assertIn(len(silent.picked), (1, 2))
        self.assertLessEqual(len(writes(silent)), 1)

    def test_reads_at_level_follower_stay_at_the_first_endpoint(self):
        leader, follower, _ = self.roles()
        near, far = self.before(follower), self.before(leader)
        client = self.connect(near, far, consistency="follower")
        for value in "12":
            self.assertEqual(client.put(self.name, value), client.get(self.name)["tag"])
        self.assertEqual([request.path for request in far.picked if request.command == "GET" and "/kv/" in request.path], [])


class Tokens:
    def tokens(self, *reactions):
        """Sends a transfer for each reaction, which gets the token file and can return an answer. Returns the tokens that were sent."""
        file = WORK / f"{self.name}.token"
        file.write_text("\ufeffquorate_old\n")

        def pass_on(request):
            request.token = request.headers["authorization"].removeprefix("Bearer quorate_")
            del request.headers["authorization"]
            return (request.command != "GET" and next(pending, lambda _: None)(file)) or forward(request)

        pending, proxy = iter(reactions), self.proxy(pass_on, picks=any_request)
        self.pay_each(self.connect(proxy, token_file=str(file)), len(reactions))
        # A busy machine makes the client repeat a request.
        return [token for token, _ in itertools.groupby(request.token for request in writes(proxy))]

    def test_a_changed_token_file_is_read_again_and_a_missing_one_keeps_the_token(self):
        def write(text, file):
            file.write_text(text)

        reactions = partial(write, ""), os.remove, partial(write, "quorate_newer\n"), lambda _: None
        self.assertEqual(self.tokens(*reactions), ["old", "newer"])

    def test_a_refused_token_is_read_again_even_if_its_file_seems_unchanged(self):
        def rotate(file):
            before = file.stat()
            file.write_text("\ufeffquorate_new\n")
            os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
            return problem(401, "unauthenticated")

        self.assertEqual(self.tokens(rotate), ["old", "new"])

    def test_a_token_that_stays_refused_is_sent_once(self):
        file, proxy = WORK / f"{self.name}.token", self.proxy(problem(401, "unauthenticated"))
        file.write_text("quorate_old")
        with self.fails("Unauthorized", "unauthenticated"):
            self.connect(proxy, token_file=str(file)).put(self.name, "v")
        self.assertEqual(len(proxy.picked), 1)


class Sessions:
    def test_requests_carry_the_newest_session(self):
        first, newest, older, restored = "v1.0000000a.1.9", "v1.0000000a.1.10", "v1.0000000a.1.8", "v1.0000000b.2.3"
        script = [problem(404, "key_not_found", headers={"quorate-session": token}) for token in (newest, older, restored)]
        proxy = self.proxy(*script, script[0], picks=any_request)
        client = self.connect(proxy, session=first, consistency="follower")
        for _ in range(4):
            client.get("k")
        self.assertEqual([request.headers["quorate-session"] for request in proxy.picked], [first, newest, newest, restored])
        self.assertEqual((client.session(), proxy.picked[0].path), (restored, "/v1/kv/k?consistency=follower"))

    def test_only_a_refusal_by_another_cluster_leads_to_a_lower_epoch(self):
        good, behind, other = "v1.0000000b.2.30", "v1.0000000b.1.40", "v1.0000000a.1.40"
        script = [problem(404, "key_not_found", headers={"quorate-session": token}) for token in (behind, other)]
        refusal = problem(410, "history_changed", headers={"quorate-session": other})
        client = self.connect(self.proxy(*script, refusal, picks=any_request), session=good)
        for _ in script:
            client.get("k")
            self.assertEqual(client.session(), good)
        with self.fails("Refused", "history_changed"):
            client.get("k")
        self.assertEqual(client.session(), other)

    def test_a_read_at_a_node_that_lags_does_not_go_back(self):
        behind = 3 if CLUSTER.leader() == 2 else 2

        def lagging(request):
            return send(CLUSTER.urls[behind - 1], "GET", request.path, None, dict(request.headers), lambda: CLUSTER.signal(behind, signal.SIGCONT))

        client = self.connect(self.proxy(lagging, picks=lambda request: request.command == "GET"), consistency="follower")
        CLUSTER.signal(behind, signal.SIGSTOP)
        self.addCleanup(CLUSTER.signal, behind, signal.SIGCONT)
        for value in "123":
            tag = client.put(self.name, value)
        self.assertEqual((client.get(self.name) or {}).get("tag"), tag)


class Watches:
    def test_a_watch_resumes_after_its_last_whole_event(self):
        def event(id):
            return f'id: {id}\nevent: delete\ndata: {{"key":"k"}}\n\n'.encode()

        def idle(request):
            request.write(200, STREAM, event("6.0"))
            # A stream may be silent for longer than an attempt may take.
            request.server.ended.wait(2.5)
            request.wfile.write(event("6.1"))

        first = self.proxy((200, STREAM, event("5.0") + event("6.0")[:20]), problem(410, "history_compacted"), picks=of_watch)
        second = self.proxy(idle, picks=of_watch)
        watch = self.connect(first, second).watch("k")
        self.assertEqual([watch.next()["id"] for _ in range(3)], ["5.0", "6.0", "6.1"])
        with self.fails("Refused", "history_compacted"):
            watch.next()
        self.assertEqual([re.search("since=([^&]*)", request.path)[1] for request in (second.picked[0], first.picked[1])], ["5.0", "6.1"])

    def test_a_watch_reads_every_form_of_server_sent_events(self):
        stream = (
            '\ufeffid: 1.0\nevent: delete\n: ping\ndata: {"key":"a: \u00e9"}\n\n: ping\n\n\nretry: 5\n\ndata: ping\n\n'
            'event:delete\r\nid:2.0\r\ndata:{"key":\r\ndata\r\ndata: "b"}\r\n\r\nid: 3.0\revent: delete\rdata: {"key":"c"}\r\r'
        ).encode()
        for step in ((200, NODE, stream), trickle(b"\r\n", stream, 0.001)):
            watch = self.connect(self.proxy(step, problem(410, "history_compacted"), picks=any_request)).watch("")
            changes = [watch.next() for _ in range(3)]
            self.assertEqual([(change["id"], change["key"]) for change in changes], [("1.0", "a: \u00e9"), ("2.0", "b"), ("3.0", "c")])
            watch.stop()


class Rules(Outcomes, Reports, Leaders, Tokens, Sessions, Watches):
    """The rules for a client that makes one call at a time."""


class Bursts:
    """The further rules for a library."""

    def test_a_burst_waits_in_order_and_holds_up_no_watch_and_no_lease(self):
        permits, key = threading.Semaphore(0), f"/v1/kv/{self.name}-"

        def hold(request):
            permits.acquire()
            return problem(404, "key_not_found")

        def calls():
            return list(dict.fromkeys(request.path.removeprefix(key).partition("?")[0] for request in proxy.picked if key in request.path))

        def step(request):
            if of_watch(request):
                request.write(200, STREAM, b'id: 1.0\nevent: delete\ndata: {"key":"k"}\n\n')
                return hang(request)
            return hold(request) if key in request.path else forward(request)

        self.addCleanup(permits.release, 10_000)
        proxy, lease = self.proxy(step, picks=any_request), CLUSTER.ask("POST", "/v1/leases", {"ttl": "1h"})["id"]
        client, watches, waiting = self.connect(proxy), [], []

        def begin(group, count):
            waiting.extend(client.begin("get", f"{self.name}-{group}{number}") for number in range(count))

        def watch():
            watches.append(client.watch("k"))
            self.addCleanup(watches[-1].stop)
            watches[-1].next()

        for _ in range(CALLS_MAX):
            watch()
        begin("first", CALLS_MAX)
        wait_for("the first calls", lambda: len(calls()) >= CALLS_MAX)
        for group in ("early", "late"):
            begin(group, 8)
            client.renew_lease(lease)
            watch()
        self.assertEqual(len(calls()), CALLS_MAX)
        # A permit can go to an attempt that the client has given up, so one may not be enough.
        wait_for("a further call", lambda: calls()[CALLS_MAX:] or permits.release())
        self.assertRegex(calls()[CALLS_MAX], "^early")
        permits.release(10_000)
        self.assertEqual([call.result(PATIENCE) for call in waiting], [None] * (CALLS_MAX + 16))

    def test_a_call_that_was_never_sent_is_unavailable(self):
        proxy = self.proxy(hang)
        client = self.connect(proxy, timeout=4)
        calls = {f"/v1/kv/k{number}": client.begin("delete", f"k{number}") for number in range(CALLS_MAX + 40)}
        wait(calls.values(), PATIENCE)
        unknown = {path for path, call in calls.items() if call.exception(0).error == "Unknown"}
        self.assertEqual({call.exception().error for call in calls.values()}, {"Unknown", "Unavailable"})
        wait_for("exactly the unknown calls", lambda: {request.path for request in proxy.picked} == unknown)

    def test_each_transfer_of_a_burst_is_posted_once(self):
        count, client = 5000 if IS_RELEASE else 300, self.connect(*CLUSTER.urls)
        calls = [client.begin("transfer", f"{self.tid}{number}", self.bank, self.wallet, "1.00") for number in range(count)]
        for call in calls:
            call.result(PATIENCE)
        self.assertEqual(self.balance(), f"{100 + count}.00")
