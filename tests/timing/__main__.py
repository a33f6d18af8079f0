"""Measures tests and renews the list of slow ones: ``python -m tests.timing [PATH ...]``.

The exit code is 1 if a test fails. A test that fails or is skipped keeps its entry, or lack of one.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import msgspec
import pytest

from tests.timing import slow_list
from tests.timing.plugin import Measurement
from tests.timing.renewal import renew

COMPLETED = (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.timing", description=__doc__)
    parser.add_argument("paths", nargs="*", default=["tests"], help="test files or folders")
    parser.add_argument("-n", default="0", metavar="WORKERS", help="as in pytest")
    parser.add_argument("--dist", default="loadfile", help="as in pytest")
    options = parser.parse_args()
    root = Path.cwd()
    if not (root / slow_list.SAVED).parent.is_dir():
        parser.error("run it from the root of a clone")
    for path in options.paths:
        if not Path(path).exists():
            parser.error(f"no file or folder {path}")
    exit_codes = []

    def measure(paths: list[str], selection: str) -> list[Measurement]:
        with tempfile.TemporaryDirectory() as folder:
            command = [sys.executable, "-m", "pytest", "-q", "-n", options.n]
            command += ["--dist", options.dist, f"--record-times={folder}", "-m", selection, *paths]
            code = subprocess.run(command, check=False).returncode
            if code not in COMPLETED:
                sys.exit(f"pytest ended with code {code}. Fix the cause, and measure again.")
            exit_codes.append(code)
            lines = b"".join(file.read_bytes() for file in Path(folder).iterdir())
        return msgspec.json.Decoder(Measurement).decode_lines(lines)

    renew(root, [os.path.relpath(path) for path in options.paths], measure)
    print(f"{slow_list.SAVED} is renewed; review its diff.")
    return 1 if pytest.ExitCode.TESTS_FAILED in exit_codes else 0


if __name__ == "__main__":
    sys.exit(main())
