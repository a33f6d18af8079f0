"""The typed results of an attack test, which ``chainsim attack --json`` prints.

The test asks which goals a coalition of dishonest parties (its *members*) can reach in the user's
market. Their *seats* are the validators that they run. A goal's *threshold* is the number of seats
that theory requires for it, and its *demonstration* is a simulated attack. A goal is *open* unless
it was ruled out. A party's *entry nodes* relay its requests. Apart from these goals, a *trial*
tests on a copy of the ledger what the members can do with their signing keys alone: their *powers*.
"""

from enum import StrEnum

import msgspec

from chainsim.results.figures.validators.coalitions import Prospect


class Aim(StrEnum):
    """A goal of the coalition in the user's market; each is one row of the table."""

    # To "veto" a request is to keep it out of the ledger for good. To "survive" is to stay a
    # validator despite the others' vote, or despite the revocation of a licence.

    HALT = "halt"
    VETO_FREEZE = "veto-freeze"
    DELAY_FREEZE = "delay-freeze"
    VETO_BID = "veto-bid"
    SPEND_TWICE = "spend-twice"
    FAKE_PAYMENT = "fake-payment"
    SURVIVE_VOTE = "survive-vote"
    SURVIVE_REVOCATION = "survive-revocation"
    EXPEL = "expel"
    FORGE = "forge"


class Answer(StrEnum):
    """Whether the coalition reaches a goal."""

    YES = "yes"
    """A run reached the goal, as honest validators and clients saw it."""
    NO = "no"
    """The group has too few seats, or none that may lead, and its attack failed in a run."""
    NOT_SHOWN = "not shown"
    """The runs missed a goal that is possible, or decided nothing. Treat the goal as possible."""
    NOT_EXCLUDED = "not excluded"
    """The goal is possible, and no run tries it, because nothing defends against it. A quorum, for
    example, decides every block, and Raft trusts every validator. A member's role may also permit
    the goal, or its entry node may hold back the opening of days and auctions."""
    NOT_APPLICABLE = "n/a"
    """The scenario has no rival's bid, or no member has a licence."""


class Means(StrEnum):
    """The way in which a coalition may reach a goal. Giving the coalition fewer validators prevents
    only the goals that it reaches by ``SEATS``."""

    SEATS = "seats"
    DELAY = "delay"
    ENTRY_NODE = "entry-node"
    ROLE = "role"
    SMALLEST_SET = "smallest-set"
    """The ledger refuses to remove any of four validators."""
    ALL_LEADERS = "all-leaders"
    """The coalition holds every validator that ``consensus.leaders`` lets lead."""


class Untried(StrEnum):
    """Why a goal has no demonstration."""

    # ``wording.UNTRIED`` has a sentence for each reason.
    NO_BID = "no-bid"
    NO_LICENCE = "no-licence"
    OWN_LICENSOR = "own-licensor"
    QUORUM = "quorum"
    ROLE = "role"
    OTHER_SET = "other-set"
    OPERATOR = "operator"
    NO_TOLERANCE = "no-tolerance"
    FAILS_ANYWAY = "fails-anyway"
    INTERRUPTED = "interrupted"


class Power(StrEnum):
    """An action that the ledger permits a member because of its role, even without a validator."""

    FREEZE = "freeze"
    REVOKE = "revoke"
    MINT = "mint"
    FORCE_TRANSFER = "force-transfer"
    PAUSE = "pause"
    REPLACE_KEYS = "replace-keys"
    ISSUE = "issue"
    EXCEED_CAP = "exceed-cap"
    DRAIN_TREASURY = "drain-treasury"
    SPEND_FOR_CUSTOMERS = "spend-for-customers"
    BLOCK_CUSTOMERS = "block-customers"
    STOP_REPAYMENT = "stop-repayment"
    FREEZE_ALL = "freeze-all"
    WITHHOLD_DAYS = "withhold-days"
    CROWD_QUEUE = "crowd-queue"
    EXPEL_EXCHANGES = "expel-exchanges"
    CHOOSE_VALIDATORS = "choose-validators"
    INVENT_CUSTOMERS = "invent-customers"
    REDEEM_EARLY = "redeem-early"
    SELL_FOR_CUSTOMERS = "sell-for-customers"


class Subject(msgspec.Struct, frozen=True):
    """The party or validator that an attack concerns, and the minor units at stake."""

    party: str
    amount: int = 0
    asset: str = ""
    payees: tuple[str, ...] = ()


class PowerStep(msgspec.Struct, frozen=True):
    """A transaction that the ledger executed in a trial. The first of ``signers`` sent it."""

    type: str
    signers: tuple[str, ...]
    is_theirs: bool
    """False for the ordinary business of other parties."""
    code: str
    line: str
    """The transaction in words; ``code`` is the ledger's result for it."""


class PowerEvidence(msgspec.Struct, frozen=True):
    """The sequence that showed a power. Its subject has no party if it hit the whole market."""

    power: Power
    subject: Subject
    steps: tuple[PowerStep, ...]


class Demonstration(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of one simulated attack, read from honest ledgers and from clients' results."""

    subject: Subject
    at_us: int
    """When the attacked request was due."""
    watched_us: int
    reached: bool | None
    """None if the run decided nothing, as when it reached its limit of work."""
    attacked: bool
    """Whether the members got to make their attack."""
    wait_us: int | None
    """The time until an honest validator executed the attacked request; None if none did."""
    code: str
    """The code of that execution; empty if there was none."""
    convicted: tuple[str, ...]
    """The members against which the run left signed proof."""
    file: str = ""


class GoalResult(msgspec.Struct, frozen=True, kw_only=True):
    """The answer for one goal, with the threshold and the run on which it rests."""

    goal: Aim
    needs: int | None
    """The fewest seats with which the goal is possible by ``means``; None if no number is."""
    prospect: Prospect
    means: Means = Means.SEATS
    answer: Answer = Answer.NOT_SHOWN
    demonstration: Demonstration | None = None
    untried: Untried | None = None

    @property
    def is_applicable(self) -> bool:
        """Whether the goal exists in this market, and so counts in the total of goals."""
        return self.answer is not Answer.NOT_APPLICABLE

    @property
    def is_open(self) -> bool:
        """Whether the goal applies, and has not been ruled out."""
        return self.answer not in (Answer.NO, Answer.NOT_APPLICABLE)

    @property
    def is_contradiction(self) -> bool:
        """Whether a run reached a goal that the threshold excludes, which is a bug in chainsim."""
        return self.answer is Answer.YES and self.prospect is Prospect.IMPOSSIBLE


class SeatRemedy(msgspec.Struct, frozen=True, kw_only=True):
    """Two ways to bring the coalition within what the protocol tolerates."""

    max_seats: int
    """The most seats that it may hold if the number of validators stays."""
    add_validators: int
    """The independent validators to add if it keeps its seats."""
    prevents: tuple[Aim, ...]
    """The open goals that either change rules out."""
    is_reversible: bool
    """Whether the members' roles can remove other validators, so that no goal is ruled out."""
    quorum_replies: bool
    """Whether ``clients.replies = "quorum"`` alone would rule out a faked payment."""


class LeaderRemedy(msgspec.Struct, frozen=True, kw_only=True):
    """A list of leaders without the members, under which attacks were made again and failed."""

    leaders: tuple[str, ...]
    setting: str
    """The argument of ``--set`` that applies the list."""
    prevents: tuple[Aim, ...]
    """The open goals whose answer is "no" under the list."""
    demonstrations: tuple[Demonstration, ...]
    """The failed attack on each of those goals."""


class AttackFindings(msgspec.Struct, frozen=True, kw_only=True):
    """All results of one attack test."""

    scenario: str
    protocol: str
    validators: tuple[str, ...]
    members: tuple[str, ...]
    tolerated: int
    quorum: int
    goals: tuple[GoalResult, ...]
    remedy: SeatRemedy | None
    """None if the protocol tolerates no dishonest validator at any size."""
    powers: tuple[Power, ...]
    dependants: tuple[str, ...]
    """The other parties that have one of the coalition's nodes among their entry nodes."""
    has_open_bids: bool
    """Whether the scenario has bids that aren't sealed, which validators can therefore read."""
    added_parties: tuple[str, ...]
    """The parties that the test added to the scenario for its attacks."""
    has_own_freeze: bool
    """Whether the attacked freeze order is the scenario's own, and not one that the test added."""
    reaction_us: int
    """The time from a member's first sight of a freeze to the suspect's payment."""
    changes_validators: bool
    """Whether the scenario changes the validator set, which the answers don't cover."""
    unapplied_checks: tuple[str, ...]
    """The scenario's own checks (``expect.checks``), which the attack runs don't apply."""
    entry_nodes: tuple[str, ...] = ()
    """The coalition's nodes through which ``dependants`` send."""
    evidence: tuple[PowerEvidence, ...] = ()
    """The transactions that showed each of ``powers``."""
    rules_version: int = 0
    """The version of the ledger's rules under which the powers were tried."""
    assumed_roles: tuple[str, ...] = ()
    """The nodes that are no parties, and were tried as parties with their nodes' roles."""
    leaders: tuple[str, ...] = ()
    """The validators that ``consensus.leaders`` lets lead; empty if it doesn't apply."""
    leader_remedy: LeaderRemedy | None = None
    """None if no list is possible, or if the one that was tried ruled out no goal."""
    assumes_last_settings: bool = False
    """Whether the scenario changes its consensus settings. The answers then assume the last."""

    @property
    def holds_all_leaders(self) -> bool:
        """Whether a list of leaders leaves the lead to the members alone."""
        return bool(self.leaders) and set(self.leaders) <= set(self.members)

    @property
    def may_lead(self) -> bool:
        """Whether any member may lead."""
        return not self.leaders or not set(self.leaders).isdisjoint(self.members)
