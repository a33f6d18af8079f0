"""The interface of a user's own check, which ``expect.checks`` names and ``chainsim`` exports.

A check gets copies and immutable values, so it can't change the run that it judges.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

import msgspec

from consensus.errors import ConfigurationError
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import PARTITIONS, Party
from scenarios.errors import did_you_mean
from scenarios.support.users_classes import find_subclass
from scenarios.tables.genesis_spec import PARTY_ROLES

HOOKS: Final = ("on_block", "on_vote", "on_view_change")


class Check:
    """The base class of your own check. Override at least one ``on_`` method, and call ``fail``
    when your rule is broken. Each run makes a new instance, without arguments.

    The methods get a ``Block``, a ``Vote`` or a ``ViewChange``. ``expect.checks`` names the class
    as ``module:Class``; the Python API and ``cluster(checks=[…])`` also take the class itself.

    Some runs can't apply a check:

    - Raft, other opaque protocols and ``--strategy ledger`` refuse a check with ``on_vote`` or
      ``on_view_change``. A default sweep skips it in its runs of the ledger alone.
    - ``exhaust``, ``--strategy protocol`` and a ``[schedule]`` refuse ``expect.checks``.
    - ``costs``, ``deploy``, screened runs and a default sweep's runs of the protocol alone skip
      your checks, and the output says so.
    """

    _on_failure: Callable[[str], None]

    def on_block(self, block: Block) -> None:
        """Called once for each decided block, in order of height.

        After a fork, a new instance may get another branch from genesis. Under ``--real``, a block
        may be reported before its votes.
        """

    def on_vote(self, vote: Vote) -> None:
        """Called when an honest validator sends a vote, and again if it repeats the vote.

        Empty blocks in skipped idle time have no votes.
        """

    def on_view_change(self, change: ViewChange) -> None:
        """Called when an honest validator asks for a new view, and when it enters one."""

    def fail(self, message: str) -> None:
        """Report a violation of safety at the current block, vote or view change, and return."""
        self._on_failure(message)


class Vote(msgspec.Struct, frozen=True, kw_only=True):
    """An honest validator's vote for a proposal."""

    at_us: int
    validator: str
    type: str
    """The type of the message, such as "prepare" or "commit"."""
    view: int
    height: int
    digest: str
    """The digest of the proposed batch, in hexadecimal."""


class ViewChange(msgspec.Struct, frozen=True, kw_only=True):
    """An honest validator's step towards the new ``view``, which QBFT calls a round."""

    at_us: int
    validator: str
    view: int
    height: int
    """The height of the last block that the validator has executed."""
    entered: bool
    """False when the validator asks for the view, and True when it enters it."""


class Holdings(msgspec.Struct, frozen=True, kw_only=True):
    """The ledger after one block, from which ``Block`` answers questions."""

    parties: Mapping[str, Party]
    accounts_of: Mapping[str, Sequence[str]]
    balances: Mapping[tuple[str, str, str], int]
    supply: Mapping[str, int]
    asked: set[tuple[str, str]]
    """Collects each (kind, name) that checks have asked about, such as ("account", "a/cash"). An
    unknown name can't be refused at once, since a later block may create it."""


class Block(msgspec.Struct, frozen=True, kw_only=True):
    """A decided block, and the balances after it. Amounts are integers in minor units, and an
    asset is a currency or a series."""

    at_us: int
    """When the first honest validator executed the block, in simulated microseconds."""
    height: int
    digest: str
    """The digest of the block's batch, as in ``Vote``."""
    receipts: tuple[Receipt, ...]
    """The results of its transactions, even of refused ones, and of the ledger's own actions. Each
    has ``client``, ``type``, ``code``, ``detail`` and ``postings``; a posting has ``account``,
    ``asset``, ``partition`` and ``delta``."""
    series: tuple[str, ...]
    """The ids of all series that exist after the block."""
    _holdings: Holdings

    def __repr__(self) -> str:
        return f"Block(at_us={self.at_us}, height={self.height}, receipts={self.receipts})"

    def parties(self, role: str | None = None) -> tuple[str, ...]:
        """The ids of all parties, or of those with a role such as "exchange" or "bank"."""
        parties = self._holdings.parties
        if role is None:
            return tuple(parties)
        if role not in PARTY_ROLES:
            raise ValueError(f'unknown role "{role}"{did_you_mean(role, PARTY_ROLES)}')
        return tuple(party.id for party in parties.values() if party.role == PARTY_ROLES[role])

    def balance(self, account: str, asset: str) -> int:
        """The amount in an account, whether it is free, reserved, frozen or pledged."""
        self._holdings.asked.update((("account", account), ("asset", asset)))
        return sum(self._holdings.balances.get((account, asset, part), 0) for part in PARTITIONS)

    def holding(self, party: str, asset: str) -> int:
        """The amount in all accounts that a party owns, without those that it keeps for clients."""
        self._holdings.asked.update((("party", party), ("asset", asset)))
        accounts = self._holdings.accounts_of.get(party, ())
        return sum(self.balance(account, asset) for account in accounts)

    def supply(self, asset: str) -> int:
        """The amount in all accounts together."""
        self._holdings.asked.add(("asset", asset))
        return self._holdings.supply.get(asset, 0)


def find_check(name: str) -> type[Check]:
    """Import the check ``module:Class``. Raises ``ConfigurationError``, also for a class whose
    methods would never be called."""
    if ":" not in name:
        problem = f'expected your own check as "module:Class", got "{name}"'
        raise ConfigurationError(f"{problem}; expect.safety and expect.liveness cover the others")
    return find_subclass(name, "check", Check)


def hooks_of(check: type[Check]) -> tuple[str, ...]:
    """The ``HOOKS`` that a check overrides."""
    return tuple(hook for hook in HOOKS if getattr(check, hook) is not getattr(Check, hook))


def reads_consensus(name: str) -> bool:
    """Whether the check ``name`` needs votes or view changes. Raises ``ConfigurationError``."""
    return hooks_of(find_check(name)) != ("on_block",)
