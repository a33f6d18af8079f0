"""Decides, before any run, which questions can't be answered for all designs alike.

Designs that don't match are never refused. The questions that would compare unlike things are left
out, each for the first reason that applies.
"""

from collections.abc import Sequence
from typing import Final

from chainsim.results.values.window import has_real_days
from chainsim.studies.designs.answer_table import AnswerTable
from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.values import LeftOut, Profile, Question, Reason
from chainsim.studies.planning.seat_groups import require_known_rules
from scenarios.loading.cross_field_rules.placement import city_fault_obstacles, unplaced_nodes
from scenarios.market.genesis import has_assets
from scenarios.schema import Scenario

OF_SEATS: Final = (
    Question.STATE_ALONE,
    Question.FEWEST_TO_HALT,
    Question.FEWEST_TO_FORK,
    Question.FATAL_CITIES,
    Question.DOWNTIME,
)
OF_ATTACKS: Final = (
    Question.CAN_HALT,
    Question.CAN_BLOCK_FREEZE,
    Question.CAN_BLOCK_REMOVAL,
    Question.OPEN_ATTACKS,
)
OF_MONEY: Final = (Question.WORST_FAILED, Question.WORST_LATE)


def leave_out_for_seats(
    table: AnswerTable,
    designs: Sequence[LoadedDesign],
    profiles: Sequence[Profile],
    *,
    has_group: bool,
) -> None:
    """Leave out what the validators don't tell. With a ``--group``, attacks need no roles."""
    if labels := _without_state(profiles):
        questions = (Question.STATE_ALONE,) if has_group else (Question.STATE_ALONE, *OF_ATTACKS)
        table.leave_out(LeftOut(questions, Reason.NO_STATE, labels))
    table.require(
        lambda scenario: scenario.reliability is not None,
        LeftOut((Question.DOWNTIME,), Reason.NO_RELIABILITY),
    )
    if any(design.scenario.reliability != designs[0].scenario.reliability for design in designs):
        table.leave_out(LeftOut((Question.DOWNTIME,), Reason.OTHER_RELIABILITY))
    table.prepare(OF_SEATS, lambda design: require_known_rules(design.scenario))


def leave_out_for_business(
    table: AnswerTable, designs: Sequence[LoadedDesign], faults: tuple[str, ...]
) -> bool:
    """Leave out what the markets don't allow. Returns whether their amounts can be compared, as
    those of the user's own ``faults`` need."""
    no_assets = LeftOut((*OF_ATTACKS, *OF_MONEY), Reason.NO_ASSETS, faults=faults)
    have_assets = table.require(has_assets, no_assets)
    is_same = all(design.business == designs[0].business for design in designs)
    if not is_same:
        questions = (*OF_MONEY, Question.FINALITY)
        table.leave_out(LeftOut(questions, Reason.OTHER_BUSINESS, faults=faults))
    table.require(has_real_days, LeftOut(OF_MONEY, Reason.SHORT_DAYS))
    table.require(_places_nodes, LeftOut((Question.FATAL_CITIES, *OF_MONEY), Reason.NO_CITIES))
    table.require(_places_parties, LeftOut(OF_MONEY, Reason.NO_CITIES))
    return have_assets and is_same


def _without_state(profiles: Sequence[Profile]) -> tuple[str, ...]:
    """The labels of the designs that don't say which seats are the state's. A design with only
    banks does say so, and can be compared with one in which the state has seats."""
    stateless = [each for each in profiles if not any(seat.is_state for seat in each.seats)]
    if len(stateless) < len(profiles):
        stateless = [each for each in stateless if all(s.role == "other" for s in each.seats)]
    return tuple(profile.label for profile in stateless)


def _places_nodes(scenario: Scenario) -> bool:
    return not unplaced_nodes(scenario)


def _places_parties(scenario: Scenario) -> bool:
    return not any(city_fault_obstacles(scenario))
