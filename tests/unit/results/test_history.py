"""``History`` on synthetic trace records."""

from msgspec.structs import replace

from chainsim.results.history.run_history import Stop
from chainsim.results.values.summary import FaultLine
from chainsim.trace.records import Accused, Executed, FaultChanged, NodeChanged, Reached
from nodes.ledger.values.receipts import EPOCH_END, Receipt
from tests.unit.results.blocks import block
from tests.unit.results.traces import measured


def history(*records):
    return measured(*records).history


def entered(at_us, view, nodes="abc"):
    return [Reached(at_us, node, "new-view-entered", view, 0, b"") for node in nodes]


def test_a_view_change_counts_once_however_many_nodes_enter_the_view():
    asked = Reached(4, "a", "view-change-started", 5, 0, b"")
    found = history(*entered(1, 0), *entered(2, 1), *entered(3, 3), asked)
    assert (found.views_entered, found.views_attempted) == (2, 3)
    assert [(lead.at_us, lead.node) for lead in found.leads] == [(0, "v0"), (2, "v1"), (3, "v3")]
    assert (found.leader_before(3), found.leader_before(4)) == ("v1", "v3")


def test_under_qbft_the_leader_of_a_later_round_is_recorded_at_every_height():
    first = block(1, b"")
    first = replace(first, batch=replace(first.batch, proposer="v0"))
    records = [
        Executed(10, "a", 1, b"", b"", b"", b"", 1, False, first),
        Reached(20, "a", "new-view-entered", 1, 1, b""),
    ]
    leads = measured(*records, protocol="qbft").history.leads
    assert [(lead.at_us, lead.view, lead.node) for lead in leads[-2:]] == [
        (10, 0, "v1"),
        (20, 1, "v2"),
    ]


def test_view_changes_are_counted_separately_per_committee():
    data = (("epoch", "1"), ("a", "00"))
    last = Receipt(height=5, index=0, client="", number=0, type=EPOCH_END, code="OK", data=data)
    ending = replace(block(5, b""), system_receipts=(last,))
    begins = [
        Executed(20, "a", 5, b"", b"", b"", b"", 1, False, ending),
        *(Reached(30, node, "epoch-entered", 0, 5, b"") for node in "ab"),
        Reached(31, "c", "epoch-entered", 0, 8, b""),  # it fetched a later state
    ]
    found = history(*entered(10, 1), *begins, *entered(40, 1))
    assert (found.views_entered, found.entered, found.leads[-1].node) == (2, {0: 0, 1: 30}, "a")


def test_each_active_period_of_a_fault_is_listed():
    found = history(
        FaultChanged(3, "", 0, "partition", True, ("a", "b")),
        FaultChanged(5, "", 1, "crash", True, ("mof",)),
        FaultChanged(9, "", 1, "crash", False, ("mof",)),
        FaultChanged(20, "", 1, "crash", True, ("sbp",)),
    )
    assert found.fault_periods() == (
        FaultLine(kind="partition", nodes=("a", "b"), from_us=3),
        FaultLine(kind="crash", nodes=("mof",), from_us=5, until_us=9, index=1),
        FaultLine(kind="crash", nodes=("sbp",), from_us=20, index=1),
    )


def test_crash_during_a_pause_gives_paused_and_down_periods_that_do_not_overlap():
    states = (2, "up"), (5, "paused"), (7, "down"), (9, "up")
    found = history(*(NodeChanged(at_us, "a", state) for at_us, state in states))
    assert found.stops["a"] == [Stop("down", 0, 2), Stop("paused", 5, 7), Stop("down", 7, 9)]
    assert (found.stopped("a"), found.stopped("never-booted")) == ("", "down")


def test_each_misbehaviour_is_kept_once_with_its_first_proof():
    found = history(
        Accused(1, "a", "exchange-c", "conflicting-commit", None),
        Accused(2, "b", "exchange-c", "conflicting-commit", None),
        Accused(2, "b", "exchange-c", "conflicting-prepare", None),
    )
    assert list(found.evidence) == [
        ("exchange-c", "conflicting-commit"),
        ("exchange-c", "conflicting-prepare"),
    ]
