"""The measurement of `scripts/bench.sh --wide`: `wide.py BINARY --dir DIR [options]`. benches/wide/wide.sh provides the tools."""

import argparse
import re
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import key_jobs
import read_jobs
import write_jobs
from books import Shape
from meter import Way, measure
from results import PEERS, Results, Row, figure
from setting import Setting, WrongAnswer
from stock import Stock

Jobs = Mapping[str, Callable[[Setting], Iterator[Way]]]
STATES = ["recent", "archived"]
# With fewer postings, a day could be without a transfer.
SIZE_MIN = 20_000


def some_of(known: list[str]) -> Callable[[str], list[str]]:
    def names(text: str) -> list[str]:
        if not set(text.split(",")) <= set(known):
            raise argparse.ArgumentTypeError(f"choose among {','.join(known)}")
        return text.split(",")

    return names


def sizes(text: str) -> list[int]:
    numbers = sorted(set(map(int, text.split(","))))
    if numbers[0] < SIZE_MIN:
        raise argparse.ArgumentTypeError(f"at least {SIZE_MIN} are wanted")
    return numbers


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/bench.sh --wide", add_help=False, allow_abbrev=False)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--postings", type=sizes, default=[100_000, 1_000_000])
    parser.add_argument("--jobs", type=re.compile, default=re.compile(""))
    parser.add_argument("--books", type=some_of(STATES), default=STATES)
    parser.add_argument("--through", type=some_of(list(PEERS)), default=list(PEERS))
    options = parser.parse_args(sys.argv[2:])
    names = [*read_jobs.JOBS, *write_jobs.JOBS, *write_jobs.IMPORTS, *key_jobs.JOBS]
    if not any(map(options.jobs.search, names)):
        parser.error("--jobs matches none of these:\n" + "\n".join(names))
    return options


def run_job(name: str, ways: list[Way], setting: Setting, options: argparse.Namespace, results: Results) -> None:
    size, offered = setting.stock.size, {way.interface for way in ways}
    wanted = offered & set(options.through)
    wanted |= {next((peer for peer in PEERS[interface] if peer in offered), interface) for interface in wanted}
    for way in ways:
        row = Row(name, way.interface, setting.state if way.interface in PEERS else None)
        if way.interface not in wanted or (row, size) in results.costs:
            continue
        try:
            cost, answer = measure(way)
        except (OSError, WrongAnswer) as error:
            results.fail(row, size, str(error))
        else:
            results.add(row, size, cost, answer)
            print(f"bench: {size} postings, {', '.join(filter(None, row))}: {figure(cost.total)} s", file=sys.stderr)


def run_size(setting: Setting, options: argparse.Namespace, results: Results) -> None:
    def run_jobs(jobs: Jobs, changes_node: bool) -> None:
        for name, job in jobs.items():
            if options.jobs.search(name):
                if changes_node:
                    setting.forget_node()
                run_job(name, list(job(setting)), setting, options, results)

    for state in options.books:
        setting.forget_node()
        setting.state = state
        run_jobs(read_jobs.JOBS, changes_node=False)
        run_jobs(write_jobs.JOBS, changes_node=True)
    setting.state = None
    run_jobs({**write_jobs.IMPORTS, **key_jobs.JOBS}, changes_node=True)


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options = parse_options()
    results = Results(options.postings)
    try:
        for size in options.postings:
            stock = Stock(options.dir, options.seed, size)
            with tempfile.TemporaryDirectory(prefix="run.", dir=options.dir) as scratch, Setting(stock, Path(scratch)) as setting:
                # PostgreSQL can run as another user.
                Path(scratch).chmod(0o755)
                run_size(setting, options, results)
    finally:
        # An interrupt must not cost the results so far.
        print(f"seed {options.seed}: {Shape.of(options.seed)}", results.table(), *results.failures, sep="\n")
    sys.exit(bool(results.failures))


if __name__ == "__main__":
    main()
