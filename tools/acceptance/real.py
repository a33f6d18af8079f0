"""Acceptance of ``run --real``: shipped scenarios, random kills, and predicted finality.

Each run must pass and leave nothing behind except its run folder. Times are wall-clock times, so
other load on the machine affects them. ``--sample N`` makes N runs of each kind.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any, Final

from scenarios.support.rng import Stream
from tests.live.leftovers import left
from tests.live.ports import free_ports
from tools.acceptance.command import ROOT, Scale, Verdict, chainsim, chainsim_json
from tools.journal import Journal, Step

SCENARIOS: Final = (
    "quick",
    "primary-crash",
    "partition-heal",
    "equivocating-primary",
    "all-restart",
    "key-rotation",
    "sovereign-day",
)
RUNS: Final = {**dict.fromkeys(SCENARIOS, 20), "kills": 200}
PREDICTED: Final = {
    "4 validators": ("quick", "20/s"),
    "7 validators": ("sovereign-day", "5/s"),
}
"""For each prediction, the scenario that supplies the network, and the transfer rate."""
PREDICTIONS: Final = 3
WITHIN: Final = {"p50": 15, "p99": 30}
"""The allowed prediction error, in percent."""


def steps(scale: Scale) -> list[Step]:
    """A step for each run."""
    return (
        [
            Step(
                f"{name}/{number}",
                partial(kills, number) if name == "kills" else partial(run, name),
            )
            for name, count in RUNS.items()
            for number in range(1, scale.of(count) + 1)
        ]
        + [
            Step(f"predict/{name}/{seed}", partial(predict, *PREDICTED[name], seed))
            for name in PREDICTED
            for seed in range(1, scale.of(PREDICTIONS) + 1)
        ]
        + [Step("file/1", submit_file)]
    )


@contextmanager
def running(root: Path, payments: int) -> Iterator[tuple[str, str]]:
    """Runs four validators; yields dealer-a's folder and a file of payments of one rupee."""
    chainsim("deploy", "quick", "--out", f"{root}/net", "--port", str(free_ports()))
    body = {"source": "dealer-a/cash", "target": "dealer-b/cash", "amount": "1.00 PKR"}
    lines = ({"reference": f"r{n}", "type": "TRANSFER", "body": body} for n in range(payments))
    (root / "payments.jsonl").write_text("\n".join(map(json.dumps, lines)))
    with ExitStack() as stack:
        for name in ("mof", "sbp", "pvara", "exchange-a"):
            words = [sys.executable, "-m", "chainsim", "node", f"{root}/net/{name}"]
            node = stack.enter_context(subprocess.Popen(words, cwd=ROOT, stderr=subprocess.DEVNULL))
            stack.callback(node.kill)
        yield f"{root}/net/dealer-a", f"{root}/payments.jsonl"


def submit_file() -> dict[str, Any]:
    """Time one ``submit --file`` of 500 payments to four deployed validators that are starting."""
    with (
        tempfile.TemporaryDirectory(prefix="chainsim-acceptance-") as root,
        running(Path(root), 500) as (folder, file),
    ):
        began = os.times().elapsed
        done = chainsim("submit", folder, "--file", file)
        return {"exit_code": done.returncode, "wall_s": round(os.times().elapsed - began, 1)}


def _settings(*settings: str) -> list[str]:
    return [word for setting in settings for word in ("--set", setting)]


def kills(seed: int) -> dict[str, Any]:
    """SIGKILL for up to f validators, and sometimes a client, each at a drawn microsecond; half of
    them also lose what wasn't synced."""
    draws = Stream(seed, "kills")
    n = 4 if draws.below(8) else 7
    victims = draws.sample([f"v{number}" for number in range(n)], (n - 1) // 3)
    victims += draws.sample([f"dealer-{letter}" for letter in "abcd"], draws.below(3) // 2)
    kinds = ('kind="crash", for', 'kind="restart", downtime')
    faults = ", ".join(
        f'{{{draws.pick(kinds)}="{1 + draws.below(800)}ms", node="{victim}", '
        f'at="{draws.below(1_500_000)}us"}}'
        for victim in victims
    )
    settings = _settings(
        f"seed={seed}",
        f"validators={n}",
        f"faults=[{faults}]",
        'workload=[{kind="transfers", rate="20/s", start="0s", stop="2s"}]',
        'expect={sometimes=["restart"], receipts=[{tx="TRANSFER", count=40}]}',
    )
    return run("primary-crash", *settings)


def predict(name: str, rate: str, seed: int) -> dict[str, Any]:
    """Measure fault-free finality in a calibrated simulation and with real processes."""
    settings = _settings(
        f"seed={seed}",
        "faults=[]",
        "steps=[]",
        "expect={}",
        'genesis={include="cash"}',
        f'workload=[{{kind="transfers", rate="{rate}", start="1s", stop="21s"}}]',
    )
    with tempfile.TemporaryDirectory(prefix="chainsim-acceptance-") as folder:
        file = Path(folder) / "calibrated.toml"
        file.write_text(chainsim("calibrate", name, *settings).stdout, encoding="utf-8")
        predicted = chainsim_json("run", str(file))[1]["finality_us"]
        before = os.times()
        measured = run(str(file))
        after = os.times()
    cpu_s = sum(after[2:4]) - sum(before[2:4])
    cores = round(cpu_s / (after.elapsed - before.elapsed), 2)
    return {**measured, "predicted_us": predicted, "cores": cores}


def run(*scenario: str) -> dict[str, Any]:
    """Run with real processes; return the failures, leftover resources and timings."""
    with tempfile.TemporaryDirectory(prefix="chainsim-acceptance-") as folder:
        temporary = Path(folder) / "tmp"
        temporary.mkdir()
        done = chainsim(
            *("run", *scenario, "--real", "--json", "--out", f"{folder}/runs"),
            environment={"TMPDIR": str(temporary)},
        )
        remains = left(temporary)
    busy = round(os.getloadavg()[0], 1)
    try:
        summary = json.loads(done.stdout)
    except ValueError:
        return {"failed": [done.stderr[-2000:]], "left": remains, "load": busy}
    checks = [f"{row['name']}: {row['detail']}" for row in summary["checks"] if not row["ok"]]
    missed = [f"{row['name']}: {row['got']}" for row in summary["expectations"] if not row["ok"]]
    code = [f"exit code {done.returncode}"] if done.returncode else []
    byzantine = {line["node"] for line in summary["misbehaviour"]}
    behind = [
        f"{node['id']} is at height {node['height']} of {summary['height']}"
        for node in summary["nodes"]
        if node["height"] != summary["height"] and node["id"] not in byzantine
    ]
    return {
        "failed": checks + missed + code + behind,
        "left": remains,
        "load": busy,
        "wall_s": summary["wall_s"],
        "finality_us": summary["finality_us"],
    }


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require that all runs pass, and that predictions are within their error limits."""
    found = []
    for name, count in RUNS.items():
        runs = list(journal.matching(f"{name}/").values())
        good = [each for each in runs if not each["failed"] and not each["left"]]
        wrong = next((each for each in runs if each not in good), None)
        got = f"{len(good)}"
        if good:
            p99_ms = max(each["finality_us"]["p99"] for each in good) // 1000
            got += f"; finality p99 at most {p99_ms} ms"
        if wrong is not None:
            got += f"; at load {wrong['load']}: {'; '.join(wrong['failed'] + wrong['left'])}"
        wanted = scale.of(count)
        figure = f"{name} --real holds and leaves nothing"
        found.append(Verdict(figure, f"{wanted} runs", got, len(good) == wanted))
    for name in PREDICTED:
        runs = list(journal.matching(f"predict/{name}/").values())
        for figure, within in WITHIN.items():
            predicted, measured = (
                median(each[side][figure] for each in runs) / 1000
                for side in ("predicted_us", "finality_us")
            )
            off = 100 * (predicted / measured - 1)
            got = f"{predicted:.0f} ms predicted, {measured:.0f} ms measured: {off:+.0f} %"
            found.append(
                Verdict(f"{name}, {figure}", f"within {within} %", got, abs(off) <= within)
            )
    for each in journal.matching("file/").values():
        is_met = each["exit_code"] == 0 and each["wall_s"] < 30
        found.append(Verdict("a file of 500 payments", "under 30 s", f"{each['wall_s']} s", is_met))
    return found
