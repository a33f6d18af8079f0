"""Generates registrations, licences and key changes for the ``market`` workload, a ledger fuzzer.

``cycle`` is a cursor in the plan that is being generated, whose time is divided into rounds. Its
methods take a sender, a transaction and any co-signers. ``add`` plans the transaction, ``put`` may
add a faulty variant, and ``send`` also advances a round. ``wrong`` sometimes plans invalid
transactions, and ``wrong_first`` then waits a round, so that they precede the valid one.

The roles are Pakistan's: central bank (``sbp``), ministry (``mof``), licensor (``pvara``), company
registrar (``secp``) and exchange (``vasp``). A *claim* is a statement about a party, such as that
its identity is verified.

Key changes and revocations hit only newly registered or idle parties. Otherwise they would lock out
a client that the run needs, or remove a validator.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import (
    CENTRAL_BANK,
    EXCHANGE,
    LICENSOR,
    MINISTRY,
    REGISTRAR,
    Licence,
    Role,
)
from scenarios.workload.market.cycle import Cycle, Feature
from scenarios.workload.market.payments import trusted_issuer
from scenarios.workload.market.plan import UNKNOWN

LEI_BODY_DIGITS: Final = 18
JOINTLY_ADMITTED: Final[tuple[Role, ...]] = (
    MINISTRY,
    CENTRAL_BANK,
    LICENSOR,
    REGISTRAR,
    "dealer",
    "vault",
)
"""The roles whose registration needs two authorities, in ledger versions with joint admission."""


def _lei(cycle: Cycle) -> str:
    """A random Legal Entity Identifier (LEI) of digits, with its ISO 7064 check digits."""
    body = cycle.plan.stream.below(10**LEI_BODY_DIGITS)
    return f"{body:0{LEI_BODY_DIGITS}d}{98 - body * 100 % 97:02d}"


def _register_party(
    cycle: Cycle, registrar: str, role: Role, *cosigners: str, verified: bool = True
) -> str:
    """Register a new party and return its id."""
    plan = cycle.plan
    id_, other = plan.name(role), plan.name(role)
    body = tx.PartyRegister(
        id=id_,
        role=role,
        public_key=plan.key_of(id_),
        lei=_lei(cycle),
        country=plan.pick("PK", "PK", "AE"),
        verified=verified,
    )
    if cosigners:
        cycle.wrong_first(registrar, [body], *plan.pick((), plan.participants.of_role(REGISTRAR)))
    cycle.send(registrar, body, *cosigners)
    # Invalid registrations: a taken LEI, a malformed one, a wrong role, or a taken key.
    second = replace(body, id=other, public_key=plan.key_of(other))
    wrong = [
        second,
        replace(second, lei=body.lei[::-1]),
        replace(second, lei=max(party.lei for party in plan.genesis.parties) or body.lei),
        replace(second, lei="", role=CENTRAL_BANK if role == "investor" else "investor"),
        replace(second, lei="", public_key=body.public_key),
    ]
    cycle.wrong(registrar, wrong, *cosigners)
    # Newer ledger versions also refuse ids that could be mistaken for an existing party's.
    if plan.genesis.rules.protected_names:
        aliases = (id_.upper(), registrar.title(), f"{registrar}/new")
        cycle.wrong(registrar, [replace(second, id=alias, lei="") for alias in aliases], *cosigners)
    return id_


def onboarding(cycle: Cycle) -> None:
    """Plan that a new client is registered, verified and funded, then loses its verification."""
    plan, participants = cycle.plan, cycle.plan.participants
    custodian = plan.trader(among=participants.trading("dealer", EXCHANGE))
    verified = plan.one_in(2)
    client = _register_party(cycle, custodian.id, "investor", verified=verified)
    opening = tx.AccountOpen(id=f"{client}/main", owner=client)
    issuer = custodian.id
    if not verified:
        cycle.wrong_first(custodian.id, [opening])
        issuer = trusted_issuer(cycle, "identity", client) or issuer
        claim = tx.ClaimAdd(subject=client, topic="identity", expires=plan.date_of(cycle.day + 1))
        wrong = [
            replace(claim, topic=UNKNOWN),
            replace(claim, buyer=UNKNOWN),
            replace(claim, expires=plan.genesis.first_business_day.replace(month=1, day=1)),
        ]
        cycle.wrong(issuer, wrong)
        cycle.send(issuer, claim)
    cycle.wrong(participants.sbp, [opening])
    if plan.genesis.rules.protected_names:
        aliases = (client, f"{client}-2/main", f"{participants.sbp}/{client}")
        cycle.wrong(custodian.id, [replace(opening, id=alias) for alias in aliases])
    cycle.send(custodian.id, opening, affects=(custodian,))
    funding = tx.CashMint(account=opening.id, amount=cycle.cash(100_000))
    cycle.send(participants.sbp, funding, affects=(custodian,))
    # The client's verification is revoked or expires, so the next funding should fail.
    if verified or plan.one_in(2):
        cycle.send(issuer, tx.ClaimRevoke(subject=client, topic="identity"))
        cycle.wrong(issuer, [tx.ClaimRevoke(subject=client, topic="identity")])
    else:
        cycle.wait_for_day(cycle.day + 2)
    cycle.add(participants.sbp, funding)
    _change_custodian(cycle)


def _change_custodian(cycle: Cycle) -> None:
    """Plan that a genesis investor opens an account with another custodian."""
    plan, participants = cycle.plan, cycle.plan.participants
    investors = participants.trading("investor")
    if investors and plan.one_in(2):
        investor = plan.trader(among=investors)
        custodian = plan.trader(among=participants.trading("dealer", EXCHANGE))
        opening = tx.AccountOpen(id=plan.account_name(custodian.id, "moved"), owner=investor.id)
        cycle.wrong_first(custodian.id, [opening])
        if (firm := plan.trader(custodian)).role != "investor":
            account = plan.account_name(custodian.id, "moved")
            cycle.wrong(custodian.id, [replace(opening, id=account, owner=firm.id)], firm.id)
        cycle.send(custodian.id, opening, investor.id)


def licences(cycle: Cycle) -> None:
    """Plan a new exchange's licensing, which succeeds, lapses or ends in the licence's loss."""
    plan, participants = cycle.plan, cycle.plan.participants
    pvara, secp = participants.pvara, participants.first(REGISTRAR)
    firm = _register_party(cycle, pvara, EXCHANGE)

    def state(licence: Licence) -> tx.LicenceSet:
        return tx.LicenceSet(party=firm, state=licence)

    # The conditions for applying, as (sender, body, co-signers): registration with the
    # anti-money-laundering system (goAML), a local company, and regulations in force.
    conditions: list[tuple[str, tx.AnyBody, tuple[str, ...]]] = [
        (pvara, tx.GoamlAttest(party=firm), ()),
        (secp, tx.SecpIncorporate(party=firm), ()),
    ]
    if not plan.genesis.regulations_commenced:
        conditions.append((participants.mof, tx.RegulationsCommence(), (pvara,)))
    # A no-objection certificate (NOC) comes first. The conditions follow in random order, and an
    # application may be tried while the last is still missing.
    cycle.wrong_first(pvara, [state("LICENSED"), tx.GoamlAttest(party=firm)])
    cycle.send(pvara, state("NOC_GRANTED"))
    *others, (sender, last, cosigners) = plan.stream.sample(conditions, len(conditions))
    for party, body, signers in others:
        cycle.put(party, body, *signers)
    cycle.wait()
    cycle.wrong_first(pvara, [state("APPLIED")])
    cycle.send(sender, last, *cosigners)
    cycle.wrong(participants.mof, [tx.RegulationsCommence()], pvara)
    paths: tuple[tuple[Licence, ...], ...] = (
        ("LAPSED",),
        ("APPLIED", "LICENSED"),
        ("APPLIED", "LICENSED", "SUSPENDED", "REVOKED"),
    )
    for licence in plan.stream.pick(paths):
        cycle.send(pvara, state(licence))
    cycle.wrong(pvara, [state("LICENSED"), state("NOC_GRANTED")])


def recoveries(cycle: Cycle) -> None:
    """Plan that a custodian or two authorities replace a new party's key, then restore it."""
    plan, participants = cycle.plan, cycle.plan.participants
    sbp, pvara = participants.sbp, participants.pvara
    custodians = participants.trading("dealer", EXCHANGE)
    if custodians and plan.one_in(2):
        sender = plan.trader(among=custodians).id
        party = _register_party(cycle, sender, "investor")
    elif RuleSet(plan.genesis.rules_version).joint_admission:
        role = plan.stream.pick(JOINTLY_ADMITTED)
        sender, party = sbp, _register_party(cycle, sbp, role, pvara)
        unverifying = tx.ClaimRevoke(subject=sbp, topic="identity")
        cycle.wrong(pvara, [unverifying, tx.ClaimAdd(subject=pvara, topic="identity")])
    else:
        sender, party = sbp, _register_party(cycle, sbp, "dealer")
    recovery = tx.KeyRecover(party=party, public_key=plan.key_of(plan.name("key")))
    cycle.wrong(sender, [replace(recovery, public_key=plan.key_of(sbp))], pvara)
    if custodians:
        cycle.wrong_first(plan.trader(among=custodians).id, [recovery], pvara)
    cycle.send(sender, recovery, pvara)
    cycle.send(sender, replace(recovery, public_key=plan.key_of(party)), pvara)


def rotations(cycle: Cycle) -> None:
    """Plan that an idle investor replaces its own key. The simulated client keeps signing with the
    old key, so the investor is reserved (``plan.claim``) and sends nothing afterwards."""
    plan = cycle.plan
    party = plan.stream.pick(plan.participants.idle)
    if plan.claim(party):
        rotation = tx.KeyRotate(new_public_key=plan.context.keys.successor(party).public_key)
        cycle.wrong_first(party, [rotation], *plan.pick((), (plan.participants.sbp,)))
        cycle.add(party, rotation, party)


FEATURES: Final = {
    "onboarding": Feature(
        onboarding,
        kinds="PARTY_REGISTER ACCOUNT_OPEN CLAIM_ADD CLAIM_REVOKE",
        rounds=12,
        needs=("a custodian",),
    ),
    "licences": Feature(
        licences,
        kinds="REGULATIONS_COMMENCE LICENCE_SET GOAML_ATTEST SECP_INCORPORATE",
        rounds=12,
        needs=("a ministry", "a licensor", "a registrar"),
    ),
    "recoveries": Feature(recoveries, "KEY_RECOVER", rounds=6, needs=("a licensor",)),
    "rotations": Feature(
        rotations, "KEY_ROTATE", rounds=2, needs=("an investor without an account",)
    ),
}
