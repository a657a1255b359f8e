"""Tests with deleted lock keys, crowds, slow endpoints, rewritten streams and forks. check.py runs them for each client."""

import http.client
import json
from concurrent.futures import as_completed
from contextlib import closing, suppress

from support import CLUSTER, HERE, LONG_TTL, NODE, PYTHON, SHORT_TTL, any_request, forward, hang, problem, run
from testbed import PATIENCE, wait_for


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
        self.connect(self.proxy(hang, picks=any_request), CLUSTER.urls[0]).lock(self.name, ttl=2).leave()

    def test_a_release_wakes_one_of_a_hundred_waiters(self):
        proxy = self.proxy(relay, picks=any_request)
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

    def test_a_lock_watches_from_the_position_of_its_list(self):
        """In a restored cluster, the index of a list is no position."""

        def with_epoch(request):
            if "kv-watch" in request.path:
                return hang(request)
            status, _, body = forward(request)
            page = json.loads(body)
            return status, {**NODE, "quorate-index": page["index"]}, json.dumps(page | {"since": "e2-0000000a-7"}).encode()

        self.q.put(f"{self.name}/ahead", "", ttl=LONG_TTL)
        proxy = self.proxy(with_epoch, picks=lambda request: request.path.startswith(("/v1/kv?", "/v1/kv-watch")))
        self.connect(proxy).begin("lock", self.name, ttl=LONG_TTL)
        watches = wait_for("the watch", lambda: [request.path for request in proxy.picked if "kv-watch" in request.path])
        self.assertIn("since=e2-0000000a-7", watches[0])

    def test_a_watch_does_not_resume_in_another_history(self):
        before_restore = 200, {**NODE, "quorate-session": "v1.0000000a.1.1"}, b'id: 1.0\nevent: delete\ndata: {"key":"k"}\n\n'
        client = self.connect(self.proxy(before_restore, relay, picks=any_request))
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

    def test_a_cancellation_an_interruption_and_a_fork_concern_only_their_own_call(self):
        for scenario, posted in {"cancel": 11, "connect": 0, "fork": 7}.items():
            with self.subTest(scenario):
                self.open_books(CLUSTER)
                run(PYTHON, HERE / "interruptions.py", scenario, CLUSTER.urls[0], self.bank, self.wallet)
                self.assertEqual(self.balance(), f"{100 + posted}.00")
        self.open_books(CLUSTER)
        run(PYTHON, HERE / "interruptions.py", "interrupt", CLUSTER.urls[0], self.bank, self.wallet)
        # The outcome of the interrupted call is unknown.
        self.assertIn(self.balance(), ("105.00", "106.00"))

    def test_a_client_moves_to_the_next_event_loop(self):
        run(PYTHON, HERE / "loops.py", CLUSTER.urls[0], self.name)

    def test_neither_cancelled_calls_nor_those_of_the_parent_keep_their_turns(self):
        def step(request):
            def stuck():
                return sum(other.path == "/v1/kv/stuck" for other in request.server.picked)

            if request.path.startswith("/stuck/"):
                wait_for("the stuck calls", lambda: stuck() >= int(request.path.removeprefix("/stuck/")))
                return 200, {}, b""
            return hang(request) if request.command == "PUT" else problem(404, "key_not_found")

        for scenario in ("cancel", "fork"):
            with self.subTest(scenario):
                run(PYTHON, HERE / "crowds.py", scenario, self.proxy(step, picks=any_request).url)
