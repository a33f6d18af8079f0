"""Holidays from tables and lists: their dates, periods and footnotes."""

from datetime import date
from pathlib import Path
from typing import Any

import holidays
import pytest

from scenarios.files.calendars.countries import _build_calendar
from scenarios.loader import ScenarioErrors
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.unit.scenarios.brief_market import text
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.files.calendars import (
    DAYS,
    EVENT,
    SPANS,
    calendar,
    closed_in_march,
    holiday_table,
)
from tests.unit.scenarios.files.readings import values_of
from tests.unit.scenarios.files.sovereign_market import sovereign
from tests.unit.scenarios.payment_logs import SCENARIO
from tests.unit.scenarios.registers import remedy


@pytest.mark.parametrize(
    "content",
    [
        "date,holiday\n2021-03-23,Pakistan Day\n2021-05-13,Eid\n2021-05-14,Eid\n",
        "Day;Date;Holiday\nTuesday;23.03.2021;Day\nThursday;13.05.2021;Eid\nFriday;14.05.2021;Eid\n",
        "23 March 2021\nThu 13-May-21\nMay 14th 2021\n",
        "Holiday,From,To\nPakistan Day,3/23/2021,\nEid,5/13/2021,5/14/2021\n",
        "BEGIN:VCALENDAR\r\n" + EVENT.format("20210323", "20210324")
        + EVENT.format("20210513", "20210515") + "END:VCALENDAR\r\n",
    ],
    ids=range(5),
)  # fmt: skip
def test_holidays_parse_equally_from_tables_lists_and_icalendar(
    tmp_path: Path, content: str
) -> None:
    (tmp_path / "days.csv").write_text(content, encoding="utf-8", newline="")
    made = sovereign('calendar = "days.csv"', tmp_path)
    assert make_genesis(made, Keys(1, "fast")).holidays == DAYS
    both = sovereign('calendar = ["pakistan-2021", "days.csv", 2022-03-23]', tmp_path)
    assert len(make_genesis(both, Keys(1, "fast")).holidays) == 21


def test_ambiguous_date_is_refused_unless_the_order_is_given(tmp_path: Path) -> None:
    (tmp_path / "days.csv").write_text("date\n03/04/2021\n", encoding="utf-8")
    with pytest.raises(
        ScenarioErrors, match=r"days.csv, line 2, column 1: .* the day or the month"
    ):
        sovereign('calendar = "days.csv"', tmp_path)
    made = sovereign('calendar = { file = "days.csv", dates = "day-first" }', tmp_path)
    assert make_genesis(made, Keys(1, "fast")).holidays == (date(2021, 4, 3),)


@pytest.mark.parametrize(
    "text", ["Holidays 2021\n2021-03-23", "date,name\n2021-03-23,x\n* subject to the moon"]
)
def test_holiday_list_skips_titles_and_footnotes(text: str) -> None:
    assert [str(day) for day in values_of("calendar", text)] == ["2021-03-23"]


@pytest.mark.slow
def test_all_footnotes_of_a_calendar_are_skipped_by_one_remedy(tmp_path: Path) -> None:
    text = (
        holiday_table("Name", "A", "B") + "Fonte: Banco,\n1) A lei 9.504 fixa o dia das eleições,\n"
    )
    with pytest.raises(ScenarioErrors, match=r"skip = \[4, 5\]") as raised:
        closed_in_march(tmp_path, text)
    assert closed_in_march(tmp_path, text, remedy(raised.value) or "") == [10, 11]


def summary_of(content: str, options: str) -> str:
    reports: list[Any] = []
    market = SCENARIO.partition("[[workload]]")[0]
    load_text(market + calendar(content, options), report=reports.append)
    return "\n".join(map(str, reports))


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(
    ("more", "options", "closed", "warns"),
    [
        ("", "", 5, True),
        ("", "ends = 'inclusive'", 5, False),
        ("2026-06-01,", "ends = 'exclusive'", 4, False),
        ("2026-06-01,2026-06-01", "", 6, False),
    ],
)
def test_end_dates_may_be_exclusive(more: str, options: str, closed: int, warns: bool) -> None:
    summary = summary_of(SPANS + more, options)
    assert f"closed days: {closed}," in summary
    assert ('ends = "exclusive"' in summary) == warns


def test_exclusive_end_on_the_first_day_is_refused() -> None:
    with pytest.raises(ScenarioErrors, match="must end after its first day"):
        summary_of(SPANS + "2026-06-01,2026-06-01", "ends = 'exclusive'")


@pytest.mark.parametrize(
    "text",
    [
        holiday_table("nombre", "Viernes Santo", "Fiesta nacional", "Día festivo"),
        holiday_table("Feiertag", "Karneval", "Karneval", "Ostern", "Pfingsten"),
        holiday_table("节日", "春节", "春节", "春节", "清明节", "劳动节"),
        "fecha,nombre\n2021-01-01,Año Nuevo\n2021-12-25,Navidad\n2022-01-01,Año Nuevo\n",
    ],
    ids=range(4),
)
def test_column_of_holiday_names_needs_no_explanation(tmp_path: Path, text: str) -> None:
    assert len(closed_in_march(tmp_path, text)) == text.count("\n") - 1


@pytest.mark.parametrize(
    "text",
    [
        holiday_table("mercado", "abierto", "abierto", "cerrado", "cerrado"),
        holiday_table("tipo", "Feriado", "Puente", "Media jornada"),
        holiday_table("provincia", "Salta", "Jujuy", "Chaco"),
        holiday_table("rige", "Salta", "Jujuy", "Chaco", "Salta", "Jujuy"),
        holiday_table("rige", "Salta", "nacional", "Chaco"),
        holiday_table("rige", "Salta", "", "Chaco"),
        "fecha,nombre,rige\n2021-03-10,Carnaval,Salta\n2021-03-11,Éxodo,Jujuy\n",
    ],
    ids=range(7),
)
def test_column_that_may_select_holidays_is_not_taken_for_names(tmp_path: Path, text: str) -> None:
    with pytest.raises(ScenarioErrors, match="nothing accounts for"):
        closed_in_march(tmp_path, text)


@pytest.mark.parametrize("label", ["market open", "Early close at 13:00", "Observance"])
def test_a_row_that_a_note_calls_open_is_refused_until_it_is_skipped(
    tmp_path: Path, label: str
) -> None:
    rows = f"2021-03-23,parade\n2021-03-24,{label}\n2021-05-13,Eid\n2021-05-14,\n"
    (tmp_path / "days.csv").write_text(f"Date,Notes\n{rows}")

    def load(options: str) -> Any:
        calendar = f'{{ file = "days.csv"{options} }}'
        return load_text(
            text(f"genesis.calendar = {calendar}").replace("2027", "2021"), folder=tmp_path
        )

    with pytest.raises(ScenarioErrors):
        load("")
    assert load(", skip = [3]").genesis.calendar == DAYS


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # The package warns of its deprecated names.
@pytest.mark.parametrize("kind", ["country", "market"])
def test_each_name_of_a_calendar_has_the_holidays_of_the_class_of_that_name(kind):
    known = holidays.registry.COUNTRIES if kind == "country" else holidays.registry.FINANCIAL
    for name in (name for names in known.values() for name in names):
        built = _build_calendar(f"{kind}:{name}", range(2027, 2028))
        expected = getattr(holidays, name)(years=2027, categories=built.categories)
        assert sorted(built) == sorted(expected), name
