"""SETTINGS_UPDATE, the first leader of a new epoch, and the growth of a small validator set."""

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from consensus.messages import Batch
from consensus.settings import EpochSettings
from nodes.ledger.values.next_epoch import NextEpoch
from nodes.ledger.versions import LATEST_RULES
from tests.unit.ledger.support import Desk, key
from tests.unit.ledger.votes import QUICK, ask

QUORUM = ("node-2", "node-3", "node-4")


def configure(desk, *, cosigners=QUORUM, **settings):
    return desk.do("node-1", "SETTINGS_UPDATE", *cosigners, settings=settings)


def end_epoch(desk, proposer=""):
    """Execute empty blocks to the end of the epoch, and return the committee that is announced."""
    ledger = desk.ledger
    while ledger.height + 1 < ledger.configuration.scheduled.effective:
        desk.block()
    outcome = ledger.execute_block(ledger.height + 1, desk.time_us, Batch(0, (), proposer))
    (receipt,) = outcome.system_receipts
    announced = ledger.genesis.committee.successor(*NextEpoch.of(receipt.data))
    assert announced.settings == (ledger.configuration.settings or EpochSettings())
    return announced


def nodes(numbers):
    return tuple(f"node-{number}" for number in numbers)


def test_changes_add_up_and_take_effect_only_with_the_next_epoch():
    desk = Desk(QUICK)
    assert configure(desk, request_timeout_us=5, block_max_txs=7).code == "OK"
    assert desk.ledger.configuration.settings is UNSET
    end_epoch(desk)
    configure(desk, block_max_txs=9)
    end_epoch(desk)
    ask(desk, "remove", "node-5")
    assert end_epoch(desk).settings == EpochSettings(request_timeout_us=5, block_max_txs=9)


def test_a_change_needs_a_quorum_and_no_other_pending_change():
    desk = Desk(QUICK)
    assert configure(desk, cosigners=QUORUM[:2], block_max_txs=7).code == "E_QUORUM"
    assert configure(desk, leaders=nodes("11")).code == "E_DUP"
    assert configure(desk, block_max_txs=7).code == "OK"
    assert ask(desk, "remove", "node-5").code == "E_STATE"


# Old version: rules without a change of settings must refuse it.
def test_older_rules_know_no_change_of_settings():
    assert configure(Desk(replace(QUICK, rules_version=11)), block_max_txs=7).code == "E_SCHEMA"


@pytest.mark.parametrize(
    ("first_list", "new_list", "proposer", "turns"),
    [
        ("", None, "3", "34512"),
        ("", None, "", "12345"),  # The last batch names no proposer.
        ("", None, "9", "12345"),  # A Byzantine leader names a stranger.
        ("42", None, "2", "24"),
        ("", "42", "2", "24"),
        ("", "24", "3", "24"),  # A new list without the leader begins at its start.
        ("", "2", "3", "2"),  # A short list is never filled up.
        ("42", "", "2", "23451"),  # An empty list lifts the one in the genesis.
    ],
)
def test_the_leader_stays_if_it_may_still_lead(first_list, new_list, proposer, turns):
    desk = Desk(replace(QUICK, leaders=nodes(first_list) or UNSET))
    leaders = None if new_list is None else nodes(new_list)
    configure(desk, leaders=leaders, block_max_txs=7)
    assert end_epoch(desk, proposer and f"node-{proposer}").leaders == nodes(turns)


@pytest.mark.parametrize(("rules", "turns"), [(LATEST_RULES, "4512"), (11, "1245")])
def test_the_next_in_turn_follows_a_leader_that_is_removed(rules, turns):
    desk = Desk(replace(QUICK, rules_version=rules))
    ask(desk, "remove", "node-3")
    committee = end_epoch(desk, "node-3")
    assert (committee.leaders, committee.ids) == (nodes(turns), nodes("1245"))


@pytest.mark.parametrize(("rules", "code"), [(LATEST_RULES, "OK"), (11, "E_QUORUM")])
def test_two_validators_can_admit_a_third_but_not_remove_one(rules, code):
    desk = Desk(replace(QUICK, rules_version=rules, validators=QUICK.validators[:2]))
    assert ask(desk, "remove", "node-2", signed=2).code == "E_QUORUM"
    assert ask(desk, "add", "node-3", signed=2, public_key=key("new")).code == code
