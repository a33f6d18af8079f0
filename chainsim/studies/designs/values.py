"""The typed results of a comparison of designs, which ``chainsim designs --json`` prints.

A *design* is a scenario that says who runs the validators (the *seats*), where, and with which
standby sites. The *state* is the ministry, the central bank and the regulators, and all other
holders of seats are *private members*. A comparison has a row for each question and for each
outage, and in each row a cell for each design, in the order in which the designs were given.
"""

from datetime import datetime
from enum import StrEnum

import msgspec


class Question(StrEnum):
    """The questions, in the order of the table. Each names the type of its answers."""

    STATE_ALONE = "state-alone"
    """Can the state run the ledger alone? ``StateAlone``."""
    FEWEST_TO_HALT = "fewest-to-halt"
    """How few institutions halt it by their absence? ``Institutions``."""
    FEWEST_TO_FORK = "fewest-to-fork"
    """How few institutions could spend money twice? ``Institutions``."""
    CAN_HALT = "can-halt"
    """Can the private members together halt it? ``Threat``."""
    CAN_BLOCK_FREEZE = "can-block-freeze"
    """Can they block an order to freeze an account? ``Threat``."""
    CAN_BLOCK_REMOVAL = "can-block-removal"
    """Can they block their own removal? ``Threat``."""
    OPEN_ATTACKS = "open-attacks"
    """How many of their attacks aren't ruled out? ``OpenAttacks``."""
    FATAL_CITIES = "fatal-cities"
    """Which city's loss stops it, and for how long? ``FatalCities``."""
    DOWNTIME = "downtime"
    """How long is it down in a year? ``YearlyDowntime``."""
    WORST_FAILED = "worst-failed"
    """How much never settles, in the worst loss of a city that was found? ``WorstLoss``."""
    WORST_LATE = "worst-late"
    """How much misses the close, in the worst loss of a city that was found? ``WorstLoss``."""
    FINALITY = "finality"
    """What is the median finality without faults? ``Finality``."""


class StateAlone(msgspec.Struct, frozen=True, tag="state-alone"):
    """Whether the state's seats are a quorum, and one of them may lead."""

    is_possible: bool


class Institutions(msgspec.Struct, frozen=True, tag="institutions"):
    """The fewest institutions that have enough seats. One with several seats counts once."""

    count: int
    example: tuple[str, ...] = ()
    """The ids of one such group; empty if any institutions of that number are enough."""


class Chance(StrEnum):
    """Whether an attack succeeds."""

    NO = "no"
    POSSIBLY = "possibly"
    """No run showed it, and nothing rules it out. It counts against a design like ``YES``."""
    YES = "yes"


class Threat(msgspec.Struct, frozen=True, tag="threat"):
    """Whether the private members reach a goal."""

    chance: Chance
    is_by_minimum: bool = False
    """Whether they keep their seats because the ledger refuses to have fewer than four."""


class OpenAttacks(msgspec.Struct, frozen=True, tag="open-attacks"):
    """The goals of ``chainsim attack`` that aren't ruled out, among ``total`` goals."""

    goals: tuple[str, ...]
    total: int
    """The number of goals that apply to the design; 0 if the attackers have no seat."""


class CityHalt(msgspec.Struct, frozen=True):
    """A city without whose validators the ledger stops."""

    city: str
    halt_us: int
    """How long it stopped in a run. With standby sites, that may be less than the outage."""
    command: str


class FatalCities(msgspec.Struct, frozen=True, tag="fatal-cities"):
    """The cities whose loss stops the ledger, with the longest halt first; empty if none does."""

    halts: tuple[CityHalt, ...]


class YearlyDowntime(msgspec.Struct, frozen=True, tag="downtime"):
    """The expected downtime in opening hours."""

    hours: float
    at_least: bool = False
    """Whether ``hours`` is only a lower bound."""


class WorstLoss(msgspec.Struct, frozen=True, tag="worst-loss"):
    """The largest amount that the loss of a city cost, in minor units of the home currency."""

    amount: int
    outage: int | None
    """The index of that outage in ``Comparison.outages``; None if the amount is 0."""


class Finality(msgspec.Struct, frozen=True, tag="finality"):
    """The median time until a transaction is final."""

    median_us: int
    at_least: bool = False
    """Whether that is only a lower bound, because requests still waited at the end."""


class Loss(msgspec.Struct, frozen=True, tag="loss"):
    """What one outage cost one design in a full run, in minor units of the home currency."""

    failed: int
    late: int
    late_us: int | None
    """The time from the missed close until the last late settlement; None if none missed one."""


type Finding = (
    StateAlone
    | Institutions
    | Threat
    | OpenAttacks
    | FatalCities
    | YearlyDowntime
    | WorstLoss
    | Finality
    | Loss
)


class Cell[F: Finding](msgspec.Struct, frozen=True):
    """One design's answer."""

    value: F
    command: str
    """The command line that repeats the answer. It is empty for attacks without private members,
    and for a design that has no file."""
    is_best: bool = False
    """Whether no other design's answer is over 5 % better. In a tie, all cells are best."""


class QuestionRow(msgspec.Struct, frozen=True):
    """The answers of all designs to one question."""

    question: Question
    cells: tuple[Cell[Finding], ...]

    @property
    def is_tie(self) -> bool:
        return all(cell.is_best for cell in self.cells)


class SharedOutage(msgspec.Struct, frozen=True, kw_only=True):
    """One outage that every design met: some design's worst loss of a city, a loss that ties with
    such a one and in which the designs differ, or the user's own."""

    fault: str
    """The outage as the value of ``--fault``."""
    city: str = ""
    """The lost city; empty, as ``start`` is None, for the user's own outage."""
    start: datetime | None = None
    cells: tuple[Cell[Loss] | None, ...]
    """None for a design that has nothing in the city, or lacks the node that the user named."""

    @property
    def is_tie(self) -> bool:
        return all(cell is None or cell.is_best for cell in self.cells)


class Reason(StrEnum):
    """Why a question can't be answered for all designs alike."""

    NO_STATE = "no-state"
    """A design states no roles, or no design gives the state a seat."""
    NO_ASSETS = "no-assets"
    NO_CITIES = "no-cities"
    """A node has no city, or a party that sends transactions has none."""
    SHORT_DAYS = "short-days"
    """The days are shorter than 24 hours."""
    NO_RELIABILITY = "no-reliability"
    OTHER_RELIABILITY = "other-reliability"
    OTHER_BUSINESS = "other-business"
    NOTHING_FINAL = "nothing-final"
    """No transaction became final in the run without faults."""
    LOWER_BOUND = "lower-bound"
    """A design's figure is only a lower bound, so that it can't be said to beat an exact one."""
    REFUSED = "refused"
    """The command behind the question refuses a design, as it may for a user's own protocol."""
    INTERRUPTED = "interrupted"


class LeftOut(msgspec.Struct, frozen=True):
    """Questions that have no row, for one reason."""

    questions: tuple[Question, ...]
    reason: Reason
    designs: tuple[str, ...] = ()
    """The labels of the designs that are the cause; empty if it lies in their difference."""
    refusal: str = ""
    """The command's own message, if the reason is ``REFUSED``."""
    faults: tuple[str, ...] = ()
    """The user's own outages that were not run, for the same reason."""


class Seat(msgspec.Struct, frozen=True, kw_only=True):
    """One validator of a design."""

    id: str
    owner: str
    role: str
    city: str
    """Empty if the design states none."""
    is_state: bool
    may_lead: bool


class StandbySite(msgspec.Struct, frozen=True, kw_only=True):
    """A second site of a node, or of the client through which a party sends."""

    holder: str
    """The id of the node or client, such as ``mof`` or ``mof.desk``."""
    city: str
    after_us: int


class Profile(msgspec.Struct, frozen=True, kw_only=True):
    """What a design is made of, from which outputs say how the designs differ."""

    label: str
    title: str
    protocol: str
    seats: tuple[Seat, ...]
    standbys: tuple[StandbySite, ...]
    attackers: tuple[str, ...]
    """The private members, as ``chainsim attack`` takes them, such as ``role:exchange``."""
    other_settings: dict[str, str | None]
    """Path -> value in TOML, for each further setting in which the designs differ; None if this
    design doesn't have it."""
    names: dict[str, str]
    """Id -> full name, for the nodes and parties that have one."""


class Currency(msgspec.Struct, frozen=True):
    """The home currency, in which all amounts are given."""

    code: str
    decimals: int
    per_usd_e4: int | float | None
    """The units that a US dollar buys, times 10,000; None if the scenario states no rate."""


class Comparison(msgspec.Struct, frozen=True, kw_only=True):
    """All results so far. Each question is either in ``rows`` or in ``left_out``."""

    designs: tuple[Profile, ...]
    rows: tuple[QuestionRow, ...]
    outages: tuple[SharedOutage, ...]
    """The losses of cities in the order of their starts, and then the user's own outages."""
    left_out: tuple[LeftOut, ...]
    length_us: int
    """The time for which a city is lost."""
    currency: Currency | None = None
    """None if no amounts are compared."""
    cities: tuple[str, ...] = ()
    """The cities that were searched for their worst loss."""
    uncounted_assets: tuple[str, ...] = ()
    """The assets that failed or were late in some outage, but that the amounts leave out, because
    the scenario states no rate for them."""
