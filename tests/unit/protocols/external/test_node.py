"""Runs of ``Node`` classes, and the reports of their authors' mistakes."""

import os
import subprocess
import sys
from threading import Event
from types import ModuleType
from typing import Any

import pytest

from chainsim import Refused, ScenarioWarning
from chainsim.support.system.timers import GUARD_TIMER
from chainsim.testing import CheckFailed, Cluster, WrongUse, cluster
from chainsim.users_protocols.external import ChildFailure
from chainsim.users_protocols.external.commands import require_internal
from tests.unit.protocols.external import node_classes
from tests.unit.protocols.external.node_classes import Blank, CountsRepeats, Propose, Voting


def after_one_request(protocol: Any) -> Cluster:
    c = cluster(protocol=protocol)
    c.submit("a")
    c.run_for("1s")
    return c


def test_nodes_decide_and_share_no_message() -> None:
    c = after_one_request(Voting)
    first, second = (c.replica(node).received[0] for node in ("r0", "r1"))
    assert c.history("r3") == ("a",)
    assert first == second
    assert first.seen is not second.seen


def test_a_restart_creates_a_new_node_with_the_stored_values() -> None:
    c = after_one_request(Voting)
    before = c.replica("r1")
    c.restart("r1", downtime="10ms")
    c.run_for("1s")
    after = c.replica("r1")
    assert (after.received, after.last_decided) == ([], 1)
    assert after.voted == before.voted != {}


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    ["value=another parent=repeated", "colour=another echo", "parent=another votes=mixed"],
)
def test_forged_messages_keep_their_types_and_raise_no_alarm(changes: str) -> None:
    c = cluster(protocol=Voting, settings={"expect.liveness": "ignore"})
    c.byzantine("r0", "alter-messages", changes=changes.split())
    for request in "abcdef":
        c.submit(request)
        c.run_for("200ms")
    c.check("claims")


@pytest.mark.slow
def test_nested_fields_are_forged_but_no_literal_or_length_of_a_tuple() -> None:
    c = cluster(protocol=Voting)
    c.byzantine("r0", "alter-messages", changes=["height=next", "step=far", "parent=shorter"])
    for request in "ab":
        c.submit(request)
        c.run_for("300ms")
    second = [message for message in c.replica("r1").received if type(message) is Propose][1]
    assert (second.block.height, second.step, second.block.parent) == (3, 1, (1, b"p"))


@pytest.mark.slow
def test_a_certificate_of_repeated_votes_is_found() -> None:
    c = cluster(protocol=CountsRepeats)
    c.byzantine("r0", "alter-messages", changes=["votes=own-repeated"])
    c.submit("a")
    c.run_for("1s")
    with pytest.raises(CheckFailed, match="1 of the 3 votes needed"):
        c.check("claims")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "kind", "text"),
    [
        ("Raises", "panic", r"(?s)raised KeyError at node r\d.*in cast\n +raise KeyError"),
        ("Loops", "hang", r"(?s)used 0.5 s of CPU time.*in cast"),
        ("SharesState", "misuse", "changed SharesState.everyone, which all nodes share"),
        ("Unseeded", "nondeterminism", "use self.random"),
        ("OrdersBySet", "nondeterminism", "use sorted.*PYTHONHASHSEED='?0"),
    ],
)
def test_a_faulty_handler_is_reported(
    name: str, kind: str, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    monkeypatch.setenv("CHAINSIM_EXEC_TIMEOUT", "0.5" if kind == "hang" else "60")
    with pytest.raises(ChildFailure, match=text) as failure:
        after_one_request(getattr(node_classes, name)).check()
    assert failure.value.kind == kind
    assert "host.py" not in str(failure.value)
    assert not GUARD_TIMER.has_handler()


@pytest.mark.slow
def test_a_loop_over_a_set_is_reported_whichever_hash_seed_python_drew() -> None:
    # Without the variable, the seed counts as random. It equals that of the first repetition.
    program = f"""
import os
del os.environ["PYTHONHASHSEED"]
from {__name__} import after_one_request, node_classes
after_one_request(node_classes.OrdersBySet).check()
"""
    variables = os.environ | {"PYTHONHASHSEED": "1", "PYTHONPATH": os.pathsep.join(sys.path)}
    done = subprocess.run(
        [sys.executable, "-c", program], env=variables, capture_output=True, text=True, check=False
    )
    assert "is not deterministic" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("module_name", ["__notebook__", "module_without_a_file"])
def test_a_class_that_no_new_process_can_load_is_reported_as_untested(
    module_name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    module = ModuleType(module_name)
    module.Hidden = type("Hidden", (node_classes.OrdersBySet,), {"__module__": module_name})
    monkeypatch.setitem(sys.modules, module_name, module)
    with pytest.warns(ScenarioWarning, match="Hidden was not tested for determinism.*of its own"):
        after_one_request(module.Hidden).check()


@pytest.mark.slow
def test_a_patched_class_is_reported_as_untested(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(node_classes.NeedsSetUp, "is_set_up", True)
    with pytest.warns(ScenarioWarning, match="it acts differently there"):
        after_one_request(node_classes.NeedsSetUp).check()


def test_a_run_leaves_the_callers_cpu_timer_running() -> None:
    GUARD_TIMER.set(1000)
    try:
        after_one_request(Voting)
    finally:
        left_s, _ = GUARD_TIMER.set(0)
    assert left_s > 900


@pytest.mark.slow
def test_a_long_stop_in_the_debugger_is_no_endless_handler_and_happens_once(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    stops = []
    monkeypatch.setenv("CHAINSIM_EXEC_TIMEOUT", "0.3")
    monkeypatch.setattr(sys, "breakpointhook", lambda: stops.append(Event().wait(0.4)))
    after_one_request(node_classes.Debugged).check()
    printed = capsys.readouterr()
    assert len(stops) == printed.err.count("voting") == 1
    assert printed.out == ""


@pytest.mark.parametrize(
    ("attribute", "value", "text"),
    [
        ("fault_model", None, 'must set fault_model = "crash" or'),
        ("signers", None, r"If there are none, set signers = \(\)"),
        ("signers", "voter", r'signers = \("voter",\)'),
        ("resilience", "2f+1", 'at least "3f'),
        ("on_message", lambda _self, _message: None, r"on_message\(self, sender, message\)"),
    ],
)
def test_an_incomplete_class_is_refused(
    attribute: str, value: object, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    members = {"fault_model": "byzantine", "signers": (), attribute: value}
    given = {name: member for name, member in members.items() if member is not None}
    monkeypatch.setattr(node_classes, attribute, type("Wrong", Blank.__bases__, given), False)
    with pytest.raises(WrongUse, match=text):
        cluster(protocol=f"{node_classes.__name__}:{attribute}")


def test_all_mistakes_of_a_class_are_reported_together(monkeypatch: pytest.MonkeyPatch) -> None:
    members = {"links": "tcp", "on_message": lambda _self: None, "on_timer": lambda _self: None}
    monkeypatch.setattr(node_classes, "Wrong", type("Wrong", Blank.__bases__, members), False)
    with pytest.raises(WrongUse, match=r"fault_model.*links.*signers.*on_message.*on_timer"):
        cluster(protocol=f"{node_classes.__name__}:Wrong")


def test_the_quorum_follows_the_resilience(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Blank, "resilience", "5f+1")
    c = cluster(7, protocol=Blank)
    c.run_for("1ms")
    assert (c.replica("r0").max_faulty, c.replica("r0").quorum) == (1, 6)


def test_every_node_has_the_same_peers_including_itself() -> None:
    c = cluster(4, protocol=Blank)
    c.run_for("1ms")
    ids = ("r0", "r1", "r2", "r3")
    assert {tuple(c.replica(node).peers) for node in ids} == {ids}


def test_a_node_shares_the_refusals_of_the_pipe() -> None:
    with pytest.raises(Refused, match=r"exhaust doesn't work with a chainsim\.Node"):
        require_internal(f"{node_classes.__name__}:Voting", "exhaust")
