"""A laggard with a single way back must use it, and forged answers must not mislead it."""

import pytest

from chainsim.explore.sweep.outcome import run_scenario
from consensus.common.catch_up import CatchUp
from consensus.common.sources import Sources
from nodes import state_tree, tree_pieces
from scenarios.loader import load_text
from tests.mutants import by_hand
from tests.mutants.edits import Edit, table

pytestmark = pytest.mark.slow

NEAR, FAR = 3, 14
"""The numbers of missed blocks after which v3 needs blocks, and a state."""
AWAY = '[[faults]]\nkind = "isolate"\nnode = "v3"\nat = "1ms"\nfor = "3s"\n'
DURING = 'at = "1ms"\nfor = "12s"\n'
ONE_SOURCE = f'[[faults]]\nkind = "partition"\ngroups = [["v3"]]\nbridge = ["v2"]\n{DURING}'
WATCHER = '[[observers]]\nid = "w"\ncity = "karachi"\nlight = true\nwatch = ["dealer-a/cash"]\n'
ASKS_ONE: Edit = (Sources, "ask", "free[self._turn % len(free)]", "self.usable[0]")
NEEDS_VOTES: Edit = (CatchUp, "_accept", "sequence <= core.executed:", "not self.agrees():")


def losing(kind: str) -> str:
    return f'[[faults]]\nkind = "mangle"\ntype = "{kind}"\nto = ["v3"]\ndrop = true\n{DURING}'


def malforming(behaviour: str) -> str:
    fields = f'node = "v2"\nbehaviour = "{behaviour}"\nchanges = ["shape"]\nchance = 1.0\n'
    return f'[[faults]]\nkind = "byzantine"\n{fields}'


def findings(faults: str, blocks: int, *edits: Edit) -> str:
    times = tuple(f"{100 + 150 * block}ms" for block in range(blocks))
    with table(1, [("edited", "liveness", edits)])[1].apply():
        outcome = run_scenario(load_text(by_hand.written(faults, at=times)))
    return "; ".join(f"{each.check}: {each.detail}" for each in outcome.found)


def test_a_laggard_that_always_asks_the_same_peer_fails_only_with_a_single_source() -> None:
    assert not findings(AWAY + ONE_SOURCE, FAR)
    assert not findings(AWAY, FAR, ASKS_ONE)
    assert "although v2 could have served it" in findings(AWAY + ONE_SOURCE, FAR, ASKS_ONE)


def test_a_link_that_loses_only_other_types_of_message_is_a_way_back() -> None:
    faults = AWAY + losing("pre-prepare") + losing("prepare") + losing("commit")
    assert not findings(faults, NEAR)
    assert "one honest source is enough" in findings(faults, NEAR, NEEDS_VOTES)


@pytest.mark.parametrize(("lost", "blocks"), [("certified-batch", NEAR), ("state", FAR)])
def test_a_laggard_whose_only_way_back_is_closed_has_no_deadline(lost: str, blocks: int) -> None:
    assert not findings(AWAY + ONE_SOURCE + losing(lost), blocks)


def test_malformed_pieces_expose_a_missing_check_of_their_shape() -> None:
    faults = AWAY + ONE_SOURCE + malforming("bogus-state")
    edit = (tree_pieces, "_build_subtree", "len(set(paths)) < len(paths)", "False")
    assert not findings(faults, FAR)
    assert "internal-error" in findings(faults, FAR, edit)


def test_a_false_denial_of_a_balance_exposes_a_careless_observer() -> None:
    silent = losing("state-proof").replace('["v3"]', '["w"]\nfrom = ["v0", "v1", "v3"]')
    faults = WATCHER + silent + malforming("false-proofs")
    edit = (state_tree, "verify", "other == path", "False")
    assert not findings(faults, FAR)
    assert "light-observers" in findings(faults, FAR, edit)
