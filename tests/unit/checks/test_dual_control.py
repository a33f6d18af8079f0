"""The check ``authority`` notices one party behind two authorities, whatever rule let it in."""

import pytest
from msgspec.structs import replace

from chainsim.checks.money import authority
from nodes.ledger.compliance import parties
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import GENESIS, key


def register(desk, signers, id_, role):
    sender, *others = signers.split()
    desk.ok(sender, "PARTY_REGISTER", *others, id=id_, role=role, public_key=key(id_))


@pytest.fixture
def flawed(monkeypatch):
    """A ledger of version 8 without joint admission, and an audit that shares the mistake."""
    monkeypatch.setattr(parties, "needs_two_authorities", lambda *_: False)
    monkeypatch.setattr(authority, "PRIVILEGED", ())
    return TracedDesk()


# Old version: only rules before 8 let one authority register another.
@pytest.fixture
def upgraded():
    """A ledger on which the licensor registered the ministry ``own`` before version 8."""
    desk = TracedDesk(replace(GENESIS, rules_version=7))
    register(desk, "pvara", "own", "mof")
    desk.ok("node-1", "RULES_UPGRADE", "node-2", "node-3", "node-4", version=8)
    return desk


def warning(desk):
    assert desk.violations() == {}
    return desk.verdict("authority").doubt


def test_an_own_cosigner_fails_the_check_only_where_its_signature_decides(flawed):
    register(flawed, "pvara", "own", "sbp")
    flawed.ok("pvara", "PAUSE", "own", "mof")
    flawed.ok("pvara", "NOOP", "own")
    assert not warning(flawed)
    flawed.ok("pvara", "UNPAUSE", "own", "dealer-1")
    assert "pvara alone brought in the key of own" in flawed.violations()["authority"]


def test_control_is_followed_through_several_registrations(flawed):
    register(flawed, "pvara mof", "proper", "sbp")
    register(flawed, "proper", "child", "pvara")
    register(flawed, "child", "grandchild", "mof")
    register(flawed, "proper", "sibling", "sbp")
    flawed.ok("grandchild", "PAUSE", "sibling")
    assert "proper alone brought in" in flawed.violations()["authority"]


def test_a_jointly_registered_authority_is_independent():
    desk = TracedDesk()
    register(desk, "pvara mof", "proper", "sbp")
    desk.ok("pvara", "PAUSE", "proper")
    assert not warning(desk)


def test_a_key_from_older_rules_and_the_keys_that_it_brings_in_are_a_warning(upgraded):
    upgraded.ok("pvara", "KEY_RECOVER", "own", party="sbp", public_key=key("taken"))
    upgraded.ok("sbp", "PAUSE", "pvara")
    assert warning(upgraded).endswith("the key of own, as rules before version 8 allow")


def test_a_key_that_two_independent_authorities_replaced_is_independent(upgraded):
    upgraded.ok("mof", "KEY_RECOVER", "sbp", party="own", public_key=key("clean"))
    upgraded.ok("own", "PAUSE", "pvara")
    assert not warning(upgraded)


def test_a_single_authority_registers_its_cosigner_with_a_warning():
    demoted = (replace(p, role="secp") if p.id in ("mof", "pvara") else p for p in GENESIS.parties)
    desk = TracedDesk(replace(GENESIS, parties=tuple(demoted), series=(), balances=()))
    register(desk, "sbp", "own", "mof")
    desk.ok("sbp", "PAUSE", "own")
    assert warning(desk).endswith("as a genesis with one authority allows")
