"""The servers with the books of one size, and the ways to ask them. Each server starts when a job first needs it."""

import csv
import io
import json
import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

import psycopg  # type: ignore[import-not-found]
import quorate
from meter import Way
from servers import PATIENCE, Dialogue, Node, Postgres, run
from stock import SCHEMA, Stock

Answer = Callable[[Any], Sequence[object] | None]


class WrongAnswer(Exception):
    pass


def expect(found: object, wanted: object) -> None:
    """Checks a job that has no peer to give the answer."""
    if found != wanted:
        raise WrongAnswer(f"{str(found)[:100]} instead of {str(wanted)[:100]}")


def minor(amount: object) -> int:
    """Returns the minor units of an amount with two decimal places."""
    return int(str(amount).replace(".", ""))


def csv_rows(text: bytes | Path, *columns: str) -> list[tuple[str, ...]]:
    rows = csv.reader(io.StringIO((text.read_bytes() if isinstance(text, Path) else text).decode()))
    heading = next(rows, columns)
    places = [heading.index(column) for column in columns or heading]
    return [tuple([row[place] for place in places]) for row in rows]


class Setting(ExitStack):
    def __init__(self, stock: Stock, scratch: Path) -> None:
        super().__init__()
        self.stock, self.scratch = stock, scratch
        #: The node has the kept books in this state, or begins empty.
        self.state: str | None = None
        self.nodes = self.enter_context(ExitStack())
        self.started: Node | None = None

    def forget_node(self) -> None:
        """Stops the node and deletes its data, so that the next job gets unchanged books."""
        self.nodes.close()
        self.started = None
        # Another node would refuse the sessions of these clients.
        for client in ("python_client", "driver"):
            vars(self).pop(client, None)

    def folder(self, name: str) -> Path:
        """Returns a new path that lasts as long as the node."""
        self.nodes.callback(shutil.rmtree, self.scratch / name, ignore_errors=True)
        return self.scratch / name

    def copy_data(self) -> Path:
        assert self.state
        data = self.folder("node")
        run("cp", "--archive", self.stock.quorate(self.state) / "data", data)
        return data

    def start_node(self, data: Path, *flags: str) -> Node:
        node, is_new = Node(data), not data.exists()
        self.nodes.enter_context(node.running(*flags))
        if is_new:
            node.form()
        node.wait_for("/readyz")
        self.started = node
        return node

    @property
    def node(self) -> Node:
        return self.started or self.start_node(self.copy_data() if self.state else self.folder("node"))

    @cached_property
    def postgres(self) -> Postgres:
        server = Postgres(self.scratch / "postgres")
        run("cp", "--archive", self.stock.postgres() / "data", server.data)
        self.enter_context(server.running())
        return server

    @cached_property
    def python_client(self) -> quorate.Client:
        url = self.node.url
        return self.nodes.enter_context(quorate.connect(url, timeout=PATIENCE))

    @cached_property
    def psycopg_client(self) -> Any:
        return self.enter_context(psycopg.connect(host=str(self.postgres.data), user="postgres", autocommit=True))

    @cached_property
    def driver(self) -> Dialogue:
        packages = os.environ["NODE_PACKAGES"]
        driver = Dialogue("node", Path(__file__).with_name("driver.mjs"), os.environ["NODE_CLIENT"], packages, self.node.url, self.postgres.data)
        self.nodes.callback(driver.close)
        driver.say("null")
        return driver

    def ask_node(self, interface: str, work: Callable[[], Any], answer: Answer) -> Way:
        return Way(interface, lambda: [self.node.process.pid], work, answer)

    def http(self, target: str, answer: Answer, accept: str = "application/json") -> Way:
        return self.ask_node("HTTP", lambda: self.node.download(f"/v1/{target}", accept), answer)

    def command(self, words: str, answer: Answer, *paths: Path) -> Way:
        return self.ask_node("command", lambda: self.node.command(*words.split(), *paths), answer)

    def python(self, call: Callable[[quorate.Client], Any], answer: Answer) -> Way:
        return self.ask_node("Python", lambda: call(self.python_client), answer)

    def typescript(self, call: str, rows: str, answer: Answer) -> Way:
        """`rows` is an expression that turns the `result` of `call` into the JSON for `answer`."""
        way = self.ask_node("TypeScript", lambda: self.driver.say(call), lambda _: answer(json.loads(self.driver.say(f"print({rows})"))))
        return replace(way, clients=lambda: [self.driver.process.pid])

    def script(self, script: str, answer: Answer) -> Way:
        server = self.postgres
        return Way("psql", lambda: [server.pid], lambda: server.execute(script), answer, lambda: [server.session.process.pid])

    def query(self, query: str, answer: Answer) -> Way:
        return self.script(f"copy ({query}) to stdout csv header;", answer)

    def change(self, script: str, answer: Answer, before: str = "") -> Way:
        """Runs `before`, and measures `script`, in the new schema `work` with empty tables."""
        schema = f"drop schema if exists work cascade; create schema work; set search_path = work;\n{SCHEMA}\n{before}\ncheckpoint;"
        way = self.script(f"{script}\nreset search_path;", answer)
        return replace(way, prepare=lambda: self.postgres.execute(f"set client_min_messages = warning; {schema}"), is_repeatable=False)

    def psycopg(self, query: str, answer: Answer) -> Way:
        return Way(
            "psycopg", lambda: [self.postgres.pid], lambda: self.psycopg_client.execute(query).fetchall(), answer, prepare=lambda: self.psycopg_client
        )

    def pg(self, query: str, rows: str, answer: Answer) -> Way:
        way = self.typescript(f"postgres.query({json.dumps(query)}).then((found) => found.rows)", rows, answer)
        return replace(way, interface="pg", servers=lambda: [self.postgres.pid])
