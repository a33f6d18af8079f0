"""The licence states of crypto exchanges (VASPs), and the transactions that change them.

    NONE -> NOC_GRANTED -> APPLIED -> LICENSED <-> SUSPENDED -> REVOKED
            NOC_GRANTED -> LAPSED

An exchange first gets a no-objection certificate (NOC). The licensing authority (PVARA) then
attests its registration with goAML, the anti-money-laundering system, and the company registrar
(SECP) its incorporation. Applying for a licence needs both, and the regulations must be in force. A
revocation also queues the removal of the firm's validator, if it has one (see ``validators``).

Each ``Body`` class is a transaction type, and the function below it executes that type. The class
constants (``DEAL``, ``LINE``, ``TRAITS`` and so on) are labels for reports, which ``Body``
explains.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.governance import validators
from nodes.ledger.store.kinds import PARTY, REGULATIONS
from nodes.ledger.values.bodies import Body, Name, Restraint
from nodes.ledger.values.codes import (
    E_DUP,
    E_EDGE,
    E_LICENCE,
    E_NO_NOC,
    E_NO_REGULATION,
    E_NOT_INCORPORATED,
    Refused,
)
from nodes.ledger.values.records import EXCHANGE, Flag, Licence, Party

__all__ = ["GoamlAttest", "LicenceSet", "RegulationsCommence", "SecpIncorporate"]

EDGES: Final[dict[Licence, tuple[Licence, ...]]] = {
    "NONE": ("NOC_GRANTED",),
    "NOC_GRANTED": ("APPLIED", "LAPSED"),
    "APPLIED": ("LICENSED",),
    "LICENSED": ("SUSPENDED",),
    "SUSPENDED": ("LICENSED", "REVOKED"),
    "REVOKED": (),
    "LAPSED": (),
}
"""The states that may follow each licence state. Any other change is refused with E_EDGE."""


class RegulationsCommence(Body, frozen=True, kw_only=True, tag="REGULATIONS_COMMENCE"):
    """Puts the regulations in force, so that exchanges can apply for licences."""

    DEAL = None
    LINE = "put the regulations in force"
    TRAITS = ("operator", "empowers")
    NOUN = RESTRAINT = None


def commence_regulations(ctx: TxContext, body: RegulationsCommence) -> None:
    """REGULATIONS_COMMENCE: put the regulations in force; E_DUP if they already are."""
    if ctx.get(REGULATIONS) is not None:
        raise Refused(E_DUP, "regulations are in force already")
    ctx.put(REGULATIONS, Flag(by=(ctx.sender.id, *(party.id for party in ctx.cosigners))))


class LicenceSet(Body, frozen=True, kw_only=True, tag="LICENCE_SET"):
    """Sets an exchange's licence state, for example from LICENSED to SUSPENDED.

    The ledger refuses a transition that the licensing rules don't allow.
    """

    DEAL = None
    LINE = "set the licence of {party} to {state}"
    TRAITS = ("operator", "empowers", "changes network")
    NOUN = "licence decision"
    RESTRAINT = Restraint("firm", (E_LICENCE,), lifted_by="LICENCE_SET")

    party: Name
    state: Licence


def set_licence(ctx: TxContext, body: LicenceSet) -> None:
    """LICENCE_SET: move an exchange's licence to a state that may follow its current one.

    APPLIED requires regulations in force, goAML registration and incorporation.
    """
    party = ctx.party(body.party)
    if party is None or party.role != EXCHANGE:
        raise Refused(E_EDGE, f"{body.party} is not a VASP")
    if body.state not in EDGES[party.licence]:
        raise Refused(E_EDGE, f"{party.licence} doesn't lead to {body.state}")
    if body.state == "APPLIED":
        if ctx.get(REGULATIONS) is None:
            raise Refused(E_NO_REGULATION)
        if not party.incorporated:
            raise Refused(E_NOT_INCORPORATED, party.id)
        if not party.goaml:
            raise Refused(E_EDGE, f"{party.id} is not registered with goAML")
    ctx.put((PARTY, party.id), replace(party, licence=body.state))
    ctx.note("from", party.licence)
    ctx.note("to", body.state)
    if body.state == "REVOKED" and validators.queue_removal(ctx, party.id):
        ctx.note("seat", "removal queued")


class GoamlAttest(Body, frozen=True, kw_only=True, tag="GOAML_ATTEST"):
    """Attests that an exchange is registered with goAML, the anti-money-laundering system."""

    DEAL = None
    LINE = "attest that {party} is registered with goAML"
    TRAITS = ("operator", "empowers")
    NOUN = RESTRAINT = None

    party: Name


def attest_goaml(ctx: TxContext, body: GoamlAttest) -> None:
    """GOAML_ATTEST: record the goAML registration of a firm with a no-objection certificate."""
    ctx.put((PARTY, body.party), replace(_noc_holder(ctx, body.party), goaml=True))


class SecpIncorporate(Body, frozen=True, kw_only=True, tag="SECP_INCORPORATE"):
    """Records that an exchange has incorporated its subsidiary."""

    DEAL = None
    LINE = "record that {party} has incorporated its subsidiary"
    TRAITS = ("operator", "empowers")
    NOUN = RESTRAINT = None

    party: Name


def incorporate(ctx: TxContext, body: SecpIncorporate) -> None:
    """SECP_INCORPORATE: record the incorporation of a firm with a no-objection certificate."""
    ctx.put((PARTY, body.party), replace(_noc_holder(ctx, body.party), incorporated=True))


def _noc_holder(ctx: TxContext, id_: str) -> Party:
    party = ctx.party(id_)
    if party is None or party.licence != "NOC_GRANTED":
        raise Refused(E_NO_NOC, f"{id_} holds no NOC")
    return party
