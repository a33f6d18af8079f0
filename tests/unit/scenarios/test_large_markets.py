"""Loading a market costs the same for each party, series and step, however many there are."""

import cProfile

import pytest

from scenarios.loader import ScenarioErrors, load
from scenarios.verbs import names
from tools.growth.measure import write

pytestmark = pytest.mark.slow


def calls_to_load(file):
    with cProfile.Profile() as profile:
        load(str(file), report=lambda _: None)
    return sum(entry.callcount for entry in profile.getstats())


@pytest.mark.parametrize("row", ["participants", "named-payers", "coupons"])
def test_the_calls_of_the_loader_grow_linearly(row, tmp_path):
    files = [write(row, count, tmp_path / str(count)) for count in (20, 60, 100)]
    calls_to_load(files[0])  # imports the readers
    small, medium, large = map(calls_to_load, files)
    assert large - medium < 1.02 * (medium - small)


def test_all_unknown_names_are_reported_but_only_the_first_get_hints(tmp_path, monkeypatch):
    monkeypatch.setattr(names, "MAX_COMPARED", 0)
    file = write("named-payers", 3, tmp_path)
    file.write_text(file.read_text("utf-8").replace('"bank-a"', '"bnak-a"'), "utf-8")
    with pytest.raises(ScenarioErrors) as refusal:
        load(str(file))
    assert ['"bank-a"' in str(error) for error in refusal.value.errors] == [True, False, False]
