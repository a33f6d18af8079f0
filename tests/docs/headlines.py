"""The README's figures, from the page on validation and from the saved measurements."""

from __future__ import annotations

import re
from math import ceil

from tests.docs import saved_figures, wall_times
from tests.docs.pages import ROOT
from tools.acceptance import unseen, worst_starts

VALIDATION = "docs/reference/validation.md"
SENTENCES = """\
- `chainsim explore` found {found} bugs that a language model had planted in three protocols,
  [none of them used in its development](docs/internals/testing.md#the-default-search).
  Each bug got three tries of {limit_s} CPU seconds, and {tries} tries succeeded.
- In {markets} small generated markets,
  [a stress test](chainsim/stress_testing/README.md#the-search) came within {percent} %
  of the worst harm that trying every minute finds. That held for the delayed
  value at {hold_ups} cities, banks and servers, and for the value that never settles at {failures}.
- The simulated time to confirm a request was {latency} of the time
  [measured on etcd and BFT-SMaRt](docs/reference/validation.md#etcd-and-bft-smart-on-a-testbed),
  two real consensus systems, under light load. No input was fitted to them.
- The simulated time for those two systems to replace a killed leader was {failover} of the
  measured time. For etcd to recover after most of its servers had been down, it was {quorum}.
- `chainsim stress national-day`, a stress test of a day with 15,000 payments,
  [takes {minutes} minutes](docs/internals/performance.md#wall-time) on two cores.

These are the results of version {versions}.
"""


def _largest_error(*beginnings: str) -> str:
    """The largest error in the rows of the page on validation that begin with one of these."""
    lines = (ROOT / VALIDATION).read_text(encoding="utf-8").splitlines()
    rows = [it for it in lines if it.startswith(tuple(f"| {start}" for start in beginnings))]
    errors = [float(it) for row in rows for it in re.findall(r"([0-9.]+) %", row)]
    return f"within {ceil(max(errors))} %"


def section() -> str:
    """Each figure as a sentence that stands alone, with a link to its method."""
    bugs, starts = saved_figures.figures("unseen"), saved_figures.figures("worst-starts")
    missed, planted = map(int, bugs[unseen.NEVER_FOUND].split(" of "))
    failovers = "etcd, 3 members: leader", "etcd, 5 members: leader", "BFT-SMaRt: leader"
    versions = sorted(set(map(saved_figures.version, ("unseen", "worst-starts", "wall_times"))))
    return SENTENCES.format(
        found=f"{planted - missed} of {planted}",
        limit_s=unseen.LIMIT_S,
        tries=bugs[unseen.FOUND],
        markets=worst_starts.MARKETS,
        percent=100 - worst_starts.NEAR_PERCENT,
        hold_ups=starts[f"targets {worst_starts.NEAR_HOLD_UP}"],
        failures=starts[worst_starts.NEAR_FAILURE],
        latency=_largest_error("etcd |", "BFT-SMaRt |"),
        failover=_largest_error(*failovers),
        quorum=_largest_error("etcd, 3 members: after", "etcd, 5 members: after"),
        minutes=round(wall_times.saved_seconds() / 60),
        versions=" and ".join(versions),
    )
