"""An amount means the same as a typed value, and in a cell, a header and a title."""

import csv
from decimal import Decimal
from pathlib import Path

import pytest
from babel import numbers

from scenarios.loader import ScenarioErrors
from scenarios.support.rng import Stream
from scenarios.values.money import parse_amount
from tests.unit.scenarios.files.local_logs import market

pytestmark = pytest.mark.slow

LOCALES = (
    "en_US", "en_GB", "en_IN", "en_PK", "en_NG", "en_KE", "en_ZM", "en_ZA", "de_DE", "de_CH",
    "fr_FR", "pt_PT", "pt_BR", "es_CO", "es_CL", "es_PE", "es_PA", "sv_SE", "da_DK", "pl_PL",
    "cs_CZ", "ru_RU", "tr_TR", "id_ID", "ms_MY", "vi_VN", "ja_JP", "ko_KR", "ar_EG", "ar_KW",
)  # fmt: skip


def reading(codes, cell="", header="Amount", title="", units="", typed=""):
    """The amount of a log's only payment, with "?" after it for a warning; "?" for a question."""
    rows = {"file": "log.csv", "units": {"amount": units} if units else {}}
    rows["text"] = f'"{title}"\n' if title else ""
    rows["text"] += f'Time,Sender,Receiver,"{header}"\n09:30,north,south,"{cell}"\n'
    if typed:
        rows = [{"time": "9:30", "from": "north", "to": "south", "amount": typed}]
    try:
        scenario = market(Path(), codes.split(), rows)
    except ScenarioErrors:
        return "?"
    return scenario.workload[0].rows[0].amount + ("?" if scenario.warnings else "")


@pytest.mark.parametrize("locale", LOCALES)
def test_amount_of_any_locale_is_read_exactly_or_questioned(locale):
    draw = Stream(1, locale)
    code = numbers.get_territory_currencies(locale[-2:])[0]
    sign = numbers.get_currency_symbol(code, locale)
    # Another currency comes first, so that a dropped sign shows.
    codes, exact = f"THB {code}", 0
    for _ in range(2):
        count = draw.between(2, 999)
        word, scale = draw.pick([("thousands", 10**3), ("millions", 10**6), ("billions", 10**9)])
        value = Decimal(count * scale)
        full = numbers.format_currency(value, code, locale=locale)
        short = numbers.format_compact_currency(value, code, locale=locale)
        unit = draw.pick([f"({sign} {word})", f"({sign} in {word})", f"in {word} ({sign})"])
        places = [{place: text} for place in ("typed", "cell") for text in (full, short)]
        places.append({"cell": count, "header": f"Amount {unit}"})
        places.append({"cell": count, "title": f"Payments {unit}"})
        meant = parse_amount(f"{value} {code}")
        for place in places:
            read = reading(codes, **place)
            if not read.endswith("?"):
                assert parse_amount(read) == meant, place
                exact += 1
    assert exact >= 4


@pytest.mark.usefixtures("under_schema_4")
def test_readings_of_release_0_11_stay_unless_the_table_corrects_them():
    with Path(__file__).with_name("readings-0.11.0.tsv").open(encoding="utf-8") as table:
        for row in csv.DictReader(table, delimiter="\t", restval=""):
            then, now = row.pop("then"), row.pop("now")
            assert reading(**row) == (now or then), row
