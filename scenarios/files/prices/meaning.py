"""Decides what the numbers of a published series stand for: the fields ``as`` and ``unit``.

The scenario's own fields come first, and then the file's *labels*: the texts above the column of
values, and the units beside its numbers. If neither settles the matter, the user is asked. The size
of a value may prompt a question, but never answers one.
"""

import re
from collections.abc import Iterable, Sequence
from decimal import Decimal
from fractions import Fraction
from typing import Final, NamedTuple

from nodes.ledger.conventions.currencies import CURRENCIES, OUNCES, USD
from scenarios.errors import quoted
from scenarios.files.decoding.sheets import FileError, Remedy, words
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.money_words import CURRENCY_WORDS
from scenarios.values.commodity_units import replace_units_with_oz, size_in, unit_named
from scenarios.values.price_doubts import price_doubt

_SCALES: Final = {
    "%": Fraction(1),
    "bp": Fraction(1, 100),
    "fraction": Fraction(100),
    "per 100": Fraction(1),
    "per 1000": Fraction(1, 10),
}
"""The units of a price or yield of debt, with the factor that gives per cent."""
_PER_COUNT: Final = re.compile(r"per (10{0,6})")
_YIELD_LABEL: Final = re.compile(r"\b(yields?|ytm|rendite|per annum|p a)\b")
_PRICE_LABEL: Final = re.compile(r"\b(price|close|kurs)\b")
_HIGHEST_YIELD: Final = 30
"""Some publishers call a column of yields "Price", so debt below this price prompts a question."""
_CENTS: Final = re.compile(r"(?i)\bcents?\b|\bUSc\b|¢")
_WEIGHT: Final = re.compile(r"(?i)(?:\bper\b|\bje\b|\bpro\b|/)\s*(\d+)?\s*([a-z]+(?: [a-z]+)?)")
"""Matches the end of "USD per 10 grams" or "$/bbl"."""
_SPELLINGS: Final = {"toz": "oz", "troy oz": "oz", "fine troy": "oz", "metric tonne": "tonne"}


class Meaning(NamedTuple):
    """The values' kind and currency, and the factor that gives values of the scenario's units."""

    as_: str
    currency: str = ""
    factor: Fraction = Fraction(1)


def meaning_of(
    labels: Sequence[str], titles: Sequence[str], values: Iterable[Decimal], options: Reading
) -> Meaning:
    """Decide what a column's values are. Raises ``FileError``."""
    series = str(options.parent.get("series"))
    if series in options.directory.genesis.currencies:
        return _of_rate(series, options)
    if series in options.metals:
        return _of_commodity(series, labels, titles, options)
    return _of_debt(labels, max(values), options)


def _question(text: str, field: str, example: str, choices: str) -> OptionNeeded:
    question = OptionNeeded(text)
    question.options[field] = example
    question.details.append(f"{field} is {choices}")
    return question


def _of_rate(currency: str, options: Reading) -> Meaning:
    """A name such as "EUR/USD" is used for both directions, so no label decides this."""
    if "as" not in options.parent:
        choices = (
            f'"per_usd" for {currency} per US dollar, or "inverse" for US dollars per {currency}; '
            "rates against another currency need a column USD beside them"
        )
        text = f"a rate may be quoted either way round; if it is {currency} per US dollar"
        raise _question(text, "as", "per_usd", choices)
    count = _PER_COUNT.fullmatch(str(options.parent.get("unit", "per 1")))
    if count is None:
        text = 'the unit of a rate is like "per 100", and `as` gives its direction'
        raise FileError(f"{text}; correct `unit`, or remove it", remedy=Remedy.STATED)
    return Meaning(options.parent["as"], factor=Fraction(1, int(count[1])))


def _of_debt(labels: Sequence[str], highest: Decimal, options: Reading) -> Meaning:
    text, as_ = words(" ".join(labels)), options.parent.get("as")
    is_yield, is_price = _YIELD_LABEL.search(text), _PRICE_LABEL.search(text)
    if as_ is None and is_yield and not is_price:
        as_ = "yield"
    elif as_ is None and is_price and not is_yield and highest > _HIGHEST_YIELD:
        as_ = "price"
    elif as_ is None:
        problem = f"{quoted(labels[0])} may have prices or yields; if they are yields"
        choices = '"yield", in per cent, or "price", clean and per 100 of face value'
        raise _question(problem, "as", "yield", choices)
    if "unit" not in options.parent:
        _check_percent(as_, highest, options)
    is_in_points = re.search(r"\b(bps?|basis points)\b", text)
    unit = str(options.parent.get("unit", "bp" if is_in_points else "%"))
    if unit not in _SCALES and unit != options.currencies.get(str(options.parent.get("series"))):
        known = ", ".join(map(quoted, _SCALES))
        raise FileError(f"the unit of debt is one of {known}", remedy=Remedy.STATED)
    return Meaning(as_, factor=_SCALES.get(unit, Fraction(1)))


def _check_percent(as_: str, highest: Decimal, options: Reading) -> None:
    """Ask for the unit of debt's values that may not be in per cent. A workbook stores a cell that
    shows 4.81% as 0.0481."""
    if as_ == "yield":
        is_doubtful = bool(options.summary.sheet) and highest < 1
    else:
        is_doubtful = not options.parent.get("relative") and bool(price_doubt(highest))
    if is_doubtful:
        unit = "fraction" if highest < _HIGHEST_YIELD else "per 1000"
        problem = f"the highest {as_} is {highest}, which may not be in per cent; if it isn't"
        raise _question(problem, "unit", unit, f"one of {', '.join(map(quoted, _SCALES))}")


def _of_commodity(
    series: str, labels: Sequence[str], titles: Sequence[str], options: Reading
) -> Meaning:
    as_ = options.parent.get("as", "price")
    if options.parent.get("relative") is True:  # Changes are the same in any unit.
        return Meaning(as_)
    genesis, stated = options.directory.genesis, str(options.parent.get("unit", ""))
    home, own = genesis.home, genesis.series_units().get(series, OUNCES)
    if stated and not (_currencies(stated) or _weight(stated, is_stated=True)):
        text = f'unknown unit {quoted(stated)}; write it like "{USD}" or "{USD} per gram"'
        raise FileError(text, remedy=Remedy.STATED)
    sources = (stated, " ; ".join(labels), " ; ".join(titles))
    money = next(filter(_currencies, sources), "")
    currencies = _currencies(money) if money else {home, USD}
    weight = _weight(stated, is_stated=True) or _weight(sources[1]) or _weight(sources[2])
    usable = currencies & {home, USD}
    if not usable:
        text = f"the prices are in {min(currencies)}, but {series} is priced in "
        text += " or ".join(sorted({home, USD}))
        raise FileError(
            f"{text}; use another column or file, correct `unit`, or set relative = true to apply "
            "only their changes",
            remedy=Remedy.STATED,
        )
    # Precious metal is mostly quoted by the ounce, whatever the token's unit.
    lacks_weight = weight is None and own != OUNCES and series in genesis.precious_series()
    if len(usable) > 1 or lacks_weight:
        per = "ounce" if lacks_weight else unit_named(own) or "unit"
        example = f"{USD if USD in usable else home} per {per}"
        lacking = "currency" if len(usable) > 1 else "weight"
        text = f"the file doesn't state the {lacking} of its prices; if they are in {example}"
        choices = f'a currency, {" or ".join(sorted(usable))}, and any weight, like "{example}"'
        raise _question(text, "unit", example, choices)
    count, unit = weight or (1, own)
    size = size_in(own, unit)
    if size is None:
        text = f"the prices are for {unit}, but {series} is counted in {own}; give the series that "
        raise FileError(f"{text}`unit`, or set relative = true", remedy=Remedy.STATED)
    (currency,) = usable
    is_in_cents = bool(_CENTS.search(money))
    quoted_in = f"{currency} cents" if is_in_cents else currency
    options.summary.note(f"read as prices in {quoted_in}, for {unit}")
    return Meaning(as_, currency, 1 / (size * count * (100 if is_in_cents else 1)))


def _currencies(text: str) -> set[str]:
    """The currencies that a label may name. A code is more exact than a word or a sign."""
    # "per pound" is a weight, and XAUEUR is gold in euros.
    text = re.sub(r"(?i:(per |/)pounds?)|\bX[A-Z]{2}(?=[A-Z]{3}\b)", " ", text)
    codes = set(re.findall(r"(?<![A-Z])[A-Z]{3}(?![A-Za-z])", text))
    if named := {code for code in codes & CURRENCIES.keys() if not code.startswith("X")}:
        return named
    if re.search(r"(?i)\bu\.?s\.? ?(\$|dollars?|cents?)|\busc\b", text):
        return {USD}
    long_words = (word for word in words(text).split() if len(word) > 2 or not word.isalpha())
    named = {code for word in long_words for code in CURRENCY_WORDS.get(word, ())}
    return named or ({USD} if _CENTS.search(text) else set())


def _weight(text: str, *, is_stated: bool = False) -> tuple[int, str] | None:
    """The quantity that a label prices: "USD per 10 g" gives (10, "grams"). The scenario's own
    ``unit`` may leave out the "per"."""
    if is_stated and not _WEIGHT.search(text):
        text = "per " + re.sub(r"\b[A-Z]{3}\b", "", text)
    for count, phrase in _WEIGHT.findall(text):
        for name in (phrase.lower(), phrase.lower().split()[0]):
            replaced, units = replace_units_with_oz(_SPELLINGS.get(name, name))
            if replaced == "oz":
                return max(1, int(count or 1)), units.pop()
    return None
