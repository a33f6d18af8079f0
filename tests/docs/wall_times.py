"""Measures the README's commands as a user waits for them: ``python -m tests.docs.wall_times``.

Run it on an idle machine with two cores. The stress tests also redraw their pictures.
"""

from __future__ import annotations

import json
import platform
import resource
import shlex
import subprocess
import sys
import tempfile

from chainsim import wall_clock
from tests.docs.pages import ROOT
from tools.commit import commit

SAVED = ROOT / "tests/measured/wall_times.json"
_STRESS_TEST = (
    "--vary faults[0].node=every:party,every:city --vary faults[0].at=every:2h --screen --jobs 2"
)
COMMANDS = {
    "`run sovereign-day`": "run sovereign-day",
    "`explore`, 100 seeds": "explore explore-base --seeds 100 --jobs 2",
    "180 outages of `sovereign-week`, screened": (
        f"run sovereign-week {_STRESS_TEST} --chart docs/pictures/stress-test.svg"
    ),
    "144 outages among the 15,000 payments of `national-day`, screened": (
        f"run national-day {_STRESS_TEST} --chart docs/pictures/national-day.svg"
    ),
}


def saved_seconds() -> dict[str, float]:
    """The wall time of each command, by its label."""
    saved = json.loads(SAVED.read_bytes())["commands"]
    return {label: saved[command]["wall_s"] for label, command in COMMANDS.items()}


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
    results = {"commit": commit(), "python": platform.python_version()}
    results["commands"] = {command: _measured(command) for command in COMMANDS.values()}
    SAVED.write_text(json.dumps(results, indent=1) + "\n", encoding="utf-8")
