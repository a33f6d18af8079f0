"""The outputs of a run describe wheat and gold in their own units."""

import re
from pathlib import Path

import pytest

from chainsim.dashboard.model.money import SeriesStatus
from chainsim.dashboard.panels.money import _series_row
from nodes.ledger.values.records import OPEN_ENDED

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "grain"
validators = 4
calendar.start = 2027-03-01
duration = "30s"
consensus.signatures = "fast"
steps = [
  { issue = "400 tonnes WHEAT", to = "north" },
  { sell = "500 kg WHEAT", from = "north", to = "south", for = "125 USD" },
  { pay = "900 tonnes WHEAT", from = "north", to = "south", expect_code = "E_FREE_BAL" },
]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", balance = [] },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank", balance = ["5000 USD"] },
  { id = "south", role = "bank", balance = ["5000 USD"] },
]
series = [{ id = "WHEAT", instrument = "commodity", metal = "wheat", unit = "tonne" }]
"""


def test_summary_and_pages_count_wheat_in_tonnes(chainsim, tmp_path: Path) -> None:
    (tmp_path / "grain.toml").write_text(SCENARIO)
    texts = [chainsim("run", "grain.toml", "--verbose")]
    [run] = (tmp_path / "runs").glob("grain-*")
    texts += [chainsim("show", str(run), name) for name in ("transactions", "WHEAT", "north")]
    for result in texts:
        text = " ".join(result.stdout.split())
        assert "tonnes of WHEAT" in text
        assert not re.search(r"(?i)\b(metal|bars?|ounces?|matures)\b", text)


def test_the_dashboard_gives_gold_no_maturity() -> None:
    row = _series_row(SeriesStatus("GOLD", OPEN_ENDED, 0, None, "fine ounces"), None)
    assert "matures" not in str(row)
