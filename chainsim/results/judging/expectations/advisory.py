"""Judges *advisory* expectations, which are reported but can't fail a run.

A scenario states what it expects of a run. If a user changes the scenario by hand, for example by
adding a fault, those expectations may be wrong, so they move to ``expect.advisory``. Then:

- Expectations about *business*, such as balances and receipts, should hold whatever happens to the
  network. Missing one turns the verdict into a warning.
- The others, such as a limit on view changes, were written for the unchanged network. They are *set
  aside*: they share a single ``ExpectationLine`` (a row of the report), which names the missed
  ones.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.results.judging.expectations.facts import Facts, line
from chainsim.results.values.summary import ExpectationLine
from scenarios.loading.cross_field_rules.expect import expect_problems
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import LISTS

_OF_BUSINESS: Final = (*LISTS, "obligations", "refusals")
"""The keys of the scenario's ``expect`` table that are about business."""
_NETWORK_FIGURES: Final = (
    *("view", "view_changes", "view_changes_attempted", "height", "proven_height"),
    *("messages_sent", "messages_delivered", "messages_dropped"),
)
_NETWORK_LIMITS: Final = {f"metric {name}" for name in _NETWORK_FIGURES}


def is_business_expectation(row: ExpectationLine) -> bool:
    """Whether an expectation is about business. A limit on a metric counts as business, unless the
    metric is one of ``_NETWORK_FIGURES``."""
    return row.subject in _OF_BUSINESS and row.name not in _NETWORK_LIMITS


def without_invalid(scenario: Scenario, facts: Facts) -> tuple[Scenario, list[ExpectationLine]]:
    """Removes the invalid expectations from a scenario, and returns an unmet line for each.

    Invalid advisory expectations don't stop a scenario from loading, because the user's change may
    have removed an account that they name.
    """
    errors = list(expect_problems(scenario, facts.genesis))
    expect, unmet = scenario.expect, []
    for key in LISTS:
        valid = []
        for index, entry in enumerate(getattr(expect, key)):
            path = f"expect.{key}[{index}]"
            if problem := next(
                (error.message for error in errors if error.path.startswith(path)), ""
            ):
                unmet.append(replace(line(path, False, "a valid entry", problem, ""), subject=key))
            else:
                valid.append(entry)
        expect = replace(expect, **{key: tuple(valid)})
    return replace(scenario, expect=expect), unmet


def network_advisory_lines(
    keys: Sequence[str], rows: Sequence[ExpectationLine], facts: Facts
) -> list[ExpectationLine]:
    """Returns one line that sums up all advisory expectations about the network, or [] if there are
    none. ``keys`` are the keys set in ``expect.advisory``, and ``rows`` their judged results."""
    others = [row for row in rows if not is_business_expectation(row)]
    names = [key for key in keys if key not in _OF_BUSINESS]
    names += (row.title for row in others if row.subject == "metric")
    missed = [check.missed_advisory for check in facts.checks if check.missed_advisory]
    missed += (row.title for row in others if not row.ok)
    got = f"missed {', '.join(missed)}" if missed else "none missed"
    return [replace(set_aside_line(names, got), missed_keys=tuple(missed))] if names else []


def set_aside_line(names: Sequence[str], got: str) -> ExpectationLine:
    """The line that stands for all expectations with these names."""
    row = line("set aside", True, ", ".join(names), got, "")
    return replace(row, applicable=False, subject="set_aside")
