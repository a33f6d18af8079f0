"""Compares the documented codes, policies, measures and invariants with the code."""

import re

import pytest
from msgspec.structs import fields

from chainsim.checks.suite import CHECKS
from chainsim.results.values.money.market import Settlement
from chainsim.runs.build import build
from nodes.ledger.genesis import Policies
from nodes.ledger.values import codes
from scenarios.loader import load
from scenarios.market.genesis import _POLICY_NAMES, cheap_keys, make_genesis
from scenarios.tables.genesis_spec import PolicySpec
from scenarios.tables.metrics import METRICS
from tests.docs.code_examples import EXAMPLES
from tests.docs.fields import meaning
from tests.docs.pages import ROOT


@pytest.mark.parametrize("code", sorted(EXAMPLES))
def test_each_documented_example_produces_its_receipt_code(code: str) -> None:
    assert EXAMPLES[code].__doc__
    assert EXAMPLES[code]() == code


def test_every_receipt_code_has_an_example() -> None:
    assert sorted(EXAMPLES) == sorted(name for name in vars(codes) if name.startswith("E_"))


@pytest.mark.parametrize("name", PolicySpec.__struct_fields__)
def test_documented_policy_defaults_match_the_code(name: str) -> None:
    default = re.search(r"Left out: (?:`([^`]+)`|no )", meaning(PolicySpec, name))
    assert default, f"the docstring of {name} must give its default"
    written = default[1]
    if name == "claim_topics":
        assert written.split(", ") == [entry.topic for entry in Policies().claim_topics]
        return
    if written is None:
        assert getattr(Policies(), name) is None
        return
    scenario = load("quick", [f"genesis.policies.{name}={written}"])
    assert make_genesis(scenario, cheap_keys(scenario)).policies == Policies()
    other = load("quick", [f"genesis.policies.{name}={OTHERS[name]}"])
    assert make_genesis(other, cheap_keys(other)).policies != Policies()


OTHERS = {
    "programme_cap": '"1.00 USD"',
    "request_window": "63",
    "fx_max_age_business_days": "2",
    "attestation_max_age_business_days": "2",
    "custody_states": '["NOC_GRANTED"]',
    "suspended_settlement": '"cancel"',
    "pro_rata_step": '"100000.00 PKR"',
    "ncb_share": "0.4",
    "ncb_floor": '"1.00 PKR"',
    "ncb_limit": '"1.00 PKR"',
    "forced_transfer_exceeds": '["pause"]',
    "deadlines_while_paused": '"stop"',
}


def test_every_policy_of_the_ledger_is_a_documented_setting() -> None:
    written = {ours: theirs for theirs, ours in _POLICY_NAMES.items()}
    names = [written.get(field.name, field.name) for field in fields(Policies)]
    assert sorted(PolicySpec.__struct_fields__) == sorted(names)


@pytest.mark.slow
def test_description_of_the_market_measures_names_each_of_them() -> None:
    measured = build(load("quick", overrides=["consensus.signatures=fast"])).run().market
    names = meaning(Settlement, "market").split("`")[1::2]
    named = [name for name in names if name not in ("_us", "unrecovered")]
    assert sorted(named) == sorted(name.removesuffix("_us") for name in measured)
    assert set(named) <= set(METRICS)


def test_each_ledger_invariant_names_an_existing_check() -> None:
    rules = (ROOT / "nodes/ledger/README.md").read_text(encoding="utf-8")
    section = rules.split("\n## Invariants\n")[1].split("\n## ")[0]
    rows = re.findall(r"^\| (\d+) \|.*\| `([a-z-]+)` \|$", section, flags=re.MULTILINE)
    assert [int(number) for number, _ in rows] == list(range(1, section.count("\n| ") - 1))
    assert {name for _, name in rows} <= set(CHECKS)
