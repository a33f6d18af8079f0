"""At 80x24 the dashboard names the validators that block the quorum first."""

import pytest

from chainsim.dashboard.app import App
from chainsim.support.text.names import fit_names
from scenarios.loader import load_text
from tests.unit.dashboard.support import TEXT, cause, live, screen, tile, until

RAFT = "tests.simulation.consensus.raft:Raft"
SILENT = 'kind = "byzantine"; behaviour = "silent"; nodes = '
CRASH, PAUSE = 'kind = "crash"; nodes = ', 'kind = "pause"; nodes = '
SPLIT = 'kind = "partition"; groups = '


def ids(numbers: range) -> str:
    return str([f"v{number}" for number in numbers])


def status(protocol: str, n: int, *faults: str) -> tuple[str, str]:
    """The tile of the quorum, and whom the cause blames for a halt under ``faults``."""
    text = TEXT.partition("[[faults]]")[0].replace("validators = 4", f"validators = {n}")
    text = text.replace("[consensus]", f'[consensus]\nprotocol = "{protocol}"')
    text += "".join(f'[[faults]]\nat = "100ms"\nfor = "9s"\n{it}\n' for it in faults)
    text += '[expect]\nsafety = "ignore"\n'
    app = App(live(load_text(text.replace("; ", "\n"))), 1_000)
    until(app.run, 150_000 if n > 9 else 900_000)
    shown = screen(app, 80, 24)
    quorum, blockers = tile(shown, "quorum"), cause(shown).partition("No quorum: ")[2]
    if blockers:  # the trace agrees
        assert app.run.model.height == 0
        assert app.run.service().periods[-1].state == "no-quorum"
    return quorum, blockers.removesuffix(".")


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    ("faults", "quorum", "blockers"),
    [
        ([CRASH + '["v1"]'], "NO SPARE; 3 vote, need 3", ""),
        ([CRASH + '["v1"]', PAUSE + '["v3"]'], "LOST; 2 vote, need 3", "v1 is down; v3 is frozen"),
        ([SILENT + '["v1", "v2"]'], "LOST; 2 vote, need 3", "v1 and v2 are Byzantine and silent"),
        (
            [SPLIT + '[["v0", "v3"], ["v1", "v2"]]'],
            "LOST; 2 vote, need 3",
            "the network is split 2 | 2, and no side has 3",
        ),
        (
            [SPLIT + '[["v0", "v1", "v2"], ["v3"]]', PAUSE + '["v1"]'],
            "LOST; 2 vote, need 3",
            "v1 is frozen; v3 is cut off",
        ),
        (
            [CRASH + '["v3"]', 'kind = "link"; loss = 1.0; from = ["v1", "v2"]; to = ["v1", "v2"]'],
            "LOST; too few links",
            "v3 is down; v1 and v2 are linked to too few others",
        ),
        (
            [CRASH + '["v3"]', 'kind = "byzantine"; behaviour = "false-reply"; node = "v1"'],
            "UNRELIABLE; needs faulty votes",
            "",
        ),
        (
            [CRASH + '["v2", "v3"]', 'kind = "byzantine"; behaviour = "false-reply"; node = "v1"'],
            "LOST; 2 vote, need 3",
            "v2 and v3 are down; v1 is Byzantine",
        ),
    ],
)
def test_cause_names_the_validators_that_block_the_quorum_and_why(
    protocol: str, faults: list[str], quorum: str, blockers: str
) -> None:
    line, named = status(protocol, 4, *faults)
    assert line == quorum
    assert named == blockers


@pytest.mark.slow
def test_crash_model_is_blocked_only_without_a_majority() -> None:
    assert status(RAFT, 5, CRASH + '["v0", "v1"]')[1] == ""
    named = status(RAFT, 5, CRASH + '["v0"]', PAUSE + '["v1"]', 'kind = "isolate"; node = "v4"')[1]
    assert named == "v0 is down; v1 is frozen; v4 is cut off"


@pytest.mark.slow
def test_every_reason_stays_visible_with_many_validators() -> None:
    faults = CRASH + ids(range(0, 30, 2)), PAUSE + ids(range(30, 45)), SILENT + ids(range(1, 30, 2))
    named = status("pbft", 49, *faults)[1]
    assert named == "15 are down; 15 are frozen; 15 are Byzantine and silent"


@pytest.mark.parametrize(
    ("width", "text"), [(40, "v1, v2, v3, v5, mof"), (15, "v1..v3, v5, mof"), (10, "v1..v3 +2")]
)
def test_names_are_shortened_only_as_far_as_the_width_requires(width: int, text: str) -> None:
    assert fit_names(["v1", "v2", "v3", "v5", "mof"], width) == text
