"""Long calls, many calls and silent calls of gRPC against real nodes. tests/clients/grpc.sh sets the environment."""

import asyncio
import collections
import http.client
import json
import os
import queue
import signal
import socket
import subprocess
import threading
import time
import unittest
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import grpc
from grpc import StatusCode

CLUSTER = Path(__file__).parents[2] / "scripts/cluster.sh"
DIR = Path(os.environ["QUORATE_DIR"])
PORT = int(os.environ["QUORATE_PORT"])
ETCD_PORT = PORT + 10
PATIENCE = 30
OPTIONS = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)]
HAS_LEADER = [("hasleader", "true")]
RANGE, PUT, DELETE, TXN = (f"/etcdserverpb.KV/{name}" for name in ("Range", "Put", "DeleteRange", "Txn"))
GRANT, RENEW, LEASES = (f"/etcdserverpb.Lease/Lease{name}" for name in ("Grant", "KeepAlive", "Leases"))
WATCH, LOGIN = "/etcdserverpb.Watch/Watch", "/etcdserverpb.Auth/Authenticate"
LOCK, CAMPAIGN, OBSERVE = "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe"
# Numbers of fields in the answers of a watch, of a range and of a renewal.
CANCELED, REASON, EVENTS = 4, 6, 11
KEYS = 2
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


def request(port, method, target, body=None, headers=()):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
        connection.request(method, target, body and json.dumps(body), {"content-type": "application/json", **dict(headers)})
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())


def cluster(*arguments, flags=""):
    environment = {**os.environ, "QUORATE_FLAGS": flags, "QUORATE_ETCD_PORT": str(ETCD_PORT)}
    subprocess.run([CLUSTER, *map(str, arguments)], env=environment, check=True, stdout=subprocess.DEVNULL)


@contextmanager
def paused(node):
    pid = int((DIR / f"node{node}.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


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

    @classmethod
    def setUpClass(cls):
        cls.addClassCleanup(cluster, "wipe")
        needs_tokens = "--require-tokens" in cls.FLAGS
        cluster("up", cls.SIZE, flags="" if needs_tokens else cls.FLAGS)
        deadline = time.monotonic() + PATIENCE
        while request(ETCD_PORT + 1, "GET", "/health")[0] != 200:
            assert time.monotonic() < deadline, "the cluster does not serve clients of etcd"
            time.sleep(0.1)
        if needs_tokens:
            cls.admin = []
            cls.admin = cls.token("root")
            cluster("restart", 1, flags=cls.FLAGS)

    @classmethod
    def token(cls, name):
        _, token = request(PORT + 1, "POST", "/v1/tokens", {"name": name, "scopes": ["admin"]}, cls.admin)
        return [("authorization", f"Bearer {token['secret']}")]

    async def asyncSetUp(self):
        # The debug mode records a stack for each of the thousands of calls.
        asyncio.get_running_loop().set_debug(False)
        # grpcio reports the end of closed calls to the loop, and offers no way to wait for that.
        self.addAsyncCleanup(asyncio.sleep, 0.2)

    def connect(self, node=1, options=()):
        channel = grpc.aio.insecure_channel(f"127.0.0.1:{ETCD_PORT + node}", [*OPTIONS, *options])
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
        with paused(1):
            await asyncio.gather(*(ask(channel, RANGE, message(b"a"), timeout=0.5) for _ in range(200)), return_exceptions=True)
        await ask(channel, PUT, message(b"pause"))
        self.assertTrue(parse(await watch.read())[EVENTS])

    async def test_a_pause_with_a_burst_of_renewals_gets_all_answers_in_order(self):
        channel = self.connect()
        for lease in (101, 102):
            await ask(channel, GRANT, message(lease * 10, lease))
        call, asked = begin(channel, RENEW), [101, 102, 102, 103] * 1000
        await exchange(call, message(101))
        with paused(1):
            for lease in asked:
                await call.write(message(lease))
        await call.done_writing()
        answers = [parse(await call.read()) for _ in asked]
        self.assertEqual([(*answer[ID], sum(answer[TTL])) for answer in answers], [(101, 1010), (102, 1020), (102, 1020), (103, 0)] * 1000)
        await self.assert_ends(call, StatusCode.OK)

    async def test_the_renewals_of_a_call_share_log_entries(self):
        def index():
            return int(request(PORT + 1, "GET", "/v1/cluster")[1]["applied_index"])

        channel, leases = self.connect(), range(1000, 1300)
        await asyncio.gather(*(ask(channel, GRANT, message(600, lease)) for lease in leases))
        call, before = begin(channel, RENEW), index()
        with paused(1):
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


class FullCall(Case):
    async def test_a_call_takes_10000_watches_in_one_burst(self):
        _, refusals = await self.watches(self.connect(), 10_001)
        self.assertEqual(refusals, ["the watches of this call have reached their limit of 10000"])


class Limits(Case):
    FLAGS = "--require-tokens --bodies-bytes-max 1MiB --batch-body-bytes-max 1MiB --page-bytes-max 1MiB --idle-timeout 2s"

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
            status, problem = request(PORT + 1, "GET", target, headers=[*other, ("accept", "text/event-stream")])
            self.assertEqual((problem["code"], problem["limit"]), ("overloaded", 128))
        status, error = request(ETCD_PORT + 1, "POST", "/v3/watch", {"create_request": {"key": "YQ=="}}, other)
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

    async def test_silent_logins_keep_nobody_from_logging_in(self):
        held = []
        for count in (1000, 1000, 100):
            channel = self.connect()
            calls = [begin(channel, LOGIN) for _ in range(count)]
            await asyncio.gather(*(call.initial_metadata() for call in calls))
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
        subprocess.run(
            [os.environ["QUORATE_BIN"], "token", "revoke", "revoked", "--endpoint", f"http://127.0.0.1:{PORT + 1}"],
            env={**os.environ, "QUORATE_TOKEN": self.admin[0][1].removeprefix("Bearer ")},
            check=True,
            capture_output=True,
        )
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
        cluster("kill", 1)
        cluster("restart", 1, flags=self.FLAGS)

    async def test_silent_calls_make_room_in_a_full_listener(self):
        watch = begin(self.connect(), WATCH, self.admin)
        await exchange(watch, create(b"room"))
        silent = [begin(self.connect(), WATCH, self.admin) for _ in range(5)]
        await asyncio.gather(*(call.initial_metadata() for call in silent))
        await eventually(lambda: ask(self.connect(), PUT, message(b"room"), self.admin))
        self.assertTrue(parse(await watch.read())[EVENTS])

    async def test_silent_connections_make_room_in_a_full_listener(self):
        for _ in range(6):
            self.enterContext(socket.create_connection(("127.0.0.1", ETCD_PORT + 1)))
        await eventually(lambda: ask(self.connect(), RANGE, message(b"room"), self.admin))


class LostLeader(Case):
    SIZE = 3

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
        await asyncio.to_thread(cluster, "stop", 3)
        cluster("kill", 2)
        await patient[1].write(message(1))
        for call in strict:
            await self.assert_ends(call, StatusCode.UNAVAILABLE, "etcdserver: no leader")
        for call in stopped + patient:
            code, text = await end_of(call)
            self.assertEqual(code, StatusCode.UNAVAILABLE)
            self.assertNotIn("no leader", text)


class Leases(Case):
    SIZE = 3

    def test_one_call_at_a_follower_keeps_2000_leases_of_10_seconds_for_a_minute(self):
        follower = request(PORT + 1, "GET", "/v1/cluster")[1]["leader"]["id"] % 3 + 1
        channel = self.enterContext(grpc.insecure_channel(f"127.0.0.1:{ETCD_PORT + follower}", OPTIONS))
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
                    for grant in [channel.unary_unary(GRANT).future(message(10, lease), timeout=PATIENCE) for lease in leases]:
                        grant.result()
                    due.update(dict.fromkeys(leases, 0))
                done.wait(60)
            finally:
                done.set()

        threading.Thread(target=grant_and_wait).start()
        for answer in map(parse, channel.stream_stream(RENEW)(renewals(), metadata=HAS_LEADER, timeout=180)):
            lease = unanswered.get_nowait()
            self.assertEqual((answer[ID], answer[TTL]), ([lease], [10]))
            due[lease] = time.monotonic() + 10 / 3
        self.assertTrue(unanswered.empty())
        self.assertEqual(len(parse(channel.unary_unary(LEASES)(b"", timeout=PATIENCE))[2]), 2000)


if __name__ == "__main__":
    unittest.main()
