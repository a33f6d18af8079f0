"""Large data files are read or refused with bounded work."""

from __future__ import annotations

import pytest

from scenarios.files import kinds
from scenarios.files.icalendar import from_icalendar
from scenarios.files.options import OptionNeeded, Reading
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.registers import imported


def test_trials_read_a_sample_of_a_register_and_do_not_question_its_total(tmp_path, monkeypatch):
    sizes, read = [], kinds.KINDS["balances"]

    def counted(sheets, options):
        sizes.append(len(sheets[0].rows))
        return read(sheets, options)

    monkeypatch.setitem(kinds.KINDS, "balances", counted)
    rows = "".join(f"H{n},1\n" for n in range(6000))
    with pytest.raises(ScenarioErrors, match="needs a custodian") as refusal:
        imported(tmp_path, "balances", f"Inhaber,Amount\n{rows}Total,6000")
    assert "may be a total" not in str(refusal.value)
    assert max(sizes[1:]) < 1200


def test_one_very_long_row_among_many_short_ones_is_refused(tmp_path):
    text = "Holder;Amount\nbank-a;1" + ";x" * 1900 + "\nbank-a;1" * 5300
    with pytest.raises(ScenarioErrors, match="cells, counting empty ones"):
        imported(tmp_path, "balances", text)


def test_running_out_of_memory_names_the_file(tmp_path, monkeypatch):
    def exhausted(*_):
        raise MemoryError

    monkeypatch.setitem(kinds.KINDS, "balances", exhausted)
    with pytest.raises(ScenarioErrors, match=r"t\.csv: out of memory"):
        imported(tmp_path, "balances", "Holder,Amount\nbank-a,1")


def summary_of_events(property_of):
    event = "BEGIN:VEVENT\nDTSTART:20210505\nSUMMARY:Day {0}\nX-NOTE-{0}:a\n{1}\nEND:VEVENT\n"
    events = "".join(event.format(n, property_of(n)) for n in range(120))
    options = Reading(file="", currencies={}, is_strict=True)
    from_icalendar(f"BEGIN:VCALENDAR\n{events}END:VCALENDAR\n", options)
    return str(options.summary)


def test_calendar_with_very_many_properties_loads_with_a_warning_and_all_titles():
    summary = summary_of_events(lambda _: "CLASS:PUBLIC")
    assert "were not checked: X-NOTE-0" in summary
    assert all(f'"Day {n}"' in summary for n in range(120))


def test_common_property_among_very_many_is_still_a_question():
    with pytest.raises(OptionNeeded, match='accounts for "X-KIND";'):
        summary_of_events(lambda n: f"X-KIND:{n % 2}")
