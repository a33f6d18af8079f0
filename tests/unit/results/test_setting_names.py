"""The names and values of settings in comparisons and stress tests."""

import pytest

from chainsim.results.story.settings import Settings
from chainsim.text.moments import clock_of
from scenarios.loader import load_text
from tests.unit.cli.stress_market import MARKET

DOCUMENT = {
    "genesis": {
        "parties": [{"id": "a", "name": "Alder"}],
        "accounts": [{"id": "a/cash", "owner": "a"}],
    },
    "workload": [
        {"kind": "auction", "id": "march"},
        {"kind": "intraday-credit"},
        {"kind": "log"},
        {"kind": "log"},
    ],
    "faults": [{"kind": "crash"}],
}


@pytest.mark.parametrize(
    ("path", "text", "name", "value"),
    [
        ("workload[0].closes", "11h", "close of auction march", "2027-03-11 11:00"),
        ("faults[0].for", "120m", "length of fault 1 (crash)", "2 h"),
        ("faults[3].node", "a.desk", "target of fault 4", "Alder's own system"),
        (
            "genesis.accounts[0].balance[0]",
            "7000000.00 EUR",
            "balance of Alder's account a/cash",
            "7.00 million EUR",
        ),
        ("workload[1].haircut", "10", "haircut of the intraday credit", "10 %"),
        ("workload[3].queue", "true", "queue of workload 4 (log)", "true"),
        ("network.jitter", "0.1", "network jitter", "0.1"),
    ],
)
def test_a_setting_is_named_through_its_entries(path, text, name, value):
    settings = Settings(DOCUMENT, clock_of(load_text(MARKET, "market")))
    assert (settings.name(path), settings.value(path, text)) == (name, value)
