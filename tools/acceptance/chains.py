"""Verifies the chains of generated runs, and measures what verification costs.

It looks only for false alarms; the suite makes the edits.
"""

import resource
import tempfile
from functools import partial
from pathlib import Path
from typing import Final

from tests.properties.stored_chains import false_alarm
from tools.acceptance.command import Scale, Verdict, chainsim
from tools.journal import Journal, Result, Step

FIRST_SEED: Final = 120_000
"""Once the code has been changed because of one of these seeds, they must be replaced."""
SEEDS: Final = 200
PAYMENTS: Final = 10_000
MAX_SHARE: Final = 0.4
"""The CPU time that verification may take, as a share of the run's."""
LOAD: Final = """
schema = 4
name = "payments"
duration = "1h"
validators = 4
workload = [{{ kind = "transfers", rate = "100/s", stop = "{milliseconds}ms" }}]
"""


def steps(scale: Scale) -> list[Step]:
    seeds = range(FIRST_SEED, FIRST_SEED + scale.of(SEEDS))
    generated = [Step(f"seeds/{seed}", partial(_verify, seed)) for seed in seeds]
    return [*generated, Step("cost/payments", partial(_cost, scale.of(PAYMENTS)))]


def _verify(seed: int) -> Result:
    return {"alarm": false_alarm(seed)}


def _cost(payments: int) -> Result:
    with tempfile.TemporaryDirectory() as scratch:
        file, runs = Path(scratch, "payments.toml"), Path(scratch, "runs")
        file.write_text(LOAD.format(milliseconds=10 * payments))
        run_s = _cpu_seconds("run", str(file), "--out", str(runs))
        [folder] = runs.iterdir()
        return {"run_s": run_s, "verify_s": _cpu_seconds("verify", str(folder))}


def _cpu_seconds(*arguments: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    chainsim(*arguments).check_returncode()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """No chain may raise an alarm. A sample's cost is mostly start-up, so it is not judged."""
    alarms = [part["alarm"] for part in journal.matching("seeds/").values() if part["alarm"]]
    [cost] = journal.matching("cost/").values()
    share = cost["verify_s"] / cost["run_s"]
    is_cheap = share <= MAX_SHARE or scale.sample is not None
    return [
        Verdict("false alarms", "0", "; ".join(alarms) or "0", not alarms),
        Verdict("CPU time of verify / run", f"at most {MAX_SHARE}", f"{share:.2f}", is_cheap),
    ]
