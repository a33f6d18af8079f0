"""Claims of trusted issuers about parties: CLAIM_ADD, CLAIM_REVOKE (after ERC-3643).

Genesis lists who is trusted for which topic. A claim of the topic ``identity`` verifies its subject
until it expires or its issuer revokes it. Registering a party as verified makes such a claim
without an expiry date, which can be revoked in the same way. A barred party isn't verified,
whatever claims there are.

A series may require claims of its holders (``Rules.topics``), and an ``approval`` of each transfer.
An approval names series and amount, and may name the buyer. Approvals add up: each is good for one
transfer, which consumes it.
"""

from __future__ import annotations

from datetime import date
from typing import Final

from msgspec.structs import replace

from nodes.ledger.codes import E_DATE, E_ISSUER, E_TOPIC, E_UNVERIFIED, Refused
from nodes.ledger.context import Act
from nodes.ledger.records import Claim, Claims, Day, Party
from nodes.ledger.state import DAY, Key
from nodes.ledger.transactions import ClaimAdd, ClaimRevoke

IDENTITY: Final = "identity"
APPROVAL: Final = "approval"


def add(act: Act, body: ClaimAdd) -> None:
    """CLAIM_ADD: renews a claim of the same issuer, subject, topic and scope. Approvals aren't
    renewed; each is a claim of its own."""
    _check_trusted(act, body.topic)
    if act.party(body.subject) is None:
        raise Refused(E_UNVERIFIED, f"no party {body.subject}")
    if body.buyer and act.party(body.buyer) is None:
        raise Refused(E_UNVERIFIED, f"no party {body.buyer}")
    if body.expires is not None and _expired(act, body.expires):
        raise Refused(E_DATE, f"{body.expires} has passed")
    key = _key(body.subject, body.topic, body.scope)
    others = [
        claim
        for claim in _claims(act, key)
        if claim.issuer != act.sender.id or (body.topic == APPROVAL and not _lapsed(act, claim))
    ]
    claim = Claim(
        issuer=act.sender.id, expires=body.expires, amount=body.amount or 0, buyer=body.buyer
    )
    act.put(key, Claims((*others, claim)))


def revoke(act: Act, body: ClaimRevoke) -> None:
    """CLAIM_REVOKE: revokes a claim of the sender, also one that it made by registering a party."""
    key = _key(body.subject, body.topic, body.scope)
    claims = _claims(act, key)
    left = tuple(claim for claim in claims if claim.issuer != act.sender.id)
    subject = act.party(body.subject)
    registered = body.topic == IDENTITY and subject is not None and _registrar_of(act, subject)
    if len(left) == len(claims) and not registered:
        raise Refused(E_ISSUER, f"{act.sender.id} made no such claim")
    act.put(key, Claims(left) if left else None)
    if registered:
        assert subject is not None
        act.put(("party", subject.id), replace(subject, verified=False))


def _registrar_of(act: Act, subject: Party) -> bool:
    """Whether the sender verified ``subject`` by registering it (PVARA did for parties of
    genesis)."""
    if not subject.verified:
        return False
    return act.sender.id == subject.custodian or (
        act.sender.role == "pvara" and not subject.custodian
    )


def _check_trusted(act: Act, topic: str) -> None:
    """Raise E_ISSUER if the sender is trusted for no topic, E_TOPIC if not for this one."""
    names = (act.sender.role, act.sender.id)
    trusted = [
        entry.topic
        for entry in act.genesis.policies.claim_topics
        if any(name in entry.issuers for name in names)
    ]
    if not trusted:
        raise Refused(E_ISSUER, f"{act.sender.id} is trusted for no topic")
    if topic not in trusted:
        raise Refused(E_TOPIC, f"{act.sender.id} is not trusted for {topic}")


def is_verified(act: Act, party: Party) -> bool:
    """Whether a trusted issuer has verified the party's identity, today, and the party isn't
    barred."""
    if act.get(("barred", party.id)) is not None:
        return False
    return party.verified or has_claim(act, party.id, IDENTITY)


def has_claim(act: Act, party: str, topic: str) -> bool:
    """Whether the party has an unexpired claim on the topic."""
    return any(not _lapsed(act, claim) for claim in _claims(act, _key(party, topic, "")))


def find_approval(act: Act, party: str, series: str, amount: int, buyer: str) -> Claim | None:
    """An unexpired approval for a transfer of ``amount`` to ``buyer``. If there are several, take
    the least useful one for other transfers: one that names the buyer, then the smallest, then the
    oldest."""
    good = [
        claim
        for claim in _claims(act, _key(party, APPROVAL, series))
        if claim.amount >= amount
        and (not claim.buyer or claim.buyer == buyer)
        and not _lapsed(act, claim)
    ]
    return min(good, key=lambda claim: (not claim.buyer, claim.amount), default=None)


def consume_approval(act: Act, party: str, series: str, claim: Claim) -> None:
    """Remove an approval, because it is good for one transfer only."""
    key = _key(party, APPROVAL, series)
    left = list(_claims(act, key))
    left.remove(claim)  # one of several that may be equal
    act.put(key, Claims(tuple(left)) if left else None)


def _key(subject: str, topic: str, scope: str) -> Key:
    return ("claim", subject, topic, scope)


def _claims(act: Act, key: Key) -> tuple[Claim, ...]:
    found: Claims | None = act.get(key)
    return () if found is None else found.claims


def _lapsed(act: Act, claim: Claim) -> bool:
    return claim.expires is not None and _expired(act, claim.expires)


def _expired(act: Act, last_day: date) -> bool:
    """Whether the business date is past ``last_day``; False before the first DAY_OPEN."""
    today: Day | None = act.get(DAY)
    return today is not None and today.date > last_day
