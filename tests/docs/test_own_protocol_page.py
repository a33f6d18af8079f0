"""Runs the Python code of docs/guides/own-protocol.md. ``test_pages`` checks its transcripts."""

import sys
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from chainsim.testing import CheckFailed, cluster
from tests.docs.pages import ROOT, Session, blocks, shell_lines

pytestmark = pytest.mark.slow

PAGE = ROOT / "docs/guides/own-protocol.md"
PAXOS, FIX, INVARIANTS, CERTIFYING = (
    block.text for block in blocks(PAGE.read_text("utf-8")) if block.language == "python"
)
ONE_SLOT = """
class OneSlot(Certifying):
    mempool = True
    votes = ()

    def on_submit(self, token):
        self.vote(1, 0, token)

    def on_message(self, sender, vote):
        self.votes += (vote,)
        self.learn(vote.slot, vote.ballot, vote.token, self.votes)
"""


@pytest.fixture
def guide(monkeypatch: pytest.MonkeyPatch) -> Any:
    """All the page's code as one module."""
    module = ModuleType("paxos")
    monkeypatch.setitem(sys.modules, "paxos", module)
    exec(PAXOS + FIX + INVARIANTS + CERTIFYING + ONE_SLOT, vars(module))
    return module


def test_the_regression_test_passes_only_with_the_fix(guide: Any) -> None:
    guide.test_a_chosen_token_survives_its_proposer()
    guide.Fixed = guide.Paxos
    with pytest.raises(CheckFailed, match="a fork"):
        guide.test_a_chosen_token_survives_its_proposer()


def test_the_invariant_holds_only_with_the_fix(guide: Any) -> None:
    def run_script() -> None:
        c = cluster(n=3, protocol=guide.Checked)
        guide.cluster = lambda **_: c
        try:
            guide.test_a_chosen_token_survives_its_proposer()
        finally:
            c.check("invariant", "claims")

    run_script()
    del guide.Fixed.earlier_token
    with pytest.raises(CheckFailed, match="a quorum voted against decided slot 1"):
        run_script()


def test_the_certificate_example_decides_despite_forged_votes(guide: Any) -> None:
    c = cluster(protocol=guide.OneSlot)
    c.byzantine("r3", "alter-messages")
    c.submit("a")
    c.run_until("executed", node="r0")
    c.check("agreement", "claims")


@pytest.mark.acceptance
@pytest.mark.timeout(900)
def test_the_fixed_protocol_passes_the_last_sweep(tmp_path: Path) -> None:
    (tmp_path / "paxos.py").write_text(PAXOS)
    (tmp_path / "test_paxos.py").write_text(FIX + INVARIANTS)
    [sweep] = (line for line in shell_lines(PAGE) if "test_paxos:Checked" in line)
    assert "nothing found in 100 seeds" in Session(tmp_path).run(sweep)


@pytest.mark.acceptance
def test_the_repaired_hotstuff_passes_the_steps_of_its_fork(tmp_path: Path) -> None:
    session = Session(tmp_path)
    sweep, repaired = shell_lines(PAGE)[-2:]
    assert "a fork" in session.run(sweep)
    assert "all honest validators decided" in " ".join(session.run(repaired).split())
