"""The README's figures, from the page on validation and from the saved measurements."""

from __future__ import annotations

import re
from math import ceil

from tests.docs import saved_figures
from tests.docs.pages import ROOT
from tools.acceptance import unseen, worst_starts

VALIDATION = "docs/reference/validation.md"
SENTENCES = """\
- `chainsim explore` found {found} planted consensus bugs that it was not developed on
  ([method](docs/internals/testing.md#the-default-search)).
- In small generated markets, stress tests came within {percent} % of the largest delayed value for
  {hold_ups} cities, banks and servers ([method](chainsim/stress_testing/README.md#the-search)).
- Set up like a lightly loaded testbed, chainsim matched the median confirmation times of etcd and
  BFT-SMaRt {latency} ([method]({testbed})).

These are the results of {versions}.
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
    versions = sorted(set(map(saved_figures.version, ("unseen", "worst-starts"))))
    return SENTENCES.format(
        found=f"{planted - missed} of {planted}",
        percent=100 - worst_starts.NEAR_PERCENT,
        hold_ups=starts[f"targets {worst_starts.NEAR_HOLD_UP}"],
        testbed=f"{VALIDATION}#etcd-and-bft-smart-on-a-testbed",
        latency=_largest_error("etcd |", "BFT-SMaRt |"),
        versions=f"version{'s' if len(versions) > 1 else ''} {' and '.join(versions)}",
    )
