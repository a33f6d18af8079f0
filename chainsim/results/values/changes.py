"""The differences between a run and the same run without faults, as the summary stores them.

The run with faults is called *disturbed*, and the other *undisturbed*. A *step* is a transaction
that the scenario plans, and a ``move`` is an investor's change of custodian. A party is *absent*
while its client is down or cut off. *Headroom* is what a limit on a series' holders, such as a
maximum number of investors, still allows. A *censor* is a validator that ignores a party's
requests.
"""

from collections.abc import Iterable
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from chainsim.results.values.service.periods import Period
from chainsim.trace.entry_access import Troubles

Kind = Literal[
    "deadline",
    "absent",
    "race",
    "unfinished",
    "fault",
    "unknown",
    "outage",
    "clock",
    "slow",
    "reordered",
    "move",
]
"""The reason for a difference.

- ``absent``: A party was absent or censored. The other parties went on without its transaction, or
  waited for that transaction or for the money that it would have paid them. The cause names the
  party and its step.
- ``clock``: A leader's wrong clock made a trade or queued payment expire too early or too late. The
  cause names that validator.
- ``deadline``: A step came after its deadline, or a trade or queued payment expired. The cause
  names that step.
- ``race``: Two related steps, such as two payments from one balance, swapped their order although
  neither sender was absent. The cause names the step whose result changed first.
- ``reordered``: A leader with the behaviour ``reorder-transactions`` or ``spend-twice`` swapped two
  related steps in its block. The cause names that validator.
- ``move``: A step used an account after a ``move`` had left it. It lacked what the move took, or
  delivered to the old account. The cause names that step.
- ``unfinished``: A step, trade or payment was still open at the end. The cause names that step.
- ``outage``: An outage delayed a step or the cash that it needed, and no deadline passed. The cause
  names a step only if that lacked the cash.
- ``fault``: A fault sent transactions, as ``revoke-licence`` and the attacks of clients do. This
  includes later refusals for lack of that licence. The cause names the fault's transaction.
- ``slow``: There was no outage, but a request took longer than normal, as with lossy links or
  overload. The cause names no step.
- ``unknown``: None of these explains the difference. The cause names the step.
"""
MAX_CAUSES: Final = 4
MAX_ROWS: Final = 200
"""The number of rows of each list that a summary keeps."""


class Overtake(msgspec.Struct, frozen=True, kw_only=True):
    """A ``move`` of the investor ``subject`` to the custodian ``to`` that overtook a step, so that
    the step used an account which the investor had left."""

    subject: str
    to: str
    source: str
    """The scenario entry that plans the move."""
    at_us: int
    """When the move left the account."""
    account: str
    deal: str
    """What the step was part of, such as ``sale``; empty if it was planned after the move."""
    step: int
    """The step's position in the plan."""
    is_credit: bool
    """Whether the step delivered to the account; otherwise it was to take from it."""


class Cause(msgspec.Struct, frozen=True):
    """The root cause of a failure, or of a difference from the run without faults."""

    kind: Kind
    """The kind of cause."""
    party: str = ""
    """The absent party, the leader that reordered or had the wrong clock, or else the sender of
    the step with which the differences began."""
    type: str = ""
    """The transaction type of that party's step."""
    outage: Period | msgspec.UnsetType = msgspec.UNSET
    """The outage that led to a cause of the kind ``deadline``, ``race``, ``unfinished`` or
    ``outage``, or that followed an absence: its whole length (``from_us``, ``until_us``), with its
    worst ``state`` and that ``cause``."""
    censor: str | msgspec.UnsetType = msgspec.UNSET
    """The leader whose censorship made the party absent, if it caused at least half of the
    delay."""
    others: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The further absent parties whose steps were needed."""
    entry_nodes: Troubles | msgspec.UnsetType = msgspec.UNSET
    """The entry nodes whose failure made all these parties absent."""
    by_coalition: bool | msgspec.UnsetType = msgspec.UNSET
    """True if ``censor`` stands for a coalition of more than f validators."""
    is_faked: bool | msgspec.UnsetType = msgspec.UNSET
    """True if the step is unfinished because its sender accepted a false confirmation."""
    move: Overtake | msgspec.UnsetType = msgspec.UNSET
    """For the kind ``move``: its ``subject``, ``to``, ``source`` and ``at_us``, the old
    ``account``, and the step's ``deal``, ``step`` and ``is_credit``."""
    delay: Cause | msgspec.UnsetType = msgspec.UNSET
    """With ``move``: why the step came so late, if the run without faults shows that."""

    @property
    def parties(self) -> tuple[str, ...]:
        return self.party, *(self.others or ())

    @property
    def family(self) -> tuple[object, ...]:
        """A key for grouping: causes with equal keys can be described in one clause."""
        if self.move:
            return self.kind, self.move.source, bool(self.move.deal), self.delay and self.delay.root
        leader = self.party if self.kind == "reordered" else self.censor
        return self.kind, bool(self.outage), leader, self.entry_nodes

    @property
    def root(self) -> Cause:
        """The cause without the details of the step that it hit, so that all steps which one
        absence or outage hit have equal roots."""
        if self.kind == "absent":
            return replace(self, type="")
        is_blameless = self.kind == "unknown" or (self.outage and self.kind != "unfinished")
        return replace(self, party="", type="") if is_blameless else self


def merge_causes(causes: Iterable[Cause | None]) -> Cause | None:
    """Merges causes that acted together. If any are absences, the result is one absence that lists
    all their parties. Otherwise it is the first known cause, and ``slow`` only if there is no
    other."""
    known = [cause for cause in causes if cause and cause.kind != "unknown"]
    absences = sorted(
        (cause for cause in known if cause.kind == "absent"), key=lambda cause: cause.party
    )
    if not absences:
        return min(known, key=lambda cause: cause.kind == "slow", default=None)
    first, *_ = absences
    others = sorted({party for absence in absences for party in absence.parties} - {first.party})
    censor = (
        first.censor
        if all(absence.censor == first.censor for absence in absences)
        else msgspec.UNSET
    )
    if not censor:
        first = replace(first, by_coalition=msgspec.UNSET)
    entry_nodes = first.entry_nodes
    if any(absence.entry_nodes != entry_nodes for absence in absences):
        entry_nodes = msgspec.UNSET
    others_or_unset = tuple(others) or msgspec.UNSET
    return replace(first, censor=censor, others=others_or_unset, entry_nodes=entry_nodes)


class ChangedReceipt(msgspec.Struct, frozen=True, kw_only=True):
    """A step that has another result, or that moved other amounts."""

    party: str
    type: str
    source: str
    """The scenario entry that plans the step, such as ``workload[1]``."""
    planned_us: int
    undisturbed: str
    """The step's receipt code without faults; empty if it was not executed. A trade or a queued
    payment that the ledger ends in either run has a row of its own: ``settled``, ``expired``,
    ``cancelled`` or ``not settled``."""
    disturbed: str
    """The step's receipt code in this run. If it equals ``undisturbed``, the amounts differ."""
    cause: Cause
    undisturbed_amounts: dict[str, int] = {}
    """The minor units of each asset that the step moved without faults; empty in release 0.20.0."""
    disturbed_amounts: dict[str, int] = {}
    """The minor units of each asset that the step moved in this run."""
    height: int | None = None
    """The block of the receipt in this run; None if there is no receipt, or in release 0.20.0."""


class ChangedBalance(msgspec.Struct, frozen=True, kw_only=True):
    """A final balance that differs; amounts are in minor units."""

    party: str
    account: str
    asset: str
    partition: str
    undisturbed: int
    disturbed: int
    causes: tuple[Cause, ...]
    """The causes of the difference, largest effect first; at most ``MAX_CAUSES``."""


class Cost(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of the faults on one party's holdings of one asset, in minor units."""

    party: str
    asset: str
    difference: int = 0
    """The party's final holdings in all accounts, minus those in the run without faults."""
    delayed: int = 0
    """The amount that the party received in both runs, but later in this one."""
    longest_delay_us: int = 0


class Gain(msgspec.Struct, frozen=True):
    """The value of a party's final holdings, less its tokens in issue, minus the same without
    faults."""

    party: str
    asset: str
    """The currency of ``amount``, or a commodity that has no price."""
    amount: int
    """In minor units; a loss is negative."""


class SmallerPayment(msgspec.Struct, frozen=True):
    """The amount by which a party's one-way payments and debts through a contract fall short of the
    run without faults. Only the contract knows whether the party still owes that amount."""

    contract: str
    party: str
    """The payer; empty if the contract minted less."""
    asset: str
    amount: int
    """In minor units."""


class Race(msgspec.Struct, frozen=True, kw_only=True):
    """Two purchases of which a limit on holders allowed only one, and whose order the faults
    swapped."""

    series: str
    winner: str
    """The party whose purchase settled only with the faults."""
    loser: str
    """The party whose purchase settled only without them."""
    cause: Cause
    """If its kind is ``reordered``, its party is the leader."""


class Changes(msgspec.Struct, frozen=True, kw_only=True):
    """The differences from the run without faults. Each list has its first 200 rows.

    Amounts are in minor units. ``disturbed`` is the value with the faults, and ``undisturbed`` the
    value without them.
    """

    receipts: tuple[ChangedReceipt, ...] = ()
    """The receipts that differ, in the order of the plan. Each has ``party``, ``type``, ``source``,
    ``planned_us``, ``undisturbed``, ``disturbed``, ``cause``, what it moved by asset
    (``undisturbed_amounts``, ``disturbed_amounts``), and its block's ``height`` in this run."""
    balances: tuple[ChangedBalance, ...] = ()
    """The balances that differ, the largest of each asset first. Each has ``party``, ``account``,
    ``asset``, ``partition``, ``undisturbed``, ``disturbed`` and ``causes``."""
    costs: tuple[Cost, ...] = ()
    """The effects on parties, the largest of each asset first. Each has ``party``, ``asset``,
    ``difference``, ``delayed`` and ``longest_delay_us``."""
    by_cause: dict[Kind, int] = {}
    """The number of differing receipts for each kind of cause, including unlisted ones."""
    balance_count: int = 0
    """The number of differing balances, including unlisted ones."""
    cost_count: int = 0
    """The number of costs, including unlisted ones."""
    units: dict[str, str] = {}
    """For each series in the lists: the currency of its face value, or a commodity's unit."""
    decimals: dict[str, int] = {}
    """The decimal places of the chain's tokens."""
    races: tuple[Race, ...] | msgspec.UnsetType = msgspec.UNSET
    """The races for headroom that had another winner; set if there are any. Each has ``series``,
    ``winner``, ``loser`` and ``cause``, where two purchases changed places, and in each run
    ``max_abroad`` or ``max_investors`` stopped the second."""
    gains: tuple[Gain, ...] | msgspec.UnsetType = msgspec.UNSET
    """Each party's net gain or loss; set if ``is_arranged``, or if balances differ and there are
    no ``unvalued_contracts``. Each row has ``party``, ``asset`` and ``amount``, from the largest
    gain to the largest loss, which is negative. All holdings count, also reserved ones, at this
    run's last current prices with accrued interest. A series counts against its issuer. Several
    currencies are added up in USD, where their rates are known. Open orders and trades have no
    value here."""
    counts_unpaid: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if ``gains`` counts open debts, unpaid coupons or missed payments."""
    unvalued_contracts: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The contracts with open debts whose collateral may have changed hands; set if there are
    any."""
    is_arranged: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if an attack has ``on_propose``."""
    paid_less: tuple[SmallerPayment, ...] | msgspec.UnsetType = msgspec.UNSET
    """Set if a ``party`` paid or promised an ``amount`` of an ``asset`` less through a
    ``contract``, and may still owe it. ``gains`` then omits that contract's one-way payments."""

    @property
    def receipt_count(self) -> int:
        return sum(self.by_cause.values())

    @property
    def has_unknown_gains(self) -> bool:
        """Whether ``gains`` lacks differences that only a contract could value."""
        return bool(self.unvalued_contracts or self.paid_less)
