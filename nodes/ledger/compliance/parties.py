"""The transactions that register and bar parties, change their keys, and open accounts.

A *party* is an institution or investor with a key on the ledger. Its role decides what it may send:
``mof`` is the finance ministry, ``sbp`` the central bank, ``pvara`` the regulator of virtual
assets, ``vasp`` an exchange and ``dealer`` a bank. A *custodian* is the exchange or bank that keeps
an investor's accounts. An LEI is a legal entity identifier.

Each transaction type has a class for its body and a function that executes it. The upper-case class
attributes only tell reports and planners how to describe and classify the type; see ``Body``.
"""

from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from nodes.ledger import queue_shares
from nodes.ledger.compliance.claims import SUPERVISORS, is_verified, known_party
from nodes.ledger.context import BlockScope, TxContext
from nodes.ledger.conventions.identifiers import is_valid_lei
from nodes.ledger.genesis import Genesis
from nodes.ledger.governance.weak_keys import check_new_key
from nodes.ledger.store.kinds import ACCOUNT, BARRED, KEY, LEI, NUMBERS, OLD_KEY, PARTY
from nodes.ledger.values.bodies import Body, Name, NewName, PublicKey, Restraint, Text
from nodes.ledger.values.codes import (
    E_CUSTODY,
    E_DUP,
    E_KEY,
    E_LEI,
    E_NO_ORDER,
    E_ROLE,
    E_SIG,
    E_STATE,
    E_TERMS,
    E_UNVERIFIED,
    Refused,
)
from nodes.ledger.values.records import (
    CENTRAL_BANK,
    EXCHANGE,
    LICENSOR,
    MINISTRY,
    Account,
    Party,
    Role,
)
from nodes.ledger.values.role_refusals import NoSecondAuthority, WrongRegistration

__all__ = ["AccountOpen", "KeyRecover", "KeyRotate", "PartyBar", "PartyReadmit", "PartyRegister"]

CUSTODIANS: Final = (EXCHANGE, "dealer")
"""Roles that register investors and keep their accounts."""
AUTHORITIES: Final = (MINISTRY, CENTRAL_BANK, LICENSOR)
"""Roles of which any two can pause the ledger."""
ADMITTED_ALONE: Final = ("investor", EXCHANGE, "validator")
"""Roles that one authority may register alone, since they have no power over others without a
licence or a place in the validator set."""


class PartyRegister(Body, frozen=True, kw_only=True, tag="PARTY_REGISTER"):
    """Registers a party. Custodians register investors; authorities register all others. From rules
    version 8, a second authority co-signs for an authority, registrar, bank or vault."""

    DEAL = None
    LINE = "register {id}[ ({name})] with the role {role}"
    TRAITS = ("operator", "sets key", "empowers")
    NOUN = RESTRAINT = None

    id: NewName
    """From rules version 9: without ``/``, and unlike every party and account, ignoring case."""
    role: Role
    public_key: PublicKey
    lei: Text = ""
    """The Legal Entity Identifier. It must be valid, and no other party may have it."""
    name: Text = ""
    country: Annotated[str, msgspec.Meta(pattern="^[A-Z]{2}$")] = "PK"
    """The ISO 3166 code of the party's residence, which a series' rules and taxes refer to.
    If it is left out, a script states ``genesis.country`` or else ZZ (unknown), and
    ``submit`` the country of the central bank."""
    verified: bool = True
    """Whether the sender vouches for the party's identity. If not, the party can't send or receive
    assets until it has an ``identity`` claim (CLAIM_ADD)."""


def register(ctx: TxContext, body: PartyRegister) -> None:
    """PARTY_REGISTER: custodians register investors; PVARA and SBP register all other roles."""
    is_custodian = ctx.sender.role in CUSTODIANS
    if is_custodian != (body.role == "investor"):
        raise Refused(E_ROLE, WrongRegistration(ctx.sender.role, body.role).detail)
    check_new_key(ctx, body.public_key)
    key = (KEY, body.public_key.hex())
    if ctx.party(body.id) is not None or ctx.get(key) is not None:
        raise Refused(E_DUP, f"{body.id} or its key is registered already")
    if body.lei and not is_valid_lei(body.lei):
        raise Refused(E_LEI, body.lei)
    entity = (LEI, body.lei)
    if body.lei and ctx.get(entity) is not None:
        raise Refused(E_DUP, f"{body.lei} is registered already")
    if ctx.rules.joint_admission and needs_two_authorities(ctx.genesis, body.role):
        check_second_authority(ctx)
    if ctx.rules.protected_names:
        _check_party_id(ctx, body.id)
    party = Party(
        id=body.id,
        role=body.role,
        public_key=body.public_key,
        custodian=ctx.sender.id if is_custodian else "",
        lei=body.lei,
        name=body.name,
        country=body.country,
        verified=body.verified,
    )
    ctx.put((PARTY, body.id), party)
    ctx.put(key, body.id)
    if body.lei:
        ctx.put(entity, body.id)


def _check_party_id(ctx: TxContext, id_: str) -> None:
    """Refuse an id that a payer could take for another party, or for one of its accounts."""
    # The regular expression of ``NewName`` accepts a trailing line break, so check for it here.
    if "/" in id_ or id_.endswith("\n"):
        raise Refused(E_TERMS, "a party's id has no slash or line break")
    lower = id_.casefold()
    for kind, namesake in ((PARTY, ctx.party(lower)), (ACCOUNT, ctx.account(lower))):
        # The index "spellings" finds ids that differ from ``lower`` only in case.
        taken = namesake.id if namesake else next(ctx.group("spellings", kind, lower), "")
        if taken:
            raise Refused(E_DUP, f"{kind} {taken} has that name")


def needs_two_authorities(genesis: Genesis, role: str) -> bool:
    """Whether registering a party of this role needs the signatures of two authorities."""
    if role in ADMITTED_ALONE:
        return False
    # A chain that began with one authority has no second one to ask.
    return len(set(AUTHORITIES).intersection(genesis.roles.values())) > 1


def check_second_authority(ctx: TxContext) -> None:
    """Raise E_ROLE unless an authority of another role than the sender's has co-signed."""
    for party in ctx.cosigners:
        if party.role in AUTHORITIES and party.role != ctx.sender.role:
            return
    raise Refused(E_ROLE, NoSecondAuthority().detail)


class KeyRotate(Body, frozen=True, kw_only=True, tag="KEY_ROTATE"):
    """Replaces the sender's key; the new key co-signs."""

    DEAL = None
    LINE = "replace its own key"
    TRAITS = ("operator", "sets key")
    NOUN = RESTRAINT = None

    new_public_key: PublicKey


def rotate_key(ctx: TxContext, body: KeyRotate) -> None:
    """KEY_ROTATE: replace the sender's key. The old key signs and the new key co-signs."""
    _change_key(ctx, ctx.sender, body.new_public_key)


class KeyRecover(Body, frozen=True, kw_only=True, tag="KEY_RECOVER"):
    """Replaces a lost or stolen key. Either custodian and licensor sign, or two authorities."""

    DEAL = None
    LINE = "replace the key of {party}"
    TRAITS = ("operator", "ruling", "sets key")
    NOUN = "key replacement"
    RESTRAINT = Restraint("key", (E_SIG,))

    party: Name
    public_key: PublicKey
    """The party's new key."""


def recover_key(ctx: TxContext, body: KeyRecover) -> None:
    """KEY_RECOVER: replace a lost key. The custodian and PVARA sign, or two authorities.

    Accounts, orders, claims and LEI are stored under the party's id, so they stay with it. Requests
    that the old key signed and that aren't ordered yet get E_SIG.

    The ledger rejects a request number that a party has used before. With a new key, numbering
    restarts at 1, because a thief may have used up the highest number. With a key that the party
    had earlier, that key's numbering continues, or else its old requests could be replayed.
    """
    party = known_party(ctx, body.party)
    if ctx.sender.role in CUSTODIANS and party.custodian != ctx.sender.id:
        raise Refused(E_CUSTODY, f"{ctx.sender.id} is not the custodian of {party.id}")
    _change_key(ctx, party, body.public_key)
    earlier_name = ctx.get((OLD_KEY, party.id, body.public_key.hex()))
    # The name under which the used request numbers are stored; see ``request_numbers_key``.
    name = earlier_name or f"{party.id}#{body.public_key.hex()}"
    ctx.put((NUMBERS, party.id), None if name == party.id else name)


def _change_key(ctx: TxContext, party: Party, public_key: bytes) -> None:
    check_new_key(ctx, public_key)
    new = (KEY, public_key.hex())
    if ctx.get(new) is not None:
        raise Refused(E_KEY, "that key is in use")
    ctx.put((KEY, party.public_key.hex()), None)
    ctx.put((OLD_KEY, party.id, party.public_key.hex()), request_numbers_key(ctx, party.id))
    ctx.put(new, party.id)
    ctx.put((PARTY, party.id), replace(party, public_key=public_key))


def request_numbers_key(scope: BlockScope | TxContext, party: str) -> str:
    """The name under which the ledger stores a party's used request numbers. It is the party's id,
    unless KEY_RECOVER has restarted the numbering."""
    return scope.get((NUMBERS, party)) or party


class PartyBar(Body, frozen=True, kw_only=True, tag="PARTY_BAR"):
    """Bars a party from the market, even if its identity and other claims are valid."""

    DEAL = None
    LINE = "bar {party} from the market[, citing {order}]"
    TRAITS = ("operator", "ruling")
    NOUN = "market ban"
    RESTRAINT = Restraint("party", (E_UNVERIFIED,), lifted_by="PARTY_READMIT")

    party: Name
    order: Text
    """The reference of the authority's decision; the ledger doesn't interpret it."""


def bar(ctx: TxContext, body: PartyBar) -> None:
    """PARTY_BAR: treat the party as unverified, regardless of its claims."""
    party = known_party(ctx, body.party)
    if party.role in SUPERVISORS:
        raise Refused(E_ROLE, f"{party.id} supervises the market")
    if not body.order:
        raise Refused(E_NO_ORDER, "an order reference is needed")
    if ctx.get((BARRED, party.id)) is not None:
        raise Refused(E_DUP, f"{party.id} is barred")
    ctx.put((BARRED, party.id), body.order)


class PartyReadmit(Body, frozen=True, kw_only=True, tag="PARTY_READMIT"):
    """Readmits a party that PARTY_BAR excluded from the market."""

    DEAL = None
    LINE = "readmit {party} to the market[, citing {order}]"
    TRAITS = ("operator",)
    NOUN = RESTRAINT = None

    party: Name
    order: Text


def readmit(ctx: TxContext, body: PartyReadmit) -> None:
    """PARTY_READMIT: lift a bar, so that the party's claims count again."""
    if not body.order:
        raise Refused(E_NO_ORDER, "an order reference is needed")
    if ctx.get((BARRED, body.party)) is None:
        raise Refused(E_STATE, f"{body.party} is not barred")
    ctx.put((BARRED, body.party), None)


class AccountOpen(Body, frozen=True, kw_only=True, tag="ACCOUNT_OPEN"):
    """Opens an account for the sender or for one of its customers."""

    DEAL = None
    LINE = "open account {id} for {owner}"
    TRAITS = ("operator", "empowers")
    NOUN = RESTRAINT = None

    id: NewName
    """From rules version 9: the id of the owner or of the sender, a ``/``, and any name."""
    owner: Name
    """The party that owns the account: the sender, or its customer."""


def open_account(ctx: TxContext, body: AccountOpen) -> None:
    """ACCOUNT_OPEN: open an account for the sender, its client, or a co-signing new client."""
    owner = ctx.party(body.owner)
    if owner is None or not is_verified(ctx, owner):
        raise Refused(E_UNVERIFIED, f"{body.owner} is not a verified party")
    is_for_sender = owner.id == ctx.sender.id
    if not is_for_sender and owner.custodian != ctx.sender.id:
        _change_custodian(ctx, owner)
    if ctx.account(body.id) is not None:
        raise Refused(E_DUP, f"account {body.id} exists")
    # Otherwise a bank could open "elm/usd", and receive money that was meant for elm.
    if ctx.rules.protected_names and not body.id.startswith((f"{owner.id}/", f"{ctx.sender.id}/")):
        keeper = "" if is_for_sender else f" or {ctx.sender.id}/"
        raise Refused(E_TERMS, f"the account's id must begin with {owner.id}/{keeper}")
    custodian = "" if is_for_sender else ctx.sender.id
    ctx.put((ACCOUNT, body.id), Account(id=body.id, owner=owner.id, custodian=custodian))


def _change_custodian(ctx: TxContext, client: Party) -> None:
    """Make the sender the investor's custodian. The investor keeps its existing accounts."""
    if client.role != "investor" or ctx.sender.role not in CUSTODIANS:
        raise Refused(E_CUSTODY, f"{ctx.sender.id} is not the custodian of {client.id}")
    if client not in ctx.cosigners:
        raise Refused(E_CUSTODY, f"{client.id} must co-sign to move to {ctx.sender.id}")
    ctx.put((PARTY, client.id), replace(client, custodian=ctx.sender.id))
    queue_shares.move(ctx, client, ctx.sender.id)
    ctx.note("moved_from", client.custodian)
