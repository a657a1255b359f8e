"""Tests of the clients. tests/clients/client-check.sh runs them."""

import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import tomllib
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import testbed
from amounts import Amounts
from disturbances import Disturbances, Forks
from holds import Holds, ProxiedHolds
from joining import Connections, Greetings, Joining
from operations import Operations, ProxiedOperations, new
from payments import Payments, ProxiedPayments
from round_trip import RoundTrip  # noqa: F401
from rules import Bursts, Rules
from support import CLUSTER, FULL, HERE, LONG_TTL, NODE, NUMBERS, PYTHON, SHORT_TTL, WORK, Case, Failure
from support import Proxy, any_request, fields, forward, hang, problem, run
from testbed import BINARY, PATIENCE, ROOT, Cluster, send, wait_for, with_elections

PYTHON_TOOLS, NODE_MODULES = Path(os.environ["PYTHON_TOOLS"]), Path(os.environ["NODE_TOOLS"], "node_modules")
EXAMPLE_LINES_MAX = {"checkout.py": 30, "checkout.mts": 30, "marketplace.py": 80, "marketplace.mts": 80}
# Each seller gets 12 payments of 19.99, less a fee of 0.87 each. The fees of the cart are 1.17 for Bob and 2.33 for Eve.
# The refunds of the orders 2 and 7 do not count for January.
MARKETPLACE = "\n".join([
    "Refund of bikes 35.00 to buyers:ann",
    "Refund of bikes.fee 1.16 to sellers:eve",
    "Payout to Bob: 253.48",
    "In debt: sellers:bob -30.00",
    "Refund after the dispute: 19.99 to buyers:ann",
    "Refund after the dispute: 0.87 to sellers:eve",
    "Dispute: chargeback-1 open",
    "Dispute: chargeback-2 won",
    "The last twenty payments of Ann:",
    *(f"paid-{order} 19.99 refunded {'5.00' if order == 7 else '0.00'}" for order in range(24, 4, -1)),
    "Order 7:",
    "hold payment 19.99 to sellers:bob captured",
    "capture payment 19.99 to sellers:bob posted",
    "transfer fee 0.87 to fees posted",
    "refund payment 5.00 to buyers:ann posted",
    "refund fee 0.21 to sellers:bob posted",
    "All sellers: 214.15 USD",
    "Revenue of January: 23.22 USD\n",
])


def setUpModule():
    unittest.enterModuleContext(CLUSTER)


def code_blocks(text, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


class Requests:
    """Tests with healthy nodes."""

    def test_a_repeated_transfer_moves_money_once(self):
        answers = [self.q.transfer(self.tid, self.wallet, self.bank, {"decimal": "0.050"}, code=7, metadata={"a": "b"}) for _ in "12"]
        self.assertEqual(fields(answers, "amount", "created", "code", "metadata"), [("0.05", new, 7, {"a": "b"}) for new in (True, False)])
        self.assertEqual(self.balance(), "99.95")
        self.assertEqual(fields([self.q.account(self.bank)], "balance", "available", "asset"), [("-99.95", "-99.95", "USD")])
        self.assertIsNone(self.q.account(self.bank, at="2100-01-01")["available"])
        self.assertEqual(self.connect(*CLUSTER.urls).get_transfer(self.tid)["amount"], "0.05")
        self.assertIsNone(self.q.get_transfer("none"))

    def test_a_refusal_has_its_code_and_its_reason(self):
        with self.fails("Refused", "only 100.00 USD available") as caught:
            self.pay(self.q, "100.01")
        self.assertEqual(caught.exception.code, "exceeds_credits")
        with self.fails("Refused", "(credit_account_not_found)"):
            self.connect(*CLUSTER.urls).transfer(f"{self.tid}2", self.wallet, "nobody", "1.00")

    def test_amounts_are_exact_in_every_scale(self):
        for scale, amount, minor in [(0, "70", "70"), (8, "0.00000001", "1"), (2, f"{2**128 // 100}.55", str(2**128 - 1))]:
            ledger = f"{self.name}-{scale}"
            self.q.create_ledger(ledger, "X", scale)
            accounts = [self.q.create_account(f"{ledger}:{side}", ledger)["id"] for side in "ab"]
            self.assertEqual(self.connect(*CLUSTER.urls).transfer(ledger, *accounts, {"decimal": amount})["amount"], amount)
            self.assertEqual(CLUSTER.ask("GET", f"/v1/transfers/{ledger}")["amount"], minor)
            self.assertEqual(self.q.account(accounts[0])["available"], f"-{amount}")

    def test_invalid_input_gets_a_clear_error(self):
        for amount in [1.5, 150, "1,50", "-1", "1e2", "", "1\n", "\u0661", {"decimal": "NaN"}, {"decimal": "1E+999999999"}]:
            with self.fails("Invalid", "an amount must be"):
                self.pay(self.q, amount)
        with self.fails("Invalid", "2 decimal places"):
            self.pay(self.q, "1.005")
        with self.fails("Invalid"):
            self.q.refund(self.tid, self.name, "1.00")
        self.assertEqual(self.balance(), "100.00")
        for key, value, options, text in [
            ("", "v", {}, "not empty"), ("k", 5, {}, "a value must"), ("k", "v", {"ttl": 0.5}, "whole number of seconds"),
            ("k", "v", {"idempotency_key": "a\nb"}, "ASCII"), ("k", "v", {"absent": True}, "absent"),
        ]:
            with self.fails("Invalid", text):
                self.q.put(key, value, **options)
        for endpoints in ["", "127.0.0.1:7001", "http://127.0.0.1/v1", "http://127.0.0.1:70001", "http://user:secret@127.0.0.1"]:
            with self.fails("Invalid", "endpoints must be") as caught:
                self.connect(endpoints)
            self.assertNotIn("secret", caught.exception.message)
        for name, value in {"timeout": 0, "consistency": "any", "session": "5", "token": "a b"}.items():
            with self.fails("Invalid", name):
                self.connect(*CLUSTER.urls, **{name: value})

    def test_holds_are_captured_voided_and_refunded(self):
        hold, capture, void, refund = (f"{self.tid}{step}" for step in "hcvr")
        self.assertEqual(self.q.hold(hold, self.wallet, self.bank, "30.00", expires_in=600)["remaining"], "30.00")
        self.assertIn("expires_at", CLUSTER.ask("GET", f"/v1/transfers/{hold}"))
        self.assertEqual(self.q.account(self.wallet)["available"], "70.00")
        steps = self.connect(*CLUSTER.urls).capture(capture, hold, amount="10.00", keep=True)
        steps += self.q.void(void, hold) + self.q.refund(refund, capture, amount="2.5")
        self.assertEqual(fields(steps, "kind", "of", "amount"), [("capture", hold, "10.00"), ("void", hold, "20.00"), ("refund", capture, "2.50")])
        self.assertEqual(self.balance(), "92.50")

    def test_a_transaction_is_posted_whole_or_not_at_all(self):
        def postings(*amounts):
            return [self.posting(amount) for amount in amounts]

        with self.fails("Refused", "exceeds_credits"):
            self.q.transaction(f"{self.tid}x", postings("60.00", "60.00"))
        self.assertEqual(fields(self.q.transaction(self.tid, postings("1.00", "2.00")), "amount", "created"), [("1.00", True), ("2.00", True)])
        self.assertEqual(self.balance(), "97.00")
        self.assertEqual(fields(self.q.refund(f"{self.tid}r", self.tid), "amount"), [("1.00",), ("2.00",)])

    def test_records_name_their_asset_refusal_and_date(self):
        with self.fails("Refused"):
            self.pay(self.q, "100.01")
        refused = self.connect(*CLUSTER.urls).get_transfer(self.tid)
        self.assertEqual(fields([refused], "ledger", "asset", "refusal"), [(self.name, "USD", "exceeds_credits")])
        self.q.transfer(f"{self.tid}2", self.wallet, self.bank, "1.00", metadata={"date": "2026-01-30"})
        self.assertEqual(fields(self.q.statement(self.wallet), "date", "metadata")[-2:], [("2026-01-30", {"date": "2026-01-30"}), (None, {})])

    def test_lists_have_all_pages_and_keep_to_their_period(self):
        ids = [f"{self.tid}{number}" for number in range(1001)]
        batch = [{"id": id, "debit_account": self.wallet, "credit_account": self.bank, "amount": "0.01"} for id in ids]
        CLUSTER.ask("POST", "/v1/transfers/batch", {"transfers": batch})
        time = self.q.get_transfer(ids[0])["created_at"]
        self.assertEqual([row["id"] for row in self.q.transfers(self.wallet, since=time)], ids)
        lines = fields(self.q.statement(self.wallet, until=time), "type", "credit", "balance")
        self.assertEqual(lines, [("opening", None, "0.00"), ("transfer", "100.00", "100.00"), ("closing", None, "100.00")])

    def test_the_feed_shows_transfers_and_resumes_after_an_event(self):
        feed = self.q.feed(ledger=self.name, since="0")
        events = list(itertools.islice(feed, 4))
        self.assertEqual([event["kind"] for event in events], ["ledger", "account", "account", "transfer"])
        self.pay(self.q)
        resumed = self.connect(*CLUSTER.urls).feed(ledger=self.name, since=events[3]["id"])
        for stream in (feed, resumed):
            self.assertEqual(fields([stream.next()["transfer"]], "id", "amount"), [(self.tid, "1.00")])
            stream.stop()

    def test_keys_keep_their_bytes_and_their_conditions(self):
        key = f"{self.name}/../a b+?#%\u00e9"
        tag = self.q.put(key, {"hex": "ff00"}, if_absent=True)
        self.assertEqual(fields([self.q.get(key)], "key", "value", "tag"), [(key, "ff00", tag)])
        listing = self.q.keys(f"{self.name}/../a b+")
        self.assertEqual(fields(listing["entries"], "key"), [(key,)])
        # Some functions that split lines also split at this character.
        newer = self.q.put(key, "\u2028", if_tag=tag)
        for write in (lambda: self.q.put(key, "x", if_absent=True), lambda: self.q.put(key, "x", if_tag=tag), lambda: self.q.delete(key, if_tag=tag)):
            with self.fails("Refused", "precondition_failed"):
                write()
        self.q.delete(key, if_tag=newer)
        self.assertIsNone(self.q.get(key))
        watch = self.q.watch(f"{self.name}/", since=listing["since"])
        self.assertEqual((watch.next()["entry"]["value"], watch.next()["entry"]), ("e280a8", None))
        watch.stop()


class Retries:
    """Tests with nodes and proxies that fail in a chosen way, beyond the rules of all clients."""

    def test_a_success_that_cannot_be_read_is_no_proof(self):
        with self.fails("Unknown"):
            self.connect(self.proxy((200, NODE, b'{"id'), FULL)).delete(self.name)

    def test_a_refusal_of_the_history_without_a_session_ends_the_session(self):
        client = self.connect(self.proxy(problem(410, "history_changed"), picks=any_request), session="v1.0000000a.1.9")
        with self.fails("Refused", "history_changed"):
            client.get("k")
        self.assertIsNone(client.session())

    def test_timeouts_do_not_hide_an_earlier_error(self):
        dead, silent = self.dead(), self.proxy(hang, picks=any_request)
        with self.fails("Unavailable", dead):
            self.connect(dead, silent, silent, silent, silent, timeout=2).get(self.name)

    def test_a_failed_read_after_a_write_does_not_deny_the_write(self):
        proxy = self.proxy(problem(401, "invalid_token"), picks=lambda request: request.command == "GET")
        with self.fails("Unknown", "has accepted"):
            self.connect(proxy).refund(self.tid, self.name)
        self.assertEqual(self.balance(), "0.00")

    def test_decimal_places_are_read_again_in_a_new_history(self):
        def restored(request):
            status, headers, body = forward(request)
            return status, {**headers, "quorate-session": "v1.0000000b.2.3"}, body.replace(b'"100.00"', b'"10.000"')

        client = self.connect(self.proxy(restored, forward, picks=any_request))
        client.account(self.wallet)
        with self.fails("Refused", "history_changed"):
            client.get(self.name)
        self.assertEqual(self.pay(client)["amount"], "1.00")
        self.assertEqual(self.balance(), "99.00")

    def test_no_token_is_sent_in_plain_text(self):
        folder, proxy = WORK / f"{self.name}-certs", self.proxy(forward, picks=any_request)
        run(BINARY, "certs", "--dir", folder, "1=127.0.0.1")
        ca, token, encrypted = str(folder / "ca.pem"), "quorate_secret", self.dead().replace("http:", "https:")
        (folder / "token").write_text(token)
        # A client connects only at its first request, so nothing is sent to this name.
        remote = "http://db.example:7001"
        for endpoints, options in [
            ([proxy], {"ca": ca, "token": token}),
            ([proxy], {"ca": ca, "token_file": str(folder / "token"), "insecure_plain_token": True}),
            ([encrypted, proxy], {"token": token}),
            ([remote], {"token": token}),
        ]:
            with self.fails("Invalid", "in plain text"):
                self.connect(*endpoints, **options)
        with self.fails("Invalid", "in plain text"):
            self.connect(proxy, ca=ca).request("GET", "/v1/whoami", headers={"Authorization": f"Bearer {token}"})
        self.assertEqual(proxy.picked, [])
        self.connect(remote, token=token, insecure_plain_token=True)
        self.connect("http://localhost:1", "http://[::1]:1", token=token)

    def test_the_empty_prefix_is_deleted_only_with_force(self):
        # The condition holds, so the keys of other tests stay.
        with self.fails("Refused", "force"):
            self.q.key_transaction(failure=[new("Operation", op="delete", prefix="")])
        self.assertTrue(self.q.key_transaction(failure=[new("Operation", op="delete", prefix="", force=True)])["succeeded"])

    def test_a_limited_token_pays_through_an_encrypted_connection(self):
        node = self.enterContext(testbed.Node())
        folder, url = node.folder, f"https://127.0.0.1:{node.port}"
        ca, token = str(folder / "ca.pem"), folder / "token"
        run(BINARY, "certs", "--dir", folder, "1=localhost,127.0.0.1")
        run(BINARY, "certs", "--dir", folder, "--user", "admin")
        node.start("--require-tokens", "--tls-cert", folder / "node-1.pem", "--tls-key", folder / "node-1.key", "--tls-ca", ca)
        admin = (BINARY, "--endpoint", url, "--ca", ca, "--cert", folder / "user-admin.pem", "--timeout", f"{PATIENCE}s")
        client = self.connect(url, ca=ca, token=run(*admin, "init", "--member", f"1={node.peer},{url}"))
        client.create_ledger("usd", "USD", 2)
        accounts = [client.create_account(id, "usd")["id"] for id in ("shop:a", "shop:b", "other")]
        client.transfer("out", accounts[0], accounts[2], "2.00")
        token.write_text(run(*admin, "token", "create", "shop", "--scope", "ledger:write:shop:"))
        self.assertEqual(self.connect(url, ca=ca, token_file=str(token)).transfer("t", *accounts[:2], "1.00")["amount"], "1.00")
        self.assertEqual(fields(self.connect(url, ca=ca, token_file=str(token)).transfers(accounts[0]), "amount"), [("2.00",), ("1.00",)])
        with self.fails("Unauthorized", "does not have the scope ledger:write"):
            self.connect(url, ca=ca, token_file=str(token)).transfer("foreign", "other", "bank", "1.00")
        # This token cannot read ledgers.
        client.create_ledger("jpy", "JPY", 0)
        limited = self.connect(url, ca=ca, token_file=str(token))
        yen = [client.create_account(id, "jpy")["id"] for id in ("shop:c", "shop:d")]
        with self.fails("Invalid", '"500.0"'):
            limited.create_account("shop:e", "usd", credit_limit="500")
        other = self.connect(url, ca=ca, token=run(*admin, "token", "create", "tokyo", "--scope", "ledger:write:shop:"))
        self.assertEqual(fields([other.transfer("y", *yen, "12"), *other.refund("z", "y", amount="5")], "amount"), [("12",), ("5",)])
        self.assertEqual(client.get_transfer("t")["author"], "shop")
        self.assertEqual(fields(client.transfers(author="shop"), "id", "author"), [("t", "shop")])
        feed = client.feed(author="shop", since="0")
        self.assertEqual(fields([next(event["transfer"] for event in feed if event["transfer"])], "id", "author"), [("t", "shop")])
        feed.stop()
        self.connect(url, ca=ca, token=run(*admin, "token", "create", "deploy", "--scope", "keys:write")).put("k", "v")
        # The value does not fit into the buffer of a socket.
        client.put("long", "v" * 1_000_000)
        self.assertEqual(client.get("long")["value"], "76" * 1_000_000)
        self.assertEqual(fields(client.key_history("k")["changes"], "author"), [("deploy",)])
        with self.fails("Unauthorized", "token"):
            self.connect(url, ca=ca).get("k")

        def reason():
            with self.fails("Unavailable") as caught:
                self.connect(url, timeout=0.5).put("k", "v")
            return caught.exception.message

        # On a busy machine, every attempt can end before the handshake.
        wait_for("an error that names the certificate", lambda: "certificate" in reason())


class Locks:
    """Tests of leases and locks."""

    def contenders(self):
        return sorted(CLUSTER.rows(f"/v1/kv?prefix={self.name}/"), key=lambda row: int(row["create_revision"]))

    def renewals(self, *script):
        return self.proxy(*script, picks=lambda request: request.path.endswith("/renew"))

    def test_a_key_with_a_ttl_has_a_lease(self):
        self.q.put(f"{self.name}/k", "v", ttl=LONG_TTL)
        self.assertIn("lease", self.contenders()[0])

    def test_a_lock_goes_to_its_contenders_in_their_order(self):
        # No lease ends, so only a release can pass the lock on.
        holder, waiting = self.q.lock(self.name, ttl=LONG_TTL), []
        for count in (2, 3):
            waiting.append(self.q.begin("lock", self.name, ttl=LONG_TTL))
            wait_for("the contenders", lambda: len(self.contenders()) == count)
        rows = self.contenders()
        self.assertEqual([row["key"] for row in rows], [f"{self.name}/{int(row['lease']):x}" for row in rows])
        for row in rows:
            self.assertEqual(holder.revision(), int(row["create_revision"]))
            self.assertFalse(any(future.done() for future in waiting))
            holder.leave()
            holder = waiting and waiting.pop(0).result(PATIENCE)
        self.assertEqual(self.contenders(), [])

    def test_a_lock_is_read_from_the_leader_and_outlives_its_ttl(self):
        reads, renewals = self.proxy(forward, picks=lambda request: request.command == "GET"), self.renewals(None, forward)
        self.connect(reads, consistency="follower").lock(self.name).leave()
        self.assertIn("consistency=leader", reads.picked[0].path)
        lock = self.connect(renewals).lock(self.name, ttl=SHORT_TTL)
        began = time.monotonic()
        wait_for("a late renewal", lambda: any(request.time > began + SHORT_TTL for request in renewals.picked) or lock.lost())
        lock.leave()

    def test_the_ttl_counts_from_the_sending(self):
        def late(request):
            answer = forward(request)
            request.server.ended.wait(request.time + 0.5 - time.monotonic())
            return answer

        proxy = self.renewals(late, hang)
        began, lock = time.monotonic(), self.connect(proxy).lock(self.name, ttl=SHORT_TTL)
        # The only confirmed renewal was sent before it arrived. A question after this time must find the lock lost, however late it comes.
        end = wait_for("a renewal", lambda: proxy.picked)[0].time + SHORT_TTL

        def is_lost():
            is_due, lost = time.monotonic() >= end, lock.lost()
            self.assertTrue(lost or not is_due)
            return lost

        wait_for("the loss", is_lost)
        self.assertGreaterEqual(time.monotonic() - began, SHORT_TTL)
        with self.fails("LockLost"):
            lock.leave()

    def test_a_paused_holder_learns_of_its_loss(self):
        lock = self.q.lock(self.name, ttl=SHORT_TTL)
        self.driver.process.send_signal(signal.SIGSTOP)
        try:
            wait_for("the end of the lease", lambda: not self.contenders())
        finally:
            self.driver.process.send_signal(signal.SIGCONT)
        for step in (lock.check, lock.leave):
            with self.fails("LockLost"):
                step()

    def test_a_revoked_lease_loses_the_lock_before_its_ttl(self):
        lock = self.q.lock(self.name, ttl=LONG_TTL)
        CLUSTER.ask("DELETE", f"/v1/leases/{self.contenders()[0]['lease']}")
        with self.fails("LockLost"):
            lock.leave()
        # The lease itself lives and later renewals would succeed, so only the refusal can cause the loss.
        lock = self.connect(self.renewals(problem(404, "lease_not_found"), forward)).lock(self.name, ttl=SHORT_TTL)
        wait_for("the loss", lock.lost)
        with self.fails("LockLost"):
            lock.leave()

    def test_an_error_in_the_block_releases_the_lock_and_is_passed_on(self):
        with self.fails("Invalid", "the work has failed"):
            self.q.fail_with_lock(self.name)
        self.assertEqual(self.contenders(), [])

    def test_the_command_line_waits_for_the_same_lock(self):
        holder = self.q.lock(self.name, ttl=LONG_TTL)
        other = self.enterContext(subprocess.Popen([BINARY, "--endpoint", CLUSTER.urls[0], "lock", self.name, "--", "true"]))
        self.addCleanup(other.kill)
        wait_for("the contenders", lambda: len(self.contenders()) == 2)
        self.assertIsNone(other.poll())
        holder.leave()
        self.assertEqual(other.wait(PATIENCE), 0)

    def test_a_contender_without_its_key_fails(self):
        # No renewal is due, so only the watch can tell of the deletion.
        holder, waiting = self.q.lock(self.name, ttl=LONG_TTL), self.q.begin("lock", self.name, ttl=LONG_TTL)
        [waiter] = wait_for("the waiter", lambda: self.contenders()[1:])
        CLUSTER.ask("DELETE", f"/v1/kv/{waiter['key']}")
        with self.fails("LockLost", "was deleted"):
            waiting.result(PATIENCE)
        holder.leave()


class Kills:
    """The test with killed leaders. The books of the cluster must contain exactly the transfers that the client reported."""

    def test_transfers_are_posted_once_while_leaders_are_killed(self):
        total, kills, workers = int(os.environ["TRANSFERS"]), int(os.environ["KILLS"]), 8
        cluster = self.enterContext(Cluster(3, env=with_elections()))
        self.open_books(cluster)
        # Short timeouts make the outcomes `Unavailable` and `Unknown` frequent.
        clients = [self.connect(*cluster.urls[at:], *cluster.urls[:at], timeout=0.5, consistency="follower") for at in range(3)]
        posted, counts, permits = [], [Counter() for _ in range(workers)], threading.Semaphore(0)
        ended = threading.Event()

        def settle(count, call, *args):
            """Returns the result of a call, or None if the client says that it changed nothing."""
            is_open = False
            for _ in range(200):
                try:
                    return call(*args)
                except Failure as failure:
                    count[failure.error] += 1
                    if failure.error not in ("Unknown", "Unavailable"):
                        raise
                    is_open |= failure.error == "Unknown"
                    if not is_open:
                        return None
            self.fail(f"{args} stays unknown")

        def work(worker):
            count, account = counts[worker], f"{self.name}:{worker}"

            def transfer(*args):
                """Each failure doubles the timeout for the rest of the round, so that a slow machine makes progress too."""
                nonlocal client, timeout
                try:
                    return client.transfer(*args)
                except Failure as failure:
                    if failure.error in ("Unknown", "Unavailable"):
                        timeout = min(2 * timeout, PATIENCE // 2)
                        # A client that has had no response has no session yet.
                        known = {"session": session} if (session := client.session()) else {}
                        client = self.connect(*cluster.urls, timeout=timeout, consistency="follower", **known)
                    raise

            self.q.create_account(account, self.name)
            ids, seen = (f"{account}.{number}" for number in itertools.count()), 0
            for done in range(1, total // workers + 1):
                permits.acquire()
                client, timeout = clients[worker % 3], 0.5
                while not ended.is_set() and not settle(count, transfer, id := next(ids), self.bank, account, "1.00"):
                    pass
                if ended.is_set():
                    return
                posted.append(id)
                if done % 25 == 0:
                    # With the session of the write, every node must show the write.
                    reader = self.connect(cluster.urls[done % 3], timeout=0.5, consistency="follower", session=client.session())
                    if own := settle(Counter(), reader.account, account):
                        self.assertEqual(own["balance"], f"{done}.00")
                if bank := settle(Counter(), client.account, self.bank):
                    count["reads"] += 1
                    self.assertGreaterEqual(-float(bank["balance"]), max(seen, 100 + done))
                    seen = -float(bank["balance"])
                if done % 10 == 0:
                    try:
                        self.assertIsNone(settle(count, transfer, next(ids), self.wallet, account, "500.00"))
                    except Failure as failure:
                        self.assertEqual(failure.code, "exceeds_credits")

        def reach(goal):
            """Fails only if the transfers stop, so that a slow machine passes too."""
            while (before := len(posted)) < goal:
                wait_for("a transfer", lambda: len(posted) > before or any(job.done() and job.result() for job in running))

        with ThreadPoolExecutor(workers) as pool:
            running, share = [pool.submit(work, worker) for worker in range(workers)], total // kills
            try:
                for kill in range(kills):
                    permits.release(share)
                    reach(share * kill + share // 2)
                    cluster.signal(leader := cluster.leader(), signal.SIGKILL)
                    reach(share * (kill + 1))
                    cluster.do("restart", leader)
            finally:
                ended.set()
                permits.release(total)
        for job in running:
            job.result()
        self.assertCountEqual([row["id"] for row in cluster.rows(f"/v1/transfers?ledger={self.name}")], [self.name, *posted])
        self.assertEqual(len(posted), total)
        print(f"\n{type(self).__name__}: {total} transfers, {kills} leaders killed, {dict(sum(counts, Counter()))}", file=sys.stderr)


class Library(
    Rules, Greetings, Bursts, Connections, Joining, Requests, Operations, ProxiedOperations, Payments, ProxiedPayments, Holds, ProxiedHolds,
    Amounts, Retries, Locks, Disturbances, Kills,
):
    """The tests for Python and TypeScript."""


class Blocking(Library, Forks, Case):
    command = [PYTHON, HERE / "driver.py", "blocking"]

    def test_a_small_decimal_is_accepted_as_str_writes_it(self):
        self.q.create_ledger(self.tid, "BTC", 8)
        self.assertEqual(self.q.transfer(self.tid, *self.open("a", "b", ledger=self.tid), "5.0E-7")["amount"], "0.00000050")

    def test_a_decimal_is_a_number_whose_last_zeros_mean_nothing(self):
        self.assertEqual(self.pay(self.q, {"decimal": "1.500"})["amount"], "1.50")
        with self.fails("Invalid", "decimal point"):
            self.pay(self.q, {"decimal": "1.2E+2"})

    def test_a_time_without_a_zone_is_refused(self):
        with self.fails("Invalid", "time zone"):
            self.q.account(self.wallet, at={"time": "2100-01-01T10:00:00"})


class Async(Library, Case):
    command = [PYTHON, HERE / "driver.py", "async"]


class Node(Library, Case):
    command = ["node", "driver.mjs"]

    def test_a_signal_ends_a_watch(self):
        with self.fails("TimeoutError"):
            self.q.watch(self.name, signal=200).next()

    def test_signals_end_the_wait_for_a_lock_and_tell_of_its_loss(self):
        holder = self.q.lock(self.name, ttl=LONG_TTL)
        with self.fails("TimeoutError"):
            self.q.lock(self.name, signal=200)
        self.assertEqual(len(self.contenders()), 1)
        holder.leave()
        lock = self.connect(self.renewals(hang)).lock(self.name, ttl=SHORT_TTL)
        wait_for("the signal", lock.aborted)
        with self.fails("LockLost"):
            lock.leave()


@unittest.skipUnless(os.environ["CHROMIUM"], "Chromium cannot be installed (Debian: chromium)")
class Browser(Requests, Operations, Payments, Holds, Case):
    command = [PYTHON_TOOLS / "python", HERE / "driver_browser.py", os.environ["CHROMIUM"], CLUSTER.urls[0], WORK]


@unittest.skipUnless(os.environ["RECIPES"], "the driver for Rust is not compiled; set QUORATE_RECIPES")
class Rust(Rules, Greetings, Bursts, Connections, Joining, Case):
    command = [Path(os.environ["RECIPES"]).parent / "client-driver"]


class CommandLine(Rules, Greetings, Case):
    command = [sys.executable, HERE / "driver_command.py", BINARY]

    def pay_each(self, client, count):
        row = {"debit_account": self.wallet, "credit_account": self.bank, "amount": "1.00"}
        client.transfer_each([{"id": f"{self.tid}{next(NUMBERS)}", **row} for _ in range(count)])


class Forwarding(unittest.TestCase):
    def test_a_follower_takes_a_report_from_a_frozen_leader_to_its_successor(self):
        """The follower stays ready, so no client would leave it."""
        cluster = self.enterContext(Cluster(3, env=with_elections()))
        leader = cluster.leader()
        follower = cluster.url(leader % 3 + 1)
        wait_for("the follower", lambda: testbed.ask(follower, "GET", "/v1/ledgers"))
        cluster.signal(leader, signal.SIGSTOP)
        status, headers, body = send(follower, "GET", "/v1/ledgers")
        self.assertEqual(status, 200, body)
        self.assertNotEqual(headers["quorate-served-by"], str(leader))


class Completeness(unittest.TestCase):
    def test_each_client_offers_each_operation_or_lists_it_as_left_out(self):
        python = "import quorate; print(*set(dir(quorate.Client)) & set(dir(quorate.AsyncClient)))"
        typescript = f"import('quorate').then((q) => console.log(...Reflect.ownKeys(Object.getPrototypeOf(q.connect('{CLUSTER.urls[0]}')))))"
        rust = "".join(file.read_text() for file in (ROOT / "src/client").rglob("*.rs"))
        methods = {
            "python": run(PYTHON, "-c", python).split(),
            "typescript": run("node", "-e", typescript).split(),
            "rust": re.findall(r"(?m)^    pub (?:async )?fn (\w+)", "".join(re.findall(r"(?ms)^impl Client \{$.*?^\}$", rust))),
        }
        paths = json.loads((ROOT / "tests/openapi.json").read_text())["paths"]
        tags = {operation["operationId"]: operation["tags"][0] for path in paths.values() for operation in path.values()}
        table = tomllib.loads((HERE / "methods.toml").read_text())
        self.assertCountEqual(tags, [*table["operations"], *table["left_out_by_all"]], "tests/clients/methods.toml must name each operation once")
        for operation, client in itertools.product(tags, methods):
            with self.subTest(operation=operation, client=client):
                method = "left out" if operation in table["left_out_by_all"] else table["operations"][operation][client]
                if method == "left out":
                    self.assertIn(tags[operation], ("node", "cluster", "tokens"), "each client offers all of the ledger and of keys")
                else:
                    self.assertIn(method, methods[client])


class Manual(unittest.TestCase):
    """Runs the recipes of docs/clients.md, the programs of the READMEs and the examples, each language against new nodes."""

    text = (ROOT / "docs/clients.md").read_text().partition("\n## Recipes\n")[2]

    @classmethod
    def blocks(cls, language):
        blocks = code_blocks(cls.text, language)
        assert len(blocks) == 10, language
        return blocks

    @classmethod
    def setUpClass(cls):
        for language, ending in [("sh", "sh"), ("python", "py"), ("ts", "mts")]:
            (WORK / f"recipes.{ending}").write_text("\n".join(cls.blocks(language)))
        for name, page, language in [
            ("first.py", "docs/reference/clients.md", "python"), ("readme.py", "README.md", "python"),
            ("package.py", "src/client/python/README.md", "python"), ("package.mts", "src/client/typescript/README.md", "ts"),
        ]:
            (WORK / name).write_text(code_blocks((ROOT / page).read_text(), language)[0])
        for name in EXAMPLE_LINES_MAX:
            shutil.copy(HERE / name, WORK)
        # The compilers work while the tests wait for nodes.
        pool = cls.enterClassContext(ThreadPoolExecutor())
        mypy = PYTHON_TOOLS / "mypy", "--strict", "--python-executable", PYTHON, ROOT / "src/client/python/quorate"
        cls.mypy = pool.submit(run, *mypy, *WORK.glob("*.py"))
        tsc = NODE_MODULES / ".bin/tsc", "--typeRoots", NODE_MODULES / "@types"
        cls.tsc = pool.submit(run, *tsc, "--strict", "--module", "nodenext", "--skipDefaultLibCheck", *WORK.glob("*.mts"))

    def follow(self, recipes, checkout=None, package=None):
        with Cluster(1) as cluster:
            env = {**os.environ, "QUORATE_ENDPOINTS": cluster.urls[0]}
            self.assertEqual(run(*recipes, env=env), "".join(self.blocks("text")))
            if checkout:
                self.assertEqual(run(*checkout, env=env), "paid\npaid\nout of stock\nnot enough money\n")
                alice = cluster.ask("GET", "/v1/accounts/alice")
                self.assertEqual((alice["balance"]["balance"], alice["available"]), ("1750", "1750"))
            if package:
                self.assertEqual(run(*package, env=env), "o1-paid is new\nhold 60.00\ncapture 60.00\ntransfer 1.74\n")

    def test_curl(self):
        self.follow(["bash", "-euo", "pipefail", "recipes.sh"])

    def test_python(self):
        self.follow([PYTHON, "recipes.py"], [PYTHON, "checkout.py"], [PYTHON, "package.py"])
        self.assertEqual(run(PYTHON, "first.py", env={**os.environ, "QUORATE_ENDPOINTS": CLUSTER.urls[0]}), "hello\n")
        readme, count = re.subn(r"http://127\.0\.0\.1:7001", CLUSTER.urls[0], (WORK / "readme.py").read_text())
        self.assertEqual(count, 1)
        self.assertEqual([run(PYTHON, "-c", readme) for _ in range(2)], ["58.26\n"] * 2)
        self.mypy.result()

    def test_typescript(self):
        self.tsc.result()
        self.follow(["node", "recipes.mjs"], ["node", "checkout.mjs"], ["node", "package.mjs"])

    def test_the_examples_are_short_and_need_no_raw_request_or_posting_number(self):
        for name, lines_max in EXAMPLE_LINES_MAX.items():
            text = (HERE / name).read_text()
            self.assertLessEqual(len(text.splitlines()), lines_max, name)
            self.assertLessEqual(max(map(len, text.splitlines())), 140, name)
            self.assertNotRegex(text, r"\.request\b|/v1/|/[0-9]", name)

    def test_the_marketplace_survives_the_death_of_the_leader(self):
        self.tsc.result()
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.trade, [(PYTHON, "marketplace.py"), ("node", "marketplace.mjs")]))

    def trade(self, program):
        """The leader dies after it has posted the capture of the cart, and before the program has the answer."""
        with Cluster(3, env=with_elections()) as cluster:
            killed, proxies = [], []

            def relay(url, request):
                with suppress(ConnectionError):
                    answer = send(url, request.command, request.path, request.body, dict(request.headers))
                    if killed or b'"cart-paid"' not in request.body or answer[0] >= 300:
                        return answer
                    killed.append(cluster.leader())
                    cluster.signal(killed[0], signal.SIGKILL)

            for url in cluster.urls:
                proxies.append(Proxy([partial(relay, url)], any_request))
                self.addCleanup(proxies[-1].stop)
            self.assertEqual(run(*program, env={**os.environ, "QUORATE_ENDPOINTS": ",".join(proxy.url for proxy in proxies)}), MARKETPLACE)
            [dead] = killed
            del cluster.urls[dead - 1]
            self.assertNotEqual(cluster.leader(), dead)
            # A second run changes nothing.
            self.assertEqual(run(*program, env={**os.environ, "QUORATE_ENDPOINTS": ",".join(cluster.urls)}), MARKETPLACE)
            self.assertEqual(
                {row["id"]: row["available"] for row in cluster.rows("/v1/accounts?ledger=usd")},
                {"bank": "-34652", "buyers:ann": "11023", "fees": "2214", "sellers:bob": "-3000", "sellers:eve": "24415"},
            )

    def test_the_rust_program_has_the_recipes(self):
        program = (HERE / "recipes.rs").read_text()
        body = program.partition("\nasync fn main")[2].partition("\n")[2].rpartition("Ok(())")[0]
        self.assertEqual("".join(self.blocks("rust")).split(), " ".join(re.findall(r"(?m)^use .*", program)).split() + body.split())

    @unittest.skipUnless(os.environ["RECIPES"], "the recipes in Rust are not compiled; set QUORATE_RECIPES")
    def test_rust(self):
        self.follow([os.environ["RECIPES"]])


if __name__ == "__main__":
    testbed.main()
