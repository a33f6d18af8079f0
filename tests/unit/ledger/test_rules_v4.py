"""The two changes of rules version 4. Every amount is worked out by hand."""

from msgspec.structs import replace

from tests.unit.ledger.support import GENESIS, Desk

QUORUM = ("node-2", "node-3", "node-4")


def test_ministry_opens_an_account_only_after_the_upgrade_and_only_for_itself() -> None:
    desk = Desk(replace(GENESIS, rules_version=3))
    refused = desk.do("mof", "ACCOUNT_OPEN", id="mof/levy", owner="mof")
    assert (refused.code, refused.detail) == ("E_ROLE", "mof may not send ACCOUNT_OPEN")
    desk.ok("node-1", "RULES_UPGRADE", *QUORUM, version=4)
    desk.ok("mof", "ACCOUNT_OPEN", id="mof/levy", owner="mof")
    assert desk.do("mof", "ACCOUNT_OPEN", "ali", id="ali/mof", owner="ali").code == "E_CUSTODY"
    assert desk.do("sbp", "ACCOUNT_OPEN", "mof", id="mof/other", owner="mof").code == "E_CUSTODY"
