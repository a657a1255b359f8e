"""Long calls, many calls and silent calls of gRPC against real nodes. tests/clients/grpc.sh sets the environment."""

import asyncio
import base64
import collections
import http.client
import json
import os
import queue
import signal
import socket
import threading
import time
import unittest
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import grpc
import testbed
from grpc import StatusCode
from testbed import BINARY, IS_RELEASE, PATIENCE, Cluster, local_url, wait_for, with_elections

OPTIONS = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)]
ANY_LENGTH = [("grpc.max_receive_message_length", -1)]
HAS_LEADER = [("hasleader", "true")]
RANGE, PUT, DELETE, TXN = (f"/etcdserverpb.KV/{name}" for name in ("Range", "Put", "DeleteRange", "Txn"))
GRANT, RENEW, LEASES = (f"/etcdserverpb.Lease/Lease{name}" for name in ("Grant", "KeepAlive", "Leases"))
WATCH, LOGIN = "/etcdserverpb.Watch/Watch", "/etcdserverpb.Auth/Authenticate"
LOCK, CAMPAIGN, OBSERVE = "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe"
# Numbers of fields in the answers of a watch, of a range and of a renewal.
WATCH_ID, CANCELED, REASON, FRAGMENT, EVENTS = 2, 4, 6, 7, 11
KEYS, MORE, COUNT = 2, 3, 4
ID, TTL = 2, 3


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def message(*values):
    return b"".join(field(number, value) for number, value in enumerate(values, 1))


def parse(data):
    """Returns the values of each field of a message."""
    fields, at = collections.defaultdict(list), 0

    def number():
        nonlocal at
        at += 1
        byte = data[at - 1]
        return byte if byte < 128 else byte & 127 | number() << 7

    while at < len(data):
        tag, value = number(), number()
        if tag & 7 == 2:
            value, at = data[at : at + value], at + value
        fields[tag >> 3].append(value)
    return fields


def create(key):
    return message(message(key))


def revision(answer):
    return parse(answer[1][0])[3][0]


def previous_values(answer):
    return [value for event in answer[EVENTS] for row in parse(event)[3] for value in parse(row)[5]]


def request(url, method, target, body=None, headers=()):
    status, _, content = testbed.send(url, method, target, body, headers)
    return status, json.loads(content)


def is_stopped(pid):
    with suppress(FileNotFoundError, ProcessLookupError):
        return all("State:\tT" in status.read_text() for status in Path(f"/proc/{pid}/task").glob("*/status"))
    return False


async def ask(channel, method, data, metadata=(), timeout=PATIENCE):
    return parse(await channel.unary_unary(method)(data, metadata=metadata, timeout=timeout))


def begin(channel, method, metadata=()):
    return channel.stream_stream(method)(metadata=metadata, timeout=2 * PATIENCE)


async def exchange(call, data):
    await call.write(data)
    return parse(await call.read())


async def end_of(call):
    with suppress(grpc.RpcError):
        while await call.read() is not grpc.aio.EOF:
            pass
    return await call.code(), await call.details()


async def eventually(condition):
    async with asyncio.timeout(PATIENCE):
        while True:
            with suppress(grpc.RpcError):
                if await condition():
                    return
            await asyncio.sleep(0.1)


class Case(unittest.IsolatedAsyncioTestCase):
    """The tests of a class share a cluster."""

    SIZE = 1
    FLAGS = ""
    NEEDS_ELECTIONS = False

    @classmethod
    def setUpClass(cls):
        needs_tokens = "--require-tokens" in cls.FLAGS
        env = with_elections() if cls.NEEDS_ELECTIONS else None
        cls.cluster = cls.enterClassContext(Cluster(cls.SIZE, "" if needs_tokens else cls.FLAGS, env))
        cls.url, cls.etcd_port = cls.cluster.url(1), cls.cluster.etcd_port(1)
        wait_for("the listener for clients of etcd", lambda: testbed.request(local_url(cls.etcd_port), "GET", "/health"))
        if needs_tokens:
            cls.admin = []
            cls.admin = cls.token("root")
            cls.cluster.flags = cls.FLAGS
            cls.cluster.do("restart", 1)

    @classmethod
    def token(cls, name):
        token = testbed.ask(cls.url, "POST", "/v1/tokens", {"name": name, "scopes": ["admin"]}, cls.admin)
        return [("authorization", f"Bearer {token['secret']}")]

    def revoke(self, name):
        secret = self.admin[0][1].removeprefix("Bearer ")
        testbed.run(BINARY, "token", "revoke", name, "--endpoint", self.url, env=os.environ | {"QUORATE_TOKEN": secret})

    @contextmanager
    def paused(self, node):
        pid = self.cluster.pid(node)
        os.kill(pid, signal.SIGSTOP)
        try:
            # Until one thread gets a processor and takes the signal, the others still answer.
            wait_for(f"the pause of node {node}", lambda: is_stopped(pid))
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    async def asyncSetUp(self):
        # The debug mode records a stack for each of the thousands of calls.
        asyncio.get_running_loop().set_debug(False)
        # grpcio reports the end of closed calls to the loop, and offers no way to wait for that.
        self.addAsyncCleanup(asyncio.sleep, 0.2)

    def connect(self, node=1, options=()):
        channel = grpc.aio.insecure_channel(f"127.0.0.1:{self.cluster.etcd_port(node)}", list(dict([*OPTIONS, *options]).items()))
        self.addAsyncCleanup(channel.close)
        return channel

    async def assert_ends(self, call, code, text=""):
        got = await end_of(call)
        self.assertEqual(got[0], code, got)
        self.assertIn(text, got[1])

    async def watches(self, channel, count, metadata=()):
        """Asks for watches in one burst. Returns the call and the reasons of the refusals."""
        call = channel.stream_stream(WATCH)(iter([create(b"quiet")] * count), metadata=metadata, timeout=10 * PATIENCE)
        return call, [reason.decode() for _ in range(count) for reason in parse(await call.read())[REASON]]


class OneNode(Case):
    async def test_a_call_for_each_watch_blocks_nothing_and_ends_with_its_watch(self):
        channel = self.connect()
        calls = [begin(channel, WATCH) for _ in range(600)]
        await asyncio.gather(*(exchange(call, create(b"each")) for call in calls))
        await ask(channel, PUT, message(b"each"))
        for call in calls:
            self.assertTrue(parse(await call.read())[EVENTS])
        for call in calls[:10]:
            self.assertTrue((await exchange(call, field(2, b"")))[CANCELED])
            await call.done_writing()
            await self.assert_ends(call, StatusCode.OK)

    async def test_a_pause_with_cancelled_calls_cuts_no_connection(self):
        channel = self.connect()
        watch = begin(channel, WATCH)
        await exchange(watch, create(b"pause"))
        with self.paused(1):
            await asyncio.gather(*(ask(channel, RANGE, message(b"a"), timeout=0.5) for _ in range(200)), return_exceptions=True)
        await ask(channel, PUT, message(b"pause"))
        self.assertTrue(parse(await watch.read())[EVENTS])

    async def test_a_pause_with_a_burst_of_renewals_gets_all_answers_in_order(self):
        channel = self.connect()
        for lease in (101, 102):
            await ask(channel, GRANT, message(lease * 10, lease))
        call, asked = begin(channel, RENEW), [101, 102, 102, 103] * 1000
        await exchange(call, message(101))
        with self.paused(1):
            for lease in asked:
                await call.write(message(lease))
        await call.done_writing()
        answers = [parse(await call.read()) for _ in asked]
        self.assertEqual([(*answer[ID], sum(answer[TTL])) for answer in answers], [(101, 1010), (102, 1020), (102, 1020), (103, 0)] * 1000)
        await self.assert_ends(call, StatusCode.OK)

    async def test_the_renewals_of_a_call_share_log_entries(self):
        def index():
            return int(request(self.url, "GET", "/v1/cluster")[1]["applied_index"])

        channel, leases = self.connect(), range(1000, 1300)
        await asyncio.gather(*(ask(channel, GRANT, message(600, lease)) for lease in leases))
        call, before = begin(channel, RENEW), index()
        with self.paused(1):
            for lease in leases:
                await call.write(message(lease))
        self.assertEqual([parse(await call.read())[TTL] for _ in leases], [[600]] * len(leases))
        self.assertLess(index() - before, len(leases) * 2 // 3)

    async def test_a_waiter_whose_key_was_deleted_does_not_become_the_holder(self):
        channel = self.connect()

        async def is_queued():
            return (await ask(channel, RANGE, message(b"job/2")))[KEYS]

        for lease in (1, 2):
            await ask(channel, GRANT, message(600, lease))
        for method in (LOCK, CAMPAIGN):
            await ask(channel, method, message(b"job", 1))
            waiter = channel.unary_stream(method)(message(b"job", 2), timeout=PATIENCE)
            await eventually(is_queued)
            for key in (b"job/2", b"job/1"):
                await ask(channel, DELETE, message(key))
            await self.assert_ends(waiter, StatusCode.UNKNOWN, "session is expired")

    async def test_large_answers_arrive_whole(self):
        channel, values = self.connect(), [bytes([n]) * size for n, size in enumerate((1, 1 << 20, 20_000))]
        for number, value in enumerate(values):
            await ask(channel, PUT, message(b"large/%d" % number, value))
        found = await ask(channel, RANGE, message(b"large/", b"large0"))
        self.assertTrue([parse(row)[5][0] for row in found[KEYS]] == values)
        executed = await ask(channel, TXN, field(2, message(message(b"large/", b"large0"))))
        self.assertTrue(parse(parse(executed[3][0])[1][0])[KEYS] == found[KEYS])

    async def test_a_long_range_shows_one_state_in_both_protocols(self):
        channel, values = self.connect(options=ANY_LENGTH), [bytes([n]) * 200_000 for n in range(100)]
        for number, value in enumerate(values):
            await ask(channel, PUT, message(b"long/%02d" % number, value))
        found = await ask(channel, RANGE, message(b"long/", b"long0", 70))
        self.assertTrue([parse(row)[5][0] for row in found[KEYS]] == values[:70])
        self.assertEqual((found[MORE], found[COUNT]), ([1], [100]))
        with closing(http.client.HTTPConnection("127.0.0.1", self.etcd_port, timeout=PATIENCE)) as connection:
            connection.request("POST", "/v3/kv/range", json.dumps({"key": "bG9uZy8=", "range_end": "bG9uZzA="}))
            unread = connection.getresponse()
            changed = await ask(channel, PUT, message(b"long/99", bytes(200_000)))
            await ask(channel, "/etcdserverpb.KV/Compact", message(revision(changed)))
            self.assertTrue([base64.b64decode(row["value"]) for row in json.load(unread)["kvs"]] == values)

    async def test_the_parts_of_a_streamed_range_add_up_to_the_range(self):
        channel = self.connect(options=ANY_LENGTH)
        for number in range(60):
            await ask(channel, PUT, message(b"parts/%02d" % number, bytes([number]) * 200_000))
        for limit in (2, 50, 0):
            query = message(b"parts/", b"parts0", limit)
            # This connection refuses messages above 4 MiB.
            parts = [parse(part)[1][0] async for part in self.connect().unary_stream(RANGE + "Stream")(query, timeout=PATIENCE)]
            self.assertTrue(parse(b"".join(parts)) == await ask(channel, RANGE, query))
            self.assertEqual([list(parse(part)) for part in parts[:-1]], [[KEYS]] * (len(parts) - 1))

    async def test_a_request_for_progress_needs_no_event_and_no_timer(self):
        channel = self.connect()
        watch = begin(channel, WATCH)
        await exchange(watch, create(b"never written"))
        # With the regular notices alone, the call would reach its deadline.
        for _ in range(160):
            written = await ask(channel, PUT, message(b"elsewhere"))
            self.assertEqual(revision(await exchange(watch, field(3, b""))), revision(written))

    async def test_each_event_has_its_previous_value_in_messages_that_clients_accept(self):
        channel, values = self.connect(), [bytes([n]) * 1_000_000 for n in range(20)]
        for number, value in enumerate(values):
            written = await ask(channel, PUT, message(b"each/%02d" % number, value))
        for number in range(20):
            await ask(channel, DELETE, message(b"each/%02d" % number))
        watch = begin(channel, WATCH)
        await exchange(watch, message(message(b"each/", b"each0", revision(written) + 1) + field(6, 1)))
        self.assertTrue([previous_values(parse(await watch.read())) for _ in values] == [[value] for value in values])

    async def test_the_fragments_of_a_revision_follow_each_other(self):
        channel, values = self.connect(options=ANY_LENGTH), [bytes([n]) * 500_000 for n in range(40)]
        for number, value in enumerate(values):
            await ask(channel, PUT, message(b"parts/%02d" % number, value))
        watch = begin(channel, WATCH)
        for fragment in (1, 1, 0):
            await exchange(watch, message(message(b"parts/", b"parts0") + field(6, 1) + field(8, fragment)))
        await ask(channel, DELETE, message(b"parts/", b"parts0"))
        counts = {}
        for _ in range(3):
            parts = [parse(await watch.read())]
            while parts[-1][FRAGMENT]:
                parts.append(parse(await watch.read()))
            (watch_id,) = {sum(part[WATCH_ID]) for part in parts}
            self.assertTrue([value for part in parts for value in previous_values(part)] == values)
            counts[watch_id] = len(parts)
        self.assertEqual(counts, {0: 20, 1: 20, 2: 2})

    async def test_an_error_leaves_the_call_to_the_policy_of_retries(self):
        def refused():
            lines = testbed.request(self.url, "GET", "/metrics").decode().splitlines()
            return sum(int(line.split()[-1]) for line in lines if "/v3/kv/range" in line and "4xx" in line)

        pauses = {"initialBackoff": "0.01s", "maxBackoff": "0.01s", "backoffMultiplier": 1}
        policy = {"name": [{}], "retryPolicy": {"maxAttempts": 3, "retryableStatusCodes": ["OUT_OF_RANGE"], **pauses}}
        options, before = [("grpc.enable_retries", 1), ("grpc.service_config", json.dumps({"methodConfig": [policy]}))], refused()
        await self.assert_ends(self.connect(options=options).unary_stream(RANGE)(message(b"a", b"", 0, 1 << 40)), StatusCode.OUT_OF_RANGE)
        self.assertEqual(refused() - before, 3)

    async def test_an_unknown_comparison_is_refused(self):
        call = self.connect().unary_stream(TXN)(message(message(9, 0, b"a")))
        await self.assert_ends(call, StatusCode.INVALID_ARGUMENT, "the field result")


class ThreeNodes(Case):
    SIZE = 3

    async def test_each_node_takes_the_longest_value_and_refuses_a_longer_one_as_etcd_does(self):
        for node in (1, 2, 3):
            channel, value = self.connect(node), bytes([node]) * (3 << 19)
            await ask(channel, TXN, message(message(2, 0, b"longest", 100), field(2, message(b"longest", value))))
            replaced = await ask(channel, PUT, message(b"longest", value, 0, 1))
            self.assertTrue(parse(replaced[2][0])[5] == [value])
            refused = channel.unary_stream(PUT)(message(b"longest", value + b"x"))
            self.assertEqual(await end_of(refused), (StatusCode.INVALID_ARGUMENT, "etcdserver: request is too large"))
            refused = channel.unary_stream(PUT)(message(b"leased", b"", 77))
            self.assertEqual(await end_of(refused), (StatusCode.NOT_FOUND, "etcdserver: requested lease not found"))


class ShortTimeout(Case):
    SIZE = 3
    FLAGS = "--timeout-default 300ms"

    async def test_a_call_with_a_deadline_outlasts_the_timeout_of_the_node(self):
        channel = self.connect()
        await ask(channel, RANGE, message(b"a"))
        with self.paused(2), self.paused(3):
            patient = asyncio.ensure_future(ask(channel, RANGE, message(b"a")))
            for _ in range(2):
                await self.assert_ends(channel.unary_stream(RANGE)(message(b"a")), StatusCode.UNAVAILABLE)
        self.assertEqual(revision(await patient), 1)


class FullCall(Case):
    async def test_a_call_takes_10000_watches_in_one_burst(self):
        _, refusals = await self.watches(self.connect(), 10_001)
        self.assertEqual(refusals, ["the watches of this call have reached their limit of 10000"])


class Limits(Case):
    FLAGS = "--require-tokens --bodies-bytes-max 1MiB --batch-body-bytes-max 1MiB --page-bytes-max 1MiB --idle-timeout 8s"

    async def test_calls_are_limited_for_a_connection_a_token_and_the_node(self):
        one, other, held = self.token("calls-1"), self.token("calls-2"), []
        for token, room, limit in ((one, 64, "connection"), (one, 32, "token"), (other, 32, "node")):
            channel = self.connect()
            for _ in range(room):
                held.append(begin(channel, WATCH, token))
                await held[-1].initial_metadata()
            refused = channel.unary_stream(RANGE)(message(b"a"), metadata=token, timeout=PATIENCE)
            await self.assert_ends(refused, StatusCode.UNAVAILABLE, f"calls of this {limit} have reached their limit of {len(held)}")
        self.assertFalse(any(call.done() for call in held))
        held[0].cancel()
        await eventually(lambda: ask(channel, RANGE, message(b"a"), one))

    async def test_watches_are_limited_in_all_protocols(self):
        one, other, held = self.token("watches-1"), self.token("watches-2"), []
        for token, room, limit, count in ((one, 64, "connection", 64), (one, 32, "token", 96), (other, 32, "node", 128)):
            call, refusals = await self.watches(self.connect(), room + 1, token)
            held.append(call)
            text = f"watches of this {limit} have reached their limit of {count}"
            self.assertEqual([text in refusal for refusal in refusals], [True])
        for target in ("/v1/kv-watch", "/v1/feed"):
            status, problem = request(self.url, "GET", target, headers=[*other, ("accept", "text/event-stream")])
            self.assertEqual((problem["code"], problem["limit"]), ("overloaded", 128))
        status, error = request(local_url(self.etcd_port), "POST", "/v3/watch", {"create_request": {"key": "YQ=="}}, other)
        self.assertEqual((status, text in error["error"]), (429, True))
        channel = self.connect()
        await ask(channel, PUT, message(b"quiet"), other)
        self.assertTrue(parse(await held[0].read())[EVENTS])
        held[0].cancel()

        async def has_room():
            return not (await self.watches(channel, 1, one))[1]

        await eventually(has_room)

    async def test_unread_answers_are_bounded_and_given_up(self):
        channel, stalled = self.connect(), self.connect(options=[("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 1024)])
        await ask(channel, PUT, message(b"unread", bytes(30_000)), self.admin)
        watch, calls = begin(stalled, WATCH, self.admin), []
        await exchange(watch, create(b"keeps the connection in use"))
        for _ in range(30):
            calls.append(stalled.unary_stream(RANGE)(message(b"unread"), metadata=self.admin))
            await calls[-1].initial_metadata()
            await ask(channel, RANGE, message(b"unread"), self.admin)
        self.assertEqual(await watch.code(), StatusCode.UNAVAILABLE)
        ends = [await end_of(call) for call in calls]
        self.assertTrue(any("bodies_bytes_max" in text for _, text in ends), ends)


class Logins(Case):
    FLAGS = "--require-tokens"

    async def test_a_watch_gets_no_event_after_its_token_was_revoked(self):
        channel = self.connect()
        watch = begin(channel, WATCH, self.token("watcher"))
        await exchange(watch, create(b"secret"))
        self.revoke("watcher")
        await ask(channel, PUT, message(b"secret"), self.admin)
        with self.assertRaises(grpc.RpcError):
            await watch.read()

    async def test_silent_logins_keep_nobody_from_logging_in(self):
        held = []
        for count in (1000, 1000, 100):
            channel = self.connect()
            calls = [begin(channel, LOGIN) for _ in range(count)]
            # A unary call gets no headers before its result. This one follows the others on their connection.
            await ask(channel, PUT, message(b"after the logins"), self.admin)
            held += calls
            if count == 1000:
                await self.assert_ends(begin(channel, LOGIN), StatusCode.UNAVAILABLE, "connection have reached their limit of 1000")
        await ask(self.connect(), LOGIN, message(b"root", self.admin[0][1].removeprefix("Bearer ").encode()))
        first = await next(asyncio.as_completed([asyncio.ensure_future(call.details()) for call in held]))
        self.assertIn("node have reached their limit of 2048", first)


class Silence(Case):
    FLAGS = "--require-tokens --body-timeout 1s --body-grace 1s"

    async def test_calls_need_a_token_and_a_message(self):
        channel = self.connect()
        revoked = begin(channel, RENEW, self.token("revoked"))
        await exchange(revoked, message(1))
        self.revoke("revoked")
        for method in (WATCH, RENEW, RANGE, LOCK, OBSERVE):
            await self.assert_ends(begin(channel, method), StatusCode.INVALID_ARGUMENT, "user name is empty")
            await self.assert_ends(begin(channel, method, [("token", "wrong")]), StatusCode.UNAUTHENTICATED)
        for call in [begin(channel, method, self.admin) for method in (RANGE, LOCK, OBSERVE, LOGIN, "/grpc.health.v1.Health/Check")]:
            await self.assert_ends(call, StatusCode.UNAVAILABLE, "body_timeout")
        await self.assert_ends(channel.unary_stream(LOGIN)(message(bytes(5000))), StatusCode.INVALID_ARGUMENT, "too large")
        await self.assert_ends(revoked, StatusCode.UNAVAILABLE)


class FullListener(Case):
    FLAGS = "--require-tokens --connections-max 6 --connections-per-address-max 6"

    def tearDown(self):
        # A connection of this test could otherwise end during the next one, and make room there.
        self.cluster.do("kill", 1)
        self.cluster.do("restart", 1)

    async def test_silent_calls_make_room_in_a_full_listener(self):
        watch = begin(self.connect(), WATCH, self.admin)
        await exchange(watch, create(b"room"))
        silent = [begin(self.connect(), WATCH, self.admin) for _ in range(5)]
        await asyncio.gather(*(call.initial_metadata() for call in silent))
        await eventually(lambda: ask(self.connect(), PUT, message(b"room"), self.admin))
        self.assertTrue(parse(await watch.read())[EVENTS])

    async def test_silent_connections_make_room_in_a_full_listener(self):
        for _ in range(6):
            self.enterContext(socket.create_connection(("127.0.0.1", self.etcd_port)))
        await eventually(lambda: ask(self.connect(), RANGE, message(b"room"), self.admin))


class LostLeader(Case):
    SIZE = 3
    # A renewal without a leader ends at the deadline of the node.
    FLAGS = "--timeout-default 10s"
    NEEDS_ELECTIONS = True

    async def test_only_a_stream_that_asks_for_a_leader_hears_that_there_is_none(self):
        async def streams(node, metadata):
            channel = self.connect(node)
            watch, renewals = begin(channel, WATCH, metadata), begin(channel, RENEW, metadata)
            await exchange(watch, create(b"a"))
            await exchange(renewals, message(1))
            observer = channel.unary_stream(OBSERVE)(message(b"vote"), metadata=metadata, timeout=2 * PATIENCE)
            await observer.initial_metadata()
            return [watch, renewals, observer]

        stopped, strict, patient = await streams(3, HAS_LEADER), await streams(1, HAS_LEADER), await streams(1, ())
        await asyncio.to_thread(self.cluster.do, "stop", 3)
        self.cluster.do("kill", 2)
        await patient[1].write(message(1))
        for call in strict:
            await self.assert_ends(call, StatusCode.UNAVAILABLE, "etcdserver: no leader")
        for call in stopped + patient:
            code, text = await end_of(call)
            self.assertEqual(code, StatusCode.UNAVAILABLE)
            self.assertNotIn("no leader", text)
        status = await ask(self.connect(), "/etcdserverpb.Maintenance/Status", b"")
        self.assertEqual(status[8], [b"etcdserver: no leader"])


class Leases(Case):
    SIZE = 3
    # In the short form, no lease can end, however slow the machine is.
    LEASE_SECONDS, PAUSE, DURATION = (10, 10 / 3, 60) if IS_RELEASE else (3600, 1, 3)

    def test_one_call_at_a_follower_keeps_2000_leases(self):
        follower = self.cluster.leader() % 3 + 1
        channel = self.enterContext(grpc.insecure_channel(f"127.0.0.1:{self.cluster.etcd_port(follower)}", OPTIONS))
        renewed = set()
        due, unanswered, done = {}, queue.SimpleQueue(), threading.Event()
        self.addCleanup(done.set)

        def renewals():
            """The schedule of Go's client: a lease is due a third of its time after an answer, and is then sent twice a second."""
            while not done.wait(0.5):
                now = time.monotonic()
                for lease in [lease for lease, at in due.copy().items() if at <= now]:
                    unanswered.put(lease)
                    yield message(lease)

        def grant_and_wait():
            try:
                for first in range(1, 2001, 100):
                    leases = range(first, first + 100)
                    for grant in [channel.unary_unary(GRANT).future(message(self.LEASE_SECONDS, lease), timeout=PATIENCE) for lease in leases]:
                        grant.result()
                    due.update(dict.fromkeys(leases, 0))
                wait_for("a renewal of each lease", lambda: len(renewed) == 2000 or done.is_set())
                done.wait(self.DURATION)
            finally:
                done.set()

        threading.Thread(target=grant_and_wait).start()
        for answer in map(parse, channel.stream_stream(RENEW)(renewals(), metadata=HAS_LEADER, timeout=5 * PATIENCE)):
            lease = unanswered.get_nowait()
            self.assertEqual((answer[ID], answer[TTL]), ([lease], [self.LEASE_SECONDS]))
            renewed.add(lease)
            due[lease] = time.monotonic() + self.PAUSE
        self.assertEqual((len(renewed), unanswered.qsize()), (2000, 0))
        self.assertEqual(len(parse(channel.unary_unary(LEASES)(b"", timeout=PATIENCE))[2]), 2000)
