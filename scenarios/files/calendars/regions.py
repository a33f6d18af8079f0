"""Recognises the columns and iCalendar properties that limit a holiday to some regions or markets.

In a user's file of holidays, a cell may list the regions in which its holiday applies. An empty
cell, or a word such as "national" or "all", means every region, and "all except Hesse" is
understood too. In iCalendar, a region may be named by ``LOCATION``, a property such as
``X-REGION``, or the codes in ``CATEGORIES`` or ``SUMMARY``, as in "Epiphany (BW, BY)".

A file with regions is refused until the scenario chooses among them with one of two options:

- ``where = { State = "Hesse" }`` keeps that region's holidays and the national ones.
  ``"Germany|Hesse"`` selects both names, and ``"national"`` only the holidays of all regions.
- ``ignore = ["State"]`` keeps every holiday.
"""

import re
from collections.abc import Collection, Iterable
from datetime import date
from typing import Final

from scenarios.errors import did_you_mean
from scenarios.files.decoding.sheets import FileError, Remedy, filter_key, words
from scenarios.files.options import Reading
from scenarios.support.short_lists import join_capped
from scenarios.tables.meanings import Meanings

_HEADER: Final = re.compile(
    r"\b(zon[ae]|r[eé]gi[oó]n|regione|state|count(y|ies|ry|ries)|[ck]anton|provinc(e|ia)|territor"
    r"(y|ies)|(sub)?division|subdiv|(bundes)?l(and|änder)|location|locale|area|city|cities|market"
    r"|exchange|cent(er|re)|currency|ccy|calendar|scope|jurisdiction|estado|uf|pays|pa[ií]s"
    r"|comunidad|d[eé]partement|applies|applicable|observed (in|by)|where)(s|e|es|en)?\b"
)
_CODE: Final = re.compile(r"\b[A-Z]{2}-[A-Z0-9]{1,3}\b")
_EVERYWHERE: Final = re.compile(
    r"|(all|alle|tous|toutes|todos|todas)( \w+)?|national|nationwide|nacional|federal|bundesweit"
    r"|everywhere|nat|natl|nat l|nation ?wide|country ?wide|nazionale|landesweit|全国|全國"
)
_EXCEPT: Final = re.compile(r"(?i)\b(?:except|excluding|außer|sauf|excepto)\b")


def is_region_column(header: str, cells: Collection[str]) -> bool:
    """Whether a column has a header such as "State", codes such as DE-BY, or overlapping lists."""
    if _HEADER.search(words(header)) or any(_CODE.search(cell) for cell in cells):
        return True
    lists = [_items(cell) for cell in set(cells) if re.search(r"[|;]|[A-Z]{2}, ?[A-Z]{2}\b", cell)]
    items = [item for group in (*lists, {*cells}) for item in group]
    return len(set(items)) < len(items)


def is_all(cell: str) -> bool:
    """Whether a cell is one word, such as "national", for all regions."""
    return len(words(cell).split()) == 1 and bool(_EVERYWHERE.fullmatch(words(cell)))


def is_code(text: str) -> bool:
    """Whether a text has the form of a region's code, such as BY or DE-BY."""
    return bool(_CODE.fullmatch(text) or re.fullmatch("[A-Z]{2,3}", text))


def _items(cell: str) -> list[str]:
    """Splits a cell into the distinct regions that it lists."""
    spaces = "| " if re.fullmatch(r"[A-Z-]{2,6}( [A-Z-]{2,6})+", cell) else ""
    parts = (part.strip(" []()'\"") for part in re.split(f"[|;,/]{spaces}", cell))
    return list(dict.fromkeys(filter(None, parts)))


def _lists(cell: str, region: str) -> bool:
    """Whether a cell lists ``region``."""
    items = [cell, *_items(cell), *_items(re.sub(" and | & ", ",", cell))]
    return filter_key(region) in map(filter_key, items)


def applies(cell: str, wanted: str) -> bool:
    """Whether a cell covers one of the ``wanted`` regions, which are separated by "|"."""
    included, *excepted = _EXCEPT.split(cell, maxsplit=1)
    is_general = bool(_EVERYWHERE.fullmatch(words(included))) or any(map(is_all, _items(included)))
    if _EVERYWHERE.fullmatch(words(wanted)):
        return is_general and not excepted
    return any(
        (is_general or _lists(included, region))
        and not any(_lists(part, region) for part in excepted)
        for region in wanted.split("|")
    )


def regions_in(cells: Iterable[str]) -> list[str]:
    """The regions that the cells name, each once."""
    parts = (part for cell in dict.fromkeys(cells) for part in _EXCEPT.split(cell))
    items = (item for part in parts for item in _items(part))
    return list(dict.fromkeys(item for item in items if not _EVERYWHERE.fullmatch(words(item))))


def check_choice(header: str, cells: Collection[str], wanted: str, options: Reading) -> None:
    """Note the regions that the filter ``wanted`` excludes. Raises ``FileError`` if unknown."""
    parts = {part for cell in set(cells) for part in _EXCEPT.split(cell)}
    for region in wanted.split("|"):
        if not _EVERYWHERE.fullmatch(words(region)) and not any(_lists(p, region) for p in parts):
            hint = did_you_mean(region, regions_in(cells))
            raise FileError(f'no holiday has {header} = "{region}"{hint}', remedy=Remedy.OPTION)
    others = [cell for cell in cells if not applies(cell, wanted)]
    text = f'{len(cells) - len(others):,} of {len(cells):,} holidays apply in {header} = "{wanted}"'
    options.summary.note(
        text + (f"; left out: {join_capped(regions_in(others))}" if others else "")
    )


def check_dropped_national(header: str, rows: list[tuple[str, date]], options: Reading) -> None:
    """Warn if ``where`` drops both New Year's Day and Christmas. Their label, such as "Germany",
    then probably means the whole country and should be selected too."""
    wanted = options.where[header]
    feasts = [(cell, day) for cell, day in rows if (day.month, day.day) in ((1, 1), (12, 25))]
    if (
        feasts
        and not options.ignores(header)
        and not any(applies(cell, wanted) for cell, _ in feasts)
    ):
        cause = (
            f'the holidays with {header} = "{feasts[0][0]}" are left out, such as {feasts[0][1]}'
        )
        question = f'if that is right, add ignore = ["{header}"]; if they apply everywhere'
        options.doubt(
            cause, question, since=Meanings.strict_files, where={header: f"{wanted}|{feasts[0][0]}"}
        )
