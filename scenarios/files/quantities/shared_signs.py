"""Chooses the currency for a sign that several of a scenario's currencies use, such as $ or kr."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from scenarios.errors import quoted
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.money_words import USUAL_CURRENCIES, is_unit, unit_of
from scenarios.files.summary import Proposal


def chosen_currency(
    sign: str, users: Iterable[str], options: Reading, setting: Callable[[str], dict[str, Any]]
) -> str:
    """The scenario's currency among the ``users`` of a sign, or the first user if it has none.

    Of several, the sign's usual currency is taken with a warning; without one, this raises
    ``OptionNeeded``. ``sign`` describes the sign, and ``setting`` gives the options for a code.
    """
    users = list(users)
    fitting = [code for code in users if code in options.currencies]
    if len(fitting) < 2:
        return (fitting or users)[0]
    usual = next((code for code in fitting if code in USUAL_CURRENCIES), None)
    if usual is None:
        text = f"{sign} may mean {' or '.join(fitting)}; for {fitting[0]}"
        raise OptionNeeded(text, **setting(fitting[0]))
    fitting.remove(usual)
    cause = f"{sign} is read as {usual}, but may also mean {' or '.join(fitting)}"
    if not any(proposal.cause == cause for proposal in options.summary.proposals):
        condition = f"state the currency; for {fitting[0]}"
        options.summary.proposals.append(Proposal(cause, condition, setting(fitting[0])))
    return usual


def doubt_column_sign(header: str, unit: str, asset: str, options: Reading) -> None:
    """Report a column of a list of participants whose ``unit`` fits others beside its ``asset``."""
    users = unit_of(unit, options.codes).currency if is_unit(unit) else ()
    if asset in users:
        sign = f"the currency of {quoted(header)}"
        chosen_currency(sign, users, options, lambda code: {"meanings": {header: code}})
