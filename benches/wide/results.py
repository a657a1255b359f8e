"""Collects the costs, compares the answers, and prints the table."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from meter import Cost

# The peers of each interface. The first one that a job has counts: rows that become objects are compared with rows that become objects.
PEERS = {
    "HTTP": ["psql"],
    "command": ["psql", "etcdctl"],
    "Python": ["psycopg", "psql", "etcdctl"],
    "TypeScript": ["pg", "psql", "etcdctl"],
    "gRPC": ["etcd"],
}


class Row(NamedTuple):
    job: str
    interface: str
    #: None for a peer, and for a job that begins without books.
    state: str | None


@dataclass
class Results:
    sizes: Sequence[int]
    costs: dict[tuple[Row, int], Cost] = field(default_factory=dict)
    #: For a job and a size: the first interface that answered, the number of its rows, and their hash.
    answers: dict[tuple[str, int], tuple[str, int, int]] = field(default_factory=dict)
    failures: list[str] = field(default_factory=list)

    def add(self, row: Row, size: int, cost: Cost, answer: Sequence[object] | None) -> None:
        if answer is not None:
            digest = (len(answer), hash(tuple(answer)))
            first, *wanted = self.answers.setdefault((row.job, size), (row.interface, *digest))
            if not answer or tuple(wanted) != digest:
                return self.fail(row, size, f"its answer of {len(answer)} rows is empty, or not that of {first} with {wanted[0]} rows")
        self.costs[row, size] = cost

    def fail(self, row: Row, size: int, reason: str) -> None:
        self.failures.append(f"FAILED: {', '.join(filter(None, row))}, {size} postings: {reason}")

    def line(self, row: Row) -> tuple[float, list[str]]:
        """Returns the gap at the largest size, and the cells."""
        costs = [self.costs.get((row, size)) for size in self.sizes]
        small, large = costs[0], costs[-1]
        cells = [row.job, row.state or "", row.interface, *(figure(cost.total) if cost else "-" for cost in costs)]
        cells += [figure(large.server) if large else "", figure(large.total / small.total) if small and large and small is not large else ""]
        for name in PEERS[row.interface]:
            if large and (peer := self.costs.get((Row(row.job, name, None), self.sizes[-1]))):
                return large.total / peer.total, [*cells, figure(peer.total), figure(large.total / peer.total), name]
        return 0, [*cells, "", "", ""]

    def table(self) -> str:
        rows = dict.fromkeys(row for row, _ in self.costs if row.interface in PEERS)
        heading = ["Job", "Books", "Through", *(f"{size:,}" for size in self.sizes), "Server", "Growth", "Peer", "Gap", "Peer through"]
        lines = [heading, *(cells for _, cells in sorted(map(self.line, rows), key=lambda line: -line[0]))]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        sides = ["<"] * 3 + [">"] * (len(heading) - 4) + ["<"]
        return "\n".join("  ".join(f"{cell:{side}{width}}" for cell, side, width in zip(line, sides, widths, strict=True)).rstrip() for line in lines)


def figure(number: float) -> str:
    """Gives two significant digits, because a shared machine cannot measure more."""
    return f"{float(f'{number:.2g}'):g}"
