"""The words for each question of a comparison of designs, and for the answers in its cells.

A *seat* is a place in the validator set. The *private members* are the holders of seats other than
the state; the user may name another *group* of attackers in their place.
"""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from chainsim.report.wording.names import city_name
from chainsim.results.wording.downtime import length
from chainsim.studies.designs.values import (
    CityHalt,
    Currency,
    FatalCities,
    Finality,
    Finding,
    Institutions,
    Loss,
    OpenAttacks,
    Profile,
    Question,
    StateAlone,
    Threat,
    WorstLoss,
    YearlyDowntime,
)
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, seconds
from chainsim.support.text.scales import Scale, scale_of
from nodes.ledger.conventions.currencies import USD
from scenarios.values.units import MINUTE_US


class QuestionWords(NamedTuple):
    """The words for one question. ``{members}`` stands for the attackers."""

    brief: str
    """The heading of its row in the terminal."""
    full: str
    """The heading of its row on the page."""
    strength: str
    """The words that follow "is best at" for the design with the best answer."""
    hint: str = ""


QUESTIONS: Final = {
    Question.STATE_ALONE: QuestionWords(
        "State can run it alone", "Can the state run the ledger alone?", "the state's independence"
    ),
    Question.FEWEST_TO_HALT: QuestionWords(
        "Institutions to halt it",
        "How few institutions halt it by their absence?",
        "surviving absent institutions",
        "more is safer",
    ),
    Question.FEWEST_TO_FORK: QuestionWords(
        "Institutions to fork it",
        "How few institutions could spend money twice?",
        "preventing a double spend",
        "more is safer",
    ),
    Question.CAN_HALT: QuestionWords(
        "{members} can halt it",
        "Can the {members} together halt it?",
        "preventing a deliberate halt",
    ),
    Question.CAN_BLOCK_FREEZE: QuestionWords(
        "{members} can block a freeze",
        "Can the {members} block an order to freeze an account?",
        "enforcing a freeze",
    ),
    Question.CAN_BLOCK_REMOVAL: QuestionWords(
        "{members} can block their removal",
        "Can the {members} block their own removal?",
        "removing a member",
    ),
    Question.OPEN_ATTACKS: QuestionWords(
        "Attacks not ruled out",
        "How many attacks by the {members} aren't ruled out?",
        "ruling out attacks",
    ),
    Question.FATAL_CITIES: QuestionWords(
        "City whose loss stops it",
        "Which city's loss stops the ledger, and for how long?",
        "keeping the ledger running when a city is lost",
    ),
    Question.DOWNTIME: QuestionWords(
        "Downtime a year",
        "How long is it down in a year?",
        "limiting downtime",
        "expected, in opening hours",
    ),
    Question.WORST_FAILED: QuestionWords(
        "Worst outage: fails",
        "How much never settles if a city is lost?",
        "avoiding failed settlements",
        "the worst found",
    ),
    Question.WORST_LATE: QuestionWords(
        "Worst outage: is late",
        "How much settles late if a city is lost?",
        "settling on time",
        "the worst found",
    ),
    Question.FINALITY: QuestionWords(
        "Median finality", "How soon is a request final?", "speed", "median, without faults"
    ),
}


class Answer(NamedTuple):
    """A statement in a cell. Only the page has room for the ``detail``."""

    text: str
    detail: str = ""


def answer_of(
    finding: Finding, design: Profile, currency: Currency | None, row: Sequence[Finding] = ()
) -> Answer:
    """Words one design's answer to a question. All amounts of its ``row`` get the same scale."""
    match finding:
        case StateAlone():
            return Answer("yes" if finding.is_possible else "no")
        case Institutions():
            names = [design.names.get(id_, id_) for id_ in finding.example]
            example = f"such as {join_with_and(first_few(names))}" if names else ""
            return Answer(str(finding.count), example)
        case Threat(is_by_minimum=True):
            return Answer("the ledger's minimum of four seats does")
        case Threat():
            return Answer(finding.chance.value)
        case OpenAttacks():
            return Answer(f"{len(finding.goals)} of {finding.total}" if finding.total else "none")
        case FatalCities():
            return Answer("; ".join(first_few(map(_city_halt, finding.halts))) or "none")
        case YearlyDowntime():
            return Answer(("at least " if finding.at_least else "") + length(finding.hours))
        case Finality():
            return Answer(("at least " if finding.at_least else "") + seconds(finding.median_us))
        case WorstLoss(amount=0):
            return Answer("nothing")
        case WorstLoss():
            assert currency is not None
            largest = max(each.amount for each in (finding, *row) if isinstance(each, WorstLoss))
            return _amount(finding.amount, largest, currency)
        case _:
            raise AssertionError(f"{finding} answers no question")


def _city_halt(halt: CityHalt) -> str:
    return f"{city_name(halt.city)}, {_rounded(halt.halt_us)}"


def _rounded(us: int) -> str:
    """A length of time, in whole minutes from one minute on."""
    if us < MINUTE_US:
        return seconds(us)
    minutes = round(us / MINUTE_US)
    return f"{minutes} min" if minutes < 60 else long_duration(us)


def _cents(minor: int, currency: Currency) -> int | None:
    """An amount in US cents; None if it is in dollars already, or there is no exchange rate."""
    if currency.code == USD or not currency.per_usd_e4:
        return None
    minor_per_usd_e4: float = currency.per_usd_e4 * 10**currency.decimals
    return round(minor * 100 * 10**4 / minor_per_usd_e4)


def _scales(largest: int, currency: Currency) -> tuple[Scale, Scale | None]:
    """The scales for amounts up to ``largest``, in the home currency and perhaps in US dollars."""
    home = scale_of([largest], currency.code, "", {currency.code: currency.decimals})
    cents = _cents(largest, currency)
    return home, None if cents is None else scale_of([cents], USD)


def _amount(minor: int, largest: int, currency: Currency) -> Answer:
    """An amount in the scale of ``largest``, with its value in US dollars as the detail."""
    home, dollars = _scales(largest, currency)
    detail = f"{dollars.number(_cents(minor, currency) or 0)} {dollars.label}" if dollars else ""
    return Answer(f"{home.number(minor)} {home.label}", detail)


class LossWords:
    """Words the cells of the table of outages, whose amounts share the unit in its header."""

    def __init__(self, losses: Iterable[Loss], currency: Currency) -> None:
        largest = max((max(loss.failed, loss.late) for loss in losses), default=0)
        self._currency: Final = currency
        self._home, self._dollars = _scales(largest, currency)

    def unit(self) -> Answer:
        """The header, such as "in billion PKR" with the detail "(million USD)"."""
        return Answer(f"in {self._home.label}", f"({self._dollars.label})" if self._dollars else "")

    def answers(self, loss: Loss) -> list[Answer]:
        """One answer for the money that fails, and one for the money that is late."""
        lateness = "late" if loss.late_us is None else f"late, up to {_rounded(loss.late_us)}"
        answers = []
        for minor, fate in ((loss.failed, "fails"), (loss.late, lateness)):
            if minor:
                cents = _cents(minor, self._currency) or 0
                detail = f"({self._dollars.number(cents)})" if self._dollars else ""
                answers.append(Answer(f"{self._home.number(minor)} {fate}", detail))
        return answers or [Answer("all on time")]
