"""The client of benches/soak/overwrites.sh: overwrites the values of one store, one after the other."""

import argparse
import os
import subprocess
import sys
from collections import Counter

import grpc  # type: ignore[import-untyped]
from grpc_calls import KEYS, OPTIONS, PATIENCE, PUT, RANGE, message, parse  # type: ignore[import-not-found]

MB = 1_000_000
KEY_COUNT, VALUE_BYTES = 200, 500_000
DISK_MAX = 8000 * MB
# The number of this field in KeyValue.
VALUE = 5


def disk_use(directory: str) -> int:
    # du fails if a file vanishes meanwhile, but still prints the sum.
    return int(subprocess.run(["du", "--summarize", "--block-size=1", directory], capture_output=True).stdout.split()[0])


def overwrite(port: int, directory: str, writes: int) -> bool:
    """Prints the figures, and returns whether they are within the bounds."""
    channel = grpc.insecure_channel(f"127.0.0.1:{port}", OPTIONS)
    put, get = channel.unary_unary(PUT), channel.unary_unary(RANGE)
    noise = os.urandom(VALUE_BYTES - 8)
    refusals: Counter[str] = Counter()
    newest, peak = {}, 0
    for number in range(writes):
        key, value = b"value/%03d" % (number % KEY_COUNT), number.to_bytes(8) + noise
        try:
            put(message(key, value), timeout=PATIENCE)
            newest[key] = value
        except grpc.RpcError as error:
            if not refusals:
                print(f"  first refusal after {number * VALUE_BYTES // MB} MB")
            refusals[error.details()] += 1
        if number % 100 == 0:
            peak = max(peak, disk_use(directory))
    final = disk_use(directory)
    peak = max(peak, final)
    wrong = sum(parse(parse(get(message(key), timeout=PATIENCE))[KEYS][0])[VALUE] != [value] for key, value in newest.items())
    print(f"  {refusals.total()} of {writes} writes refused")
    for reason, count in refusals.most_common():
        print(f"    {count}: {reason}")
    print(f"  {wrong} of {len(newest)} keys differ from their last acknowledged write")
    print(f"  data directory: {peak // MB} MB at its largest, {final // MB} MB after the last write")
    return not refusals and not wrong and peak <= DISK_MAX


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("port", type=int)
    parser.add_argument("directory")
    parser.add_argument("megabytes", type=int)
    parser.add_argument("--judge", action="store_true")
    arguments = parser.parse_args()
    is_within_bounds = overwrite(arguments.port, arguments.directory, arguments.megabytes * MB // VALUE_BYTES)
    if arguments.judge and not is_within_bounds:
        sys.exit("FAILED: a figure is beyond its bound")
