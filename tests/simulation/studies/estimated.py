"""Screens the faults of one scenario."""

from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.studies.stress.screening.estimates import Undisturbed
from chainsim.studies.stress.screening.market import Market
from chainsim.studies.stress.screening.probe import FaultProbe


def estimate(scenario):
    setup = build(undisturbed(scenario))
    probe = FaultProbe(setup)
    pace = probe.health().pace
    market = Market(setup, pace)
    market.run(scenario.faults[0].at)
    return Undisturbed(setup, pace).estimate(market, probe.schedule(scenario.faults)), market
