"""Helpers of all acceptance areas: sample sizes, verdicts, and calls of ``chainsim``."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

from chainsim.support.system.cores import available_cores

ROOT: Final = Path(__file__).parents[2]
CORES: Final = available_cores()


class Scale(NamedTuple):
    """The size of an acceptance run: complete, or at most ``sample`` items of each kind."""

    sample: int | None = None

    def of(self, total: int) -> int:
        """Limit a number of seeds or rows to the sample size."""
        return total if self.sample is None else min(total, self.sample)


class Verdict(NamedTuple):
    """A measured figure, its target, and whether the target is met."""

    figure: str
    wanted: str
    got: str
    ok: bool

    @classmethod
    def without_target(cls, figure: str, got: str) -> Verdict:
        """A figure that is only reported."""
        return cls(figure, "", got, True)


def chainsim(
    *arguments: str,
    hash_seed: int = 0,
    environment: Mapping[str, str] | None = None,
    program: str = "chainsim",
) -> subprocess.CompletedProcess[str]:
    """Runs ``chainsim``, or the module ``program``, and waits for it; raises KeyboardInterrupt if
    it was interrupted."""
    done = subprocess.run(
        [sys.executable, "-m", program, *arguments],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed), **(environment or {})},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode == 130:
        raise KeyboardInterrupt
    return done


def chainsim_json(
    *arguments: str, hash_seed: int = 0, out: bool = True, program: str = "chainsim"
) -> tuple[int, Any]:
    """Run with ``--json``; return (exit code, output). With ``out``, run folders are temporary."""
    with tempfile.TemporaryDirectory(prefix="chainsim-acceptance-") as folder:
        where = ("--out", folder) if out else ()
        done = chainsim(*arguments, "--json", *where, hash_seed=hash_seed, program=program)
    try:
        return done.returncode, json.loads(done.stdout)
    except ValueError:
        tail = done.stderr[-2000:]
        raise RuntimeError(f"{' '.join(arguments)} ended with {done.returncode}:\n{tail}") from None
