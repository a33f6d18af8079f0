"""A payment or trade through a contract has the figures of the same one that is sent as a verb."""

from typing import NamedTuple

import pytest

import chainsim
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.reach import must_reach, reached
from tests.simulation.settlements.desk import desk_market

pytestmark = pytest.mark.slow

SEEDS = sized(range(12), range(120))
COMPARED_FIGURES = (
    "value_failed",
    "value_late",
    "value_on_others",
    "value_escaped",
    "value_held_up",
)
"""``extra_liquidity`` may differ, since cash counts as spent as soon as a contract reserves it."""
OWN_FIGURES = ("value_unsettled", "obligations_late")
"""Figures that also count what fails in both runs. No run shows the amount of such a call."""
TROUBLES = ("sender", "network", "frozen meanwhile", "frozen", "escape")
LENGTHS = (" for=18h", " for=3h", "", " for=40m")
DEAL_AT = "16h"
BEFORE_THE_FAULTS = "15h"


class Deal(NamedTuple):
    """The same business in two forms. Only ``sender`` has to act at ``DEAL_AT`` in both."""

    sender: str
    verb: dict
    call: dict
    preparation: tuple[dict, ...] = ()


def draw_deal(stream):
    cash, bonds = f"{stream.between(1, 9_000)} USD", f"{100 * stream.between(1, 90)} USD BOND"
    form = stream.pick(["cash", "bonds", "buy", "sell"])
    if form in ("cash", "bonds"):
        amount = cash if form == "cash" else bonds
        call = f"desk.send(amount='{amount}', to='elm')"
        return Deal("ash", {"pay": amount, "from": "ash", "to": "elm"}, {"call": call})
    sender, other, role = ("elm", "ash", "seller") if form == "buy" else ("ash", "elm", "buyer")
    lodged = bonds if form == "buy" else cash
    return Deal(
        sender,
        {"sell": bonds, "for": cash, "from": "ash", "to": "elm"},
        {"call": f"desk.{form}(bonds='{bonds}', price='{cash}', {role}='{other}')"},
        ({"at": "10h", "call": f"desk.lodge(amount='{lodged}')", "by": other},),
    )


def trouble_of(seed, sender):
    """Orders of an authority, and the faults. An outage begins shortly before the deal, and ends
    before the close at 17:00, after it, on the next day or never. Any 20 consecutive seeds have
    each trouble with each length."""
    length = LENGTHS[seed % len(LENGTHS)]
    freeze = {"freeze": sender, "order": "court 1", "by": "reg"}
    match TROUBLES[seed % len(TROUBLES)]:
        case "network":
            return [], [f"crash node={node} at=950m{length}" for node in ("v0", "v1")]
        case "frozen meanwhile":
            orders = [{"at": "970m", **freeze}]
        case "frozen":
            orders = [{"at": BEFORE_THE_FAULTS, **freeze}]
        case "escape":
            return [{"at": "955m", **freeze}], [f"crash node=reg at=950m{length}"]
        case _:
            orders = []
    return orders, [f"crash node={sender} at=950m{length}"]


def run_of(steps, faults, settings):
    timed = [{**step, "wait": False, "expect_code": "any"} for step in steps]
    expect = {"beside": "undisturbed", "liveness": "ignore"}
    return chainsim.run(desk_market(*timed, faults=faults, expect=expect, **settings))


def figures_of(run, names):
    """Each figure with whether it is a lower bound, and the value that is still open."""
    measured = run.summary.measured
    figures = {name: (measured[name].value, measured[name].at_least) for name in names}
    return {**figures, "open": (run.summary.money.impacts[0].still_open, False)}


def compare_forms(seed):
    stream = Stream(seed, "deal")
    deal = draw_deal(stream)
    orders, faults = trouble_of(seed, deal.sender)
    calendar = {"start": "2027-03-01", **stream.pick([{}, {"hours": "09:00-17:00"}])}
    settings = {"duration": stream.pick(["985m", "22h", "40h"]), "calendar": calendar}
    call = {"at": DEAL_AT, "by": deal.sender, **deal.call}
    by_verb = run_of([*orders, {"at": DEAL_AT, **deal.verb}], faults, settings)
    by_call = run_of([*deal.preparation, *orders, call], faults, settings)

    is_stopped_anyway = any(order["at"] == BEFORE_THE_FAULTS for order in orders)
    names = COMPARED_FIGURES if is_stopped_anyway else COMPARED_FIGURES + OWN_FIGURES
    expected = figures_of(by_verb, names)
    assert figures_of(by_call, names) == expected, seed
    assert (by_call.summary.changes.gains or ()) == (by_verb.summary.changes.gains or ()), seed
    for name, (value, _) in expected.items():
        if value:
            reached(name)


@must_reach(value_failed=2, value_late=1, value_on_others=1, value_escaped=1, open=1)
def test_the_figures_of_failed_late_and_open_value_are_those_of_a_verb():
    for seed in SEEDS:
        compare_forms(seed)
