"""A split of the chain counts as repaired only if the validators' last headers prove it."""

import pytest

from chainsim.trace.records import Installed
from tests.unit.checks.story import NAMES, Story, judge

UNITED = "all honest validators now hold one ledger"
REPLACED = f"{NAMES[1]} executed blocks 2 to 3 differently, and has since replaced them; {UNITED}"
UNDONE = f"a first decision was undone; {UNITED}"


@pytest.mark.parametrize(
    ("held", "repair"),
    [
        pytest.param(["a1 a2 a3", "a1 b2 b3 a1 a2 a3"], REPLACED, id="executed again"),
        pytest.param(["a1 a2 a3 a4", "a1 b2 b3 a4", "a1"], REPLACED, id="transfer, and a laggard"),
        pytest.param(["a1 b2 a1 a2 a3", "a1 a2 a3"], UNDONE, id="the first block is replaced"),
        pytest.param(["a1 a2 a3", "a1 b2 b3"], "", id="still split"),
        pytest.param(["a1 a2 a3", "a1 b2 a3", "a1 b2"], "", id="only one is repaired"),
        pytest.param(["a1 a2 a3", "a1 b2 b3 a1 a2"], "", id="half repaired"),
        pytest.param(["a1 b2", "a1 a2 a3"], "", id="the first to execute has stopped"),
        pytest.param(["a1 a2 a1", "a1 b2 a1"], "", id="both are booting"),
    ],
)
def test_split_is_repaired_only_if_all_validators_hold_one_chain(
    held: list[str], repair: str
) -> None:
    """Each validator's headers are given in order, as branch and height."""
    story = Story()
    records = [
        Installed(0, name, int(it[1]), it.encode(), b"", b"", replayed=False)
        for name, headers in zip(NAMES, held, strict=False)
        for it in headers.split()
    ]
    result = judge("agreement", story.context(), records, story.end(1))
    assert (result.ok, result.repair, result.reverted) == (False, repair, repair == UNDONE)
