"""``stall-view``: a leader that repeats one message stops only followers that restart a timer."""

import pytest

from chainsim.explore.sweep.outcome import run_scenario
from chainsim.trace.records import MessageMoved
from chainsim.users_protocols.external import commands
from scenarios.loader import load_text
from tests.unit.protocols.external.altered_example import SCENARIO, example

pytestmark = pytest.mark.slow

LEARNS = 'self.learn(data["signed"])'
RESTARTS_TIMER = f"""{LEARNS}
                if not data["wanted"] and data["signed"][0][2] == "propose":
                    self.timers.clear()"""


def stalled(protocol, fields):
    """The outcome, and the messages that n1 sent to n2 in the first view with their times."""
    stall = f'{{kind="byzantine", behaviour="stall-view", node="n1", {fields}}}'
    overrides = [protocol, f"faults=[{stall}]", 'duration="3s"']
    moved = []
    outcome = run_scenario(
        load_text(SCENARIO, overrides=overrides),
        listen=lambda recorder: recorder.subscribe(MessageMoved, moved.append),
    )
    sent = (each for each in moved if (each.what, each.node, each.peer) == ("sent", "n1", "n2"))
    return outcome, [(each.at_us, each.message) for each in sent if not each.message.slot()[0]]


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_leader_repeats_its_proposal_until_it_is_replaced(protocol):
    outcome, sent = stalled(f"consensus.protocol={protocol}", 'types=["pre-prepare"]')
    assert not outcome.found
    while sent[0][1].TYPE not in ("pre-prepare", "proposal"):
        del sent[0]
    (first_us, proposal), (second_us, copy) = sent[:2]
    assert proposal == copy
    assert second_us - first_us == pytest.approx(225_000, abs=10_000)
    assert sum(message == proposal for _, message in sent) < 8


@commands.temporary_permissions()
def test_stall_is_endless_only_if_each_copy_restarts_the_time_out(tmp_path):
    assert not stalled(example(tmp_path), "chance=1.0")[0].found
    outcome, sent = stalled(example(tmp_path, (LEARNS, RESTARTS_TIMER)), "chance=1.0")
    assert outcome.worst.check == "liveness"
    assert {message.KIND for _, message in sent} == {"propose"}
