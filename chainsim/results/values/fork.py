"""The part of a run's summary that describes a fork.

In a fork, honest validators have executed different blocks at one height. Each conflicting chain is
a *branch*. The run's figures are *measured* on one of them. The *culprits* are the validators whose
signatures prove that they caused the fork.
"""

from collections.abc import Iterable
from typing import Literal

import msgspec

from chainsim.results.values.checks import MisbehaviourLine
from chainsim.trace.unsafe_quorum import UnsafeQuorum
from nodes.ledger.conventions.currencies import Units

Contrast = Literal["transactions", "order", "time", "proposer"]


class Branch(msgspec.Struct, frozen=True, kw_only=True):
    """One of the conflicting chains that honest validators executed."""

    name: str
    """A letter. Branch A has the block that was executed first at the split."""
    validators: tuple[str, ...]
    """The honest validators, and any full observers, whose last block is on this branch alone, even
    while they are down."""
    height: int
    """The height of the branch's last block."""
    abandoned_by: tuple[str, ...]
    """The nodes that were on this branch, and have since lost or replaced its blocks, for example
    with a snapshot of another branch."""
    behind: tuple[str, ...] = ()
    """The ``validators`` that have not reached ``height``."""


class DisputedBalance(msgspec.Struct, frozen=True):
    """A balance on which the branches disagree, with its minor units on each of them."""

    account: str
    asset: str
    partition: str
    owner: str
    """Empty if the account was opened in a block that the run's own chain lacks."""
    amounts: tuple[int, ...]


class DisputedTransaction(msgspec.Struct, frozen=True):
    """A transaction that some branch lacks, or whose code or postings differ between branches."""

    party: str
    number: int
    type: str
    codes: tuple[str | None, ...]
    """The code of its receipt on each branch; None where it was not executed."""


class Differences(msgspec.Struct, frozen=True, kw_only=True):
    """The balances and transactions on which the branches of a fork disagree, as of ``height``, the
    greatest that all reached. Amounts, codes and counts are in the order of ``branches``."""

    branches: tuple[str, ...]
    """The names of the compared branches. Abandoned ones are left out if at least two remain."""
    height: int
    """The greatest height that all these branches reached."""
    balances: tuple[DisputedBalance, ...]
    """The balances that differ, the largest difference first. Each has ``account``, ``asset``,
    ``partition``, ``owner`` and ``amounts`` in minor units."""
    transactions: tuple[DisputedTransaction, ...]
    """Each has ``party``, ``number``, ``type`` and ``codes``, with null where a branch lacks the
    transaction. A transaction with the same code on all branches is listed only if its postings
    differ."""
    later_transactions: tuple[int, ...]
    """The number of each branch's transactions above ``height``, which are not compared."""
    units: Units
    """Each series' currency and each token's decimal places, with which amounts are formatted."""
    first_block: tuple[Contrast, ...] = ()
    """What differs between the proposals at the split: ``transactions``, ``order``, ``time`` or
    ``proposer``. Empty if nothing does, or if unrecorded."""
    spent_twice: tuple[tuple[str, str, int], ...] = ()
    """(account, asset, minor units) by which all branches' payments together exceed its funds."""


class Signers(msgspec.Struct, frozen=True):
    """The running validators that can sign a correct checkpoint, and the quorum that it needs."""

    able: int
    needed: int


class Fork(msgspec.Struct, frozen=True, kw_only=True):
    """Honest validators executed different blocks at ``height``, the second at ``at_us``."""

    height: int
    """The first height with two blocks."""
    at_us: int
    """When the second block was executed."""
    branches: tuple[Branch, ...]
    """The conflicting chains."""
    on_no_branch: tuple[str, ...]
    """The honest validators whose blocks fit several branches, such as one that stopped early."""
    not_compared: tuple[str, ...]
    """The validators that don't count as honest, so that their blocks make no branch."""
    measured: tuple[str, ...]
    """The branch that the run's chain, and so its figures and checks of money, follow. Up to
    release 0.10.0, it is sometimes several branches, whose blocks the run's chain mixes."""
    differences: Differences | None
    """None if the blocks don't show them: a snapshot stands for blocks that no honest validator
    executed, or equal receipts led to different states."""
    inquiry: Literal["done", "no-logs", "no-forensics", "diverged"]
    """``done`` if chainsim searched for the culprits. Otherwise ``diverged`` (the fault ``diverge``
    explains the fork, which has no culprits), ``no-logs`` (use ``chainsim forensics``) or
    ``no-forensics`` (the protocol can't identify them)."""
    culprits: tuple[str, ...]
    """The validators that provably caused the fork, as ``chainsim forensics`` names them."""
    proofs: tuple[MisbehaviourLine, ...]
    """The proofs against the culprits, in the form of ``misbehaviour``; they name no file unless
    the run was saved."""
    too_few_signers: Signers | msgspec.UnsetType = msgspec.UNSET
    """Set only if divergences leave too few validators to make a further checkpoint stable.
    ``able`` is their number, and ``needed`` the quorum."""
    unsafe_quorum: UnsafeQuorum | msgspec.UnsetType = msgspec.UNSET
    """Set only if ``consensus.quorum`` let too few validators decide the conflicting blocks."""

    @property
    def left_out(self) -> tuple[str, ...]:
        """The honest validators that hold another branch than the measured one."""
        others = (branch for branch in self.branches if branch.name not in self.measured)
        return tuple(node for branch in others for node in branch.validators)

    @property
    def ledgers(self) -> int:
        """The number of branches that honest validators still hold."""
        return len([branch for branch in self.branches if branch.validators])


def all_culprits(proven: Iterable[str], fork: Fork | None) -> tuple[str, ...]:
    """The validators ``proven`` to cheat during a run, or by the inquiry into its fork."""
    return tuple(dict.fromkeys((*proven, *(fork.culprits if fork else ()))))
