"""Comparisons of designs that are written out, so that tests of their wording need no run."""

from datetime import datetime

from chainsim.studies.attack.values import Aim
from chainsim.studies.designs.ranking import with_best_marked
from chainsim.studies.designs.values import (
    Cell,
    Chance,
    CityHalt,
    Comparison,
    Currency,
    FatalCities,
    Finality,
    Institutions,
    Loss,
    OpenAttacks,
    Profile,
    Question,
    QuestionRow,
    Seat,
    SharedOutage,
    StandbySite,
    StateAlone,
    Threat,
    WorstLoss,
    YearlyDowntime,
)

MINUTE_US = 60_000_000
BILLION = 100 * 10**9
"""A billion rupees in minor units."""
NAMES = {"cb": "Central Bank", "mof": "Ministry of Finance", "alder": "Alder", "birch": "Birch"}


def seat(id_: str, city: str, **fields) -> Seat:
    usual = {"owner": id_, "role": "bank", "is_state": id_ in ("cb", "mof"), "may_lead": True}
    return Seat(id=id_, city=city, **usual | fields)


SEATS = (seat("cb", "north"), seat("mof", "north"), seat("alder", "new-south"))


def profile(label: str, **fields) -> Profile:
    usual = {"title": "", "protocol": "pbft", "seats": SEATS, "standbys": (), "names": NAMES}
    return Profile(label=label, attackers=("role:bank",), **usual | {"other_settings": {}} | fields)


def standby(holder: str, city: str = "west") -> StandbySite:
    return StandbySite(holder=holder, city=city, after_us=20 * MINUTE_US)


def cells(findings) -> tuple[Cell, ...]:
    """A cell for each finding, whose command names its column."""
    return with_best_marked(
        [Cell(finding, f"chainsim run {column}") for column, finding in enumerate(findings)]
    )


def row(question: Question, *findings) -> QuestionRow:
    return QuestionRow(question, cells(findings))


def comparison(*rows: QuestionRow, **fields) -> Comparison:
    usual = {
        "designs": tuple(map(profile, "ABCD"[: len(rows[0].cells) if rows else 2])),
        "outages": (),
        "left_out": (),
        "currency": Currency("PKR", 2, 1_600_000),
    }
    return Comparison(rows=rows, length_us=120 * MINUTE_US, **usual | fields)


def largest() -> Comparison:
    """Four designs with long names, all questions, and two worst outages for each design."""
    labels = ("the present design", "seven-seats-in-five-cities", "a standby site in West", "Raft")
    more_seats = (*SEATS, *(seat(f"exchange-{letter}", "far-east") for letter in "abcd"))
    designs = (
        profile(labels[0], title="A week of the programme in real days, as the base of a test"),
        profile(labels[1], seats=more_seats),
        profile(labels[2], standbys=(standby("cb"), standby("mof"), standby("alder", "east"))),
        profile(labels[3], protocol="raft"),
    )
    answers = {
        Question.STATE_ALONE: lambda n: StateAlone(n != 1),
        Question.FEWEST_TO_HALT: lambda n: Institutions(2 + n % 2),
        Question.FEWEST_TO_FORK: lambda n: Institutions(2 + n // 3, ("cb", "mof")),
        Question.CAN_HALT: lambda n: Threat(Chance.POSSIBLY if n else Chance.NO),
        Question.CAN_BLOCK_FREEZE: lambda n: Threat(Chance.YES if n % 2 else Chance.NO),
        Question.CAN_BLOCK_REMOVAL: lambda n: Threat(Chance.YES, is_by_minimum=n != 1),
        Question.OPEN_ATTACKS: lambda n: OpenAttacks(tuple(Aim)[: 1 + 3 * n], 10),
        Question.FATAL_CITIES: lambda n: FatalCities((CityHalt("north", 95 * MINUTE_US, ""),) * n),
        Question.DOWNTIME: lambda n: YearlyDowntime(3.0 - n / 2),
        Question.WORST_FAILED: lambda n: WorstLoss((n + 1) * 111 * BILLION, 0),
        Question.WORST_LATE: lambda n: WorstLoss((4 - n) * 111 * BILLION, 0),
        Question.FINALITY: lambda n: Finality(68_200 + n * 9_000),
    }
    losses = [Loss(n * BILLION, 14 * BILLION, 75 * MINUTE_US) for n in range(4)]
    outages = tuple(
        SharedOutage(
            fault="",
            city="new-south",
            start=datetime.fromisoformat(f"2027-03-11T{hour:02}"),
            cells=cells(losses),
        )
        for hour in range(9, 17)
    )
    rows = (row(question, *map(answer, range(4))) for question, answer in answers.items())
    return comparison(*rows, designs=designs, outages=outages, cities=("north", "new-south"))
