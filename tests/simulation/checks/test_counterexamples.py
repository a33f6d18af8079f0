"""Each saved counterexample fails with its bug, and passes without it."""

import pytest

from chainsim.users_protocols.external import commands
from tests.mutants.counterexamples import COUNTEREXAMPLES, FOLDER

pytestmark = pytest.mark.slow

ROWS = {row.name: row for row in COUNTEREXAMPLES}
REMEDY = "if the checks are right, make counterexamples finds another scenario"


def test_every_counterexample_file_has_an_entry_in_the_table_of_counterexamples() -> None:
    assert sorted(path.stem for path in FOLDER.glob("*.toml")) == sorted(ROWS)


@pytest.mark.parametrize("name", ROWS)
def test_a_counterexample_fails_only_with_its_bug(name: str) -> None:
    row = ROWS[name]
    with commands.temporary_permissions():
        broken, correct = row.run_saved(has_bug=True), row.run_saved(has_bug=False)
    assert correct.found == ()
    assert row.violation_in(broken), f"{broken.found}; {REMEDY}"
