"""The adapter's options, and its loop over the lines of standard input."""

from __future__ import annotations

import argparse
import json
import sys
import traceback
from pathlib import Path
from typing import Any, Final

HELLO: Final = {
    "version": 1,
    "fault_model": "crash",
    "links": "ordered",
    "features": ["leader", "reset"],
}


def parse_options() -> argparse.Namespace:
    """Read the command line, and make the library importable."""
    parser = argparse.ArgumentParser(prog="python -m chainsim.examples.pysyncobj")
    parser.add_argument("folder", type=Path, help="the result of pip install --target FOLDER")
    parser.add_argument(
        "--compact-after",
        type=int,
        default=5000,
        metavar="ENTRIES",
        help="compact a longer log into a snapshot (default: 5000, as in the library)",
    )
    parser.add_argument(
        "--power-loss",
        action="store_true",
        help="a crash loses the journal's changes since the last rename of a file",
    )
    options = parser.parse_args()
    if not (options.folder / "pysyncobj" / "syncobj.py").is_file():
        parser.error(f"no PySyncObj there; run: pip install --target {options.folder} pysyncobj")
    if options.compact_after < 2:
        parser.error("--compact-after must be at least 2")
    sys.path.insert(0, str(options.folder))
    return options


def main() -> None:
    """Answer each event with one line."""
    options = parse_options()
    from chainsim.examples.pysyncobj.node import Instance

    instances: dict[int, Instance] = {}

    def answer(event: dict[str, Any]) -> object:
        match event["type"]:
            case "hello":
                return HELLO
            case "reset":
                instances.clear()
                return []
            case "stop":
                instances.pop(event["instance"], None)
                return []
            case "boot":
                instance = Instance(event, options.compact_after, options.power_loss)
                instances[event["instance"]] = instance
        return instances[event["instance"]].handle(event)

    for line in sys.stdin:
        try:
            effects = answer(json.loads(line))
        except Exception as error:
            traceback.print_exc()
            effects = [{"type": "panic", "text": repr(error)}]
        sys.stdout.write(json.dumps(effects) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
