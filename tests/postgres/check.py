"""Tests of the copy in PostgreSQL: `check.py POSTGRES-FOLDER`. tests/postgres/postgres.sh runs them."""

import itertools
import json
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from contextlib import contextmanager
from pathlib import Path

import server
import testbed
from testbed import PATIENCE, wait_for

POSTGRES = sys.argv[1]
HERE = Path(__file__).parent
MANUAL = (HERE.parent.parent / "docs/changes.md").read_text()
REFERENCE = (HERE.parent.parent / "docs/reference/changes.md").read_text()
OPTIONS, SCHEMA, LINE = re.search(r"## Into PostgreSQL\n.*?```sh\n(.*?)```", MANUAL, re.DOTALL)[1].splitlines()
RECIPE = f"{OPTIONS}; {LINE}"
RELEASED_RECIPE = """quorate feed --sql --since "$(psql -Atc 'select position from quorate_feed')" | psql --quiet"""
NODE = unittest.enterModuleContext(testbed.Node())
NUMBERS = itertools.count()
WORK = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="quorate-postgres.")))
ENV = {**server.environment(POSTGRES, WORK), "QUORATE_ENDPOINTS": NODE.url}


def run(*command, env=ENV, **options):
    return testbed.run(*command, cwd=WORK, env=env, **options).stdout.strip()


def ask(method, target, **body):
    return testbed.ask(NODE.url, method, target, body or None, {"authorization": f"Bearer {ENV['QUORATE_TOKEN']}"})


def post(ledger="usd", **metadata):
    accounts = {"debit_account": f"{ledger}:a", "credit_account": f"{ledger}:b"}
    return ask("POST", "/v1/transfers", id=f"t{next(NUMBERS)}", amount="0.05", metadata=metadata, **accounts)["id"]


def log_index():
    return int(ask("GET", "/v1/ledgers")["index"])


def setUpModule():
    server.start(WORK, ENV)
    NODE.start().form()
    ENV["QUORATE_TOKEN"] = testbed.ask(NODE.url, "POST", "/v1/tokens", {"name": "billing", "scopes": ["admin"]})["secret"]
    # Only a node that requires tokens records authors.
    NODE.kill()
    NODE.start("--require-tokens").wait_for("/readyz")
    for ledger in ("usd", "eur"):
        ask("POST", "/v1/ledgers", id=ledger, asset=ledger.upper(), scale=2)
        for side in "ab":
            ask("POST", "/v1/accounts", id=f"{ledger}:{side}", ledger=ledger)
        post(ledger)


class Copy:
    """The tables in a schema of their own."""

    def __init__(self, recipe):
        self.name, self.recipe = f"copy{next(NUMBERS)}", recipe
        self.env = {**ENV, "PGOPTIONS": f"-c search_path={self.name}"}
        self.sql(f"create schema {self.name}")

    def sql(self, text):
        return run("psql", "-XAtq", "--set", "ON_ERROR_STOP=1", input=text, env=self.env)

    def create(self):
        run("bash", "-c", f"{OPTIONS}; {SCHEMA}", env=self.env)
        return self

    @contextmanager
    def feeding(self, flags=""):
        with tempfile.NamedTemporaryFile() as errors:
            line = self.recipe.replace("--sql", f"--sql {flags}")
            with subprocess.Popen(["bash", "-c", line], env=self.env, stderr=errors, start_new_session=True) as pipe:
                pipe.errors = Path(errors.name).read_text
                try:
                    yield pipe
                finally:
                    if pipe.poll() is None:
                        os.killpg(pipe.pid, signal.SIGKILL)

    def reaches(self, index):
        return int(self.sql("select position from quorate_feed")) >= index

    def feed(self, flags=""):
        """Runs the recipe until it has copied a new transfer of each ledger, or reports an error. Returns its messages."""
        post("eur")
        post("usd")
        goal = log_index()
        with self.feeding(flags) as pipe:
            wait_for("the feed", lambda: "ERROR" in pipe.errors() or pipe.poll() is not None or self.reaches(goal))
            return pipe.errors()

    def content(self):
        return self.sql("table quorate_feed; select count(*) from quorate_events")


def new_copy():
    return Copy(RECIPE).create()


def without_epoch(position: str) -> str:
    """The tables have only the numbers of a position, also after the test that restores the node."""
    return position.rpartition("-")[2]


def storable(data):
    """Returns JSON without the character U+0000, which the released program has replaced too."""
    return re.sub(r"\\(\\|u0000)", lambda escape: escape[0].replace("u0000", "ufffd"), json.dumps(data))


def released_copy(query="", file="released.sql"):
    """Returns tables as the released program leaves them. Their position is some entries after their last change."""
    for _ in range(3):
        ask("PUT", "/v1/kv/filler", value=1)
    copy, events, page = Copy(RELEASED_RECIPE), [], {"since": 0, "has_more": True}
    while page["has_more"]:
        page = ask("GET", f"/v1/feed?since={page['since']}{query}")
        events += page["events"]
    rows = (f"({without_epoch(event['id']).replace('.', ',')}, '{event['event']}', $json${storable(event['data'])}$json$)" for event in events)
    schema = (HERE / file).read_text()
    copy.sql(f"{schema} insert into quorate_events values {','.join(rows)}; update quorate_feed set position = {without_epoch(page['since'])}")
    return copy


class Feed(unittest.TestCase):
    def assert_continues(self, copy, ledger=None):
        self.assertEqual(copy.feed(f"--ledger {ledger}" if ledger else ""), "")
        ledgers = [ledger] if ledger else [row["id"] for row in ask("GET", "/v1/ledgers")["data"]]
        posted = [row for name in ledgers for row in ask("GET", f"/v1/transfers?ledger={name}&limit=1000")["data"]]
        copied = json.loads(copy.sql("select json_agg(json_build_array(id, amount::text, metadata)) from quorate_transfers"))
        self.assertCountEqual(copied, [[row["id"], row["amount"], row["metadata"]] for row in posted])

    def assert_refuses(self, copy, reason, flags=""):
        before = copy.content()
        self.assertIn(reason, copy.feed(flags))
        self.assertEqual(copy.content(), before)

    def test_the_view_has_the_current_metadata(self):
        changed, emptied = post(phone="555", text="it's $$ \\q :x\n"), post(phone="556")
        copies = new_copy(), released_copy()
        ask("PATCH", f"/v1/transfers/{emptied}", metadata={"phone": None})
        for metadata in ({"invoice": "A1"}, {"phone": None, "invoice": "A2"}):
            ask("PATCH", f"/v1/transfers/{changed}", metadata=metadata)
            for copy in copies:
                self.assert_continues(copy)

    def test_text_stays_text(self):
        texts = ["\n\\.\ndrop table quorate_events;", "a\tb\r\n", "\\N", "\\", "\\u0000", "\\\0", "\0", "':columns", '"\x1a\u00e9\U0001f600\u2028']
        ids = [post(**{f"name {text}": text}) for text in texts]
        self.assertEqual((copy := new_copy()).feed(), "")
        for id, text in zip(ids, texts, strict=True):
            stored = text.replace("\0", "\ufffd")
            both = "select json_build_array(data->'metadata', fact->'changes'->0->'after'->'metadata') from quorate_events"
            self.assertEqual(json.loads(copy.sql(f"{both} where data->>'id' = '{id}'")), [{f"name {stored}": stored}] * 2)
            # The other tests compare all metadata with that of the node.
            ask("PATCH", f"/v1/transfers/{id}", metadata={f"name {text}": None})

    def test_statements_that_end_anywhere_store_whole_entries_with_their_position(self):
        since = log_index()
        rows = [{"id": f"t{next(NUMBERS)}", "debit_account": "usd:a", "credit_account": "usd:b", "amount": "0.05"} for _ in range(3)]
        ask("POST", "/v1/transfers/batch", transfers=rows)
        with subprocess.Popen(["quorate", "feed", "--sql", "--since", str(since)], env=ENV, stdout=subprocess.PIPE, text=True) as feed:
            lines = list(itertools.takewhile("commit;\n".__ne__, feed.stdout))
            feed.kill()
        copy, begin = new_copy(), lines.index("begin;\n")
        for place in range(begin, len(lines)):
            for last in (lines[place][: len(lines[place]) // 2], lines[place]):
                subprocess.run(["psql", "-Xq"], input="".join([*lines[:place], last]), env=copy.env, text=True, capture_output=True, check=False)
                self.assertEqual(copy.sql("select position, (select count(*) from quorate_events) from quorate_feed"), "0|0", last)
        for _ in range(2):
            copy.sql("".join([*lines, "commit;"]))
            self.assertEqual(copy.sql(f"select position > {since}, (select count(*) from quorate_events) from quorate_feed"), "t|3")

    def test_a_history_has_authors_and_earlier_values_also_after_a_second_run_over_an_older_copy(self):
        ask("POST", "/v1/accounts", id="usd:card", ledger="usd", credit_limit="100.00")
        for limit in ("77777.00", "100.00"):
            ask("PATCH", "/v1/accounts/usd:card", credit_limit=limit)
        ask("POST", "/v1/transfers", id="room", kind="hold", debit_account="usd:card", credit_account="usd:b", amount="0.07")
        ask("POST", "/v1/transfers", id="no-room", kind="void", of="room")
        query = """
            select event, author, before->>'credit_limit', after->>'credit_limit', before->>'remaining', after->>'status', unknown
            from quorate_history where id in ('usd:card', 'room') order by log_index, seq"""
        expected = [
            "account|billing||10000|||", "account_changed|billing|10000|7777700|||", "account_changed|billing|7777700|10000|||",
            "hold|billing||||held|", "void|billing|||7|voided|",
        ]
        current, older = new_copy(), released_copy(file="released-views.sql")
        for copy in (current, older):
            self.assert_continues(copy)
        self.assertEqual(current.sql(query).splitlines(), expected)
        self.assertEqual(older.sql(query).splitlines()[0], 'account||||||["time", "author", "changes"]')
        plan = current.sql("set enable_seqscan = off; explain select * from quorate_history where id = 'room'")
        self.assertTrue("quorate_ids" in plan and "quorate_releases" in plan, plan)
        older.recipe = "set -o pipefail; " + re.search(r"## History in PostgreSQL\n.*?```sh\n(.*?)\n```", REFERENCE, re.DOTALL)[1]
        self.assert_continues(older)
        self.assertEqual(older.sql(query).splitlines(), expected)

    def test_the_views_have_decimals_and_balances(self):
        paid = post()
        ask("POST", "/v1/transfers", id="back", kind="refund", of=paid, amount="0.02")
        ask("POST", "/v1/transfers", id="held", kind="hold", debit_account="usd:a", credit_account="usd:b", amount="0.07")
        ask("POST", "/v1/accounts", id="usd:unused", ledger="usd")
        ask("POST", "/v1/accounts", id="usd:cash", ledger="usd", normal_side="debit")
        ask("POST", "/v1/transfers", id="cash", debit_account="usd:cash", credit_account="usd:b", amount="3.00")
        ask("PATCH", "/v1/accounts/usd:cash", limits={"credits_must_not_exceed_debits": True})
        # As 0.1.7 leaves it, this copy has all tables, and a view of balances without their sides.
        without_sides = new_copy()
        _, *view = (HERE / "released-views.sql").read_text().partition("create or replace view quorate_balances")
        without_sides.sql("drop view quorate_balances; " + "".join(view))
        for copy in (new_copy(), released_copy(), without_sides):
            copy.sql("create view of_the_user as select id, amount from quorate_transfers")
            self.assert_continues(copy)
            self.assertEqual(copy.sql("select decimal_amount, asset, of from quorate_transfers where id = 'back'"), f"0.02|USD|{paid}")
            accounts = [f"{row['id']}|{row['balance']['display']}|{row['balance']['asset']}" for row in ask("GET", "/v1/accounts")["data"]]
            self.assertCountEqual(copy.sql("select account, balance, asset from quorate_balances").splitlines(), accounts)
            limits = "select normal_side, debits_must_not_exceed_credits, credits_must_not_exceed_debits from quorate_accounts"
            self.assertEqual(copy.sql(f"{limits} where id = 'usd:cash'"), "debit|f|t")

    def test_each_refund_joins_its_posting(self):
        postings = [{"debit_account": "usd:a", "credit_account": "usd:b", "amount_minor": str(number)} for number in range(1, 12)]
        ask("POST", "/v1/transactions", id="cart", postings=postings)
        for number in (1, 11):
            ask("POST", "/v1/transfers", id=f"return{number}", kind="refund", of=f"cart/{number}")
        self.assert_continues(copy := new_copy())
        joined = "select p.id from quorate_transfers p join quorate_transfers r on r.of = p.id where r.id like 'return%' order by p.seq"
        self.assertEqual(copy.sql(joined).splitlines(), ["cart", "cart/11"])

    def test_steps_have_their_labels_and_the_metadata_of_their_hold(self):
        hold = {"name": "books", "kind": "hold", "debit_account": "usd:a", "credit_account": "usd:b", "amount": "1.00"}
        capture = {"kind": "capture", "of": "order", "fee": {"account": "usd:a", "share": "10%"}}
        ask("POST", "/v1/transactions", id="order", postings=[hold], metadata={"note": "first"})
        ask("POST", "/v1/transactions", id="paid", postings=[capture])
        ask("POST", "/v1/transfers", id="charged", kind="refund", of="paid/books", chargeback=True, metadata={"note": "last"})
        ask("PATCH", "/v1/transfers/order", metadata={"order": "77"})
        upgraded = released_copy(file="released-views.sql")
        upgraded.sql("create view of_the_user as select * from quorate_transfers")
        for copy in (new_copy(), upgraded.create().create()):
            self.assert_continues(copy)
            labels = "select id, of, name, role, part_of, forced, author from quorate_transfers where id ~ '^(paid|charged)'"
            self.assertCountEqual(copy.sql(labels).splitlines(), [
                "paid|order|books|||f|billing", "paid/2||books.fee|fee|paid|f|billing",
                "charged|paid|books|||t|billing", "charged/2|paid/2|books.fee|fee|charged|t|billing",
            ])
            steps = copy.sql("select id, metadata->>'note' from quorate_steps where metadata->>'order' = '77'").splitlines()
            self.assertCountEqual(steps, ["order|first", "paid|first", "paid/2|first", "charged|last", "charged/2|last"])

    def test_the_same_postings_inherit_as_in_the_api(self):
        plain = {"debit_account": "usd:a", "credit_account": "usd:b", "amount": "0.09"}
        hold = {**plain, "kind": "hold"}
        for order in ("78", "79"):
            ask("POST", "/v1/transfers", id=f"hold{order}", metadata={"order": order}, **hold)
        mixed = [plain, {"kind": "capture", "of": "hold78"}, plain, plain, hold, plain, {"kind": "capture", "of": "hold79"}, plain]
        transactions = [{"id": "mixed", "postings": mixed}, {"id": "next", "postings": [plain, plain]}]
        ask("POST", "/v1/transactions/batch", transactions=transactions)
        ask("POST", "/v1/transfers", id="unpaid", kind="refund", of="mixed/4")
        self.assert_continues(copy := new_copy())
        for order, expected in [("78", ["hold78", "mixed/2", "mixed/3", "mixed/4", "unpaid"]), ("79", ["hold79", "mixed/7", "mixed/8"])]:
            copied = copy.sql(f"select id from quorate_steps where metadata->>'order' = '{order}' order by log_index, seq").splitlines()
            listed = [row["id"] for row in ask("GET", f"/v1/transfers?metadata.order={order}&inherit=true")["data"]]
            self.assertEqual((copied, listed), (expected, expected))

    def test_holds_follow_their_steps(self):
        hold = {"kind": "hold", "debit_account": "usd:a", "credit_account": "usd:b", "amount": "1.00"}
        part, void = {"kind": "capture", "amount": "0.30"}, {"kind": "void"}
        kept = {**part, "keep": True}
        cases = [
            ([kept], "held|0.70"), ([], "held|1.00"), ([kept, part], "captured|0.00"), ([kept, void], "voided|0.00"),
            ([kept, {**kept, "amount": "0.70"}], "captured|0.00"),
        ]
        ask("POST", "/v1/transactions", id="holds", postings=[hold] * len(cases))
        early = new_copy()
        ask("POST", "/v1/transfers", id="holds-brief", expires_in="2s", **hold)
        self.assert_continues(early)
        for number, (steps, _) in enumerate(cases, 1):
            for step in steps:
                ask("POST", "/v1/transfers", id=f"t{next(NUMBERS)}", of=f"holds/{number}", **step)
        wait_for("the expiry", lambda: ask("GET", "/v1/transfers/holds-brief")["status"] == "expired")
        query = "select status, decimal_remaining from quorate_holds where id like 'holds%' order by log_index, seq"
        expected = [state for _, state in cases] + ["expired|0.00"]
        for copy in (new_copy(), early):
            self.assert_continues(copy)
            self.assertEqual(copy.sql(query).splitlines(), expected)
        # With the events of older nodes, the view must not guess.
        early.sql("update quorate_events set data = data - 'keep'")
        self.assertEqual(early.sql(query).splitlines(), ["|", expected[1], "|", *expected[3:]])

    def test_adjusted_holds_and_captures_with_excess_agree_with_the_node(self) -> None:
        chance, count = random.Random(1), 40
        hold = {"kind": "hold", "debit_account": "usd:a", "credit_account": "usd:b", "amount": "1.00"}
        adjust, capture = {"kind": "adjust"}, {"kind": "capture", "excess": True}
        late = [
            adjust | {"change": "-0.40"}, adjust | {"change": "-0.40", "expires_in": "9d"}, adjust | {"amount": "0.00"},
            capture | {"amount": "0.20"}, capture | {"amount": "0.30", "keep": True}, capture | {"amount": "1.30", "keep": True},
        ]
        kept = {"kind": "capture", "amount": "0.01", "keep": True}
        lapse = adjust | {"expires_in": "1ms"}
        timely = [adjust | {"change": "0.50"}, adjust | {"amount": "0.90"}, adjust | {"expires_in": "30d"}, kept, lapse, {"kind": "void"}]
        holds = [f"cards{number}" for number in range(count)]
        for name in holds:
            ask("POST", "/v1/transfers", id=name, metadata={"card": name}, **hold, **chance.choice([{}, {"expires_in": "7d"}]))
        # These copies read each hold while it is open, so only its later events can tell them its state.
        early, released = new_copy(), Copy(RECIPE)
        released.sql((HERE / "released-0.1.7.sql").read_text() + "create view of_the_user as select * from quorate_holds, quorate_calendar")
        for copy in (early, released):
            self.assert_continues(copy)
        for name in holds:
            for _ in range(chance.randint(1, 5)):
                is_open = ask("GET", f"/v1/transfers/{name}")["status"] == "held"
                step = chance.choice(timely * 2 + late if is_open else late)
                after = [{"debit_account": "usd:a", "credit_account": "usd:b", "amount": "0.01"}] * chance.randint(0, 1)
                ask("POST", "/v1/transactions", id=f"t{next(NUMBERS)}", postings=[step | {"of": name}, *after])
                if step is lapse:
                    wait_for("the expiry", lambda name=name: ask("GET", f"/v1/transfers/{name}")["status"] == "expired")
        states = [ask("GET", f"/v1/transfers/{name}") for name in holds]
        self.assertEqual({row["status"] for row in states}, {"held", "captured", "voided", "expired"})
        steps = [row for name in holds for row in ask("GET", f"/v1/transfers/{name}/steps")["data"] if row.get("of_id") == name]
        fields = ("id", "kind", "amount", "change", "held_before", "held_after")
        for copy in (new_copy(), early, released):
            self.assert_continues(copy)
            for row in states:
                end = f"'{row['expires_at']}'" if "expires_at" in row else "null"
                query = f"select status, remaining, expires_at is not distinct from {end} from quorate_holds where id = '{row['id']}'"
                self.assertEqual(copy.sql(query), f"{row['status']}|{row['remaining']}|t", row)
            columns = "id, event, amount::text, change::text, held_before::text, held_after::text, excess"
            copied = json.loads(copy.sql(f"select json_agg(json_build_array({columns})) from quorate_steps where \"of\" like 'cards%'"))
            self.assertCountEqual(copied, [[*map(row.get, fields), "excess" in row] for row in steps])
            moved = copy.sql("select id, refundable from quorate_transfers where excess").splitlines()
            self.assertCountEqual(moved, [f"{row['id']}|{row['refundable']}" for row in steps if "excess" in row])
            total = ask("GET", "/v1/accounts/usd:b")["balance"]["credits_posted"]
            self.assertEqual(copy.sql("select credits_posted from quorate_balances where account = 'usd:b'"), total)
        for name in holds:
            listed = [row["id"] for row in ask("GET", f"/v1/transfers?metadata.card={name}&inherit=true")["data"]]
            self.assertCountEqual(early.sql(f"select id from quorate_steps where metadata->>'card' = '{name}'").splitlines(), listed)
        last = "select distinct on (id) id, after->>'remaining' from quorate_history where id like 'cards%' and after ? 'remaining'"
        remainders = early.sql(f"{last} order by id, log_index desc, seq desc").splitlines()
        self.assertCountEqual(remainders, [f"{row['id']}|{row['remaining']}" for row in states])

    def test_refunds_and_disputes_agree_with_the_node(self):
        payment = {"debit_account": "usd:a", "credit_account": "usd:b", "amount": "10.00", "fee": {"account": "usd:a", "share": "10%"}}
        ask("POST", "/v1/transactions", id="ride", postings=[payment])
        taken, won = {"chargeback": True, "amount": "1.00"}, {"dispute": "won"}
        forced = {"force": True, "chargeback": False}
        for name, earlier, terms in [
            ("ride-won", "ride", taken), ("ride-a", "ride-won", won), ("ride-half", "ride", taken), ("ride-b", "ride-half", won | {"amount": "0.50"}),
            ("ride-plain", "ride", forced | {"amount": "1.00"}), ("ride-c", "ride-plain", forced | {"reversal": False}),
            ("ride-d", "ride-c", {"reversal": True, "amount": "0.10"}), ("undo-ride", "ride", taken), ("ride-fee", "ride/fee", forced),
            ("ride-lost", "ride", taken), ("ride-wrong", "ride", taken), ("ride-e", "ride-wrong", forced | {"reversal": True}),
        ]:
            ask("POST", "/v1/transfers", id=name, kind="refund", of=earlier, **terms)
        ask("PUT", "/v1/transfers/ride-lost/dispute", dispute="lost")
        self.assert_continues(copy := new_copy())
        columns = "id, reversal, refunded::text, refundable::text, dispute"
        copied = json.loads(copy.sql(f"select json_agg(json_build_array({columns})) from quorate_transfers where id ~ 'ride'"))
        rows = [row for whole in ask("GET", "/v1/transactions?ledger=usd&limit=1000")["data"] for row in whole["postings"] if "ride" in row["id"]]
        self.assertCountEqual(copied, [[row["id"], "reversal" in row, row["refunded"], row["refundable"], row.get("dispute")] for row in rows])
        self.assertEqual({row[-1] for row in copied}, {None, "open", "won", "lost"})

    def test_the_dates_follow_a_new_time_zone(self) -> None:
        # At any time, one of these zones has another day than UTC.
        zones = {"wst": "Pacific/Pago_Pago", "est": "Pacific/Kiritimati"}
        transfers = []
        for ledger in zones:
            ask("POST", "/v1/ledgers", id=ledger, asset=ledger.upper(), scale=2)
            for side in "ab":
                ask("POST", "/v1/accounts", id=f"{ledger}:{side}", ledger=ledger)
            transfers.append(post(ledger))
        self.assert_continues(copy := new_copy())
        for ledger, zone in zones.items():
            ask("PUT", f"/v1/ledgers/{ledger}/time-zone", time_zone=zone)
        self.assert_continues(copy)
        for zone, transfer in zip(zones.values(), transfers, strict=True):
            query = f"""select time_zone, date = (created_at at time zone time_zone)::date
                from quorate_transfers moved join quorate_ledgers ledgers on ledgers.id = ledger where moved.id = '{transfer}'"""
            self.assertEqual(copy.sql(query), f"{zone}|t")

    def test_the_last_nanosecond_of_a_day_belongs_to_it(self):
        midnight = "2026-01-31T23:00:00.000000000Z"
        events = [("transfer", {"date": "2026-01-31", "created_at": time}) for time in ("2026-01-31T22:59:59.999999999Z", midnight)]
        events.append(("close", {"days": [{"day": "2026-02-01", "from": midnight, "to": "2026-02-01T23:00:00.000000000Z"}]}))
        copy = new_copy()
        for index, (event, data) in enumerate(events):
            copy.sql(f"insert into quorate_events values ({index}, 0, '{event}', '{json.dumps(data | {'ledger': 'usd'})}')")
        self.assertEqual(copy.sql("select date from quorate_transfers order by log_index").split(), ["2026-01-31", "2026-02-01"])

    def test_the_rows_of_an_older_node_get_dates(self):
        query = f"select date from quorate_transfers where id = '{post(date='0000-02-29')}'"
        self.assert_continues(copy := new_copy())
        copy.sql("update quorate_events set data = data - 'date'")
        self.assertEqual(copy.sql(query), "")
        self.assertIn("have no date", testbed.run("bash", "-c", SCHEMA, env=copy.env).stderr)
        copy.sql(re.search(r"```sql\n(.*?)```", REFERENCE, re.DOTALL)[1])
        self.assert_continues(copy)
        self.assertEqual(copy.sql(query), "0001-02-29 BC")

    def test_accounts_follow_their_changes(self):
        copy = new_copy()
        for method, target, body, expected in [
            ("POST", "", {"id": "usd:c", "ledger": "usd"}, "USD|f|"), ("PUT", "/usd:c/freeze", {"frozen": "debits"}, "USD|f|debits"),
            ("PATCH", "/usd:c", {"closed": True}, "USD|t|debits"), ("PUT", "/usd:c/freeze", {"frozen": "none"}, "USD|t|"),
        ]:
            ask(method, f"/v1/accounts{target}", **body)
            self.assert_continues(copy)
            self.assertEqual(copy.sql("select asset, closed, frozen from quorate_accounts where id = 'usd:c'"), expected)

    def test_a_copy_that_begins_late_has_whole_balances(self):
        copy = new_copy()
        copy.recipe = f"quorate feed --sql --since {log_index()} | psql -Xq"
        self.assertEqual(copy.feed(), "")
        self.assertEqual(copy.sql("select amount, asset from quorate_transfers where ledger = 'usd'"), "5|")
        total = ask("GET", "/v1/accounts/usd:b")["balance"]["credits_posted"]
        self.assertEqual(copy.sql("select credits_posted from quorate_balances where account = 'usd:b'"), total)

    def test_the_recipe_finds_each_difference_from_a_bank_file(self):
        manual = (HERE.parent.parent / "docs/bookkeeping.md").read_text().partition("## Reconcile a bank file")[2]
        bank_file, query, differences = re.findall(r"```\w+\n(.*?)```", manual, re.DOTALL)
        ask("POST", "/v1/accounts", id="bank", ledger="usd")
        booked = [("B1", "01-05", 10000), ("B2", "01-09", -4000), ("B3", "01-12", 5200), ("B5", "01-28", 900), ("B5", "01-28", 900)]
        for reference, day, cents in [*booked, ("B6", "01-31", 700), ("B7", "02-01", 100)]:
            debit, credit = ("bank", "usd:a") if cents > 0 else ("usd:a", "bank")
            metadata = {"reference": reference, "date": f"2026-{day}"}
            posting = {"debit_account": debit, "credit_account": credit, "amount_minor": str(abs(cents))}
            ask("POST", "/v1/transfers", id=f"t{next(NUMBERS)}", metadata=metadata, **posting)
        copy = new_copy()
        self.assert_continues(copy)
        (WORK / "bank.csv").write_text(bank_file)
        self.assertEqual(run("psql", "-Xq", "--csv", "--set", "ON_ERROR_STOP=1", input=query, env=copy.env), differences.strip())

    def test_another_filter_is_refused(self):
        one, whole = new_copy(), new_copy()
        self.assert_continues(one, "usd")
        self.assert_continues(whole)
        for copy, ledger, others in [
            (one, "usd", ["--ledger eur", ""]), (released_copy("&ledger=usd"), "usd", ["--ledger eur", ""]),
            (whole, None, ["--ledger usd"]), (released_copy(), None, ["--ledger usd"]),
        ]:
            with self.subTest(copy.recipe, ledger=ledger):
                for flags in others:
                    self.assert_refuses(copy, "another filter", flags)
                self.assert_continues(copy, ledger)

    def test_one_of_two_filters_that_begin_together_is_refused(self):
        copy = new_copy()
        with copy.feeding("--ledger usd") as usd, copy.feeding("--ledger eur") as eur:
            wait_for("a refusal", lambda: "another filter" in usd.errors() + eur.errors() and copy.reaches(1))
        self.assertEqual(copy.sql("select distinct ledger from quorate_transfers"), copy.sql("select ledger from quorate_feed"))

    def test_a_gap_is_refused(self):
        copy = new_copy()
        self.assert_continues(copy)
        post()
        copy.recipe = f"quorate feed --sql --since {log_index()} | psql -Xq"
        self.assert_refuses(copy, "gap")

    def test_a_wrong_ledger_fails_the_pipe_and_claims_nothing(self):
        copy = new_copy()
        for copy.recipe, ledger in [(RECIPE, "nope"), (RELEASED_RECIPE, '"\\$\\$\'"')]:
            with copy.feeding(f"--ledger {ledger}") as pipe:
                self.assertNotEqual(pipe.wait(PATIENCE), 0)
                self.assertNotIn("syntax", pipe.errors())
        self.assert_continues(copy)

    def test_a_published_copy_is_kept_too(self):
        for copy in new_copy(), released_copy().create():
            copy.sql(f"set client_min_messages = error; create publication {copy.name} for table quorate_feed, quorate_events")
            self.assert_continues(copy)

    def test_the_recipe_ignores_the_settings_of_psql(self):
        copy = new_copy()
        (WORK / "psqlrc").write_text("\\timing on\n")
        copy.env["PSQLRC"] = str(WORK / "psqlrc")
        self.assert_continues(copy)

    def test_a_role_that_cannot_alter_the_tables_goes_on_with_a_warning(self):
        copy = released_copy()
        copy.sql(f"create user feeder; grant usage on schema {copy.name} to feeder")
        copy.sql(f"grant select, insert, update on all tables in schema {copy.name} to feeder")
        copy.recipe = f"export PGUSER=feeder; {RELEASED_RECIPE}"
        self.assertRegex(copy.feed(), r"\AWARNING: .*--schema.*\n\Z")
        self.assert_continues(copy.create())

    def test_the_copy_is_refused_after_a_restore(self):
        before_backup = released_copy()
        run("quorate", "backup", "save", "backup.tar")
        for _ in range(6):
            post()
        current, upgraded, released = new_copy(), released_copy(), released_copy()
        self.assert_continues(current)
        end = log_index()
        with upgraded.feeding() as running:
            wait_for("the feed", lambda: upgraded.reaches(end))
            NODE.kill()
            run("quorate", "restore", "backup.tar", "--tokens", "keep", "--data-dir", "restored", "--member", NODE.member)
            NODE.start(data=WORK / "restored").wait_for("/readyz")
            with self.subTest("a running feed"):
                self.assertNotEqual(running.wait(PATIENCE), 0)
                self.assertIn("another history", running.errors())
        with self.subTest("the position is ahead of the log"), current.feeding() as pipe:
            wait_for("an error", pipe.errors)
            self.assertIn("another history", pipe.errors())
        while log_index() <= end:
            post()
        for copy in (current, upgraded, released):
            with self.subTest(copy.name):
                self.assert_refuses(copy, "another history")
        self.assert_continues(before_backup)
        current.sql("truncate quorate_events, quorate_feed")
        self.assert_continues(current.create())
        with self.subTest("a position of the restored cluster"):
            self.assert_continues(current)


if __name__ == "__main__":
    testbed.main(sys.argv[2:])
