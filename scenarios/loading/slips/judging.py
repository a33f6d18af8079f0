"""Decides whether a *slip*, a value that was probably not meant, refuses its scenario.

It does if a user wrote the value under schema 6 or later (``Meanings.refuses_slips``). In an older
file it gets a warning. So it does in a file that chainsim saved, which must repeat its run.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final

from scenarios.errors import ScenarioError, ScenarioErrors
from scenarios.loading.checking.phase import Valid, locate_errors, restate_as_written
from scenarios.loading.slips.country_codes import country_code_slips
from scenarios.loading.slips.ignored_values import (
    cut_stage_slips,
    ignored_balance_slips,
    ignored_option_slips,
    ignored_order_slips,
    lost_node_slips,
)
from scenarios.loading.slips.late_sales import late_sale_slips
from scenarios.loading.slips.names import added_id_slips, city_slips, owner_slips
from scenarios.loading.slips.numbers import (
    bare_amount_slips,
    loss_slips,
    percentage_slips,
    price_slips,
)
from scenarios.loading.slips.slip import Slip, is_users
from scenarios.loading.slips.unequal_coupons import unequal_coupon_slips
from scenarios.syntax.raw import array_at
from scenarios.syntax.toml_writer import to_inline_toml

RULES: Final[tuple[Callable[[Valid], Iterable[Slip]], ...]] = (
    loss_slips,
    price_slips,
    percentage_slips,
    bare_amount_slips,
    unequal_coupon_slips,
    late_sale_slips,
    country_code_slips,
    added_id_slips,
    owner_slips,
    city_slips,
    lost_node_slips,
    cut_stage_slips,
    ignored_balance_slips,
    ignored_option_slips,
    ignored_order_slips,
)


def judge_slips(valid: Valid) -> list[str]:
    """Raise ``ScenarioErrors`` for the slips that refuse a scenario, or else return the warnings
    about the others."""
    read = valid.read
    if read.request.is_stored:
        return []
    errors, warnings = [], []
    for slip in _unconfirmed_slips(valid):
        refused = [path for path in slip.paths if _is_refused_at(valid, path)]
        if refused:
            errors.append(ScenarioError(refused[0], slip.message))
        else:
            warnings.append(f"{slip.paths[0]}: {slip.message}")
    if errors:
        restated = restate_as_written(errors, valid.expanded)
        raise ScenarioErrors(read.request.name, locate_errors(restated, valid.expanded))
    return warnings


def _unconfirmed_slips(valid: Valid) -> Iterator[Slip]:
    """Yield the slips of all rules, apart from those about a name in the list ``confirmed``. The
    message about any other name gets the line that confirms it."""
    stated = valid.scenario.confirmed or ()
    confirmed = list(stated)
    # A variant's list replaces that of its base, whose names it still inherits.
    for base in valid.read.source.bases():
        confirmed += array_at(base.document, "confirmed")
    slips = [
        slip
        for slip in chain.from_iterable(rule(valid) for rule in RULES)
        if not any(name in confirmed for name in slip.names)
    ]
    # A file can have only one such line, so each message shows it with all the doubted names.
    doubted = dict.fromkeys(slip.names[0] for slip in slips if slip.names)
    line = f"confirmed = {to_inline_toml([*stated, *doubted])}"
    ending = f"; if it is meant, write {line} at the top of the scenario"
    if len(doubted) > 1:
        ending = f"; if all are meant, write the one line {line} at the top of the scenario"
    for slip in slips:
        yield slip._replace(message=slip.message + ending) if slip.names else slip


def _is_refused_at(valid: Valid, path: str) -> bool:
    meanings = valid.read.meanings_at(valid.expanded.short.written_path(path))
    return meanings.refuses_slips and is_users(valid, path)
