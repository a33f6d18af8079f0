"""Works out who still has to co-sign a transaction, so that the sender learns it before sending.

The ledger's table ``roles.csv`` names the co-signers for each type of transaction and role of
sender. This check works offline, from the sender's *folder* of keys and settings. That has only the
genesis and the newest validator set. So a requirement that depends on later changes, such as a
newly registered party or an upgrade of the rules, is not reported here; the ledger still checks it.
"""

from collections.abc import Collection, Sequence

from chainsim.processes.deployed.cosigning.request_text import escape_control_chars
from chainsim.processes.deployed.folder import NODE_KEY, Folder, Unusable
from consensus.types import quorum_size
from nodes.ledger.compliance.parties import AUTHORITIES, needs_two_authorities
from nodes.ledger.request_checks.access import ROWS, access_row_for
from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import CashBurn, PartyRegister, Transaction, ValidatorUpdate, decode


def missing(
    folder: Folder, sender: str, transaction: Transaction, signed: Collection[str]
) -> list[str]:
    """Describes each required co-signature that the parties in ``signed`` don't provide."""
    descriptions = (
        _missing_by_role(folder, sender, transaction, signed),
        _unconfirmed_validator(folder, transaction, signed),
    )
    return [text for text in descriptions if text]


def check_new_validator(folder: Folder, operation: bytes, cosigners: Sequence[Folder]) -> None:
    """Raises ``Unusable`` if ``operation`` adds an unknown validator without its co-signature."""
    transaction = decode(operation)
    if transaction is None:
        return
    for cosigner in cosigners:
        check_node_key(cosigner, transaction)
    signed = [*(cosigner.id for cosigner in cosigners), *transaction.approvers]
    if lacking := _unconfirmed_validator(folder, transaction, signed):
        raise Unusable(f"nothing was sent: adding a validator must be signed by {lacking}")


def check_node_key(signer: Folder, transaction: Transaction) -> None:
    """Raises ``Unusable`` if the transaction names a voting key that the signer doesn't have."""
    body = transaction.body
    if not isinstance(body, ValidatorUpdate) or body.validator != signer.id or not body.public_key:
        return
    node_keys = signer.signers(NODE_KEY) if signer.id in signer.spec.directory else ()
    if all(key.public_key != body.public_key for key in node_keys):
        raise Unusable(
            f"{signer.path} has no node with this public_key, so {signer.id} could never vote"
        )


def _unconfirmed_validator(
    folder: Folder, transaction: Transaction, signed: Collection[str]
) -> str:
    """Describes the co-signature that a new validator still has to give; empty if none is due."""
    body = transaction.body
    if not isinstance(body, ValidatorUpdate) or body.change != "add":
        return ""
    if body.validator in (*signed, *folder.deployed, *folder.members.validators):
        return ""
    return (
        f"{escape_control_chars(body.validator)}, to confirm that it has a node with this key "
        "(chainsim deploy --join makes one)"
    )


def _missing_by_role(
    folder: Folder, sender: str, transaction: Transaction, signed: Collection[str]
) -> str:
    """Describes the co-signer that ``roles.csv`` demands and ``signed`` lacks; empty if none."""
    genesis, body = folder.spec.genesis, transaction.body
    roles: dict[str, str] = {party.id: party.role for party in genesis.parties}
    row = access_row_for(transaction.type, roles.get(sender, ""))
    rules = {entry.co_signers for entry in ROWS if entry.transaction == transaction.type}
    # Without a row for the sender's role, a rule is known only if all rows of this type agree.
    common_rule = rules.pop() if len(rules) == 1 else ""
    rule = row.co_signers if row else common_rule
    # Under ``joint_admission``, registering some roles takes two of "the three" authorities: the
    # finance ministry, the central bank and the licensor.
    is_joint = isinstance(body, PartyRegister) and needs_two_authorities(genesis, body.role)
    if is_joint and RuleSet(genesis.rules_version).joint_admission:
        rule = "another of the three"
    match rule:
        case "":
            return ""
        case "own new key":
            return "" if sender in signed else f"the new key of {escape_control_chars(sender)}"
        case "account owner":
            assert isinstance(body, CashBurn)
            owner = next((a.owner for a in genesis.accounts if a.id == body.account), sender)
            return "" if owner in (sender, *signed) else f"{owner}, the owner of the account"
        case "a quorum of validators":
            members = folder.members.validators
            others = [id_ for id_ in members if id_ not in (sender, *signed)]
            lacking = quorum_size(len(members)) - (len(members) - len(others))
            return f"{lacking} of {', '.join(others)}" if lacking > 0 else ""
    # Any other rule asks for one signer with a certain role. A signer that isn't in the genesis may
    # have that role, so give it the benefit of the doubt.
    wanted = set(AUTHORITIES) - {roles.get(sender)} if rule == "another of the three" else {rule}
    if any(id_ not in roles or roles[id_] in wanted for id_ in signed):
        return ""
    return " or ".join(id_ for id_, role in roles.items() if role in wanted) or f"a {rule}"
