"""Fixtures that load a market with any kind of data file, and choose an earlier schema."""

import pytest

from tests.unit.scenarios import chosen_schema
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.files.samples import write
from tests.unit.scenarios.registers import AUCTION, MARKET

FIELDS = {
    "balances": ("genesis.balances", ""),
    "calendar": ("genesis.calendar", ""),
    "latency": ("network.latency", ""),
    "bids": ("workload[1].bids", AUCTION),
    "log": ("workload[1].rows", '[[workload]]\nkind = "log"\n'),
    "steps": ("workload[1].steps", '[[workload]]\nkind = "script"\n'),
}


@pytest.fixture
def load(tmp_path):
    def loaded(kind, content, *options, settings=(), report=None):
        write(tmp_path / "t.dat", content)
        field, workload = FIELDS[kind]
        mapping = ", ".join(filter(None, ('file = "t.dat"', *options)))
        overrides = [f"{field}={{ {mapping} }}", *settings]
        return load_text(MARKET + workload, overrides=overrides, folder=tmp_path, report=report)

    return loaded


# Old version: schema 5 reads a doubtful file with a warning, where schema 6 refuses it.
@pytest.fixture
def under_schema_5(monkeypatch):
    """For tests of those warnings. ``test_doubts.py`` tests the refusals."""
    monkeypatch.setattr(chosen_schema, "OVERRIDES", ["schema=5"])


# Old version: schema 4 also warns of a letter that may be a currency's sign, where 5 refuses it.
@pytest.fixture
def under_schema_4(monkeypatch):
    monkeypatch.setattr(chosen_schema, "OVERRIDES", ["schema=4"])
