"""The fixture ``load``, which loads a market of schema 3 with any kind of data file."""

import pytest

from scenarios.loader import load_text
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
        overrides = [f"{field}={{ {mapping} }}", "schema=3", *settings]
        return load_text(MARKET + workload, overrides=overrides, folder=tmp_path, report=report)

    return loaded
