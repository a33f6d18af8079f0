"""The work for a plan of verbs grows linearly, although each waits for all earlier ones."""

import itertools

import pytest

import chainsim
from chainsim.simulation.dispatch.states import TRANSITIONS
from chainsim.simulation.dispatch.steps import DispatchStep
from scenarios.plan.probe import PROBE
from scenarios.verbs.register import Register
from scenarios.workload.base import Submission
from tests.simulation.steps.verb_market import executed, market

pytestmark = pytest.mark.slow

PAY = {"pay": "1 USD", "from": "north", "to": "south"}
CYCLES = {
    "attest": [{"attest": "9 oz GOLD"}],
    "halt": [{"halt": "BOND"}, {"restrict": "BOND", "max_investors": 9}, {"resume": "BOND"}],
    "pause": [{"halt": "ledger"}, {"resume": "ledger"}, PAY],
    "licence": [{"suspend": "bourse"}, {"license": "bourse"}],
    "configure": [{"configure": {"block_max_txs": 50}}, {"configure": {"block_max_txs": 60}}],
}
OUTAGE = "crash nodes=v0,v1 at=4s for=5s"


def ran(steps, faults=(), duration="5m"):
    document = market("schema = 6") | {"steps": steps, "faults": list(faults), "duration": duration}
    document["genesis"]["parties"].append({"id": "registrar", "role": "registrar"})
    document["consensus"] |= {"checkpoint_interval": 1, "window": 8}
    return chainsim.run(document)


@pytest.mark.diagonal
@pytest.mark.parametrize("is_timed", [False, True], ids=["without at", "due in an outage"])
@pytest.mark.parametrize("name", CYCLES)
def test_three_times_the_verbs_take_about_three_times_the_work(name, is_timed, monkeypatch):
    calls = []
    for owner, method in ((DispatchStep, "follow"), (Register, "enter")):
        original = getattr(owner, method)
        monkeypatch.setattr(owner, method, lambda *args, f=original: calls.append(f) or f(*args))

    def work(count):
        steps = list(itertools.islice(itertools.cycle(CYCLES[name]), count))
        if is_timed:
            steps = [step | {"at": f"{5000 + 10 * n}ms"} for n, step in enumerate(steps)]
        calls.clear()
        ran(steps, [OUTAGE] if is_timed else []).check()
        return len(calls)

    assert 0 < work(18) <= 4.5 * work(6)


def test_verb_still_waits_for_an_earlier_one_when_the_verb_between_them_is_overdue():
    steps = [
        {"at": "1h", "halt": "BOND", "by": "regulator", "expect_code": "any"},
        {"at": "2h", "halt": "BOND", "by": "cb"},
        {"at": "20h", "resume": "BOND", "by": "cb"},
    ]
    result = ran(steps, ["crash node=regulator at=30m for=30h"], "2d")
    assert executed(result) == ["SERIES_HALT", "SERIES_HALT E_STATE", "SERIES_RESUME"]


def test_step_that_is_done_takes_no_further_transition():
    step = DispatchStep("north", Submission(0, "north", "NOOP", PROBE))
    step.become("sent")
    step.become("done")
    for state in {target for _, target in TRANSITIONS}:
        with pytest.raises(AssertionError, match="a done step"):
            step.become(state)
