"""The README's figures, from the page of measurements and from the saved measurements."""

import re
from math import ceil

from tests.docs import saved_figures
from tests.docs.pages import ROOT
from tools.acceptance import unseen

VALIDATION = "docs/reference/measurements.md"
SENTENCES = """\
- `explore` [finds {found} bugs](docs/internals/testing.md#the-default-search) planted in consensus
  protocols that it wasn't tuned on, given {seconds} CPU seconds per bug (version {bugs_version}).
- **Under light load,** chainsim [predicts the median latency]({testbed})
  of two real systems, etcd and BFT-SMaRt, {latency} (version {testbed_version}).
"""


def _largest_error(page: str, *beginnings: str) -> str:
    """The largest error in the rows of the page on validation that begin with one of these."""
    lines = page.splitlines()
    rows = [it for it in lines if it.startswith(tuple(f"| {start}" for start in beginnings))]
    errors = [float(it) for row in rows for it in re.findall(r"([0-9.]+) %", row)]
    return f"within {ceil(max(errors))} %"


def section() -> str:
    """Each figure as a sentence that stands alone, with its version and a link to its method."""
    bugs = saved_figures.figures("unseen")
    missed, planted = map(int, bugs[unseen.NEVER_FOUND].split(" of "))
    validation = (ROOT / VALIDATION).read_text(encoding="utf-8")
    [testbed_version] = re.findall(
        r"The predictions are those of version ([0-9.]+[0-9])", validation
    )
    return SENTENCES.format(
        found=f"{planted - missed} of {planted}",
        seconds=len(unseen.FIRST_SEEDS) * unseen.LIMIT_S,
        bugs_version=saved_figures.version("unseen"),
        latency=_largest_error(validation, "etcd |", "BFT-SMaRt |"),
        testbed=f"{VALIDATION}#etcd-and-bft-smart-on-a-testbed",
        testbed_version=testbed_version,
    )
