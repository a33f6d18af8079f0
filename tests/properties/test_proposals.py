"""The mapping in a refusal never misreads a file, and one round of true answers reads it."""

import tomllib
from functools import cache
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from scenarios.files.advice import merge_options
from scenarios.files.options import answered
from scenarios.loader import ScenarioErrors, load_text
from scenarios.syntax.toml_writer import to_inline_toml
from tests.cases import sized
from tests.unit.scenarios.imported_tables import CITIES, LOG, WORD, meaning
from tests.unit.scenarios.registers import AUCTION, BOND, MARKET, proposal

pytestmark = pytest.mark.slow

SCRIPT = '[[workload]]\nkind = "script"\n'
REGISTER = """owner,custodian,currency,partition,amount
Ash,bank-a,EUR,free,500
Elm,bank-b,PKR,frozen,70.5"""
BIDS = "dealer,amount,price\nbank-b,100000000,98.5\nbank-a,300000000,97"
PAYMENTS = """time,party,counterparty,side,amount
09:30,bank-a,bank-b,debit,100
09:40,bank-a,bank-b,credit,2.5"""
TRADES = f"time,buyer,seller,asset,quantity,amount\n09:30,bank-a,bank-b,{BOND},100000,99000"
STEPS = "at,from,tx,source,target,amount\n1s,bank-a,TRANSFER,bank-a/cash,bank-b/cash,5"
CLEAN = {
    "balances": ("genesis.balances", MARKET, REGISTER),
    "bids": ("workload[1].bids", MARKET + AUCTION, BIDS),
    "payments": ("workload[1].rows", MARKET + LOG, PAYMENTS),
    "trades": ("workload[1].rows", MARKET + LOG, TRADES),
    "steps": ("workload[1].steps", MARKET + SCRIPT, STEPS),
    "calendar": ("genesis.calendar", MARKET, "until,date\n2021-03-24,2021-03-23"),
    "latency": ("network.latency", CITIES, "to,from,rtt\nOslo,Rome,40\nRome,Oslo,41"),
}
LABELS = ("debit", "credit", "free", "frozen")
FIELDS = {"party": "from", "counterparty": "to", "rtt": "latency"}
"""The fields of the headers that differ from their field's name."""
MAX_ROUNDS = 3
"""Labels can be asked about only once their column is known, and may raise a further question."""
LOOKALIKES = ["Betrag", "Dest", "Orig", "Amt", "Kurs", "Inhaber", "Shares", "Datum", "OUTFLOW"]


def read(kind: str, options: dict[str, Any]) -> object:
    field, source, _ = CLEAN[kind]
    return meaning(load_text(source, overrides=[f"{field}={to_inline_toml(options)}"]))


ENDS = {"ends": "inclusive"}
"""Even a calendar with known headers must say whether its holidays include their end dates."""


@cache
def clean_meaning(kind: str) -> object:
    return read(kind, renamed(CLEAN[kind][2], {}) | (ENDS if kind == "calendar" else {}))


def asked(kind: str, options: dict[str, Any]) -> dict[str, Any]:
    """The mapping that the refusal of a file proposes, with the file's text."""
    with pytest.raises(ScenarioErrors) as refusal:
        read(kind, options)
    return tomllib.loads(f"it = {proposal(refusal.value)}")["it"] | {"text": options["text"]}


def renamed(text: str, names: dict[str, str]) -> dict[str, Any]:
    rows = (",".join(names.get(it, it) for it in row.split(",")) for row in text.splitlines())
    return {"file": "t.csv", "text": "\n".join(rows)}


def true_answers(text: str, names: dict[str, str]) -> dict[str, Any]:
    """The answers of a user who knows the file that was renamed with ``names``."""
    headers = text.partition("\n")[0].split(",")
    return {
        "meanings": {names.get(it, it): FIELDS.get(it, it) for it in headers},
        "names": {new: old for old, new in names.items() if old in LABELS},
        "units": {"amount": "ones", "latency": "ms"},
        "measured": "round-trip",
        **ENDS,
    }


def filled_in(proposed: dict[str, Any], truth: dict[str, Any]) -> dict[str, Any]:
    """A proposal with the true answer for each "?", and without the questions that don't apply."""
    answers = {}
    for name, asked in answered(proposed, is_open=True).items():
        if isinstance(asked, dict):
            answers[name] = {key: it for key, it in truth.get(name, {}).items() if key in asked}
        elif name in truth:
            answers[name] = truth[name]
    return merge_options(answered(proposed), answers)


@settings(max_examples=sized(6, 60), deadline=None)
@pytest.mark.parametrize("kind", CLEAN)
@given(data=st.data())
def test_renamed_file_is_refused_until_its_questions_are_answered_and_is_then_right(
    kind: str, data: st.DataObject
) -> None:
    text = CLEAN[kind][2]
    known = [*text.partition("\n")[0].split(","), *(it for it in LABELS if it in text)]
    old = data.draw(st.lists(st.sampled_from(known), min_size=1, unique=True))
    new = st.lists(WORD | st.sampled_from(LOOKALIKES), min_size=len(old), unique=True)
    names = dict(zip(old, data.draw(new), strict=False))
    options = renamed(text, names)
    truth = true_answers(text, names)
    for _ in range(MAX_ROUNDS + 1):
        try:
            result = read(kind, options)
            break
        except ScenarioErrors as refusal:
            mapping = proposal(refusal)
        if mapping is None:
            # A script takes any header for a transaction's field, so it can't ask about these.
            assert kind == "steps"
            options = merge_options(options, {"meanings": truth["meanings"]})
            continue
        proposed = tomllib.loads(f"it = {mapping}")["it"] | {"text": options["text"]}
        with pytest.raises(ScenarioErrors):
            read(kind, proposed)  # pasted unread
        options = filled_in(proposed, truth)
    else:
        pytest.fail(f"still refused after {MAX_ROUNDS} rounds of true answers: {options}")
    assert result == clean_meaning(kind)


@pytest.mark.parametrize("kind", ["balances", "bids", "payments", "trades", "calendar"])
def test_file_with_only_unknown_headers_is_right_after_one_round_of_answers(kind: str) -> None:
    text = CLEAN[kind][2]
    fields = {f"Zork{'x' * n}": it for n, it in enumerate(text.partition("\n")[0].split(","))}
    mapping = asked(kind, renamed(text, {it: name for name, it in fields.items()}))
    assert mapping["meanings"] == dict.fromkeys(fields, "?")
    answers = {"meanings": {name: FIELDS.get(it, it) for name, it in fields.items()}}
    answers |= {"units": {"amount": "ones"}} if "units" in mapping else {}
    answers |= ENDS if kind == "calendar" else {}
    assert read(kind, merge_options(answered(mapping), answers)) == clean_meaning(kind)
