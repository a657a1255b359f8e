"""The reports, lists and exports of the ledger. Each job gives its ways, that of the peer first."""

import json
import re
import subprocess
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import closing
from itertools import islice
from pathlib import Path
from typing import Any

from books import HOT, start_of_part
from meter import Way
from setting import Setting, csv_rows, expect, minor
from stock import MIDDLE_PART

FROM, TO, NEXT_DAY = "2025-05-01", "2025-06-01", "2025-05-02"
IN_MONTH = f"date >= '{FROM}' and date < '{TO}'"
USERS = "usd:users:"
SUMS_OF_USERS = ", ".join(f"sum(amount) filter (where {side}_account like '{USERS}%') as {side}s" for side in ("debit", "credit"))
COLUMNS = ("id", "debit_account", "credit_account", "amount")
# A single cheap request would vanish beside the idle work of a server.
REQUESTS = 100


def numbers(rows: Iterable[Iterable[Any]]) -> list[tuple[int, ...]]:
    """Takes minor units or decimal amounts. The sum of no rows in SQL is empty."""
    return [tuple(minor(cell or 0) for cell in row) for row in rows]


def csv_numbers(text: Path) -> list[tuple[int, ...]]:
    return numbers(csv_rows(text))


def sums_of(row: dict[str, str]) -> tuple[str, str]:
    return row["debits_posted"], row["credits_posted"]


def turnover(setting: Setting) -> Iterator[Way]:
    def from_json(text: bytes) -> list[tuple[int, ...]]:
        return numbers((row["code"], *sums_of(row)) for row in json.loads(text)["codes"])

    yield setting.query(f"select code, {SUMS_OF_USERS} from posted where ledger = 'usd' and {IN_MONTH} group by 1 order by 1", csv_numbers)
    yield setting.http(f"ledgers/usd/turnover?prefix={USERS}&from={FROM}&to={TO}", from_json)
    yield setting.command(f"account turnover usd {USERS} --from {FROM} --to {TO} -o json", from_json)
    yield setting.python(
        lambda client: client.turnover("usd", USERS, from_=FROM, to=TO),
        lambda found: numbers((row.code, row.debits_posted, row.credits_posted) for row in found.codes),
    )
    yield setting.typescript(
        f"quorate.turnover('usd', '{USERS}', {{ from: '{FROM}', to: '{TO}' }})",
        "result.codes.map((row) => [row.code, `${row.debitsPosted}`, `${row.creditsPosted}`])",
        numbers,
    )


def trial_balance(setting: Setting) -> Iterator[Way]:
    yield setting.query(f"select sum(amount) as debits, sum(amount) from posted where ledger = 'usd' and date < '{TO}'", csv_numbers)
    yield setting.http(f"ledgers/usd/trial-balance?at={TO}", lambda text: numbers([sums_of(json.loads(text)["summed"])]))
    yield setting.python(lambda client: client.trial_balance("usd", at=TO), lambda found: numbers([(found.debits_posted, found.credits_posted)]))
    yield setting.typescript(f"quorate.trialBalance('usd', {{ at: '{TO}' }})", "[[`${result.debitsPosted}`, `${result.creditsPosted}`]]", numbers)


def balances(setting: Setting) -> Iterator[Way]:
    def from_csv(text: bytes | Path) -> list[object]:
        return [(account, minor(debits or 0), minor(credits or 0)) for account, debits, credits in csv_rows(text, "account", "debits", "credits")]

    sums = f"select account, sum(debit) as debits, sum(credit) as credits from movements where ledger = 'usd' and date < '{TO}' group by 1"
    rows = f"select id as account, sums.debits, sums.credits from accounts left join ({sums}) sums on account = id where ledger = 'usd' order by 1"
    yield setting.query(rows, from_csv)
    yield setting.http(f"accounts?ledger=usd&at={TO}&layout=spreadsheet", from_csv, "text/csv")
    yield setting.command(f"trial-balance usd --at {TO} -o csv", from_csv)


def past_sums(setting: Setting) -> Iterator[Way]:
    def from_json(text: bytes) -> list[tuple[int, ...]]:
        return numbers([sums_of(json.loads(text))])

    assert setting.state
    moment = (setting.stock.quorate(setting.state) / "middle").read_text()
    yield setting.query(f"select {SUMS_OF_USERS} from posted where ledger = 'usd' and created_at < '{start_of_part(MIDDLE_PART)}'", csv_numbers)
    yield setting.http(f"ledgers/usd/sums?prefix={USERS}&at={moment}", from_json)
    yield setting.command(f"account sum usd {USERS} --at {moment} -o json", from_json)


def transfers(rows: Iterable[Any]) -> list[object]:
    return [(id, debit, credit, minor(amount)) for id, debit, credit, amount in rows]


def csv_transfers(text: bytes | Path) -> list[object]:
    return transfers(csv_rows(text, *COLUMNS))


def downloads(setting: Setting, condition: str, **filters: str) -> Iterator[Way]:
    yield setting.query(f"select * from posted where {condition} order by seq", csv_transfers)
    yield setting.http("transfers?" + "&".join(f"{name}={value}" for name, value in filters.items()), csv_transfers, "text/csv")
    yield setting.command("transfer list -o csv" + "".join(f" --{name} {value}" for name, value in filters.items()), csv_transfers)


def lists(setting: Setting, condition: str, **filters: str) -> Iterator[Way]:
    """Gives the downloads, and the same rows as objects of Python and of TypeScript."""
    yield from downloads(setting, condition, **filters)
    query = f"select {', '.join(COLUMNS)}, kind, status, ledger, code, date, created_at, metadata from posted where {condition} order by seq"
    options: dict[str, Any] = {"from_" if name == "from" else name: value for name, value in filters.items()}
    yield setting.psycopg(query, lambda rows: transfers(row[:4] for row in rows))
    yield setting.python(
        lambda client: list(client.transfers(**options)),
        lambda rows: transfers((row.id, row.debit_account, row.credit_account, row.amount) for row in rows),
    )
    yield setting.pg(query, "result.map((row) => [row.id, row.debit_account, row.credit_account, row.amount])", transfers)
    cells = "result.map((row) => [row.id, row.debitAccount, row.creditAccount, `${row.amount}`])"
    yield setting.typescript(f"all(quorate.transfers({json.dumps(filters)}))", cells, transfers)


def list_of_month(setting: Setting) -> Iterator[Way]:
    return lists(setting, f"ledger = 'usd' and {IN_MONTH}", **{"ledger": "usd", "by": "date", "from": FROM, "to": TO})


def list_of_day(setting: Setting) -> Iterator[Way]:
    return downloads(setting, f"ledger = 'usd' and date = '{FROM}'", **{"ledger": "usd", "by": "date", "from": FROM, "to": NEXT_DAY})


def list_of_hot_account(setting: Setting) -> Iterator[Way]:
    return lists(setting, f"'{HOT}' in (debit_account, credit_account)", account=HOT)


def list_of_ledger(setting: Setting) -> Iterator[Way]:
    return downloads(setting, "ledger = 'usd'", ledger="usd")


def statement(setting: Setting) -> Iterator[Way]:
    def lines(rows: Iterable[Any]) -> list[object]:
        return [(id, minor(balance)) for id, balance in rows if id]

    def from_csv(text: bytes | Path) -> list[object]:
        return lines(csv_rows(text, "id", "balance"))

    opening = f"select sum(credit - debit) from movements where account = '{HOT}' and date < '{FROM}'"
    query = f"""select id, ({opening}) + sum(credit - debit) over (order by date, seq) as balance, created_at, date, other, debit, credit, metadata
        from movements where account = '{HOT}' and {IN_MONTH} order by date, seq"""
    yield setting.query(query, from_csv)
    yield setting.http(f"accounts/{HOT}/statement?from={FROM}&to={TO}", from_csv, "text/csv")
    yield setting.command(f"account statement {HOT} --from {FROM} --to {TO} -o csv", from_csv)
    yield setting.psycopg(query, lambda rows: lines(row[:2] for row in rows))
    yield setting.python(lambda client: list(client.statement(HOT, from_=FROM, to=TO)), lambda rows: lines((row.id, row.balance) for row in rows))
    pairs = "result.map((row) => [row.id, `${row.balance}`])"
    yield setting.pg(query, pairs, lines)
    yield setting.typescript(f"all(quorate.statement('{HOT}', {{ from: '{FROM}', to: '{TO}' }}))", pairs, lines)


def journal(setting: Setting) -> Iterator[Way]:
    """The answer is the effect of each transaction on each account. The opening balances count as one without an id."""

    def effects(rows: Iterable[tuple[str, str, int]]) -> list[object]:
        sums: Counter[tuple[str, str]] = Counter()
        for id, account, amount in rows:
            sums[id, account] += amount
        return [*sorted(item for item in sums.items() if item[1])]

    def from_csv(text: Path) -> Iterator[tuple[str, str, int]]:
        for id, debit, credit, amount in csv_rows(text, *COLUMNS):
            yield id.partition("/")[0], credit, int(amount)
            if debit:
                yield id.partition("/")[0], debit, -int(amount)

    def from_journal(text: bytes) -> Iterator[tuple[str, str, int]]:
        for entry in text.decode().split("\n\n"):
            id = re.search(r"quorate-id: (\S+)", entry)
            for account, amount in re.findall(r"^ +(usd:\S+) +(\S+) USD", entry, re.MULTILINE):
                yield id[1] if id else "", account, minor(amount)

    query = f"""select null as date, null as id, null as debit_account, account as credit_account, sum(credit - debit) as amount, null as metadata
        from movements where ledger = 'usd' and date < '{FROM}' group by account
        union all
        (select date, id, debit_account, credit_account, amount, metadata from posted where ledger = 'usd' and {IN_MONTH} order by date, seq)"""
    yield setting.query(query, lambda text: effects(from_csv(text)))
    yield setting.command(f"journal export --ledger usd --from {FROM} --to {TO}", lambda text: effects(from_journal(text)))


def many_queries(setting: Setting, query: str, values: list[str]) -> Way:
    """The answer has a line for each row. The statement is prepared, as in a program."""
    script = f"prepare one as {query};\n" + "".join(f"execute one('{value}');\n" for value in values) + "deallocate one;"
    return setting.script(script, lambda output: output.read_text().splitlines())


def search(setting: Setting) -> Iterator[Way]:
    sample = f"select metadata->>'order' from posted where id not like '%/%' order by id limit {REQUESTS}"
    orders = [order for [order] in setting.postgres.rows(sample)]
    yield many_queries(setting, "select id from posted where metadata->>'order' = $1 order by seq", orders)
    yield setting.ask_node(
        "HTTP",
        lambda: [setting.node.ask(f"/v1/transfers?metadata.order={order}") for order in orders],
        lambda pages: [row["id"] for page in pages for row in json.loads(page)["data"]],
    )


def past_balances(setting: Setting) -> Iterator[Way]:
    days = [f"2025-{month:02}-15" for month in range(1, 11)]
    yield many_queries(setting, f"select sum(credit - debit) from movements where account = '{HOT}' and date < $1", days)
    yield setting.ask_node(
        "HTTP",
        lambda: [setting.node.ask(f"/v1/accounts/{HOT}?at={day}") for day in days],
        lambda accounts: [json.loads(account)["balance"]["balance"] for account in accounts],
    )


def histories(setting: Setting) -> Iterator[Way]:
    holds = [id for [id] in setting.postgres.rows(f"select id from transfers where status = 'captured' order by id limit {REQUESTS}")]
    yield many_queries(setting, 'select kind from transfers where id = $1 or "of" = $1 order by seq', holds)
    yield setting.ask_node(
        "HTTP",
        lambda: [setting.node.ask(f"/v1/transfers/{id}/history") for id in holds],
        lambda pages: [row["kind"] for page in pages for row in json.loads(page)["data"]],
    )


def export(setting: Setting) -> Iterator[Way]:
    def counts(folder: Path) -> list[int]:
        return [(folder / f"{name}.jsonl").read_bytes().count(b"\n") for name in ("accounts", "transfers")]

    folder = setting.folder("export")
    folder.mkdir(exist_ok=True)
    script = "\n".join(f"\\copy (select to_json({name}) from {name}) to '{folder}/{name}.jsonl'" for name in ("accounts", "transfers"))
    yield setting.script(script, lambda _: counts(folder))
    yield setting.command("books export --force", lambda _: counts(folder), folder)


def feed(setting: Setting) -> Iterator[Way]:
    """Reads a fifth as many events as there are postings. They begin with the ledgers and the accounts."""
    count = setting.stock.size // 5
    [[accounts]] = setting.postgres.rows("select count(*) from accounts")
    [[last]] = setting.postgres.rows(f"select id from transfers where seq = {count - len(setting.stock.shape.ledgers) - int(accounts) - 1}")

    def through_command() -> bytes:
        with subprocess.Popen(setting.node.words("feed", "--since", "0", "-o", "jsonl"), stdout=subprocess.PIPE, bufsize=1 << 16) as process:
            assert process.stdout
            line = next(islice(process.stdout, count - 1, None), b"null")
            process.kill()
        return line

    def through_python(client: Any) -> object:
        with closing(client.feed(since="0")) as events:
            return next(islice(events, count - 1, None)).transfer.id

    yield setting.ask_node("command", through_command, lambda line: expect(json.loads(line)["data"]["id"], last))
    yield setting.python(through_python, lambda id: expect(id, last))
    loop = f"let left = {count}; for await (const event of quorate.feed({{ since: '0' }})) if (--left === 0) return event.transfer.id;"
    yield setting.typescript(f"(async () => {{ {loop} }})()", "result", lambda id: expect(id, last))


JOBS = {
    "turnover of a month": turnover,
    "trial balance, totals": trial_balance,
    "trial balance, each account": balances,
    "past sums by prefix": past_sums,
    "list of a month": list_of_month,
    "list of a day": list_of_day,
    "list of the hot account": list_of_hot_account,
    "list of a whole ledger": list_of_ledger,
    "statement of a month, hot account": statement,
    "journal export of a month": journal,
    f"{REQUESTS} searches by metadata": search,
    "10 past balances, hot account": past_balances,
    f"{REQUESTS} histories of payments": histories,
    "books export": export,
    "feed, a fifth": feed,
}
