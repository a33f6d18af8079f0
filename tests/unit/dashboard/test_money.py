"""The dashboard's trade counts agree with the summary's, and its licences with the ledger's."""

import pytest

import chainsim
from chainsim.dashboard.app import App
from chainsim.dashboard.model.money import Money
from chainsim.runs.build import build
from scenarios.loader import load
from tests.unit.chain.browse.market import market, sent
from tests.unit.dashboard.support import finish, in_view, live, screen

pytestmark = pytest.mark.slow


def test_trade_cancelled_by_a_legal_order_is_not_counted_as_open() -> None:
    simulation = build(load("orders-reach-everything", ["consensus.signatures=fast"]))
    money = Money(simulation.context.opening)
    for block in simulation.run().chain:
        money.on_block(block)
    assert money.dvp["cancelled"]
    assert money.open_dvps == 0


def test_an_exchange_that_registers_during_the_run_has_its_licence_listed() -> None:
    scenario = market(sent("reg", "PARTY_REGISTER", id="oak", role="vasp"))
    app = in_view(App(live(chainsim.load(scenario)), 1_000), "consensus")
    finish(app.run)
    assert "licensed: fir; no licence: oak" in screen(app, 200, 60)
