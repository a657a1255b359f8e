"""Runs the cases of cases.py against a node. See tests/limits/limits.sh."""

import argparse
import math
import multiprocessing
import random
import re
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cases import Cases
from harness import MEMORY_BUDGET, MIB, Http, Node

SOURCE = Path(__file__).resolve().parents[2] / "src"
# The node has threads of its own, some for its turns, and one for a short read of each client.
SPARE_THREADS = 80
BUSY = (429, 503, 504, "UNAVAILABLE")
NAMES_LIMIT = re.compile(r"[a-z]_max|timeout|timed out|deadline|at most 1 |backup_in_progress")


def targets(node):
    """Returns all routes and gRPC methods. Those of etcd are in no document that the node serves."""

    def in_source(files, pattern):
        return {name for file in SOURCE.glob(files) for name in re.findall(pattern, file.read_text())}

    paths = node.must("GET", "/openapi.json")["paths"]
    native = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
    posts = in_source("http/**/*.rs", r'(?:EtcdMethod::new|\.alias)\(\s*"(/v3/[^"]+)"')
    gets = in_source("http/gateway/mod.rs", r'\.get\("(/v3/[^"]+)"')
    gateway = {f"POST {path}" for path in posts} | {f"GET {path}" for path in gets}
    monitoring = in_source("http/gateway/**/*.rs", r'"([A-Z]+ /v3/[^"]+)"')
    return native | gateway | monitoring | in_source("etcd/generated/**/*.rs*", r'"(/[a-z][\w.]+\.[A-Z]\w+/\w+)"')


def keep_writing(node, pipe):
    """The other client. It is a process, so that the threads of the test do not delay it. On request, it reports its writes,
    and the most threads that the node had meanwhile."""
    write, longest, refusal, threads = Http("PUT", "/v1/kv/bystander", b"x"), 0, None, 0
    while True:
        begun = time.monotonic()
        reply = write.send(node)
        longest = max(longest, time.monotonic() - begun)
        if reply.status not in (200, 201):
            refusal = reply
        threads = max(threads, node.figure("Threads"))
        if pipe.poll(0.02):
            pipe.recv()
            pipe.send((longest, refusal, threads))
            longest, refusal, threads = 0, None, 0


def is_busy(case, reply):
    # A watch whose events find no memory ends with the one text after which clients of etcd resume.
    is_watch = case.target.endswith("/Watch") and case.is_permitted
    return reply.status in BUSY and (is_watch or NAMES_LIMIT.search(reply.text))


def run(case, node, pipe, options):
    """Returns the complaints about one case."""

    def writes():
        pipe.send(None)
        return pipe.recv()

    first = case.request()
    requests = [case.request() if case.is_fresh else first for _ in range(options.clients)]
    writes()
    begun = time.monotonic()
    alone = first.send(node)
    with ThreadPoolExecutor(options.clients) as clients:
        replies = list(clients.map(lambda request: request.send(node), requests))
    longest, refusal, threads = writes()
    if not node.is_alive():
        return [f"the node has ended: {node.log.read_text()[-300:]}"]
    others = [reply for reply in replies if not case.accepts(reply)]
    peak = node.peak_memory()
    resources = f"peak {peak // MIB:4} MiB  {threads:3} threads"
    print(f"{time.monotonic() - begun:6.2f} s  write {longest:.2f} s  {resources}  {len(others):2} busy  {case.name}")
    complaints = [f"among many: {reply}" for reply in others if not is_busy(case, reply)][:1]
    if not case.accepts(alone):
        complaints = [f"alone: {alone}"]
    elif len(others) == len(replies):
        complaints.append(f"no client was served: {others[0]}")
    if refusal:
        complaints.append(f"the write of another client failed: {refusal}")
    if longest > options.write_max:
        complaints.append(f"the write of another client took {longest:.2f} s")
    if peak > MEMORY_BUDGET:
        complaints.append("the node has exceeded its memory budget")
    if threads > options.clients + SPARE_THREADS:
        complaints.append(f"the node had {threads} threads, so long reads have not waited for their turns")
    return complaints


def check(node, options):
    node.form()
    cases = Cases(node, random.Random(options.seed)).all
    for kind, is_permitted in [("permitted", True), ("excessive", False)]:
        differing = targets(node) ^ {case.target for case in cases if case.is_permitted == is_permitted}
        assert not differing, f"the node and the {kind} cases differ in {sorted(differing)}"
    random.Random(options.seed).shuffle(cases)
    cases = [case for case in cases if re.search("|".join(options.patterns), case.name)]
    assert cases, "no case matches"
    if options.list:
        print("\n".join(sorted(case.name for case in cases)))
        return 0
    pipe, other_end = multiprocessing.Pipe()
    multiprocessing.get_context("fork").Process(target=keep_writing, args=(node, other_end), daemon=True).start()
    other_end.close()
    failures = 0
    for case in cases:
        for complaint in run(case, node, pipe, options):
            print(f"RED: {case.name}: {complaint[:500]}")
            failures += 1
        if not node.is_alive():
            break
    print(f"seed {options.seed}: {len(cases)} cases, {failures} failures")
    return 1 if failures else 0


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--clients", type=int, default=40)
    parser.add_argument("--write-max", type=float, default=math.inf, help="seconds for a write of the other client, for a benchmark")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("patterns", nargs="*")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with Node() as node:
        return check(node, options)


if __name__ == "__main__":
    sys.exit(main())
