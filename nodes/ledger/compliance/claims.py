"""Claims (credentials) about parties: the transactions CLAIM_ADD and CLAIM_REVOKE, after ERC-3643.

A claim is a trusted issuer's statement about a party, its *subject*, on a *topic* such as identity
or accreditation. Genesis lists who is trusted for which topic. An ``identity`` claim verifies its
subject until it expires or is revoked. Registering a party as verified implies such a claim,
without an expiry date. A barred party isn't verified, whatever claims there are. From rules version
8, no party makes a claim about itself, and a supervisor's identity can't be revoked.

A series (a security) may require claims of its holders (``Rules.topics``), and an ``approval`` of
each transfer. An approval names series and amount, and may name the buyer. A party may hold
several approvals; each is good for one transfer, which consumes it.

The upper-case class attributes, such as ``LINE`` and ``TRAITS``, tell reports how to describe and
classify a transaction; see ``Body``.
"""

from datetime import date
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import BARRED, CLAIM, DAY, PARTY, KeyOf
from nodes.ledger.values.bodies import Amount, Body, Name, Restraint
from nodes.ledger.values.codes import (
    E_DATE,
    E_ISSUER,
    E_ROLE,
    E_TERMS,
    E_TOPIC,
    E_UNVERIFIED,
    Refused,
)
from nodes.ledger.values.records import (
    CENTRAL_BANK,
    LICENSOR,
    MINISTRY,
    REGISTRAR,
    Claim,
    Claims,
    Party,
)

__all__ = ["ClaimAdd", "ClaimRevoke"]

IDENTITY: Final = "identity"
APPROVAL: Final = "approval"
SUPERVISORS: Final = (MINISTRY, CENTRAL_BANK, LICENSOR, REGISTRAR)
"""Roles that are never barred, because the market depends on them: the finance ministry, the
central bank, and the regulators of virtual assets and of securities."""


class ClaimAdd(Body, frozen=True, kw_only=True, tag="CLAIM_ADD"):
    """Adds a claim about a party, like a verified identity or accreditation."""

    DEAL = None
    LINE = "grant {subject} the credential {topic}[ for {scope}][, up to {amount}]"
    TRAITS = ("operator", "empowers")
    NOUN = RESTRAINT = None

    subject: Name
    """The party that the claim is about."""
    topic: Name
    """What the claim states, such as ``identity``, ``accredited`` or ``approval``. The policy
    ``claim_topics`` must trust the sender for this topic."""
    scope: Name = ""
    """For the topic ``approval``, which permits one transfer: the series to be transferred."""
    amount: Amount | None = None
    """For an approval: the largest transfer that it permits."""
    expires: date | None = None
    """The last business date on which the claim is valid; None: until it is revoked."""
    buyer: Name | msgspec.UnsetType = msgspec.UNSET
    """For an approval: the only permitted recipient of the transfer."""


def add(ctx: TxContext, body: ClaimAdd) -> None:
    """CLAIM_ADD: add a claim about a party, replacing one of the same issuer, topic and scope.
    Transfer approvals accumulate instead."""
    _check_trusted(ctx, body.topic)
    if ctx.rules.independent_claims and body.subject == ctx.sender.id:
        raise Refused(E_ISSUER, f"{body.subject} may not make a claim about itself")
    known_party(ctx, body.subject)
    if body.buyer:
        known_party(ctx, body.buyer)
    if body.expires is not None and _is_past_day(ctx, body.expires):
        raise Refused(E_DATE, f"{body.expires} has passed")
    if ctx.rules.known_subjects:
        _check_scope(ctx, body)
    key = _key(body.subject, body.topic, body.scope)
    for old in _stored_claims(ctx, key):
        # Replacing a claim with one that expires sooner is a delayed revocation.
        if old.issuer == ctx.sender.id and (body.expires or date.max) < (old.expires or date.max):
            _check_revocable(ctx, body)
    others = [
        claim
        for claim in _stored_claims(ctx, key)
        if claim.issuer != ctx.sender.id or (body.topic == APPROVAL and not _lapsed(ctx, claim))
    ]
    claim = Claim(
        issuer=ctx.sender.id, expires=body.expires, amount=body.amount or 0, buyer=body.buyer
    )
    ctx.put(key, Claims((*others, claim)))


def _check_scope(ctx: TxContext, body: ClaimAdd) -> None:
    """E_TERMS if the claim has a scope under which no transaction would ever look for it."""
    if body.topic != APPROVAL:
        if body.scope:
            raise Refused(E_TERMS, "scope: only an approval has one")
    elif ctx.series(body.scope) is None:
        raise Refused(E_TERMS, "scope: an approval must name an existing series")


class ClaimRevoke(Body, frozen=True, kw_only=True, tag="CLAIM_REVOKE"):
    """Revokes a claim that the sender made."""

    DEAL = None
    LINE = "revoke the credential {topic} of {subject}[ for {scope}]"
    TRAITS = ("operator", "ruling")
    NOUN = "claim revocation"
    RESTRAINT = Restraint("claim", (E_UNVERIFIED, E_TOPIC), lifted_by="CLAIM_ADD")
    EVENT = "revoked credential"

    subject: Name
    """The party that the claim is about."""
    topic: Name
    """The claim's topic. Revoking ``identity`` also ends the verification that the sender gave by
    registering the party."""
    scope: Name = ""
    """The claim's scope: for an approval, its series."""


def revoke(ctx: TxContext, body: ClaimRevoke) -> None:
    """CLAIM_REVOKE: revoke one of the sender's claims, even one implied by registering a party."""
    key = _key(body.subject, body.topic, body.scope)
    claims = _stored_claims(ctx, key)
    remaining = tuple(claim for claim in claims if claim.issuer != ctx.sender.id)
    subject = ctx.party(body.subject)
    registered = body.topic == IDENTITY and subject is not None and _is_registrar_of(ctx, subject)
    if len(remaining) == len(claims) and not registered:
        raise Refused(E_ISSUER, f"{ctx.sender.id} made no such claim")
    _check_revocable(ctx, body)
    ctx.put(key, Claims(remaining) if remaining else None)
    if registered:
        assert subject is not None
        ctx.put((PARTY, subject.id), replace(subject, verified=False))


def _check_revocable(ctx: TxContext, body: ClaimAdd | ClaimRevoke) -> None:
    """Refuse to revoke a supervisor's identity (E_ROLE), which would in effect bar it."""
    if not ctx.rules.independent_claims or body.topic != IDENTITY:
        return
    if ctx.existing((PARTY, body.subject)).role in SUPERVISORS:
        raise Refused(E_ROLE, f"{body.subject} supervises the market")


def _is_registrar_of(ctx: TxContext, subject: Party) -> bool:
    """Whether the sender registered ``subject`` as verified. That is the subject's custodian or, if
    it has none, the virtual-asset regulator (role ``pvara``)."""
    if not subject.verified:
        return False
    return ctx.sender.id == subject.custodian or (
        ctx.sender.role == LICENSOR and not subject.custodian
    )


def _check_trusted(ctx: TxContext, topic: str) -> None:
    """Raise E_ISSUER if the sender is trusted for no topic, E_TOPIC if not for this one."""
    names = (ctx.sender.role, ctx.sender.id)
    trusted = [
        entry.topic
        for entry in ctx.genesis.policies.claim_topics
        if any(name in entry.issuers for name in names)
    ]
    if not trusted:
        raise Refused(E_ISSUER, f"{ctx.sender.id} is trusted for no topic")
    if topic not in trusted:
        raise Refused(E_TOPIC, f"{ctx.sender.id} is not trusted for {topic}")


def known_party(ctx: TxContext, id_: str) -> Party:
    """The party ``id_``; E_UNVERIFIED if there is none."""
    party = ctx.party(id_)
    if party is None:
        raise Refused(E_UNVERIFIED, f"no party {id_}")
    return party


def is_verified(ctx: TxContext, party: Party) -> bool:
    """Whether the party has a trusted identity claim that is valid today, and isn't barred."""
    if ctx.get((BARRED, party.id)) is not None:
        return False
    return party.verified or has_claim(ctx, party.id, IDENTITY)


def has_claim(ctx: TxContext, party: str, topic: str) -> bool:
    """Whether the party has an unexpired claim on the topic."""
    return any(not _lapsed(ctx, claim) for claim in _stored_claims(ctx, _key(party, topic, "")))


def find_approval(ctx: TxContext, party: str, series: str, amount: int, buyer: str) -> Claim | None:
    """An unexpired approval for a transfer of ``amount`` to ``buyer``. If there are several, take
    the least useful one for other transfers: one that names the buyer, then the smallest, then the
    oldest."""
    usable = [
        claim
        for claim in _stored_claims(ctx, _key(party, APPROVAL, series))
        if claim.amount >= amount
        and (not claim.buyer or claim.buyer == buyer)
        and not _lapsed(ctx, claim)
    ]
    return min(usable, key=lambda claim: (not claim.buyer, claim.amount), default=None)


def consume_approval(ctx: TxContext, party: str, series: str, claim: Claim) -> None:
    """Remove an approval, because it is good for one transfer only."""
    key = _key(party, APPROVAL, series)
    left = list(_stored_claims(ctx, key))
    left.remove(claim)  # one of several that may be equal
    ctx.put(key, Claims(tuple(left)) if left else None)


def _key(subject: str, topic: str, scope: str) -> KeyOf[Claims, str, str, str]:
    return (CLAIM, subject, topic, scope)


def _stored_claims(ctx: TxContext, key: KeyOf[Claims, str, str, str]) -> tuple[Claim, ...]:
    entry = ctx.get(key)
    return () if entry is None else entry.claims


def _lapsed(ctx: TxContext, claim: Claim) -> bool:
    return claim.expires is not None and _is_past_day(ctx, claim.expires)


def _is_past_day(ctx: TxContext, last_day: date) -> bool:
    """Whether the business date is past ``last_day``; False before the first DAY_OPEN."""
    today = ctx.get(DAY)
    return today is not None and today.date > last_day
