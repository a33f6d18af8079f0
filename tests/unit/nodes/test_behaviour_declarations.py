"""What a Byzantine behaviour declares about itself, and what follows from that."""

import inspect
import pkgutil
import re

import pytest

from chainsim.dashboard.actions.live_faults import LIVE_BEHAVIOURS
from chainsim.explore.generate.model import hostile_in
from chainsim.runs.build import build
from nodes.byzantine import BEHAVIOURS, behaviours
from nodes.byzantine.coalition import Coalition
from nodes.byzantine.forging import alteration_plan
from scenarios.errors import ScenarioErrors
from scenarios.faults.byzantine import ALTER, ONE_FIELD, STALL, ByzantineFault
from scenarios.loader import load_text

HELPERS = {"veto": (Coalition,), "alter-messages": [alteration_plan]}
"""The modules that read options on a behaviour's behalf."""
RELEASED_MENU = """
    accomplice bad-block-time bogus-checkpoint bogus-new-view bogus-state bogus-view-change censor
    conflicting-votes delay-proposals equivocate false-proofs false-reply future-flood mutate-round
    random-mutation reorder-transactions silent stale-replay usurp-view withhold wrong-allotment
    wrong-digest wrong-field twins replay-proofs stall-view
"""


def scenario(fault: str) -> str:
    return f"""
    schema = 6
    name = "declared"
    duration = "3s"
    validators = [
      {{ id = "exchange-a", role = "exchange" }},
      {{ id = "exchange-b", role = "exchange" }},
      {{ id = "v2", role = "bank" }},
      {{ id = "v3" }},
    ]
    consensus.signatures = "fast"
    workload = [{{ kind = "transfers", rate = "5/s", stop = "2s" }}]
    faults = [{{ kind = "byzantine", {fault} }}]
    expect = {{ safety = "ignore", liveness = "ignore" }}
    """


def warnings_of(fault: str) -> list[str]:
    warnings: list = []
    load_text(scenario(f'node = "v3", {fault}'), report=warnings.append)
    return [warning for warning in warnings if str(warning).startswith("faults")]


def test_each_module_of_the_folder_is_a_listed_behaviour_of_its_name():
    modules = {module.name for module in pkgutil.iter_modules(behaviours.__path__)}
    assert modules == {name.replace("-", "_") for name in BEHAVIOURS}
    assert [kind.NAME for kind in BEHAVIOURS.values()] == list(BEHAVIOURS)
    assert {ALTER, STALL, ONE_FIELD} <= set(BEHAVIOURS)


def test_a_behaviour_can_be_added_to_the_registry(monkeypatch):
    monkeypatch.setitem(BEHAVIOURS, "mine", BEHAVIOURS["silent"])
    assert BEHAVIOURS.get("mine") is dict(BEHAVIOURS)["silent"]


# The simulator, not a behaviour, reads the options of twins.
@pytest.mark.parametrize("name", [name for name in BEHAVIOURS if name != "twins"])
def test_a_behaviour_declares_exactly_the_options_that_its_code_reads(name):
    kind = BEHAVIOURS[name]
    code = "".join(map(inspect.getsource, [inspect.getmodule(kind), *HELPERS.get(name, ())]))
    read = set(re.findall(r"(?<!`)options\.([a-z]+)", code)) - {"members"}
    if ".halves(" in code:
        read.add("groups")
    if ".is_target" in code:
        read |= {"clients", "transactions"}
    assert set(kind.OPTIONS) == read
    assert set(kind.SAMPLING.varies) <= read


def test_the_dashboard_keeps_its_released_keys():
    menu = {entry.key: entry.label.partition(":")[0] for entry in LIVE_BEHAVIOURS}
    assert [menu[key] for key in "abcdefghijklmnopqrstuvwxyz"] == RELEASED_MENU.split()


# Old version: schema 5 must only warn of the option, so that its files still load.
def test_an_ignored_option_is_refused_with_the_nearest_reader_first():
    text = scenario('node = "v3", behaviour = "silent", receivers = ["v2"]')
    advice = r"faults\[0\].receivers: silent ignores `receivers`.*reads it: withhold, "
    with pytest.raises(ScenarioErrors, match=advice):
        load_text(text)
    warnings: list = []
    load_text(text, overrides=["schema=5"], report=warnings.append)
    assert [bool(re.match(advice, warning)) for warning in warnings] == [True]


@pytest.mark.parametrize(
    "fault",
    [
        'behaviour = "withhold", receivers = ["v2"], at = "1s", for = "1s"',
        'behaviour = "silent", receivers = [], chance = 0.25, field = "digest", step = 1',
    ],
)
def test_options_that_are_read_or_have_their_defaults_get_no_warning(fault):
    assert not warnings_of(fault)


@pytest.mark.slow
def test_a_coalition_that_is_selected_by_role_forks_the_ledger():
    loaded = load_text(scenario('behaviour = "collude", node = "role:exchange"'))
    assert hostile_in(loaded) == ("exchange-a", "exchange-b")
    assert "agreement" in {check.name for check in build(loaded).run().checks if not check.ok}


@pytest.mark.parametrize("selector", ["role:bank", "random:1", "random:f", "primary"])
def test_a_selector_of_one_validator_is_no_coalition(selector):
    with pytest.raises(ScenarioErrors, match="collude needs at least two validators"):
        load_text(scenario(f'behaviour = "collude", node = "{selector}"'))


@pytest.mark.parametrize("name", ["censor", "veto", "spend-twice", "fake-payment"])
def test_coalitions_need_both_lists_to_match_and_a_censor_only_one(name):
    fault = ByzantineFault(node="v0", behaviour=name, clients=("a",), transactions=("BID",))
    assert fault.selects("a", "BID")
    assert fault.selects("a", "TRANSFER") == fault.selects("b", "BID") == (name == "censor")
