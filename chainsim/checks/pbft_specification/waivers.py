"""Exempts a user's variant of PBFT from chosen rules of the specification, but checks all others.

A variant *waives* a rule by its number in consensus/pbft/README.md. A validator's step that breaks
only waived rules is recorded like an allowed one, so later steps can build on it.

In this module, a *fault* is the message that reports a broken rule. It begins with the rule's name,
such as "rule 3: ". If any one of several rules could have allowed the step, the fault names them
all, as in "rules 18 to 20: ".
"""

from collections.abc import Callable, Iterator
from functools import wraps
from typing import Concatenate

from chainsim.checks.pbft_specification.facts import Facts


def rule_name(fault: str) -> str:
    """The beginning of a fault, such as "rule 3"."""
    return fault.partition(": ")[0]


def rule_numbers(fault: str) -> list[int]:
    """The numbers of the rules that a fault names."""
    words = rule_name(fault).split()
    numbers = [int(word) for word in words if word.isdigit()]
    return list(range(numbers[0], numbers[1] + 1)) if "to" in words else numbers


def unless_waived(facts: Facts, fault: str) -> str:
    """Return ``fault``, or "" if one of the rules that it names is waived."""
    return fault if facts.waived.isdisjoint(rule_numbers(fault)) else ""


def first_unwaived[**P](
    faults: Callable[Concatenate[Facts, P], Iterator[str]],
) -> Callable[Concatenate[Facts, P], str]:
    """Turn a generator of all faults of a step into a function that returns the first fault that is
    not waived, or "". A waived fault thus never hides another fault of the same step."""

    @wraps(faults)
    def first(facts: Facts, /, *arguments: P.args, **keywords: P.kwargs) -> str:
        for fault in faults(facts, *arguments, **keywords):
            if unless_waived(facts, fault):
                return fault
        return ""

    return first
