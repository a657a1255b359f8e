"""The jobs that change the books or their node. Each gets a node of its own."""

import csv
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import read_jobs
from books import BATCH_POSTINGS, HOT
from meter import Way
from servers import PG_BIN, PORT, Node, run, wait_until
from setting import Setting, expect, minor
from single_node import BINARY
from stock import SUM_UP


def once(way: Way, prepare: Callable[[], object] = tuple) -> Way:
    return replace(way, prepare=prepare, is_repeatable=False)


def totals_in_node(node: Node) -> list[int]:
    found = json.loads(node.ask("/v1/ledgers/usd/trial-balance"))
    return [int(found["accounts"]), int(found["summed"]["debits_posted"])]


def totals_in_schema(setting: Setting, schema: str = "work") -> list[int]:
    return [int(cell) for cell in setting.postgres.rows(f"select count(*), sum(debits) from {schema}.accounts where ledger = 'usd'")[0]]


def is_whole(setting: Setting, node: Node) -> None:
    expect(totals_in_node(node), totals_in_schema(setting, "public"))


def close(setting: Setting) -> Iterator[Way]:
    def closed_sum(_: object) -> list[int]:
        found = json.loads(setting.node.ask(f"/v1/ledgers/usd/trial-balance?at={read_jobs.TO}"))
        expect(found["final"], True)
        return [int(found["summed"]["debits_posted"])]

    script = f"""create table day_sums as select account, date, code, sum(debit) as debits, sum(credit) as credits
        from public.movements where ledger = 'usd' and date < '{read_jobs.TO}' group by 1, 2, 3;
        alter table day_sums add primary key (account, date, code);"""
    yield setting.change(script, lambda _: [int(setting.postgres.rows("select sum(debits) from work.day_sums")[0][0])])
    yield once(setting.command(f"ledger close usd --before {read_jobs.TO}", closed_sum))


def closed_turnover(setting: Setting) -> Iterator[Way]:
    peer, http, *_ = read_jobs.turnover(setting)
    yield peer
    yield replace(http, prepare=lambda: setting.node.command("ledger", "close", "usd", "--before", read_jobs.TO))


def undo(setting: Setting) -> Iterator[Way]:
    """Reverses as many new transfers as a hundredth of the books."""
    since = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"

    def hot_balance() -> object:
        return json.loads(setting.node.ask(f"/v1/accounts/{HOT}"))["balance"]["balance"]

    def post() -> None:
        node = setting.node
        node.env["QUORATE_TOKEN"] = json.loads(node.ask("/v1/tokens", {"name": "wrong", "scopes": ["admin"]}))["secret"]
        node.use_token(node.env["QUORATE_TOKEN"])
        post_many(node, setting.stock.size // 100, lambda: {})

    def reverse() -> bytes:
        return setting.node.command("undo", "--author", "wrong", "--from", since, "--to", f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}", "--yes")

    [[balance]] = setting.postgres.rows(f"select credits - debits from accounts where id = '{HOT}'")
    yield once(setting.ask_node("command", reverse, lambda _: expect(hot_balance(), balance)), post)


def post_many(node: Node, count: int, fields: Callable[[], dict[str, str]]) -> None:
    for first in range(0, count, BATCH_POSTINGS):
        common = {"debit_account": HOT, "credit_account": "usd:fees", "amount": "1.00", **fields()}
        numbers = range(first, min(count, first + BATCH_POSTINGS))
        node.post("/v1/transfers/batch", {"transfers": [{"id": f"new-{number}", **common} for number in numbers]})


def start(setting: Setting) -> Iterator[Way]:
    data = setting.copy_data()
    way = setting.ask_node("command", lambda: setting.start_node(data), lambda node: is_whole(setting, node))
    yield once(replace(way, servers=lambda: [setting.node.process.pid] if setting.started else []))


def verify(setting: Setting) -> Iterator[Way]:
    data = setting.copy_data()
    yield Way("command", tuple, lambda: run(BINARY, "verify", data, "--complete"), lambda _: None, is_repeatable=False)


def save_postgres(setting: Setting, folder: Path) -> None:
    run(PG_BIN / "pg_basebackup", *setting.postgres.options, "--pgdata", folder, "--format=tar", "--wal-method=fetch", "--checkpoint=fast")


def without_work(setting: Setting) -> None:
    setting.postgres.execute("set client_min_messages = warning; drop schema if exists work cascade; checkpoint;")


def backup(setting: Setting) -> Iterator[Way]:
    folder = setting.folder("backup")
    folder.mkdir()
    way = Way("psql", lambda: [setting.postgres.pid], lambda: save_postgres(setting, folder / "postgres"), lambda _: None)
    yield once(way, lambda: without_work(setting))
    yield once(setting.command("backup save", lambda _: None, folder / "quorate.tar"))


def restore(setting: Setting) -> Iterator[Way]:
    folder = setting.folder("backup")
    folder.mkdir()

    def restore_postgres() -> None:
        run("tar", "--extract", "--file", folder / "postgres/base.tar", f"--one-top-level={folder / 'unpacked'}")
        run(PG_BIN / "pg_verifybackup", "--no-parse-wal", "--manifest-path", folder / "postgres/backup_manifest", folder / "unpacked")

    def check(_: object) -> None:
        with node.running():
            node.wait_for("/readyz")
            is_whole(setting, node)

    def save() -> None:
        without_work(setting)
        save_postgres(setting, folder / "postgres")

    node = Node(folder / "data", PORT + 1)
    words = ["restore", folder / "quorate.tar", "--data-dir", node.folder, "--member", f"1={node.peer},{node.url}"]
    yield once(Way("psql", tuple, restore_postgres, lambda _: None), save)
    yield once(Way("command", tuple, lambda: run(BINARY, *words), check), lambda: setting.node.command("backup", "save", folder / "quorate.tar"))


def new_node(setting: Setting) -> Iterator[Way]:
    second = Node(setting.folder("second"), PORT + 1, node_id=2)

    def add() -> None:
        setting.node.command("node", "add", f"2={second.peer},{second.url}")
        wait_until(lambda: json.loads(setting.node.ask("/v1/history"))["index"] == applied_index(second))

    way = Way("command", lambda: [setting.node.process.pid, second.process.pid], add, lambda _: is_whole(setting, second))
    yield once(way, lambda: setting.nodes.enter_context(second.running()))


def applied_index(node: Node) -> object:
    try:
        return json.loads(node.ask("/v1/history?consistency=follower"))["index"]
    except OSError:
        return None


def create_accounts(setting: Setting) -> Iterator[Way]:
    file = setting.stock.books / "accounts.csv"
    yield setting.change(f"\\copy accounts (id, ledger) from '{file}' csv header", lambda _: totals_in_schema(setting))
    yield once(setting.command("account batch", lambda _: totals_in_node(setting.node), file), lambda: setting.stock.create_ledgers(setting.node))


def posted_rows(setting: Setting, limit: int) -> Iterator[tuple[str, ...]]:
    columns = "replace(id, '/', '-'), debit_account, credit_account, (amount / 100.0)::numeric(12, 2), code, date, metadata->>'order'"
    return map(tuple, setting.postgres.rows(f"select {columns} from posted order by seq limit {limit}"))


def post_file(setting: Setting) -> Iterator[Way]:
    """Posts all that moved money as ordinary transfers."""
    folder = setting.folder("files")
    folder.mkdir()

    def prepare() -> None:
        with (folder / "transfers.csv").open("w", newline="") as file:
            heading = ("id", "debit_account", "credit_account", "amount", "code", "date", "metadata.order")
            csv.writer(file).writerows([heading, *posted_rows(setting, 2 * setting.stock.size)])
        setting.stock.create_accounts(setting.node)

    before = f"\\copy (select * from public.posted) to '{folder}/rows.csv' csv\ninsert into accounts select id, ledger from public.accounts;"
    yield setting.change(f"\\copy transfers from '{folder}/rows.csv' csv\n{SUM_UP}", lambda _: totals_in_schema(setting), before)
    yield once(setting.command("transfer batch", lambda _: totals_in_node(setting.node), folder / "transfers.csv"), prepare)


def import_books(setting: Setting) -> Iterator[Way]:
    folder = setting.folder("books")

    def export() -> None:
        source = Node(setting.folder("source"))
        run("cp", "--archive", setting.stock.quorate("recent") / "data", source.folder)
        with source.running():
            source.wait_for("/readyz")
            source.command("books", "export", folder)

    yield setting.change(setting.stock.load_script(), lambda _: totals_in_schema(setting))
    yield once(setting.command("books import", lambda _: totals_in_node(setting.node), folder), export)


def import_journal(setting: Setting) -> Iterator[Way]:
    folder = setting.folder("files")
    folder.mkdir()
    rows = [row for row in posted_rows(setting, setting.stock.size // 10) if row[1].startswith("usd:")]
    with (folder / "journal.csv").open("w") as file:
        print("txnidx,date,description,account,amount,commodity", file=file)
        for number, (_, debit, credit, amount, _, date, order) in enumerate(rows, 1):
            print(f"{number},{date},{order},{debit},-{amount},USD\n{number},{date},{order},{credit},{amount},USD", file=file)
    total = sum(minor(row[3]) for row in rows)
    yield once(setting.command("journal import", lambda _: expect(totals_in_node(setting.node)[1], total), folder / "journal.csv"))


def expiry(setting: Setting) -> Iterator[Way]:
    """A fifth as many holds as there are postings expire at the same moment."""
    count = setting.stock.size // 5

    def held() -> int:
        return int(json.loads(setting.node.ask(f"/v1/accounts/{HOT}"))["debits_pending"])

    def post() -> None:
        setting.stock.create_ledgers(setting.node)
        for id in (HOT, "usd:fees"):
            setting.node.ask("/v1/accounts", {"id": id, "ledger": "usd"})
        # The holds must all be posted before the first one expires, even on a busy machine.
        end = time.monotonic() + 3 + count / 10_000
        post_many(setting.node, count, lambda: {"kind": "hold", "expires_in": f"{int((end - time.monotonic()) * 1000)}ms"})
        time.sleep(max(0, end - time.monotonic() - 1))
        expect(held(), 100 * count)

    before = f"""insert into transfers select n, 'new-' || n, 'usd', 'hold', 'held', '{HOT}', 'usd:fees', 100, 0, null, now(), now(), '{{}}'
        from generate_series(1, {count}) n;"""
    script = "update transfers set status = 'expired' where status = 'held' and created_at < now();"
    expired = "select count(*) from work.transfers where status = 'expired'"
    yield setting.change(script, lambda _: expect(setting.postgres.rows(expired), [[str(count)]]), before)
    yield once(setting.ask_node("HTTP", lambda: wait_until(lambda: held() == 0, pause=0.2), lambda _: None), post)


def sql_copy(setting: Setting) -> Iterator[Way]:
    """Copies the accounts and the first part. The peer loads the resulting rows with `copy` into the same tables."""
    folder, server = setting.folder("files"), setting.postgres
    folder.mkdir()
    tables = f"drop schema work cascade; create schema work;\n{run(BINARY, 'feed', '--schema').decode()}"

    def copy() -> None:
        last = int(json.loads(setting.node.ask("/v1/history"))["index"])
        with subprocess.Popen(setting.node.words("feed", "--sql", "--since", "0"), stdout=subprocess.PIPE) as feed:
            with subprocess.Popen([*server.psql, "--dbname", "options=-csearch_path=work"], stdin=feed.stdout) as psql:
                wait_until(lambda: psql.poll() is not None or int(server.rows("select position from work.quorate_feed")[0][0]) >= last, pause=0.1)
                feed.kill()

    def count(_: object) -> list[int]:
        return [int(server.rows("select count(*) from work.quorate_events")[0][0])]

    def prepare() -> None:
        setting.stock.create_accounts(setting.node)
        setting.stock.post_part(setting.node, 0)
        setting.change("", count, tables).prepare()
        server.execute("reset search_path;")

    yield once(Way("command", lambda: [setting.node.process.pid, server.pid], copy, count), prepare)
    before = f"\\copy work.quorate_events to '{folder}/rows'\ntruncate work.quorate_events; checkpoint;"
    load = setting.script(f"\\copy work.quorate_events from '{folder}/rows'", count)
    yield once(load, lambda: server.execute(before))


# These begin with the books.
JOBS = {
    "close of five months": close,
    "turnover of a closed month": closed_turnover,
    "undo of a hundredth": undo,
    "start": start,
    "verify": verify,
    "backup": backup,
    "restore": restore,
    "a new node catches up": new_node,
}
# These begin with an empty node.
IMPORTS = {
    "account batch": create_accounts,
    "transfer batch": post_file,
    "books import": import_books,
    "journal import, a tenth": import_journal,
    "expiry of holds, a fifth": expiry,
    "SQL copy, a fifth": sql_copy,
}
