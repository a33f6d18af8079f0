"""The names and values of settings in comparisons and stress tests."""

import pytest

from chainsim.report.wording.variants.setting_values import distinct_value_phrases
from chainsim.report.wording.variants.settings import Settings
from chainsim.support.text.moments import clock_of
from scenarios.loader import load_text
from scenarios.syntax.overrides import parse_value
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


@pytest.mark.parametrize(
    ("path", "phrases"),
    [
        (
            "validators[0].standby",
            {
                "none": "no standby site",
                '{after="5m",city="abu-dhabi"}': "a standby site in Abu Dhabi after 5 min",
            },
        ),
        (
            "validators[0].standby",
            {
                '{city="cali",after="3600s"}': "a standby site in Cali after 3600s",
                '{city="cali",after="3601s"}': "a standby site in Cali after 3601s",
            },
        ),
        (
            "clients.via",
            {
                "[]": "direct access to all validators",
                '["a","v2"]': "Alder then v2",
                "nearest": "the nearest node",
            },
        ),
        (
            "validators",
            {
                '[{id="a",city="x"},{id="b"}]': "2 validators (Alder)",
                '[{id="a",city="x",standby={city="y",after="1h"}},{id="b"}]': (
                    "2 validators (Alder with a standby site in Y after 1 h)"
                ),
            },
        ),
        (
            "validators",
            {
                '[{id="a"},{id="b"}]': "2 validators (variant 1)",
                '[{id="b"},{id="a"}]': "2 validators (variant 2)",
            },
        ),
        (
            "network.latency",
            {'{kind="constant",value="2s"}': "constant with value 2 s", "{}": "the defaults"},
        ),
        ("cities", {'["cali","cali","pasto"]': "Cali, Cali and Pasto"}),
        ("workload[2].queue", {"false": "off", "true": "on"}),
    ],
)
def test_tables_and_arrays_are_described_in_words_that_tell_them_apart(path, phrases):
    values = list(map(parse_value, phrases))
    assert distinct_value_phrases(Settings(DOCUMENT), path, values) == list(phrases.values())


def test_a_face_value_is_formatted():
    assert Settings().value("workload[0].amount", "2500000.00 EUR BOND").startswith("2.50 million")
