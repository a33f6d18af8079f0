"""A valid file of each kind of imported table, and the values that it gives a scenario."""

import json

from hypothesis import strategies as st

from scenarios.schema import Scenario
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.registers import AUCTION, MARKET

LOG = '[[workload]]\nkind = "log"\n'
CITIES = 'schema = 6\nname = "t"\nduration = "10s"\nvalidators = 4\ncities = ["Oslo", "Rome"]\n'
CLEAN = {
    "balances": ("genesis.balances", MARKET,
                 "Holder,Custodian,Amount\nAsh Fund,bank-a,500\nElm Trust,bank-b,70.5"),
    "calendar": ("genesis.calendar", MARKET, "Date,Holiday\n2021-03-23,One\n2021-05-13,Two"),
    "bids": ("workload[1].bids", MARKET + AUCTION, "Amount (m),Price\n100,98.5\n200,97"),
    "log": ("workload[1].rows", MARKET + LOG,
            "Time,Sender,Receiver,Amount\n09:30,bank-a,bank-b,100\n09:40,bank-b,bank-a,2.5"),
    "pairs": ("network.latency", CITIES, "From,To,RTT (ms)\nOslo,Rome,40\nRome,Oslo,41"),
    "square": ("network.latency", CITIES, "RTT,Oslo,Rome\nOslo,1,40\nRome,41,2"),
}  # fmt: skip


def loaded(kind: str, text: str, *more: str) -> Scenario:
    field, source, _ = CLEAN[kind]
    table = f'{field}={{ file = "t.csv", text = {json.dumps(text)} }}'
    return load_text(source, overrides=[table, *(it.replace("FILE", field) for it in more)])


def meaning(scenario: Scenario) -> object:
    """The imported values, without the line numbers that name the rows of a log."""
    rows = getattr(scenario.workload[-1], "rows", ()) if scenario.workload else ()
    pairs = getattr(scenario.network.latency, "pairs", ())
    return (
        scenario.genesis,
        [(it.time, it.date, it.from_, it.to, it.amount) for it in rows] or scenario.workload,
        {it for it in pairs if {it.from_, it.to} <= {"Oslo", "Rome"}},
    )


WORD = st.from_regex(r"[BDFGKLMPRSTVZ][aeiou]([bdfgklmprstvz][aeiou]){1,3}x", fullmatch=True)
