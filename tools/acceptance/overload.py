"""Goodput under overload, recovery under load, and capacity, for both protocols."""

from functools import partial
from itertools import product
from typing import Any

from tests.simulation.faults.overload import (
    BOTTLENECKS,
    FAULTS,
    PROTOCOLS,
    Load,
    drain_factor,
    goodput_share,
)
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

SECONDS = 60
DRAIN_SECONDS = {"failover": 45, "partition": 100}
"""The load must outlast the time that the target allows."""
CLIENTS = (4, 100)


def steps(scale: Scale) -> list[Step]:
    """One step per run; a sample takes the first of each kind."""
    networks = [*product(PROTOCOLS, BOTTLENECKS)]
    kinds = {
        "goodput": (_goodput, [(*it, n) for it in networks for n in CLIENTS]),
        "drain": (_drain, [(*it, f, n) for it in networks for f in FAULTS for n in CLIENTS]),
        "capacity": (_capacity, networks),
    }
    return [
        Step("/".join(map(str, (kind, *case))), partial(measure, *case))
        for kind, (measure, cases) in kinds.items()
        for case in cases[: scale.of(len(cases))]
    ]


def _row(value: float, load: Load) -> dict[str, Any]:
    value = round(min(value, 999), 2)
    return {"value": value, "views_left": len(load.views_left), "failed": load.failed}


def _goodput(protocol: str, name: str, clients: int) -> dict[str, Any]:
    return _row(*goodput_share(protocol, name, clients, SECONDS))


def _drain(protocol: str, name: str, fault: str, clients: int) -> dict[str, Any]:
    return _row(*drain_factor(protocol, name, fault, clients, DRAIN_SECONDS[fault]))


def _capacity(protocol: str, name: str) -> dict[str, Any]:
    setting, _, rate = BOTTLENECKS[name]
    load = Load(protocol, setting, rate, SECONDS)
    return _row(load.backlog(load.stop_us) / rate, load)


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The worst run of each kind must meet the target."""
    rows = {
        kind: [*journal.matching(f"{kind}/").values()] for kind in ("goodput", "drain", "capacity")
    }
    goodput = min((row["value"] for row in rows["goodput"]), default=0)
    drain = max((row["value"] for row in rows["drain"]), default=999)
    backlog = max((row["value"] for row in rows["capacity"]), default=999)
    failed = sum(bool(row["failed"]) for part in rows.values() for row in part)
    return [
        Verdict("goodput at twice the capacity", "> 80 %", f"{goodput:.0%}", goodput > 0.8),
        Verdict("drain time / (backlog / spare rate)", "<= 3", f"{drain}", drain <= 3),
        Verdict("backlog at 85/s and 45/s", "< 2 s of load", f"{backlog} s", backlog < 2),
        Verdict("runs with a failed check", "0", str(failed), not failed),
    ]
