"""Difficult imports and exports, each on a new node, with hledger, ledger and beancount as judges. tests/journals/journals.sh starts this program.

usage: cases.py FOLDER BEANCOUNT [TEST...]    (files are written to FOLDER; BEANCOUNT has the programs of beancount 3)
"""

import collections
import csv
import http.server
import io
import json
import os
import pathlib
import sys
import threading
import unittest
from decimal import Decimal

import testbed
from scales import advised_scales
from testbed import BINARY as QUORATE

FOLDER, BEANCOUNT = map(pathlib.Path, sys.argv[1:3])
JOURNALS = pathlib.Path(__file__).parent
ENVIRONMENT = {**os.environ, "LC_ALL": "C.UTF-8"}
QUERY = "select id, date, description, tags, links, account, str(number) as amount, currency"


def run(*command, text="", code=0):
    patience = ["--timeout", "2m"] if command[0] == QUORATE else []
    return testbed.run(*command, *patience, status=code, input=text, env=ENVIRONMENT)


def saved(name, text):
    (FOLDER / name).write_text(text)
    return FOLDER / name


def hledger(*journals):
    files = [f"--file={saved(f'{number}.journal', text)}" for number, text in enumerate(journals)]
    return run("hledger", *files, "print", "-x", "--auto", "-O", "csv").stdout


def ledger(journal, *options):
    return run("ledger", "--args-only", "-f", "-", "csv", *options, text=journal).stdout


def beancount(journal):
    done = run(BEANCOUNT / "bean-query", "-f", "csv", saved("books.beancount", journal), f"{QUERY}, entry.meta as meta")
    assert not done.stderr, done.stderr
    return done.stdout


def rows(table):
    return list(csv.DictReader(io.StringIO(table)))


def sums(table):
    """Returns the balances in the CSV of hledger or beancount, by the ids of imported accounts."""
    found = collections.Counter()
    for row in rows(table):
        found[f"{row['account']}@{row.get('commodity') or row['currency']}"] += Decimal(row["amount"])
    return {account: amount for account, amount in found.items() if amount}


def post(table, *options, code=0):
    scales = advised_scales(table, [option for option in options if option != "--dry-run"], ENVIRONMENT)
    return run(QUORATE, "journal", "import", "-", "-o", "json", *options, *scales, text=table, code=code)


def created(table, *options):
    return json.loads(post(table, *options).stdout)["summary"]["created"]


def export(*options):
    return run(QUORATE, "journal", "export", *options)


def balances():
    accounts = map(json.loads, run(QUORATE, "account", "list", "--all", "-o", "jsonl").stdout.splitlines())
    found = {account["id"]: Decimal(account["balance"]["display"]) for account in accounts}
    return {account: amount for account, amount in found.items() if amount and not account.startswith("equity:conversion")}


def paid(date, description, account, amount, source="bank"):
    return f"{date} {description}\n    {account}  {amount}\n    {source}\n\n"


def batch(kind, objects):
    run(QUORATE, kind, "batch", "-", text="\n".join(map(json.dumps, objects)))


def create(asset, *accounts):
    run(QUORATE, "ledger", "create", asset.lower(), "--asset", asset, "--scale", "2")
    batch("account", ({"id": account, "ledger": asset.lower()} for account in accounts))


def transfer(name, debit, credit, metadata):
    return {"id": name, "debit_account": debit, "credit_account": credit, "amount": "5.00", "metadata": metadata}


def peak_mib(*arguments):
    """Runs a command, and returns the most memory that it used. A new interpreter starts it, because a child inherits that figure."""
    measure = "import resource as r, subprocess, sys; subprocess.check_output(sys.argv[1:]); print(r.getrusage(r.RUSAGE_CHILDREN).ru_maxrss)"
    return int(run(sys.executable, "-c", measure, QUORATE, *arguments).stdout) / 1024


class Cases(unittest.TestCase):
    def setUp(self):
        ENVIRONMENT["QUORATE_ENDPOINTS"] = self.enterContext(testbed.Node()).start().form().url

    def test_a_payment_before_the_period_does_not_hide_an_edit(self):
        journal = "".join(paid(f"2025-0{month}-01", "rent", "rent", "500.00 EUR") for month in (1, 2, 3))
        post(hledger(journal), "--from", "2025-03-01")
        post(hledger(journal.replace("03-01", "03-02")), "--from", "2025-03-01", code=4)
        self.assertEqual(balances()["rent@EUR"], 500)

    def test_an_older_year_reverses_no_recurring_payment(self):
        for year in (2025, 2023):
            post(hledger("".join(paid(f"{year}-0{month}-01", "rent", "rent", "500.00 EUR") for month in (1, 2, 3))), "--edited", "replace")
        self.assertEqual(balances()["rent@EUR"], 3000)

    def test_an_export_warns_of_a_partial_reversal(self):
        post(hledger(paid("2025-01-01", "rent", "rent", "500.00 EUR")))
        name = json.loads(run(QUORATE, "transfer", "list", "--ledger", "eur", "-o", "jsonl").stdout)["id"]
        run(QUORATE, "transfer", "refund", name, "--id", f"{name}.reversed", "--amount", "1.00")
        self.assertIn("its reversal has another amount", export().stderr)
        self.assertEqual(sums(hledger(export().stdout)), balances())

    def test_a_reversal_leaves_a_closed_month_alone(self):
        for amount in ("5.00 EUR", "500.00 EUR"):
            post(hledger(paid("2025-01-01", "rent", "rent", amount)), "--edited", "replace")
        name = json.loads(run(QUORATE, "transfer", "list", "--ledger", "eur", "-o", "json").stdout)["data"][-1]["id"]
        january = export("--to", "2025-02-01").stdout
        run(QUORATE, "ledger", "close", "eur", "--before", "2025-02-01", "--time-zone", "UTC")
        run(QUORATE, "transfer", "refund", name, "--id", f"{name}.reversed")
        self.assertEqual(export("--to", "2025-02-01").stdout, january)
        for period in ([], ["--from", "2025-02-01"]):
            table = hledger(export(*period).stdout)
            self.assertEqual((len(rows(table)), sums(table), created(table)), (4, {}, 0))

    def test_each_posting_has_its_own_date(self):
        create("USD", "ann", "shop", "fees")
        url = ENVIRONMENT["QUORATE_ENDPOINTS"]
        payment = {"debit_account": "ann", "credit_account": "shop", "amount": "9.00", "fee": {"account": "fees", "amount": "1.00"}}
        testbed.ask(url, "POST", "/v1/transactions", {"id": "o", "postings": [payment], "metadata": {"date": "2025-02-03"}})
        whole = hledger(export().stdout)
        testbed.ask(url, "PATCH", "/v1/transfers/o%2F2", {"metadata": {"date": "0025-02-03"}})
        early = hledger(export("--to", "2025-02-01").stdout)
        self.assertEqual(sums(early), {"shop@USD": -1, "fees@USD": 1})
        self.assertEqual([created(table) for table in (whole, early, hledger(export().stdout))], [0, 0, 0])
        post(early.replace("1.00", "2.00"), code=2)

    def test_an_edit_is_not_posted_twice(self):
        rest = paid("2025-06-01", "power", "home", "60 EUR") + paid("2025-06-28", "water", "home", "20 EUR")
        post(hledger(rest + paid("2052-06-09", "vet", "dog", "75 EUR")))
        for edit in [
            ("2025-06-09", "vet", "dog", "75 EUR"),
            ("2025-06-09", "shots", "cat", "75 EUR"),
            ("2025-06-10", "shots", "cat", "57 EUR"),
            ("2025-06-10", "pills", "cat", "58 EUR"),
            ("2025-06-11", "drops", "cat", "58 EUR"),
            ("2025-06-11", "drops", "bird", "58 EUR", "cash"),
            ("2024-11-06", "drops", "bird", "58 EUR", "cash"),
            ("2025-06-11", "drops", "bird", "58 EUR", "cash"),
        ]:
            table = hledger(rest + paid(*edit))
            post(table, code=4)
            post(table, "--edited", "replace")
            self.assertEqual(balances(), sums(table), edit)
        self.assertEqual(len(rows(hledger(export().stdout))), 6)

    def test_the_journal_of_last_year_is_no_edit(self):
        def months(year, count):
            return "".join(paid(f"{year}-0{month + 1}-01", "rent", "home", "100 EUR") for month in range(count))

        post(hledger(months(2024, 3) + paid("2024-02-05", "club", "home", "1 EUR")))
        post(hledger(months(2025, 1)))
        done = post(hledger(months(2025, 2) + paid("2025-02-05", "club", "home", "1 EUR")), "--edited", "replace")
        self.assertEqual(balances()["home@EUR"], 502)
        self.assertIn("only in their date", done.stderr)
        # The manual undoes a transaction in this way.
        club = done.stderr.split('"club" (')[1].split(")")[0]
        date = json.loads(run(QUORATE, "transfer", "show", club, "-o", "json").stdout)["date"]
        run(QUORATE, "transfer", "refund", club, "--id", f"{club}.reversed", "--metadata", f"date={date}")
        self.assertEqual(export().stdout.count("club"), 1)

    def test_ledger_is_read_with_its_automatic_postings(self):
        sale = paid("2025/06/02", 'a \\ "b",  ; shop: 7', "till", "50 EUR", "sales")
        table = ledger("= /^sales/\n    (vat)  0.2\n\n" + sale + sale)
        self.assertEqual([created(table), created(table)], [2, 0])
        self.assertEqual(balances(), {"till@EUR": 100, "sales@EUR": -100, "vat@EUR": -20})
        self.assertIn('* a \\ "b",\n    ; shop: 7\n', export().stdout)
        for name in ["household.journal", "names.journal"]:
            journal = (JOURNALS / name).read_text()
            post(hledger(journal), *(["--scale", "CNY=3"] if "CNY" in journal else []))
            self.assertEqual(created(ledger(journal)), 0)

    def test_beancount_2_and_3_are_read(self):
        tagged = '2026-03-28 * "Shop" "Dust" #b #a ^r7\n  Assets:Bank  0.00000001 BTC\n  Equity:Opening\n'
        journal = (JOURNALS / "fund.beancount").read_text() + tagged
        table = beancount(journal)
        self.assertEqual(created(table), 7)
        self.assertEqual(balances(), sums(table))
        self.assertEqual(created(run("bean-query", "-f", "csv", saved("2.beancount", journal), QUERY).stdout), 0)
        alone = saved("tagged.beancount", 'plugin "beancount.plugins.auto_accounts"\n' + tagged)
        self.assertEqual(created(hledger(run("bean-report", alone, "hledger").stdout)), 0)
        described = '2026-03-29 * "Fee"\n  due: 2026-04-01\n  who: "O\'Hara, Jo"\n  Assets:Bank  -1 USD\n  Expenses:Fees\n'
        self.assertEqual(created(beancount(journal + described)), 1)
        self.assertIn('  due: "2026-04-01"\n  who: "O\'Hara, Jo"\n', export("--beancount").stdout)

    def test_the_date_of_a_posting_gets_a_note(self):
        comments = ["date:2025-07-02", "[7/3]", "part [2 of 3]"]
        done = post(hledger("".join(paid("2025-06-30", "cheque", "roof", f"9 EUR  ; {comment}") for comment in comments)))
        self.assertIn("2 postings have a date of their own", done.stderr)

    def test_a_report_uses_the_dates_of_the_journal(self):
        post(hledger(paid("1965-06-30", "cheque", "roof", "9 EUR")))
        self.assertIn("9.00", run(QUORATE, "trial-balance", "eur", "--at", "2020-01-01").stdout)
        self.assertIn("1965-06-30", run(QUORATE, "account", "statement", "roof@EUR", "--to", "2020-01-01").stdout)

    def test_no_scale_is_guessed(self):
        refused = run(QUORATE, "journal", "import", "-", text=hledger(paid("2025-06-02", "tea", "food", "500 JPY")), code=2)
        self.assertIn("--scale JPY=0 is enough", refused.stderr)
        self.assertEqual(balances(), {})

    def test_a_price_does_not_choose_the_scale(self):
        gas = paid("2025-06-02", "gas", "tank", "12.5 KG @ 1.333 EUR") + paid("2025-06-03", "gas", "tank", "0.5 KG @ 0.25 EUR")
        self.assertIn("use --round, or --scale EUR=4", post(hledger(gas), code=2).stderr)
        self.assertIn("new ledger eur with scale 6", post(hledger(gas), "--scale", "EUR=6", "--dry-run").stderr)
        done = post(hledger(gas), "--round")
        self.assertIn("new ledger eur with scale 2", done.stderr)
        self.assertIn("2 amounts are rounded", done.stderr)
        self.assertEqual(balances()["bank@EUR"], Decimal("-16.78"))
        self.assertEqual(created(hledger(gas), "--round"), 0)
        self.assertIn("cannot change", post(hledger(gas), "--scale", "EUR=4", code=2).stderr)
        post(hledger(gas), "--commodity", "EUR=EUR4", "--edited", "replace")
        self.assertEqual(balances(), {"bank@EUR4": Decimal("-16.7875"), "tank@KG": 13})

    def test_a_mark_before_three_digits_is_a_decimal_mark(self):
        post(hledger("commodity 1.000,000 OAK\n" + paid("2025-06-02", "plan", "depot", "7,125 OAK @@ 9.00 EUR")))
        post(hledger(paid("2025-06-03", "nails", "stock", "4 TIN @ 2.750 EUR")))
        self.assertEqual(balances(), {"depot@OAK": Decimal("7.125"), "stock@TIN": 4, "bank@EUR": -20})

    def test_several_journals_in_one_call(self):
        first, second = paid("2025-01-01", "start", "till", "5 EUR"), paid("2025-01-01", "start", "purse", "7 EUR", "gifts")
        third = paid("2025-01-04", "soap", "home", "2 EUR")
        self.assertEqual(created(hledger(first, third)), 2)
        post(hledger(second), "--edited", "add")
        table = hledger(first, second, third)
        self.assertEqual(created(table, "--edited", "replace"), 0)
        self.assertEqual(balances(), sums(table))

    def test_all_commodities_without_a_code_are_named(self):
        names = [f"fund {number}" for number in range(30)]
        done = post(hledger("".join(paid("2025-01-01", "buy", "depot", f'1 "{name}"') for name in names)), code=2)
        for name in names:
            self.assertIn(f"--commodity '{name}=CODE'", done.stderr)

    def test_a_comment_survives_and_its_id_stays(self):
        comment = "see http://127.0.0.1/a, at 9:15, code:K2"
        post(hledger(paid("2025-06-02", f"ink  ; {comment}", "office", "3 EUR")))
        # Released versions have posted this id.
        run(QUORATE, "transaction", "show", "journal-2e619cb8bdbe4f1e00078d06961c19f7")
        post(hledger(paid("2025-06-03", "pens  ; box [1]\n    ; uuid: 5", "check", "4 EUR")))
        journal = export().stdout
        self.assertEqual(rows(hledger(journal))[0]["comment"], comment)
        self.assertEqual([created(hledger(journal)), created(ledger(journal))], [0, 0])

    def test_an_export_means_the_same_in_all_programs(self):
        accounts = ["check", "assert", "expr", "a::b", "a:b"]
        create("USD", "bank", *accounts)
        named = {"x_v_@USD": "(v)", "p__q@USD": "p  q", "x_r@USD": ";r", "s_t@USD": "s\nt"}
        batch("account", ({"id": key, "ledger": "usd", "metadata": {"name": name}} for key, name in named.items()))
        pairs = [(name, "1/") for name in ["uuid", "UUID", "Payee", "value", "a:", "quorate-id", "quorate-opening", "lineno"]]
        comments = ["due [2031-05-01]", "see [1]", "[=x]", "uuid: 7", "a UUID: 8", "b:: 1/", "a: b\n[3]", "quorate-id: z", "payee: z"]
        pairs += [("comment", text) for text in comments] + [("customer", "Roe, Kim"), ("code", "a)b")]
        pairs += [("date", text) for text in ["0001-01-01"]] + [("quorate-positive", "debit"), ("comment", "quorate-positive: debit")]
        sent = [transfer(f"t{number}", "bank", "a:b", {"date": "2025-06-02", name: text}) for number, (name, text) in enumerate(pairs * 2)]
        sent += [transfer(f"a{number}", "bank", account, {}) for number, account in enumerate([*accounts, *named])]
        batch("transfer", sent)
        self.assertEqual(created(hledger(export().stdout)), 0)
        for asset in ["h", "and", "AUTO", "TRUE"]:
            create(asset, f"{asset}1", f"{asset}2")
            sent.append(transfer(asset, f"{asset}1", f"{asset}2", {}))
        batch("transfer", sent)

        done = export()
        table = hledger(done.stdout)
        self.assertEqual(sorted(sums(table).values()), sorted(balances().values()))
        wanted = [(row["date"], row["description"], row["account"], Decimal(row["amount"])) for row in rows(table)]
        found = ledger(done.stdout, "--date-format", "%F", "--csv-format", r"%(date),%(payee),%(account),%(quantity(amount))\n")
        self.assertEqual([(*row[:3], Decimal(row[3])) for row in csv.reader(io.StringIO(found))], wanted)
        found = [(row["date"], row["description"], Decimal(row["amount"])) for row in rows(beancount(export("--beancount").stdout))]
        self.assertEqual(found, [(date, description, amount) for date, description, _, amount in wanted])
        values = run("hledger", "-f", "-", "tags", "--values", "customer|original-date", text=done.stdout).stdout.splitlines()
        self.assertLessEqual({"Roe; Kim", "0001-01-01"}, set(values))
        self.assertRegex(done.stderr, "2 transactions.*original-date")

    def test_an_account_with_the_debit_side_needs_a_sign_and_an_import_keeps_the_books(self):
        def books() -> list[tuple[str, ...]]:
            accounts = rows(run(QUORATE, "account", "list", "-o", "spreadsheet").stdout)
            return sorted((row["debits"], row["credits"], row["balance"], row["normal_side"]) for row in accounts)

        create("USD", "sales")
        for name in ("cash", "till"):
            run(QUORATE, "account", "create", name, "--ledger", "usd", "--normal-side", "debit")
        payments = [("cash", "sales", "5.00", "2025-01-01"), ("till", "cash", "2.00", "2025-02-01")]
        batch("transfer", ({**transfer(debit, debit, credit, {"date": date}), "amount": amount} for debit, credit, amount, date in payments))
        refused = run(QUORATE, "journal", "export", code=2)
        self.assertTrue("--debits-positive" in refused.stderr and not refused.stdout, refused)
        self.assertEqual(sums(hledger(export("--debits-positive").stdout)), {"cash@USD": 3, "till@USD": 2, "sales@USD": -5})
        self.assertEqual(sums(hledger(export("--credits-positive").stdout)), {"cash@USD": -3, "till@USD": -2, "sales@USD": 5})
        wanted, tables = books(), []
        for sign in ("--debits-positive", "--credits-positive"):
            journal = export(sign).stdout
            self.assertEqual(created(hledger(journal)), 0)
            tables += [hledger(journal), ledger(journal), beancount(export(sign, "--beancount").stdout)]
            tables.append(hledger(export(sign, "--from", "2025-02-01").stdout))
        for table in tables:
            with self.subTest(table), testbed.Node() as other:
                ENVIRONMENT["QUORATE_ENDPOINTS"] = other.start().form().url
                self.assertEqual((created(table), books()), (2, wanted))

    def test_a_period_begins_with_opening_balances(self):
        months = [paid(f"2025-0{month}-01", f"month {month}", "home", f"{month} EUR") for month in (1, 2, 3)]
        table = hledger("".join(months) + paid("2025-02-02", "trip", "travel", "9 CHF"))
        february = ["--from", "2025-02-01", "--to", "2025-03-01", "--ledger", "eur"]
        self.assertEqual([created(table, *february), created(table)], [1, 3])
        part = hledger(export(*february).stdout)
        home = [(row["description"], row["amount"]) for row in rows(part) if row["account"] != "bank"]
        self.assertEqual(home, [("Opening balances", "1.00"), ("month 2", "2.00")])
        self.assertEqual(sums(beancount(export(*february, "--beancount").stdout)), {"Equity:Bank@EUR": -3, "Equity:Home@EUR": 3})
        self.assertEqual(created(part), 0)
        post(part.replace("home", "flat"), code=2)
        self.assertEqual(created(part, "--commodity", "EUR=SEK", "--edited", "add"), 2)
        self.assertIn("count twice", post(hledger(months[0]), "--commodity", "EUR=SEK", code=4).stderr)
        self.assertEqual(created(hledger(months[0]), "--commodity", "EUR=SEK", "--edited", "add"), 1)
        run(QUORATE, "journal", "export", "--ledger", "EUR", code=3)

    def test_a_period_after_a_close_has_the_accounts_and_the_transfers_that_came_later(self):
        create("USD", "ann", "shop")
        batch("transfer", [transfer("january", "ann", "shop", {"date": "2025-01-05"})])
        run(QUORATE, "ledger", "close", "usd", "--before", "2025-02-01", "--time-zone", "UTC")
        batch("account", [{"id": "new", "ledger": "usd"}])
        batch("transfer", [transfer("february", "shop", "new", {"date": "2025-02-05"})])
        for ledgers in ([], ["--ledger", "usd"]):
            self.assertEqual(sums(hledger(export("--from", "2025-02-01", *ledgers).stdout)), {"ann@USD": -5, "new@USD": 5})

    def test_a_transfer_that_moves_into_the_period_during_an_export_counts_once(self):
        create("USD", "ann", "shop")
        batch("transfer", [transfer("t", "ann", "shop", {"date": "2025-01-05"})])
        url = ENVIRONMENT["QUORATE_ENDPOINTS"]

        class Relay(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                # The opening balances have been read by now.
                if self.path.startswith("/v1/transactions"):
                    testbed.ask(url, "PATCH", "/v1/transfers/t", {"metadata": {"date": "2025-02-05"}})
                status, headers, body = testbed.send(url, "GET", self.path, headers=dict(self.headers))
                self.send_response_only(status)
                for name, value in headers.items():
                    if name.lower() != "transfer-encoding":
                        self.send_header(name, value)
                self.send_header("connection", "close")
                self.end_headers()
                self.wfile.write(body)

        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay) as relay:
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            journal = export("--from", "2025-02-01", "--endpoint", f"http://127.0.0.1:{relay.server_port}").stdout
            relay.shutdown()
        self.assertEqual(testbed.ask(url, "GET", "/v1/transfers/t")["date"], "2025-02-05")
        self.assertEqual(sums(hledger(journal)), {"ann@USD": -5, "shop@USD": 5})

    def test_memory_does_not_grow_with_the_stored_transfers(self):
        def date(number):
            return f"2025-01-{number % 28 + 1:02}"

        def store(numbers):
            batch("transfer", (transfer(f"journal-{n}", f"c{n % 200}@USD", "bank@USD", {"date": date(n), "code": str(n)}) for n in numbers))

        create("USD", "bank@USD", *(f"c{number}@USD" for number in range(200)))
        table = saved("one.csv", hledger(paid("2025-01-05", "tea", "home", "2 USD")))
        commands = [("journal", "export"), ("journal", "import", table, "--dry-run")]
        store(range(2000))
        before = [peak_mib(*command) for command in commands]
        store(range(2000, 24000))
        for command, peak in zip(commands, before, strict=True):
            self.assertLess(peak_mib(*command), peak + 10, command)
        heads = [line for line in export().stdout.splitlines() if line.startswith("2025")]
        assert heads == [f"{date(number)} * ({number})" for number in sorted(range(24000), key=date)], "the order is wrong"


testbed.main(sys.argv[3:])
