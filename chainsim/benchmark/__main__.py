"""Subprocess entry point: measures one benchmark row and prints it as JSON."""

from __future__ import annotations

import sys

import msgspec

from chainsim.benchmark.catalogue import ENTRIES
from chainsim.benchmark.measure import BenchmarkFailed, empty_heap_loop, row
from chainsim.support.exit_codes import ExitCode


def main(name: str) -> ExitCode:
    """Measures the row ``name`` and prints it; a failure goes to standard error."""
    heap_events_per_s = empty_heap_loop()
    try:
        measured = row(name, ENTRIES[name].work(), heap_events_per_s)
    except BenchmarkFailed as problem:
        sys.stderr.write(f"{problem}\n")
        return ExitCode.EXPECTATION
    sys.stdout.write(msgspec.json.encode(measured).decode() + "\n")
    return ExitCode.OK


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
