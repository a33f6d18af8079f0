"""Recognises the columns and iCalendar properties that limit a holiday to some regions or markets.

A cell lists the regions in which its holiday applies. An empty cell, or a word such as "national",
means all of them.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from datetime import date
from typing import Final

from scenarios.errors import MAX_LISTED, did_you_mean
from scenarios.files.header import words
from scenarios.files.options import FileTable, OptionNeeded, summary_of
from scenarios.files.sheets import FileError, Remedy
from scenarios.files.summary import listed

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


def names_regions(header: str, cells: Collection[str]) -> bool:
    """Whether a column has a header such as "State", codes such as DE-BY, or overlapping lists."""
    if _HEADER.search(words(header)) or any(_CODE.search(cell) for cell in cells):
        return True
    lists = [_items(cell) for cell in set(cells) if re.search(r"[|;]|[A-Z]{2}, ?[A-Z]{2}\b", cell)]
    items = [item for each in (*lists, {*cells}) for item in each]
    return len(set(items)) < len(items)


def is_all(cell: str) -> bool:
    """Whether a cell is one word, such as "national", for all regions."""
    return len(words(cell).split()) == 1 and bool(_EVERYWHERE.fullmatch(words(cell)))


def is_code(text: str) -> bool:
    """Whether a text has the form of a region's code, such as BY or DE-BY."""
    return bool(_CODE.fullmatch(text) or re.fullmatch("[A-Z]{2,3}", text))


def _items(cell: str) -> list[str]:
    spaces = "| " if re.fullmatch(r"[A-Z-]{2,6}( [A-Z-]{2,6})+", cell) else ""
    parts = (part.strip(" []()'\"") for part in re.split(f"[|;,/]{spaces}", cell))
    return list(dict.fromkeys(filter(None, parts)))


def _lists(cell: str, region: str) -> bool:
    items = [cell, *_items(cell), *_items(re.sub(" and | & ", ",", cell))]
    return words(region) in map(words, items)


def applies(cell: str, wanted: str) -> bool:
    """Whether a cell covers one of the ``wanted`` regions, which are separated by "|"."""
    included, *excepted = _EXCEPT.split(cell, maxsplit=1)
    is_general = bool(_EVERYWHERE.fullmatch(words(included))) or any(map(is_all, _items(included)))
    if _EVERYWHERE.fullmatch(words(wanted)):
        return is_general and not excepted
    return any(
        (is_general or _lists(included, region)) and not any(_lists(it, region) for it in excepted)
        for region in wanted.split("|")
    )


def _regions(cells: Iterable[str]) -> list[str]:
    parts = (part for cell in dict.fromkeys(cells) for part in _EXCEPT.split(cell))
    items = (item for part in parts for item in _items(part))
    return list(dict.fromkeys(it for it in items if not _EVERYWHERE.fullmatch(words(it))))


def check_choice(header: str, cells: Collection[str], wanted: str, options: FileTable) -> None:
    """Note the regions that ``wanted`` leaves out. Raises ``FileError`` if it names none."""
    parts = {part for cell in set(cells) for part in _EXCEPT.split(cell)}
    for region in wanted.split("|"):
        if not _EVERYWHERE.fullmatch(words(region)) and not any(_lists(p, region) for p in parts):
            hint = did_you_mean(region, _regions(cells))
            raise FileError(f'no holiday has {header} = "{region}"{hint}', remedy=Remedy.OPTION)
    others = [cell for cell in cells if not applies(cell, wanted)]
    text = f'{len(cells) - len(others):,} of {len(cells):,} holidays apply in {header} = "{wanted}"'
    summary_of(options).note(text + (f"; left out: {listed(_regions(others))}" if others else ""))


def refuse_general(header: str, rows: list[tuple[str, date]], wanted: str) -> None:
    """Raises ``OptionNeeded`` if a label that ``wanted`` leaves out may mean all regions.

    Such a label is in no list of regions, and hardly shares a date with the chosen rows. It also
    has the most dates, or New Year's Day or Christmas.
    """
    days: dict[str, set[date]] = {}
    for cell, day in rows:
        days.setdefault(cell, set()).add(day)
    chosen = {day for cell, each in days.items() if applies(cell, wanted) for day in each}
    in_lists = {item for cell in days if len(_items(cell)) > 1 for item in (cell, *_items(cell))}
    most = max(3, *map(len, days.values()), 0)
    for cell, each in sorted(days.items(), key=lambda item: -len(item[1])):
        if applies(cell, wanted) or cell in in_lists or 10 * len(each & chosen) > len(each):
            continue
        if _EXCEPT.search(cell) or any(applies(it, "national") for it in days if it):
            continue
        if len(each) == most or any((it.month, it.day) in ((1, 1), (12, 25)) for it in each):
            text = f'the {len(each):,} holidays with {header} = "{cell}" may apply everywhere; if '
            text += f'not, add ignore = ["{header}"] beside where; if so'
            raise OptionNeeded(text, where={header: f"{wanted}|{cell}"})


def refuse_mixed(header: str, cells: Collection[str]) -> None:
    """Raises ``OptionNeeded`` if the holidays don't all apply in the same regions."""
    regions = _regions(cells)
    if not regions or len({frozenset(map(words, _items(cell))) for cell in set(cells)}) < 2:
        return
    has_general = any(applies(cell, "national") for cell in set(cells))
    choice = "national" if has_general else regions[0]
    text = f'the holidays differ in "{header}" ({listed(regions, MAX_LISTED)}), so some may not '
    text += f'close this market; if all do, add ignore = ["{header}"]; to choose a region (join '
    raise OptionNeeded(f'{text}several with "|")', where={header: choice})
