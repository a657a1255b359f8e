"""Calls of Lock and Campaign that give up, share a lease, and lose nodes. tests/clients/grpc.sh sets the environment."""

import asyncio
import collections
import itertools
import os
import random
import signal
import time
from contextlib import suppress

import grpc
from grpc import StatusCode
from grpc_calls import CAMPAIGN, DELETE, GRANT, KEYS, LEASES, LOCK, PUT, RANGE, Case, ask, eventually, field, message, parse
from testbed import IS_RELEASE, PATIENCE

REVOKE = "/etcdserverpb.Lease/LeaseRevoke"
SERIALIZABLE = field(7, 1)
# Numbers of the fields of a key.
CREATED, VERSION, VALUE, LEASE = 2, 4, 5, 6
NODES = (1, 2, 3)
NAMES = (b"lock-%d" % number for number in itertools.count())


class LockCase(Case):
    SIZE = 3

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.name, self.living = next(NAMES), list(NODES)
        self.channels = {node: self.connect(node) for node in NODES}

    async def insist(self, method, data):
        async with asyncio.timeout(PATIENCE):
            while True:
                try:
                    return await ask(self.channels[self.living[0]], method, data)
                except grpc.RpcError as error:
                    if error.code() != StatusCode.UNAVAILABLE:
                        raise
                await asyncio.sleep(0.1)

    async def grant(self):
        return (await self.insist(GRANT, message(3600)))[2][0]

    async def revoke_lease(self, lease):
        # A repeated request finds no lease.
        with suppress(grpc.RpcError):
            await self.insist(REVOKE, message(lease))

    async def hold(self):
        await self.insist(LOCK, message(self.name, lease := await self.grant()))
        return lease

    def call(self, node, lease, value=b"", method=CAMPAIGN, timeout=PATIENCE):
        return self.channels[node].unary_unary(method)(message(self.name, lease, value), timeout=timeout)

    async def queue(self, column=LEASE):
        rows = map(parse, (await self.insist(RANGE, message(self.name + b"/", self.name + b"0")))[KEYS])
        return [row[column][0] for row in sorted(rows, key=lambda row: row[CREATED])]

    async def wait_for_queue(self, wanted, column=LEASE):
        async def is_reached():
            return await self.queue(column) == wanted

        try:
            await eventually(is_reached)
        except TimeoutError:
            self.fail(f"the queue is {await self.queue(column)}, and not {wanted}")


class SharedLeases(LockCase):
    async def two_waiters(self, value=b"earlier"):
        holder, lease, calls = await self.hold(), await self.grant(), []
        for node, text in ((1, value), (2, b"later")):
            calls.append(self.call(node, lease, text))
            await self.wait_for_queue([1, len(calls)], VERSION)
        return holder, *calls

    async def test_a_later_call_goes_on_when_an_earlier_one_leaves(self):
        holder, earlier, later = await self.two_waiters()
        earlier.cancel()
        await self.insist(PUT, message(b"elsewhere"))
        place = (await self.queue(CREATED))[1:]
        await self.revoke_lease(holder)
        await later
        self.assertEqual(await self.queue(CREATED), place)

    async def test_an_earlier_call_goes_on_when_a_later_one_leaves(self):
        holder, earlier, later = await self.two_waiters()
        later.cancel()
        await self.wait_for_queue([holder])
        await self.revoke_lease(holder)
        await earlier
        self.assertEqual(await self.queue(VALUE), [b"earlier"])

    async def test_an_earlier_call_with_a_long_value_must_be_repeated(self):
        holder, earlier, later = await self.two_waiters(bytes(513))
        later.cancel()
        await self.wait_for_queue([holder])
        await self.revoke_lease(holder)
        self.assertEqual((await earlier.code(), await self.queue()), (StatusCode.UNAVAILABLE, []))

    async def test_a_late_clean_up_spares_the_holder(self):
        leader, holder, lease = self.cluster.leader(), await self.hold(), await self.grant()
        follower = leader % 3 + 1
        self.living.remove(follower)
        earlier = self.call(leader, lease)
        await self.wait_for_queue([1, 1], VERSION)
        later = self.call(follower, lease)
        await self.wait_for_queue([1, 2], VERSION)
        with self.paused(follower):
            later.cancel()
            await self.insist(DELETE, message(b"%b/%x" % (self.name, holder)))
            await earlier
            self.assertEqual(await self.queue(VERSION), [3])
        await ask(self.channels[follower], PUT, message(b"elsewhere"))
        self.assertEqual(await self.queue(), [lease])

    async def test_a_call_that_ends_during_its_first_write_leaves_a_free_lock(self):
        leader, lease = self.cluster.leader(), await self.grant()
        with self.paused(leader % 3 + 1), self.paused((leader + 1) % 3 + 1):
            self.assertEqual(await self.call(leader, lease, timeout=0.3).code(), StatusCode.DEADLINE_EXCEEDED)
            # This follows the cancellation on its connection.
            await ask(self.channels[leader], RANGE, message(b"elsewhere") + SERIALIZABLE)
        await ask(self.channels[leader], PUT, message(b"elsewhere"))
        await self.wait_for_queue([])

    async def test_a_lease_of_the_node_ends_with_its_call(self):
        holder = await self.hold()
        before = (await self.insist(LEASES, b""))[2]
        call = self.call(2, 0)
        await self.wait_for_queue([1, 1], VERSION)
        call.cancel()
        await self.wait_for_queue([holder])
        self.assertEqual((await self.insist(LEASES, b""))[2], before)


class RandomDeadlines(LockCase):
    """Each client makes several calls with one lease. The seed fixes the calls, but not how they interleave."""

    NEEDS_ELECTIONS = True
    CLIENTS = 12

    def plan(self):
        """Returns the delay, the node, the method and the deadline of each call of a client."""
        draw, pace = self.random, self.pace
        calls = range(draw.randint(1, 3))
        return [(pace * draw.random(), draw.choice(NODES), draw.choice((LOCK, CAMPAIGN)), pace * 2 ** draw.uniform(-6, 2)) for _ in calls]

    async def attempt(self, lease, delay, node, method, timeout):
        await asyncio.sleep(delay)
        if node in self.living:
            self.served[node].add(lease)
        code = await self.call(node, lease, b"value", method, timeout).code()
        self.assertIn(code, (StatusCode.OK, StatusCode.DEADLINE_EXCEEDED, StatusCode.CANCELLED, StatusCode.UNAVAILABLE))
        self.ends[code.name] += 1
        if code == StatusCode.OK:
            self.holders.add(lease)
            self.assertEqual(self.holders, {lease}, "two clients hold the lock")

    async def client(self, lease, plan):
        await asyncio.gather(*(self.attempt(lease, *call) for call in plan))
        if lease in self.holders:
            self.assertEqual((await self.queue())[:1], [lease], "the holder has lost its key")

    async def kill(self, node):
        await asyncio.sleep(self.pace * self.random.random())
        if node:
            self.cluster.signal(node, signal.SIGKILL)
            self.living.remove(node)

    async def behind_a_holder(self, leases, victim):
        """No response can cross a deadline here, so only a killed node may leave a key."""
        self.holders.add(holder := await self.hold())
        await asyncio.gather(self.kill(victim), *(self.client(lease, self.plan()) for lease in [holder, *leases]))
        timeouts = itertools.count(0.2, 0.2)

        async def are_repeated():
            timeout = next(timeouts)
            orphans = self.served[victim].intersection(await self.queue()) - {holder}
            await asyncio.gather(*(self.attempt(lease, 0, self.living[0], LOCK, timeout) for lease in orphans))
            return await self.queue() == [holder]

        try:
            await eventually(are_repeated)
        except TimeoutError:
            self.fail(f"{holder} holds the lock, and all others have given up, but the queue is {await self.queue()}")

    async def in_turns(self, leases, victim):
        async def take_turn(lease, plan):
            await self.client(lease, plan)
            # Some clients persist, so that the lock changes hands also on a machine that misses all deadlines.
            while lease in leases[::3] and lease not in self.holders:
                await self.client(lease, [(0.05, self.living[0], LOCK, PATIENCE), *plan[1:]])
            self.holders.discard(lease)
            await self.revoke_lease(lease)

        async with asyncio.timeout(PATIENCE):
            await asyncio.gather(self.kill(victim), *(take_turn(lease, self.plan()) for lease in leases))

    async def test_calls_exclude_each_other_and_leave_no_key(self):
        seed = int(os.environ.get("SEED", 1))
        self.random, self.ends, kills = random.Random(seed), collections.Counter(), 0
        for number in range(40 if IS_RELEASE else 4):
            self.name, self.holders, self.served = next(NAMES), set(), collections.defaultdict(set)
            began = time.monotonic()
            leases = [await self.grant() for _ in range(self.CLIENTS)]
            # Calls must end in each of their steps, on a fast machine and on a slow one.
            self.pace = min(max(time.monotonic() - began, 0.1), 1)
            leader = self.cluster.leader()
            victim = {2: leader, 4: leader % 3 + 1}.get(number % 5)
            await (self.behind_a_holder, self.in_turns)[number % 2](leases, victim)
            if victim:
                await asyncio.to_thread(self.cluster.do, "restart", victim)
                self.channels[victim] = self.connect(victim)
                self.living.append(victim)
                kills += 1
        print(f"seed {seed}, {kills} kills, {self.ends.total()} calls: {dict(self.ends)}")
