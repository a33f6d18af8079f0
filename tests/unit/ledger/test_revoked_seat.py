"""Licence revocation removes a firm's validator, one at a time and never below four members."""

from nodes.ledger.execution import Ledger
from nodes.ledger.values.receipts import Receipt
from tests.unit.ledger.geneses import SIX, with_validators
from tests.unit.ledger.support import Desk, key


def revoke(desk: Desk, firm: str) -> Receipt:
    desk.ok("pvara", "LICENCE_SET", party=firm, state="SUSPENDED")
    return desk.ok("pvara", "LICENCE_SET", party=firm, state="REVOKED")


def members(desk: Desk) -> list[str]:
    return [member.id for member in desk.ledger.configuration.members]


def removals(desk: Desk) -> list[tuple[int, str]]:
    return [
        (receipt.height, receipt.data[0][1])
        for receipt in desk.system_receipts
        if receipt.type == "VALIDATOR_REMOVAL"
    ]


def blocks(desk: Desk, count: int) -> None:
    for _ in range(count):
        desk.block()


def test_revoked_firm_leaves_the_validator_set_at_the_end_of_the_epoch() -> None:
    desk = Desk(SIX)
    receipt = revoke(desk, "exchange-a")
    assert ("seat", "removal queued") in receipt.data
    scheduled = desk.ledger.configuration.scheduled
    assert scheduled is not None
    assert (scheduled.effective, removals(desk)) == (6, [(2, "exchange-a")])
    assert desk.ledger.get("removals") is None
    assert "exchange-a" in members(desk)
    blocks(desk, 4)
    assert members(desk) == ["node-1", "node-2", "node-3", "node-4", "exchange-b"]


def test_suspension_or_revoking_a_nonvalidator_queues_no_removal() -> None:
    desk = Desk(SIX)
    desk.ok("pvara", "LICENCE_SET", party="exchange-a", state="SUSPENDED")
    assert desk.ledger.get("removals") is None
    desk = Desk()
    assert ("seat", "removal queued") not in revoke(desk, "exchange-a").data
    assert desk.ledger.get("removals") is None
    assert not removals(desk)


def test_removal_from_four_validators_waits_for_a_fifth() -> None:
    desk = Desk(with_validators("node-1", "node-2", "node-3", "exchange-a"))
    revoke(desk, "exchange-a")
    blocks(desk, 8)
    assert desk.ledger.configuration.scheduled is None
    assert desk.ledger.get("removals").validators == ("exchange-a",)
    fields = {"change": "add", "validator": "node-4", "public_key": key("node-4 votes")}
    desk.ok("node-1", "VALIDATOR_UPDATE", "node-2", "node-3", **fields)
    blocks(desk, 10)
    assert members(desk) == ["node-1", "node-2", "node-3", "node-4"]
    assert desk.ledger.get("removals") is None


def test_queued_removals_wait_for_earlier_reconfigurations() -> None:
    desk = Desk(SIX)
    signed = ("node-2", "node-3", "node-4", "exchange-a", "exchange-b")
    fields = {"change": "add", "validator": "node-5", "public_key": key("node-5 votes")}
    desk.ok("node-1", "VALIDATOR_UPDATE", *signed, **fields)  # in block 1, until block 4
    revoke(desk, "exchange-b")
    revoke(desk, "exchange-a")  # in block 5, the first of the epoch that follows
    assert removals(desk) == [(5, "exchange-b")]
    assert desk.ledger.get("removals").validators == ("exchange-a",)
    blocks(desk, 12)
    assert [name for _, name in removals(desk)] == ["exchange-b", "exchange-a"]
    assert members(desk) == ["node-1", "node-2", "node-3", "node-4", "node-5"]


def test_queued_removal_is_dropped_if_the_validator_is_voted_out() -> None:
    desk = Desk(SIX)
    others = ("node-2", "node-3", "node-4", "exchange-b")
    fields = {"change": "remove", "validator": "exchange-a"}
    desk.ok("node-1", "VALIDATOR_UPDATE", *others, **fields)
    revoke(desk, "exchange-a")
    assert desk.ledger.get("removals").validators == ("exchange-a",)
    blocks(desk, 3)
    assert desk.ledger.get("removals") is None
    assert removals(desk) == []
    assert members(desk) == ["node-1", "node-2", "node-3", "node-4", "exchange-b"]


def test_firm_revoked_while_joining_is_removed_in_the_next_epoch() -> None:
    desk = Desk(with_validators("node-1", "node-2", "node-3", "node-4"))
    fields = {"change": "add", "validator": "exchange-a", "public_key": key("exchange-a votes")}
    desk.ok("node-1", "VALIDATOR_UPDATE", "node-2", "node-3", **fields)
    assert ("seat", "removal queued") in revoke(desk, "exchange-a").data
    blocks(desk, 12)
    assert members(desk) == ["node-1", "node-2", "node-3", "node-4"]
    assert desk.ledger.configuration.epoch == 2


def test_removal_queue_survives_state_transfer() -> None:
    desk = Desk(with_validators("node-1", "node-2", "node-3", "exchange-a"))
    revoke(desk, "exchange-a")
    other = Ledger(desk.ledger.genesis)
    other.install(desk.ledger.height, desk.time_us, *desk.ledger.trees)
    assert other.get("removals") == desk.ledger.get("removals")
    assert other.state_root == desk.ledger.state_root


def test_revoked_firm_cannot_rejoin_the_validator_set() -> None:
    desk = Desk(with_validators("node-1", "node-2", "node-3", "node-4", "exchange-a"))
    revoke(desk, "exchange-a")
    blocks(desk, 12)
    again = {
        "change": "add",
        "validator": "exchange-a",
        "public_key": key("exchange-a votes again"),
    }
    cosigners = ("node-2", "node-3")
    refused = desk.do("node-1", "VALIDATOR_UPDATE", *cosigners, **again)
    assert refused.code == "E_LICENCE"
    blocks(desk, 24)
    assert "exchange-a" not in members(desk)
