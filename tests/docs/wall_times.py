"""Measures the README's stress test as a user waits for it: ``python -m tests.docs.wall_times``.

Run it on an idle machine with two cores.
"""

from __future__ import annotations

import json
import platform
import resource
import shlex
import subprocess
import sys
import tempfile

from chainsim import __version__, wall_clock
from tests.docs.pages import ROOT
from tools.commit import commit

SAVED = ROOT / "tests/measured/wall_times.json"
COMMAND = "stress national-day --jobs 2"


def saved_seconds() -> float:
    """The command's wall time."""
    return json.loads(SAVED.read_bytes())["commands"][COMMAND]["wall_s"]


def _cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _measured(command: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        arguments = [sys.executable, "-m", "chainsim", *shlex.split(command), "--out", folder]
        start_ns, start_cpu_s = wall_clock.now_ns(), _cpu_s()
        subprocess.run(arguments, cwd=ROOT, check=True)
        wall_s = wall_clock.seconds_since(start_ns)
    return {"wall_s": round(wall_s, 1), "cpu_s": round(_cpu_s() - start_cpu_s, 1)}


if __name__ == "__main__":
    results = {"version": __version__, "commit": commit(), "python": platform.python_version()}
    results["commands"] = {COMMAND: _measured(COMMAND)}
    SAVED.write_text(json.dumps(results, indent=1) + "\n", encoding="utf-8")
