"""Faults that change the validator set (the *committee*), its keys or licences.

They follow rules 26 to 28 of consensus/pbft/README.md. The upper-case class attributes, such as
``STEADY``, are explained in ``Fault``. A *primitive* is a basic action of the simulator, such as a
restart; a change that only sends a transaction has none. A *verb* is a scenario's action, such as
``admit``; in a network that is already running, some of these faults are carried out as verbs.
"""

from collections.abc import Mapping
from typing import Any, ClassVar, Final, Literal

from scenarios.faults.base import Fault, NodeFault, Selector, index_by_kind
from scenarios.faults.primitives import NewKey, Primitive, RecoverNext
from scenarios.values.client_ids import party_of
from scenarios.values.units import Duration, show_duration
from scenarios.verbs.spec import VerbError

Change = Literal["add", "remove", "rotate"]

MOMENT_US = 1
"""The nominal length of a fault that acts once."""


class CommitteeChange(NodeFault, frozen=True, kw_only=True):
    """Base class of faults that change one node's membership or key at a given time."""

    SUDDEN = True
    WHY_NO_SITES = "changes the ledger, which is the same at all sites"
    CHANGE: ClassVar[Change]
    CALLED: ClassVar[str] = "a reconfiguration"
    """The fault's name in error messages."""

    def length_us(self) -> int | None:
        return MOMENT_US

    def check(self) -> None:
        if self.at is None or self.for_ is not None or self.until is not None:
            raise ValueError(f"{self.CALLED} requires the field `at`, and no other timing field")
        if self.every is not None:
            raise ValueError(f"{self.CALLED} cannot repeat: remove the field `every`")
        if self.node is None:
            raise ValueError(f"{self.CALLED} affects one node: use the field `node`, not `nodes`")

    @property
    def about(self) -> str:
        """The node that is added, removed or given a key."""
        assert self.node is not None
        return self.node

    def primitives(self) -> tuple[Primitive, ...]:
        return ()


class MembershipFault(CommitteeChange, frozen=True, kw_only=True):
    """Base class of changes by the transaction VALIDATOR_UPDATE (PBFT rule 27). One validator
    proposes it, and all others countersign except the one concerned. It takes effect at the end of
    the epoch."""

    proposer: Selector | None = None
    """The validator whose party sends the transaction. Left out: the first other validator."""


class AddValidator(MembershipFault, frozen=True, kw_only=True, tag="add-validator"):
    """An observer or a removed validator joins the validators, last in the order of primaries.

    It follows the chain before, so that it can vote from its first slot on (PBFT rule 28).
    """

    PHRASE = "{who} joined the validators"
    STEADY = True
    CHANGE = "add"


class RemoveValidator(MembershipFault, frozen=True, kw_only=True, tag="remove-validator"):
    """A validator leaves the validator set and becomes an observer; its voting key is erased."""

    PHRASE = "{who} left the validators"
    STEADY = True
    CHANGE = "remove"


class RotateKey(MembershipFault, frozen=True, kw_only=True, tag="rotate-key"):
    """A validator gets a new key and keeps its place in the order of primaries.

    Its process restarts at once and holds both keys until the change is in force. A validator that
    lost its disk, and its key with it, starts with the new key, and votes again once the committee
    has it (PBFT rule 25).
    """

    PHRASE = "{who} changed a secret key"
    STEADY = True
    CHANGE = "rotate"

    def primitives(self) -> tuple[Primitive, ...]:
        return (NewKey(nodes=self.selectors()),)


class ProactiveRecovery(Fault, frozen=True, kw_only=True, tag="proactive-recovery"):
    """Validators are rebooted with new keys in turn (PBFT rule 26). From ``at`` on, at each
    interval ``every``, the next validator in order of id boots from its disk, checked against the
    last stable checkpoint, and the others order a new key for it. So an unnoticed intruder holds a
    useless key.

    A turn waits while as many validators are down as the network can spare, or while another change
    of the committee is in progress.
    """

    PHRASE = "validators were restarted in turn with new keys"
    STEADY = True
    WHY_NO_SITES = "follows the validators to any site"
    SUDDEN = True
    REBOOTS = True

    def length_us(self) -> int | None:
        return MOMENT_US

    def check(self) -> None:
        if self.at is None or self.every is None:
            raise ValueError("proactive-recovery needs `at` (first reboot) and `every` (interval)")
        if self.for_ is not None:
            raise ValueError("proactive-recovery has no duration: remove the field `for`")

    def selectors(self) -> tuple[str, ...]:
        return ()

    def primitives(self) -> tuple[Primitive, ...]:
        return (RecoverNext(),)


class RevokeLicence(CommitteeChange, frozen=True, kw_only=True, tag="revoke-licence"):
    """The regulator revokes an exchange's licence (LICENCE_SET to REVOKED). It suspends the
    licence, then revokes it ``at`` the given time.

    After that the exchange can only let its clients leave. If it is a validator, the ledger queues
    its removal.
    """

    PHRASE = "{who} lost a licence"
    STEADY = True
    CHANGE = "remove"
    CALLED = "revoke-licence"

    by: Selector | None = None
    """The party that revokes the licence. Left out: the first licensor in genesis."""
    notice: Duration = 1_000_000
    """The time from suspension to revocation; "0s" if the exchange is already suspended."""

    def check(self) -> None:
        super().check()
        if self.notice > (self.at or 0):
            notice = show_duration(self.notice)
            raise ValueError(
                f"the licence is suspended {notice} (`notice`) before it is revoked, which would "
                f"be before the run starts; set `at` to {notice} or later, or shorten `notice`"
            )

    @property
    def about(self) -> str:
        """The party whose licence is revoked."""
        return party_of(super().about)


FAMILY: Final = (AddValidator, RemoveValidator, RotateKey, ProactiveRecovery, RevokeLicence)
LASTING: Final = frozenset(index_by_kind(FAMILY))
"""Fault kinds that permanently change the committee or a licence and must be planned up front."""
VERB_OF: Final = {"add-validator": "admit", "remove-validator": "expel", "revoke-licence": "revoke"}
"""The verb that each of these faults means in a network that is already running."""


def verb_table(kind: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    """Translates the ``fields`` of a fault in ``VERB_OF`` into those of its verb. Raises
    ``VerbError`` for a field that the verb doesn't have."""
    verb = VERB_OF[kind]
    keys = {"node": verb, "proposer": "by", "by": "by", "city": "city"}
    meaning = f"in a running network, {kind} means `{verb}`"
    if "node" not in fields:
        raise VerbError("node", f"{meaning}; name one `node`")
    for key in fields:
        if key not in keys:
            raise VerbError(key, f"{meaning}, which begins at once and takes no `{key}`")
    return {keys[key]: value for key, value in fields.items()}
