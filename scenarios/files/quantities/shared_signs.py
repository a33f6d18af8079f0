"""Chooses the currency for a sign in a data file that several currencies use, such as $ or kr.

These currencies are the sign's *users*. A sign means the currency that the file states, or else the
scenario's only one with that sign. In other cases the user is asked, and is shown the option that
settles the matter.

Throughout, ``key`` names a column's field, such as "amount". The option ``units`` states a field's
currency and scale (multiplier), as in "SEK million", or "SEK ones" for no scale.
"""

import re
from collections.abc import Callable, Iterable
from typing import Any, Final

from scenarios.errors import quoted
from scenarios.files.locales.cldr import Codes, currency_signs, is_currency_sign
from scenarios.files.options import OPEN, OptionNeeded, Reading
from scenarios.files.quantities.local_scales import local_scale_meaning
from scenarios.files.quantities.money_words import (
    SCALES,
    USUAL_CURRENCIES,
    MoneyUnit,
    is_unit,
    local_sign,
    scale_word,
    unit_of,
)
from scenarios.files.records import Table
from scenarios.tables.meanings import Meanings

_LAST_LETTER: Final = re.compile(r"[\s(\[]([A-Z]\$?)\.?[)\]]?$")


def chosen_currency(
    sign: str, users: Iterable[str], options: Reading, setting: Callable[[str], dict[str, Any]]
) -> str:
    """Pick the one of a sign's ``users`` that the scenario has; if it has none, the first user.

    If the scenario has several, doubt a widespread one (``USUAL_CURRENCIES``), or else
    raise ``OptionNeeded``. ``sign`` describes the sign for these messages, and ``setting(code)``
    returns the file options with which the user would select the currency ``code``.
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
    options.doubt(cause, f"state the currency; for {fitting[0]}", **setting(fitting[0]))
    return usual


def currency_of_amount(
    named: tuple[str, ...], beside: str, key: str, default: str, options: Reading
) -> str:
    """Pick an amount's currency among those that its sign may mean (``named``). ``beside`` is the
    text next to the number, and ``default`` the currency of the row's security, if any."""
    if len(named) == 1:
        return named[0]
    if default in named and USUAL_CURRENCIES.isdisjoint(options.currencies.keys() & named):
        return default
    sign = quoted(beside) if beside else f"the currency sign of the {key}"
    stated = options.units.get(key, "")
    return chosen_currency(
        sign, named, options, lambda code: {"units": {key: f"{stated} {code}".strip()}}
    )


def header_currency(
    table: Table, key: str, stated: tuple[str, ...], asset: str, options: Reading
) -> tuple[str, ...]:
    """Narrow down a column's possible currencies by a sign in its header, such as "kr".

    ``stated`` are the currencies that the file or options name elsewhere, and ``asset`` is the
    row's currency. If the sign contradicts them, the user is asked.
    """
    header = table.headers.get(key, "")
    sign, users = local_sign(header, table.codes)
    if asset in stated and len(table.codes.intersection(users)) < 2:
        return stated  # trust the row: the header's word may not be a currency sign at all
    fitting = tuple(code for code in users if code in (stated or table.codes))
    if users and not fitting:
        cause = f"{quoted(sign)} in {quoted(header)} is a sign of {' or '.join(users)}, "
        cause += f"but not of {(stated or (options.currencies[''],))[0]}"
        question = "add the right code to genesis.currencies, and name it with the scale, "
        question += f'like "{users[0]} ones"'
        options.doubt(cause, question, since=Meanings.strict_files, units={key: OPEN})
    return fitting or stated


def foreign_currency(
    table: Table, key: str, beside: str, places: list[MoneyUnit], options: Reading
) -> str:
    """Detect a cell in a foreign currency, and return that currency with a doubt; otherwise "".

    In a column of pesos whose other cells have no sign, "$ 5" probably means dollars, although
    pesos use that sign too. ``places`` has the unit that the cell states, and then those that its
    row and column state.
    """
    if len(places[0].currency) < 2 or "" not in table.marks(key) or not is_unit(beside):
        return ""
    usual = unit_of(beside).currency
    stated = next((place.currency for place in places[1:] if place.currency), ())
    code = next((code for code in usual if code in options.currencies), "")
    if not code or len(stated) != 1 or stated[0] in usual or stated[0] not in places[0].currency:
        return ""
    cause = f"{quoted(beside)} is read as {code}, because other amounts have no sign, but may also "
    options.doubt(
        f"{cause}mean {stated[0]}", f"name the currency; for {code}", names={beside: code}
    )
    return code


def check_one_letter_sign(table: Table, key: str, assumed: str, options: Reading) -> None:
    """Doubt a header that ends in a sign of one letter that was not read as its currency, as in
    "Monto Q" or "Amount (K)". Such a letter has too many meanings to decide the currency.

    ``assumed`` is the currency that was chosen instead; "" if the row names its own.
    """
    header = table.headers.get(key, "")
    ending = _LAST_LETTER.search(header)
    if ending is None:
        return
    sign = ending[1]
    users = sorted(code for code in table.codes if sign in currency_signs(code))
    if not users:
        return
    stated = options.units.get(key, "")
    if sign.lower() in SCALES and not stated:
        report_scale_or_sign(sign, f"in {quoted(header)}", key, options)
    elif assumed and assumed not in users:
        cause = f"the amounts under {quoted(header)} are read as {assumed}, but {quoted(sign)} is"
        cause += f" the sign of {users[0]}"
        unit = f"{stated} {users[0]}".strip()
        options.doubt(cause, f"name the currency; for {users[0]}", units={key: unit})


def has_ambiguous_scale(header: str, codes: Codes) -> bool:
    """Whether a header's scale may mean something else, as "K" may be thousands or kwacha."""
    ending = _LAST_LETTER.search(header)
    if ending and is_currency_sign(ending[1], codes):
        return True
    return any(local_scale_meaning(header, code) for code in codes)


def report_scale_or_sign(
    letter: str, place: str, key: str, options: Reading, *, is_mixed: bool = False
) -> None:
    """Doubt a letter such as "K" that is both a scale and a currency's sign. ``place`` says where
    it stands, for the message. ``is_mixed`` says that only some cells of the column have it."""
    code = min(code for code in options.codes if letter in currency_signs(code))
    scale = scale_word(SCALES[letter.lower()])
    remedy: dict[str, Any] = {"names": {letter: code}}
    if not is_mixed:
        scale, remedy = f"{code} {scale}", {"units": {key: f"{code} ones"}}
    cause = f"{quoted(letter)} {place} is read as a scale, but is also the sign of {code}"
    question = f'for the scale write "{scale}"; for the sign'
    since = Meanings.doubtless_files if key in options.units else Meanings.explicit_amounts
    options.doubt(cause, question, since=since, **remedy)


def doubt_column_sign(header: str, unit: str, asset: str, options: Reading) -> None:
    """Ask if a column was taken to hold the currency ``asset``, but the sign in its header
    (``unit``) also fits another of the scenario's currencies."""
    users = unit_of(unit, options.codes).currency if is_unit(unit) else ()
    if asset in users:
        sign = f"the currency of {quoted(header)}"
        chosen_currency(sign, users, options, lambda code: {"meanings": {header: code}})
