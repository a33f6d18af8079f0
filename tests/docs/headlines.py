"""The README's figures, from the page on validation and from the saved measurements."""

from __future__ import annotations

import re
from math import ceil

from tests.docs import saved_figures, wall_times
from tests.docs.pages import ROOT
from tools.acceptance import unseen, worst_starts

VALIDATION = "docs/reference/validation.md"
SENTENCES = """\
- `chainsim explore` found {found} [bugs](docs/internals/testing.md#the-default-search) that a
  language model had planted in three protocols, none of which was used to develop the search.
  Each bug got three tries of {limit_s} CPU seconds, and {tries} tries succeeded. A fourth protocol
  scored worse, was then used for development, and is not counted.
- In {markets} small generated markets,
  [a stress test](chainsim/stress_testing/README.md#the-search) came within {percent} % of the
  largest delayed value for {hold_ups} cities, banks and servers. Of those whose outage can make
  payments fail, it came as close to the largest failure for {failures}. The yardstick was a quick
  simulation, without consensus, of a one-hour outage from every minute of the day.
- The simulated median time to confirm a request was {latency} of the time
  [measured on etcd and BFT-SMaRt]({testbed}),
  two real consensus systems, on one machine with added delays and under light load. The simulation
  had no jitter and no pause between blocks; the defaults predict longer times.
- On [that testbed]({testbed}), the simulated
  median time to replace a killed leader was {failover} of the measured one. For etcd to recover
  after most of its servers had been down, it was {quorum}, in only five trials.
- `chainsim stress national-day`, a stress test of a day with 15,000 payments, takes {minutes}
  minutes on two idle cores.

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
        testbed=f"{VALIDATION}#etcd-and-bft-smart-on-a-testbed",
        latency=_largest_error("etcd |", "BFT-SMaRt |"),
        failover=_largest_error(*failovers),
        quorum=_largest_error("etcd, 3 members: after", "etcd, 5 members: after"),
        minutes=round(wall_times.saved_seconds() / 60),
        versions=" and ".join(versions),
    )
