"""The data classes for a run's notable events, from which the text of its summary is written.

``Highlights`` collects them. These words recur:

- An *order* (or *ruling*) is an authority's instruction, such as a freeze. Value *escapes* an order
  if a fault delays the order, and the value settles first.
- A *step* is a transaction in the scenario's *plan*, and a *verb* is an action of several steps.
- The verb ``move`` changes an investor's custodian. (The class ``Move`` is about nodes instead.)
- Holdings are *stranded* if they are at an exchange whose licence is not in force.

Old summaries must still load. "Unset up to release X" means that those releases lack the field.
"""

import datetime
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from chainsim.results.values.above_cap import AboveCap
from chainsim.results.values.acts import RULINGS, Act, AssetTotal, is_refusal
from chainsim.results.values.money.obligations import Kind
from chainsim.results.values.peak_abroad import PeakAbroad
from chainsim.results.values.reserves import Shortfall
from chainsim.results.values.settings_changes import SettingsChange
from chainsim.results.values.work import Wait
from nodes.ledger.limit_use import HolderLimit
from nodes.ledger.outcomes.custody import Custody
from nodes.ledger.values.codes import OK
from scenarios.values.units import HOUR_US, SECOND_US

OrderFate = Literal["unsent", "lifted", "other"]
"""Why an order let value escape: it was never sent, or was lifted before the value settled."""
Completion = Literal["missed", "unknown", "apart", "complete"]
"""Whether all business settled on the days on which service stopped, worst first. ``apart`` means
that it did, apart from settlements that also fail or are late without the faults."""

MISSED_RESUMPTION_US: Final = 2 * HOUR_US + 30 * SECOND_US
"""The length from which a disruption misses the objective that operations resume within two hours.
Lengths are rounded to the minute."""


class UnplannedPayment(msgspec.Struct, frozen=True, order=True):
    """A coupon or redemption that fell due in the time that ``--fault`` added to a run."""

    due_date: datetime.date
    series: str
    kind: str
    """``coupon`` or ``redemption``."""


class Tally(msgspec.Struct, frozen=True):
    """The number of receipts of one transaction type with one code."""

    type: str
    code: str
    count: int


class StepTally(Tally, frozen=True):
    """The part of a ``Tally`` for one verb and one refusing limit; either name may be empty."""

    verb: str
    limit: str


class VerbBusiness(msgspec.Struct, frozen=True):
    """Settlements that verbs requested: the sale ``reference`` or, without it, all of a kind."""

    kind: Kind
    series: str
    reference: str = ""


class Attack(msgspec.Struct, frozen=True):
    """The receipts of the requests that an attacking client sent outside the plan."""

    client: str
    accepted: int
    refused: int


class Reconfiguration(msgspec.Struct, frozen=True, kw_only=True):
    """A change of the validator set, with the time at which it took effect."""

    at_us: int
    joined: tuple[str, ...]
    left: tuple[str, ...]
    rekeyed: tuple[str, ...]
    size: int
    quorum: int
    not_caught_up: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The validators in ``joined`` that were still unable to vote when they left or the run
    ended; unset if there is none."""


class LicenceChange(msgspec.Struct, frozen=True):
    """One decision on a firm's licence, whose last transaction was executed at ``at_us``."""

    at_us: int
    party: str
    before: str
    state: str


class MembershipVote(msgspec.Struct, frozen=True, kw_only=True):
    """The validators' signatures on a VALIDATOR_UPDATE that was sent at ``at_us``."""

    at_us: int
    change: Literal["add", "remove", "rotate"]
    validator: str
    signatures: int
    needed: int
    byzantine: tuple[str, ...]
    """The signers that were Byzantine at that time."""
    refusers: tuple[str, ...]
    """The members of a coalition that were asked to sign, and didn't."""
    code: str
    """The code of the request's receipt; empty if no block has the request."""

    @property
    def honest_signatures(self) -> int:
        return self.signatures - len(self.byzantine)

    @property
    def needed_byzantine(self) -> bool:
        """Whether the ledger accepted the change only because Byzantine validators signed it."""
        return self.code == OK and self.honest_signatures < self.needed


class Move(msgspec.Struct, frozen=True):
    """A node's switch to its other site, which is in ``city``."""

    at_us: int
    node: str
    city: str
    is_client: bool


class AttackWaits(msgspec.Struct, frozen=True):
    """The waits of the workload's requests that were open while a Byzantine validator acted."""

    during: Wait
    are_over: bool
    """False if some were still open at the end, so that ``during`` has lower bounds."""
    undisturbed: Wait | None
    """The waits of the same requests in the run without faults; None if there is none."""


class Divergence(msgspec.Struct, frozen=True, kw_only=True):
    """A validator whose ledger the fault ``diverge`` made wrong at ``at_us``, from ``height``."""

    node: str
    at_us: int
    height: int
    account: str
    """The account whose balance it miscalculated."""
    noticed_us: int | None = None
    """When a stable checkpoint made it stop voting; None if none did."""
    replaced_us: int | None = None
    """When it lost or replaced the wrong state for good; None if it still holds that."""
    finals: int = 0
    """The transactions that became final between ``at_us`` and the earlier of the two times above,
    or the end of the run."""


class Unserved(msgspec.Struct, frozen=True, kw_only=True):
    """A party whose business waited for over a minute because the party had no service."""

    party: str
    absent_us: int
    """The party's whole time without service, apart from outages of the network."""
    longest_wait_us: int
    still_waits: bool
    """Whether some of that business had no result at the end."""


class OperatorAbsence(msgspec.Struct, frozen=True):
    """An absence of the central bank for which a settlement or a day's opening waited."""

    party: str
    from_us: int
    until_us: int
    is_over: bool
    """False if the run ends in it."""

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us

    @property
    def is_too_long(self) -> bool:
        """Whether it misses the objective that operations resume within two hours."""
        return self.length_us >= MISSED_RESUMPTION_US


class HeldBack(msgspec.Struct, frozen=True, kw_only=True):
    """A step that the simulator held back until another party's delayed step was executed.

    The ``censored_`` fields describe that delayed step. ``count`` steps were held back in all, of
    which this is the first. The class also describes a step that overtook an order (``blocked``).
    """

    party: str
    type: str
    censored_party: str
    censored_type: str
    wait_us: int
    still_waits: bool
    source: str
    """The path of the delayed step in the scenario, where ``wait = false`` would end the wait."""
    count: int = 1
    """If the step got ahead of an order: the number of orders that were overtaken."""
    blocked: Literal["by-schema", "by-plan", "overtook", "moved"] | msgspec.UnsetType = (
        msgspec.UNSET
    )
    """Set if the delayed step is an order. ``by-plan``: the plan made this step wait, and the order
    then blocked it. ``by-schema``: the same, in a stored run whose old schema imposed the wait.
    ``overtook``: this step did not wait, and settled ``wait_us`` after the order was due.
    ``moved``: the same for a change of custodian."""
    is_expected: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the scenario expects the refusal of all these steps."""

    @property
    def leaves_order_untested(self) -> bool:
        """Whether a step overtook a delayed order, or was made to wait for it and then blocked."""
        return bool(self.blocked) and not self.is_expected

    @property
    def overtook_order(self) -> bool:
        """Whether a payment or a change of custodian took effect while an order was overdue."""
        return self.blocked in ("overtook", "moved")


class OpenRequest(msgspec.Struct, frozen=True):
    """A request that was sent, and how long it had waited for a result when the run ended."""

    party: str
    type: str
    wait_us: int


class Highlights(msgspec.Struct, frozen=True, kw_only=True):
    """Events on the ledger and among the validators, apart from settlements and outages."""

    receipts: tuple[Tally, ...] = ()
    """Receipts counted by type and code, except an attacker's and follow-up refusals in a verb."""
    licences: dict[str, tuple[str, ...]] = {}
    """For each state of a licence, the firms that were put into it."""
    frozen: tuple[AssetTotal, ...] = ()
    """The totals of the freezes that state an amount."""
    abandoned: dict[str, int] = {}
    """The number of trades that were cancelled after a refusal, by their first refusal's code."""
    moved: dict[Kind, int] = {}
    """The number of coupons and of redemptions whose date a new holiday changed."""
    nettings: int = 0
    """The number of times that several queued payments settled together."""
    attacks: tuple[Attack, ...] = ()
    culprits: tuple[str, ...] = ()
    """The validators against which there is proof."""
    reconfigurations: tuple[Reconfiguration, ...] = ()
    repairs: dict[str, tuple[str, ...]] = {}
    """For each milestone of a repair, such as ``state-transferred``, the nodes that reached it."""
    tolerated: int | None = None
    """The number of Byzantine validators that the last validator set tolerates."""
    completion: Completion = "unknown"
    moves: tuple[Move, ...] | msgspec.UnsetType = msgspec.UNSET
    """The switches between sites; unset if there were none."""
    attack_waits: AttackWaits | msgspec.UnsetType = msgspec.UNSET
    """Unset if no request waited while a Byzantine validator acted, and up to release 0.9.0."""
    held_back: HeldBack | msgspec.UnsetType = msgspec.UNSET
    """Unset if no step waited for an order or a censored step, and up to release 0.10.0."""
    divergences: tuple[Divergence, ...] | msgspec.UnsetType = msgspec.UNSET
    """Unset if no validator diverged."""
    order_fates: tuple[OrderFate, ...] | msgspec.UnsetType = msgspec.UNSET
    """One for each of ``Settlements.escapes``; unset without any, and up to release 0.11.0."""
    oldest_open: OpenRequest | msgspec.UnsetType = msgspec.UNSET
    """The oldest request without a result. Set only if a user-written attack may have censored
    it."""
    unserved: tuple[Unserved, ...] | msgspec.UnsetType = msgspec.UNSET
    """The longest wait comes first. Unset if there is no such party, and up to release 0.10.0."""
    membership_votes: tuple[MembershipVote, ...] | msgspec.UnsetType = msgspec.UNSET
    """The changes that Byzantine validators opposed or had to sign; unset if there were none."""
    completion_omits_blocked: bool | msgspec.UnsetType = msgspec.UNSET
    """True if an order blocked a settlement on a day that ``completion`` judges; else unset."""
    licence_changes: tuple[LicenceChange, ...] | msgspec.UnsetType = msgspec.UNSET
    """In the order of the chain. Unset if there were none, and up to release 0.12.0."""
    steps: tuple[StepTally, ...] | msgspec.UnsetType = msgspec.UNSET
    """The results by verb and limit. Like the next two fields, it is unset if empty, and up to
    release 0.12.0."""
    verb_business: tuple[VerbBusiness, ...] | msgspec.UnsetType = msgspec.UNSET
    early_refusals: tuple[tuple[str, str], ...] | msgspec.UnsetType = msgspec.UNSET
    """The (asset, code) pairs whose failed settlements all came before the first fault."""
    failed_issues: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The sales whose ``issue`` step has not succeeded. Unset if empty, and up to 0.13.0."""
    custody: tuple[Custody[AssetTotal], ...] | msgspec.UnsetType = msgspec.UNSET
    """The final custody, stranded or not, of each exchange whose licence the run suspended or
    ended. Unset if there is none, and up to release 0.13.0."""
    taken_over: tuple[Custody[AssetTotal], ...] | msgspec.UnsetType = msgspec.UNSET
    """The holdings that the verb ``move`` brought to each new custodian; unset without any."""
    withdrawn_admissions: tuple[tuple[str, int], ...] | msgspec.UnsetType = msgspec.UNSET
    """Each candidate that was expelled before the vote on its seat, and the time in microseconds
    at which its admission ended. Unset if there is none."""
    acts: tuple[Act, ...] | msgspec.UnsetType = msgspec.UNSET
    """The rulings, refusals and moves. Unset up to release 0.14.0."""
    stranded_by_faults: tuple[Custody[AssetTotal], ...] | msgspec.UnsetType = msgspec.UNSET
    """The holdings that are stranded in this run, but not in the same run without faults. Firms at
    which the faults also lowered a holding are left out. Unset if empty, and up to 0.15.0."""
    above_limits: tuple[HolderLimit[AssetTotal], ...] | msgspec.UnsetType = msgspec.UNSET
    """The limits on holders that are exceeded at the end; unset if there is none."""
    leader_kept: int | msgspec.UnsetType = msgspec.UNSET
    """The number of view changes after which the same validator led as before. Unset if there was
    none, and up to release 0.17.0."""
    shortfalls: tuple[Shortfall, ...] | msgspec.UnsetType = msgspec.UNSET
    """The periods in which a vault's stock didn't cover its tokens, the lowest share first. Unset
    if there is none, and up to release 0.17.0."""
    unplanned: tuple[UnplannedPayment, ...] | msgspec.UnsetType = msgspec.UNSET
    """The payments that fell due only because the run was lengthened, the earliest first.
    Unset if there is none, and up to release 0.17.0."""
    settings_changes: tuple[SettingsChange, ...] | msgspec.UnsetType = msgspec.UNSET
    """The changes of the consensus settings that the ledger accepted; unset if there is none."""
    above_cap: AboveCap | msgspec.UnsetType = msgspec.UNSET
    """Set only if the tokens' market value exceeded the cap on issuance."""
    peak_abroad: PeakAbroad | msgspec.UnsetType = msgspec.UNSET
    """The token and time of the figure ``share abroad``; unset if nothing was held abroad."""
    operator_absences: tuple[OperatorAbsence, ...] | msgspec.UnsetType = msgspec.UNSET
    """The central bank's absences for which a settlement or a day's opening waited, each with
    ``party``, ``from_us``, ``until_us`` and ``is_over``. Unset if there is none, and up to release
    0.20.0."""

    @property
    def all_acts(self) -> tuple[Act, ...]:
        """``acts``. For an old summary without it, they are rebuilt from totals, without times."""
        if self.acts is not msgspec.UNSET:
            return self.acts
        acts = []
        for tally in self.receipts:
            act = Act(kind="ruling", type=tally.type, code=tally.code, count=tally.count)
            if is_refusal(tally.code):
                acts.append(replace(act, kind="refusal"))
            # A forced transfer may be a seizure or a change of custodian; the totals don't say.
            elif tally.code == OK and tally.type in RULINGS and tally.type != "FORCED_TRANSFER":
                acts.append(replace(act, amounts=self.frozen if tally.type == "FREEZE" else ()))
        for firm in self.taken_over or ():
            move = Act(kind="move", type="TRANSFER", code=OK, custodian=firm.custodian)
            acts.append(replace(move, amounts=firm.holdings))
        return tuple(acts)
