"""Runs one benchmark (a *row* of the table that ``chainsim bench`` prints) in a process of its own,
and prints the measurement as JSON. Usage: ``python -m chainsim.benchmark NAME``."""

import sys

import msgspec

from chainsim.benchmark.catalogue import ENTRIES
from chainsim.benchmark.measure import BenchmarkFailed, derive_bench_row, empty_heap_loop
from chainsim.support.exit_codes import ExitCode


def main(name: str) -> ExitCode:
    """Measures the row ``name`` and prints it; a failure goes to standard error."""
    heap_events_per_s = empty_heap_loop()  # a reference for this machine's speed
    try:
        measured = derive_bench_row(name, ENTRIES[name].work(), heap_events_per_s)
    except BenchmarkFailed as problem:
        sys.stderr.write(f"{problem}\n")
        return ExitCode.EXPECTATION
    sys.stdout.write(msgspec.json.encode(measured).decode() + "\n")
    return ExitCode.OK


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
