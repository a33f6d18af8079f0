"""The README's figures, from the page on validation and from the saved measurements."""

from __future__ import annotations

import re
from math import ceil

from tests.docs import saved_figures, wall_times
from tests.docs.pages import ROOT
from tools.acceptance import unseen, worst_starts

HEADING = ("measurement", "result", "details")
VALIDATION = "docs/reference/validation.md"
PERFORMANCE = "[performance](docs/internals/performance.md#wall-times)"


def _largest_error(*beginnings: str) -> str:
    """The largest error in the rows of the page on validation that begin with one of these."""
    lines = (ROOT / VALIDATION).read_text(encoding="utf-8").splitlines()
    rows = [it for it in lines if it.startswith(tuple(f"| {start}" for start in beginnings))]
    errors = [float(it) for row in rows for it in re.findall(r"([0-9.]+) %", row)]
    return f"within {ceil(max(errors))} %"


def _rounded(seconds: float) -> str:
    """A time to one significant digit, or two from ten seconds up."""
    if seconds >= 90:
        return f"{seconds / 60:.0f} min"
    return f"{float(f'{seconds:.{1 + (seconds >= 10)}g}'):g} s"


def origin() -> str:
    """The sentence that names the measured versions."""
    versions = sorted(set(map(saved_figures.version, ("unseen", "worst-starts", "wall_times"))))
    return f"These are the results of version {' and '.join(versions)}."


def rows() -> list[tuple[str, str, str]]:
    took_s = wall_times.saved_seconds()
    testbed = f"[validation]({VALIDATION}#etcd-and-bft-smart-on-a-testbed)"
    bugs, starts = saved_figures.figures("unseen"), saved_figures.figures("worst-starts")
    search = "[stress tests](chainsim/stress_testing/README.md#the-search)"
    near = f"{worst_starts.NEAR_PERCENT} %"
    failovers = (f"etcd, {n} members: leader" for n in (3, 5))
    return [
        (
            f"sweeps that find a bug unseen in development, in {unseen.LIMIT_S} CPU seconds",
            f"{bugs[unseen.FOUND]}; {bugs[unseen.NEVER_FOUND]} bugs were never found",
            "[testing](docs/internals/testing.md#the-default-search)",
        ),
        (
            f"targets for which a stress test finds {near} of the worst hold-up",
            starts[f"targets {worst_starts.NEAR_HOLD_UP}"],
            search,
        ),
        (
            f"targets for which it finds {near} of the largest failure",
            starts[worst_starts.NEAR_FAILURE],
            search,
        ),
        (
            "latency, against etcd and BFT-SMaRt on a testbed",
            _largest_error("etcd |", "BFT-SMaRt |"),
            testbed,
        ),
        (
            "their time to replace a killed leader",
            _largest_error(*failovers, "BFT-SMaRt: leader"),
            testbed,
        ),
        (
            "etcd's time to recover from a lost quorum",
            _largest_error(*(f"etcd, {n} members: after" for n in (3, 5))),
            testbed,
        ),
        *((label, _rounded(seconds), PERFORMANCE) for label, seconds in took_s.items()),
    ]
