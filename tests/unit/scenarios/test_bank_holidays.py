"""Bank holidays that the ``holidays`` package lists in other categories, and estimated dates."""

from datetime import date

import pytest
import QuantLib as ql  # noqa: N813

from scenarios.loader import load_text


def loaded(calendar, start="2026-03-31", schema=3):
    """The closed days, and all that loading reports."""
    read = []
    text = f'schema = {schema}\nname = "a"\nduration = "1s"\nvalidators = 4\n'
    settings = [f"calendar.start={start}", f"genesis.calendar={calendar}"]
    scenario = load_text(text, overrides=settings, report=read.append)
    return scenario.genesis.calendar, "\n".join(map(str, read))


@pytest.mark.parametrize("schema", [2, 3])
def test_hong_kong_closes_on_good_friday_under_schema_3_and_warns_before(schema):
    days, read = loaded("country:HK", schema=schema)
    assert (date(2026, 4, 3) in days) == (schema == 3)
    assert ("2026-04-03 (Good Friday)" in read) == (schema == 2)
    assert "market:XHKG" in read
    assert "estimated" not in read


@pytest.mark.parametrize(
    ("code", "reference"),
    [("BR", ql.Brazil()), ("CA", ql.Canada(ql.Canada.Settlement)), ("DK", ql.Denmark())],
)
def test_holidays_that_schema_3_adds_are_closed_in_quantlib(code, reference):
    old, new = (set(loaded(f"country:{code}", schema=it)[0]) for it in (2, 3))
    assert old < new
    assert [it for it in new - old if reference.isBusinessDay(ql.Date.from_date(it))] == []


def test_optional_holiday_of_unknown_effect_stays_open_with_a_warning():
    days, read = loaded("country:IE")
    assert date(2026, 4, 3) not in days
    assert "banks may also close" in read
    assert "2026-04-03 (Good Friday)" in read


@pytest.mark.parametrize("name", ["country:SA", "market:XSAU", "country:CI", "country:MN"])
def test_estimated_dates_are_reported_where_the_package_hides_the_label(name):
    assert "dates are estimated" in loaded(name, "2028-02-01", schema=2)[1]
