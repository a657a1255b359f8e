"""Imports each journal of this folder and a large generated one into a new node, and exports it again. Every account must have the same
balance in every commodity in hledger, ledger, beancount and Quorate. tests/journals/journals.sh starts this program.

usage: check.py FOLDER    (files are written to the folder)
"""

import collections
import csv
import decimal
import io
import json
import os
import pathlib
import re
import sys
import time

import testbed
from scales import advised_scales
from testbed import BINARY as QUORATE

FOLDER = pathlib.Path(sys.argv[1])
JOURNALS = pathlib.Path(__file__).parent
ENVIRONMENT = {**os.environ, "LC_ALL": "C.UTF-8"}
# Number of transactions in the generated journal. Each has three postings.
LARGE = 8000
# The assets of commodities whose names are no asset codes, or that beancount writes in capital letters.
CODES = {"$": "USD", "card-7": "CARD-7"}


def run(*command, text=None):
    """Runs a command with `text` as its input, and returns its output."""
    return testbed.run(*command, input=text, env=ENVIRONMENT).stdout


def quorate(*arguments, text=None):
    return run(QUORATE, "journal", *arguments, "--timeout", "2m", text=text)


def balances(rows):
    """Adds up rows of account, commodity and amount. The account for differences exists only in Quorate."""
    sums = collections.Counter()
    for account, commodity, amount in rows:
        sums[account, CODES.get(commodity.strip('"'), commodity.strip('"'))] += decimal.Decimal(amount)
    return {place: amount for place, amount in sums.items() if amount and place[0] != "equity:conversion"}


def of_hledger(journal):
    heading, *rows = csv.reader(io.StringIO(run("hledger", "-f", "-", "print", "-x", "-O", "csv", text=journal)))
    account, commodity, amount = map(heading.index, ["account", "commodity", "amount"])
    # Brackets mark virtual postings.
    names = (re.sub(r"^\((.*)\)$|^\[(.*)\]$", r"\1\2", row[account]) for row in rows)
    return balances((name, row[commodity], row[amount].replace(",", ".")) for name, row in zip(names, rows, strict=True))


def of_ledger(journal):
    layout = r"%(account)\t%(commodity(amount))\t%(quantity(amount))\n"
    rows = run("ledger", "--args-only", "-f", "-", "csv", "--csv-format", layout, text=journal).splitlines()
    return balances(row.split("\t") for row in rows if row.strip())


def of_beancount(journal, names=None):
    """Returns the balances under the names in `names`, which an export contains as metadata."""
    path = FOLDER / "books.beancount"
    path.write_text(journal)
    run("bean-check", str(path))
    query = "select account, currency, sum(number) group by account, currency"
    rows = list(csv.reader(io.StringIO(run("bean-query", "-f", "csv", str(path), query))))[1:]
    rows = [[cell.strip() for cell in row] for row in rows]
    return balances(((names or {}).get(account, account), commodity, amount) for account, commodity, amount in rows)


def of_quorate():
    accounts = run(QUORATE, "account", "list", "--all", "-o", "jsonl").splitlines()
    accounts = map(json.loads, accounts)
    return balances((account["metadata"]["name"], account["balance"]["asset"], account["balance"]["display"]) for account in accounts)


def compare(name, found, wanted):
    wrong = {place: (found.get(place, 0), wanted.get(place, 0)) for place in found.keys() | wanted.keys()}
    wrong = {place: pair for place, pair in wrong.items() if pair[0] != pair[1]}
    assert wanted and not wrong, f"{name}: (account, commodity): (found, wanted) = {wrong}"


def get(target, media="application/json"):
    return testbed.request(ENVIRONMENT["QUORATE_ENDPOINTS"], "GET", f"/v1/{target}", headers={"accept": media}).decode()


def compare_months(name, journal):
    """Compares the trial balance by date with the balances that hledger reports for the end of each month."""
    report = run("hledger", "-f", "-", "balance", "--monthly", "--historical", "--no-total", "--layout=bare", "-O", "csv", text=journal)
    heading, *rows = csv.reader(io.StringIO(report))
    assert heading[2:], report
    for column, label in enumerate(heading[2:], 2):
        year, month = map(int, label.split("-")[:2])
        cutoff = f"by=date&at={year + month // 12}-{month % 12 + 1:02}-01"
        accounts = list(csv.DictReader(io.StringIO(get(f"accounts?{cutoff}&layout=spreadsheet", "text/csv"))))
        found = balances((row["metadata.name"].removeprefix("'"), row["asset"], row["balance"]) for row in accounts)
        compare(f"{name} until {label}", found, balances((*row[:2], row[column].replace(",", ".")) for row in rows))
        for ledger in {row["ledger"] for row in accounts}:
            trial = json.loads(get(f"ledgers/{ledger}/trial-balance?{cutoff}"))
            debits = sum(int(row["debits"].replace(".", "")) for row in accounts if row["ledger"] == ledger)
            assert trial["balanced"] and trial["summed"]["debits_posted"] == str(debits), f"{name} until {label}: {trial}"


def large():
    """Returns a journal with three postings in each transaction."""
    lines = []
    for number in range(LARGE):
        month, day = number // 28 % 12 + 1, number % 28 + 1
        cents, cut = number * 7919 % 100000 + 100, number % 89 + 1
        lines.append(f"2025-{month:02}-{day:02} * ({number}) Customer {number % 700}  ; batch: {number // 50}")
        lines.append(f"    assets:customers:{number % 700}  {cents / 100:.2f} EUR")
        lines.append(f"    expenses:fees  {cut / 100:.2f} EUR")
        lines.append(f"    income:region {number % 12}  {-(cents + cut) / 100:.2f} EUR\n")
    return "\n".join(lines)


def check(name, journal, judges, options):
    """Checks one journal, which hledger reads, on a node of its own. `judges` has the balances that other programs found."""
    with testbed.Node() as node:
        ENVIRONMENT["QUORATE_ENDPOINTS"] = node.start().form().url
        wanted = of_hledger(journal)
        for judge, found in judges.items():
            compare(f"{name} in {judge}", found, wanted)
        table = run("hledger", "-f", "-", "print", "-x", "-O", "csv", text=journal)
        options = [*options, *advised_scales(table, options, ENVIRONMENT)]
        begun = time.monotonic()
        first = json.loads(quorate("import", "-", "-o", "json", *options, text=table))["summary"]
        took = time.monotonic() - begun
        assert first["created"] > 0 and first["exists"] == first["refused"] == 0, first
        compare(f"{name} in Quorate", of_quorate(), wanted)
        compare_months(name, journal)
        second = json.loads(quorate("import", "-", "-o", "json", *options, text=table))["summary"]
        assert second == {"created": 0, "exists": first["created"], "refused": 0}, second

        exported = quorate("export")
        compare(f"the export of {name} in hledger", of_hledger(exported), wanted)
        compare(f"the export of {name} in ledger", of_ledger(exported), wanted)
        beancount = quorate("export", "--beancount")
        names = dict(re.findall(r'open (\S+)\n  name: "(.*)"', beancount))
        compare(f"the export of {name} in beancount", of_beancount(beancount, names), wanted)
        table = run("hledger", "-f", "-", "print", "-x", "-O", "csv", text=exported)
        again = json.loads(quorate("import", "-", "-o", "json", text=table))["summary"]
        assert again == second, f"{name}: the import of the export gives {again}"
        print(f"{name}: {first['created']} transactions, {len(wanted)} balances, {table.count(chr(10)) - 1} postings, {took:.1f} s")


def main():
    for path in sorted(JOURNALS.glob("*.journal")) + sorted(JOURNALS.glob("*.ledger")):
        journal = path.read_text()
        options = ["--commodity", "$=USD"] if "$" in journal else []
        options += ["--scale", "CNY=3"] if "CNY" in journal else []
        check(path.name, journal, {"ledger": of_ledger(journal)}, options)
    for path in sorted(JOURNALS.glob("*.beancount")):
        # A position that is sold has its cost and its price. Beancount balances the cost, and hledger accepts only one.
        journal = re.sub("( @ .*) @ .*", r"\1", run("bean-report", str(path), "hledger"))
        check(path.name, journal, {"beancount": of_beancount(path.read_text())}, [])
    journal = large()
    check("a generated journal", journal, {"ledger": of_ledger(journal)}, [])


main()
