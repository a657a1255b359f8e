"""Tests with deleted lock keys, crowds, slow endpoints, rewritten streams and forks. check.py runs them for each client."""

import http.client
import itertools
from concurrent.futures import as_completed
from contextlib import closing, suppress

from support import CLUSTER, HERE, LONG_TTL, PYTHON, SHORT_TTL, forward, hang, problem, run
from testbed import PATIENCE, wait_for

NODE = {"quorate-served-by": "1"}


def every(_):
    return True


def relay(request):
    """Forwards a request whose answer may be a stream."""
    if "kv-watch" not in request.path:
        return forward(request)
    with closing(http.client.HTTPConnection(CLUSTER.urls[0].removeprefix("http://"))) as node, suppress(OSError, http.client.HTTPException):
        node.request("GET", request.path, headers=dict(request.headers))
        answer = node.getresponse()
        request.write(answer.status, NODE, b"")
        while chunk := answer.read1():
            request.removals = getattr(request, "removals", 0) + chunk.count(b"event: delete")
            request.wfile.write(chunk)


def trickle(start, rest, pause):
    """Returns a step that sends `start` at once, and `rest` byte by byte."""

    def step(request):
        with suppress(ConnectionError):
            request.wfile.write(b"HTTP/1.1 200 OK\r\nquorate-served-by: 1\r\nconnection: close\r\n" + start)
            for byte in rest:
                if request.server.ended.wait(pause):
                    return
                request.wfile.write(bytes([byte]))

    return step


class Disturbances:
    def test_a_holder_notices_that_its_key_was_deleted(self):
        lock = self.q.lock(self.name, ttl=SHORT_TTL)
        self.q.delete(self.contenders()[0]["key"])
        # The lease is still renewed, so only the deletion can cause this.
        wait_for("the loss", lock.lost)
        with self.fails("LockLost", "deleted"):
            lock.leave()

    def test_the_release_notices_a_key_that_was_deleted_and_written_again(self):
        lock = self.q.lock(self.name, ttl=LONG_TTL)
        [row] = self.contenders()
        self.q.delete(row["key"])
        CLUSTER.ask("PUT", f"/v1/kv/{row['key']}?lease={row['lease']}", b"")
        with self.fails("LockLost", "deleted"):
            lock.leave()

    def test_a_silent_endpoint_does_not_use_up_a_short_ttl(self):
        self.connect(self.proxy(hang, picks=every), CLUSTER.urls[0]).lock(self.name, ttl=2).leave()

    def test_a_release_wakes_one_of_a_hundred_waiters(self):
        proxy = self.proxy(relay, picks=every)
        client, holder = self.connect(proxy, timeout=PATIENCE), self.q.lock(self.name, ttl=LONG_TTL)

        def count(path):
            return sum(request.path.startswith(path) for request in proxy.picked)

        waiting = [client.begin("lock", self.name, ttl=LONG_TTL) for _ in range(100)]
        wait_for("all waiters", lambda: count("/v1/kv-watch?") >= 100 and len(self.contenders()) == 101)
        lists, revisions = count("/v1/kv?"), []
        holder.leave()
        for turn in as_completed(waiting, 2 * PATIENCE):
            revisions.append(turn.result().revision())
            turn.result().leave()
        self.assertEqual(revisions, sorted(set(revisions)))
        # A busy machine makes the client repeat a few requests.
        self.assertLess(count("/v1/kv?") - lists, 150)
        self.assertIn(sum(getattr(request, "removals", 0) for request in proxy.picked), range(100, 150))

    def test_a_waiter_further_back_notices_that_its_key_was_deleted(self):
        for ahead in "ab":
            self.q.put(f"{self.name}/{ahead}", "", ttl=LONG_TTL)
        proxy = self.proxy(relay, picks=lambda request: "kv-watch" in request.path)
        waiting = self.connect(proxy).begin("lock", self.name, ttl=SHORT_TTL)
        wait_for("the watch", lambda: proxy.picked)
        self.q.delete(self.contenders()[2]["key"])
        with self.fails("LockLost", "was deleted"):
            # An event saves the wait for the next sign of life of the node.
            wait_for("the end of the wait", lambda: self.q.put(f"{self.name}/b", "", ttl=LONG_TTL) and waiting.done())
            waiting.result()

    def test_the_timeout_ends_an_answer_that_arrives_slowly(self):
        for start in (b"long-header: ", b"\r\n"):
            # The answer has no end, so only the timeout can end the call.
            client = self.connect(self.proxy(trickle(start, itertools.cycle(b"x"), 0.02), picks=every), timeout=1)
            with self.subTest(start), self.fails("Unknown"):
                client.put(self.name, "v")

    def test_a_watch_reads_every_form_of_server_sent_events(self):
        stream = (
            '\ufeffid: 1.0\nevent: delete\n: ping\ndata: {"key":"a: \u00e9"}\n\n: ping\n\n\nretry: 5\n\ndata: ping\n\n'
            'event:delete\r\nid:2.0\r\ndata:{"key":\r\ndata\r\ndata: "b"}\r\n\r\nid: 3.0\revent: delete\rdata: {"key":"c"}\r\r'
        ).encode()
        for step in ((200, NODE, stream), trickle(b"\r\n", stream, 0.001)):
            watch = self.connect(self.proxy(step, problem(410, "history_compacted"), picks=every)).watch("")
            changes = [watch.next() for _ in range(3)]
            self.assertEqual([(change["id"], change["key"]) for change in changes], [("1.0", "a: \u00e9"), ("2.0", "b"), ("3.0", "c")])
            watch.stop()

    def test_a_watch_does_not_resume_in_another_history(self):
        before_restore = 200, {**NODE, "quorate-session": "v1.0000000a.1.1"}, b'id: 1.0\nevent: delete\ndata: {"key":"k"}\n\n'
        client = self.connect(self.proxy(before_restore, relay, picks=every))
        watch = client.watch(self.name)
        watch.next()
        with self.fails("Refused", "history_changed"):
            client.get(self.name)
        client.put(self.name, "v")
        with self.fails("Refused", "history_changed"):
            watch.next()


class Forks:
    def test_forked_processes_get_their_own_answers(self):
        run(PYTHON, HERE / "forks.py", "reads", CLUSTER.urls[0], self.name)

    def test_a_forked_process_leaves_the_watch_and_the_lock_to_its_parent(self):
        for scenario in ("watch", "lock"):
            with self.subTest(scenario):
                run(PYTHON, HERE / "forks.py", scenario, CLUSTER.urls[0], self.name)

    def test_a_client_moves_to_the_next_event_loop(self):
        run(PYTHON, HERE / "loops.py", CLUSTER.urls[0], self.name)
