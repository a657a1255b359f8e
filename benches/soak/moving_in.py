"""The memory of each import: `moving_in.py PROGRAM PORT SMALLER-ROWS ROWS`. benches/soak/moving-in.sh runs it."""

import json
import random
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

from single_node import BINARY, SingleNode

GROWTH_MAX = 1.25
ROWS_PER_ACCOUNT = 20


def write_books(folder: Path, rows: int) -> None:
    """Writes two years of a shop. A capture follows its hold at once, and a refund can concern any earlier payment."""
    draw = random.Random(1)
    balances: Counter[str] = Counter()
    refundable: list[tuple[str, str, str, int]] = []
    wallets, written = rows // ROWS_PER_ACCOUNT, 0
    folder.mkdir()

    def move(debit: str, credit: str, cents: int) -> None:
        balances[debit] -= cents
        balances[credit] += cents

    with (folder / "transfers.csv").open("w") as file:
        file.write("id,created_at,kind,of,debit_account,credit_account,amount,fee,fee_account\n")
        while written < rows:
            id, choice, cents = f"{draw.getrandbits(128):032x}", draw.random(), 100 * draw.randint(1, 90)
            wallet, shop = f"users:{draw.randrange(wallets)}", f"shops:{draw.randrange(50)}"
            when = datetime(2024, 1, 1, tzinfo=UTC) + timedelta(days=730 * written / rows)
            if choice < 0.4:
                lines = [f"{id},{when},,,bank,{wallet},{2 * cents},,"]
                move("bank", wallet, 2 * cents)
            elif choice < 0.95 or not refundable:
                lines = [f"{id}-h,{when},hold,,{wallet},{shop},{cents},,", f"{id},{when},capture,{id}-h,,,{cents},{cents // 50},fees"]
                move(wallet, shop, cents)
                move(shop, "fees", cents // 50)
                refundable.append((id, wallet, shop, cents))
            else:
                payment, wallet, shop, cents = refundable.pop(draw.randrange(len(refundable)))
                lines = [f"{id},{when},refund,{payment},,,{cents // 2},{cents // 100},"]
                move(shop, wallet, cents // 2)
                move("fees", shop, cents // 100)
            file.writelines(f"{line}\n" for line in lines)
            written += len(lines)
    accounts = "".join(f"{id},usd,{cents},{id.startswith('users:')}\n" for id, cents in balances.items())
    (folder / "accounts.csv").write_text(f"id,ledger,balance,debits_must_not_exceed_credits\n{accounts}")
    (folder / "ledgers.csv").write_text("id,asset,scale,time_zone\nusd,USD,2,UTC\n")


def write_batch_and_journal(folder: Path, rows: int) -> None:
    """Writes transfers between the accounts of the books, and a journal with two postings for each transaction."""
    # The seed of the books would give some of their ids again.
    draw = random.Random(2)
    with (folder / "batch.csv").open("w") as file:
        file.write("id,debit_account,credit_account,amount\n")
        file.writelines(f"{draw.getrandbits(128):032x},bank,fees,1.25\n" for _ in range(rows))
    with (folder / "journal.csv").open("w") as file:
        file.write("txnidx,date,description,account,amount,commodity\n")
        for number in range(rows // 2):
            head = f"{number},2025-03-{draw.randint(1, 31):02},Shop {number}"
            file.write(f"{head},expenses:{draw.randrange(50)},1.25,EUR\n{head},assets:bank,-1.25,EUR\n")


def peak_of_import(node: SingleNode, folder: Path, arguments: list[str], label: str) -> int:
    """Runs an import, and returns the peak of the resident memory in KiB."""
    env = node.env | {"QUORATE_TOKEN": node.headers.get("Authorization", "").removeprefix("Bearer "), "TMPDIR": str(folder)}
    command = [BINARY, *arguments, "--timeout", "60s", "-o", "json"]
    begun, peak, on_disk = time.monotonic(), 0, 0
    # A long list of refusals would fill a pipe, and the import would never end.
    result = folder / "result.json"
    with result.open("w") as output, subprocess.Popen(command, env=env, stdout=output) as child:
        # The peak in the usage of a child begins with the memory of this process, so only /proc has the true one.
        while child.poll() is None:
            with suppress(OSError):
                peak = max([peak, *map(int, re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{child.pid}/status").read_text()))])
                files = [file for file in Path(f"/proc/{child.pid}/fd").iterdir() if str(file.readlink()).endswith("(deleted)")]
                on_disk = max(on_disk, sum(file.stat().st_size for file in files))
            time.sleep(0.1)
    printed = result.read_text()
    if child.returncode != 0 or (tally := json.loads(printed)).get("balances_compared") != tally.get("accounts"):
        sys.exit(f"FAILED: the import of {label} has ended with {child.returncode}: {printed[:1000]}")
    print(f"{label}: {time.monotonic() - begun:.0f} s, {peak / 1024:.1f} MiB of memory, {on_disk >> 20} MiB of temporary files", flush=True)
    return peak


def main() -> None:
    port, smaller, larger = map(int, sys.argv[2:])
    peaks: defaultdict[str, list[int]] = defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="quorate-moving.") as work:
        for number, rows in enumerate([smaller, larger]):
            folder, node = Path(work) / f"books{number}", SingleNode(work, port + number)
            write_books(folder, rows)
            write_batch_and_journal(folder, rows)
            imports = {
                "books": ["books", "import", str(folder), "--minor-units"],
                "batch": ["transfer", "batch", str(folder / "batch.csv")],
                "journal": ["journal", "import", str(folder / "journal.csv")],
            }
            with node.running():
                node.form()
                for name, arguments in imports.items():
                    for again in ["", " again"] if rows == larger else [""]:
                        peaks[name].append(peak_of_import(node, folder, arguments, f"{name}, {rows} rows{again}"))
    for name, found in peaks.items():
        if max(found) > GROWTH_MAX * found[0]:
            sys.exit(f"FAILED: the memory for {name} has grown by a factor of {max(found) / found[0]:.2f}")


if __name__ == "__main__":
    main()
