"""Claims and approvals: trusted issuers, expiry and revocation."""

from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace

from nodes.ledger.genesis import TrustedIssuers
from nodes.ledger.values.records import Rules
from tests.unit.ledger.support import (
    AUCTION_DAY,
    GENESIS,
    MILLION,
    PIB,
    SETTLEMENT_DAY,
    Desk,
    key,
    money,
    with_policies,
)

LATER = date(2021, 3, 5)


def newcomer(desk: Desk) -> None:
    """An investor of exchange-a, registered without a check of its identity."""
    fields = {"id": "omar", "role": "investor", "public_key": key("omar"), "verified": False}
    desk.ok("exchange-a", "PARTY_REGISTER", **fields)


def opens(desk: Desk, id_: str = "omar/main") -> str:
    return desk.do("exchange-a", "ACCOUNT_OPEN", id=id_, owner="omar").code


def test_identity_claim_verifies_a_party() -> None:
    desk = Desk()
    newcomer(desk)
    assert opens(desk) == "E_UNVERIFIED"
    desk.ok("exchange-a", "CLAIM_ADD", subject="omar", topic="accredited")
    assert opens(desk) == "E_UNVERIFIED", "another topic proves no identity"
    desk.ok("exchange-b", "CLAIM_ADD", subject="omar", topic="identity")
    assert opens(desk) == "OK"


def test_identity_claim_counts_until_expired_or_revoked() -> None:
    desk = Desk()
    newcomer(desk)
    desk.open_day(AUCTION_DAY)
    expires = {"subject": "omar", "topic": "identity", "expires": SETTLEMENT_DAY}
    desk.ok("exchange-a", "CLAIM_ADD", **expires)
    desk.open_day(SETTLEMENT_DAY)
    assert opens(desk) == "OK", "the last day counts"
    desk.open_day(LATER)
    pay = {"source": "exchange-a/main", "target": "omar/main", "amount": money(1)}
    assert desk.do("exchange-a", "TRANSFER", **pay).code == "E_UNVERIFIED"
    assert desk.do("exchange-a", "CLAIM_ADD", **expires).code == "E_DATE"
    desk.ok("exchange-a", "CLAIM_ADD", subject="omar", topic="identity")
    desk.ok("dealer-1", "CLAIM_ADD", subject="omar", topic="identity")
    desk.ok("exchange-a", "CLAIM_REVOKE", subject="omar", topic="identity")
    assert desk.do("exchange-a", "TRANSFER", **pay).code == "OK", "dealer-1 still vouches"
    desk.ok("dealer-1", "CLAIM_REVOKE", subject="omar", topic="identity")
    assert desk.do("exchange-a", "TRANSFER", **pay).code == "E_UNVERIFIED"


def test_renewed_claim_replaces_the_issuers_earlier_one() -> None:
    desk = Desk()
    for _ in range(3):
        desk.ok("exchange-a", "CLAIM_ADD", subject="ali", topic="accredited")
    desk.ok("dealer-1", "CLAIM_ADD", subject="ali", topic="accredited")
    claims = desk.ledger.get("claim", "ali", "accredited", "").claims
    assert [claim.issuer for claim in claims] == ["exchange-a", "dealer-1"]


@pytest.mark.parametrize(
    ("sender", "fields", "code"),
    [
        ("exchange-a", {}, "OK"),
        ("exchange-a", {"subject": "nobody"}, "E_UNVERIFIED"),
        ("exchange-a", {"topic": "a good sort"}, "E_TOPIC"),
        ("pvara", {"topic": "accredited"}, "E_TOPIC"),
        ("dealer-1", {"topic": "identity"}, "E_ISSUER"),
    ],
)
def test_claim_requires_an_issuer_trusted_for_its_topic(
    sender: str, fields: dict[str, Any], code: str
) -> None:
    topics = (
        TrustedIssuers(topic="identity", issuers=("pvara", "vasp")),
        TrustedIssuers(topic="accredited", issuers=("exchange-a",)),
    )
    desk = Desk(with_policies(claim_topics=topics))
    body = {"subject": "ali", "topic": "accredited"} | fields
    assert desk.do(sender, "CLAIM_ADD", **body).code == code


def test_only_the_issuer_can_revoke_a_claim() -> None:
    desk = Desk()
    desk.ok("exchange-a", "CLAIM_ADD", subject="ali", topic="accredited")
    for who in ("exchange-b", "dealer-1", "pvara"):
        revoke = {"subject": "ali", "topic": "accredited"}
        assert desk.do(who, "CLAIM_REVOKE", **revoke).code == "E_ISSUER"
    desk.ok("exchange-a", "CLAIM_REVOKE", subject="ali", topic="accredited")
    assert desk.ledger.get("claim", "ali", "accredited", "") is None


def test_registrar_can_revoke_the_verification_given_at_registration() -> None:
    desk = Desk()
    pay = {"source": "exchange-a/main", "target": "ali/main", "amount": money(1)}
    assert desk.do("exchange-b", "CLAIM_REVOKE", subject="ali", topic="identity").code == "E_ISSUER"
    desk.ok("exchange-a", "CLAIM_REVOKE", subject="ali", topic="identity")
    assert desk.do("exchange-a", "TRANSFER", **pay).code == "E_UNVERIFIED"
    again = desk.do("exchange-a", "CLAIM_REVOKE", subject="ali", topic="identity")
    assert again.code == "E_ISSUER", "once"
    desk.ok("pvara", "CLAIM_REVOKE", subject="dealer-2", topic="identity")
    back = pay | {"target": "dealer-2/main"}
    assert desk.do("exchange-a", "TRANSFER", **back).code == "E_UNVERIFIED"


def test_client_of_a_revoked_firm_can_move_to_another_custodian() -> None:
    desk = Desk()
    for state in ("SUSPENDED", "REVOKED"):
        desk.ok("pvara", "LICENCE_SET", party="exchange-a", state=state)
    move = {"source": "ali/main", "target": "ali/new", "amount": money(500)}
    assert desk.do("ali", "TRANSFER", **move).code == "E_LICENCE"
    account = {"id": "ali/new", "owner": "ali"}
    assert desk.do("exchange-b", "ACCOUNT_OPEN", **account).code == "E_CUSTODY"
    assert desk.do("exchange-b", "ACCOUNT_OPEN", "sara", **account).code == "E_CUSTODY"
    receipt = desk.ok("exchange-b", "ACCOUNT_OPEN", "ali", **account)
    assert dict(receipt.data) == {"moved_from": "exchange-a"}
    assert desk.ok("ali", "TRANSFER", **move).postings
    back = {"source": "ali/new", "target": "ali/main", "amount": money(1)}
    assert desk.do("ali", "TRANSFER", **back).code == "E_LICENCE", "nothing flows back in"


def test_custodian_cannot_take_another_firm_as_its_client() -> None:
    desk = Desk()
    account = {"id": "x", "owner": "dealer-1"}
    assert desk.do("exchange-b", "ACCOUNT_OPEN", "dealer-1", **account).code == "E_CUSTODY"


def approved(desk: Desk, amount: int, buyer: str | None = None, **more: Any) -> str:
    """PVARA approves a sale of exchange-a's bonds, in millions."""
    fields = {"subject": "exchange-a", "topic": "approval", "scope": PIB.id} | more
    fields |= {"buyer": buyer} if buyer else {}
    return desk.do("pvara", "CLAIM_ADD", **fields, amount=amount * MILLION).code


def sells(desk: Desk, amount: int, buyer: str = "dealer-2") -> str:
    where = {"source": "exchange-a/main", "target": f"{buyer}/main"}
    return desk.do("exchange-a", "TRANSFER", **where, amount=money(amount * MILLION, PIB.id)).code


def market() -> Desk:
    return Desk(replace(GENESIS, series=(replace(PIB, rules=Rules(approval=True)),)))


def test_two_approvals_allow_two_transfers_but_not_their_sum() -> None:
    desk = market()
    assert [approved(desk, 10), approved(desk, 10)] == ["OK", "OK"]
    assert sells(desk, 20) == "E_TOPIC"
    assert [sells(desk, 10) for _ in range(3)] == ["OK", "OK", "E_TOPIC"]


def test_transfer_consumes_the_smallest_sufficient_approval() -> None:
    desk = market()
    assert [approved(desk, 50), approved(desk, 10)] == ["OK", "OK"]
    assert [sells(desk, 10), sells(desk, 50)] == ["OK", "OK"]


def test_approval_naming_a_buyer_is_valid_only_for_that_buyer() -> None:
    desk = market()
    approved(desk, 10)
    approved(desk, 20, "dealer-2")
    assert sells(desk, 20, "exchange-b") == "E_TOPIC"
    assert [sells(desk, 10), sells(desk, 10, "exchange-b")] == ["OK", "OK"], "its own goes first"
    assert approved(desk, 10, "nobody") == "E_UNVERIFIED"


def test_expired_approvals_are_pruned_and_revocation_removes_the_rest() -> None:
    desk = market()
    desk.open_day(AUCTION_DAY)
    approved(desk, 10, expires=AUCTION_DAY)
    desk.open_day(SETTLEMENT_DAY)
    assert sells(desk, 10) == "E_TOPIC"
    approved(desk, 10)
    approved(desk, 20, "dealer-2")
    key_ = ("claim", "exchange-a", "approval", PIB.id)
    assert [claim.amount // MILLION for claim in desk.ledger.get(*key_).claims] == [10, 20]
    taken = {"subject": "exchange-a", "topic": "approval", "scope": PIB.id}
    desk.ok("pvara", "CLAIM_REVOKE", **taken)
    assert desk.ledger.get(*key_) is None
