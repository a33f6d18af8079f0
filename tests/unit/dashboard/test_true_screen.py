"""Quick typing can't press hot keys, and the opening view's figures and causes are true."""

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.drawing.terminal import KeyReader
from scenarios.loader import load_text
from tests.unit.dashboard.support import (
    TEXT,
    box,
    cause,
    paused,
    press,
    screen,
    until,
    validator_rows,
)

SECOND = 1_000_000


def calm(*commands: str, at_us: int = 300_000, rate: str = "3/s") -> App:
    """A network without faults, in which the user types ``commands`` at ``at_us``."""
    overrides = ["faults=[]", f"workload[0].rate={rate}", "workload[0].stop=10s"]
    app = paused(load_text(TEXT, overrides=[*overrides, "workload[0].arrivals=even"]), at_us)
    for command in commands:
        press(app, *f":{command}", "enter")
    return app


@pytest.mark.parametrize("before", ["", "?", ":pay"])
@pytest.mark.parametrize("key", [":", "/", "g", "k"])
def test_text_after_a_quick_escape_and_a_prompt_key_goes_to_the_prompt(before, key) -> None:
    app = calm(at_us=0)
    press(app, *KeyReader().feed(f"{before}\x1b{key}crash".encode()))
    assert (app.scene().prompt.before, app.run.live_faults) == ("crash", ())


def test_a_crashed_validator_shows_its_last_block() -> None:
    app = calm("crash v2", at_us=800_000)
    height = app.scene().probe.nodes[2].executed
    until(app.run, 1_500_000)
    (line,) = (line for line in screen(app, 120, 34).splitlines() if line.startswith("│   v2"))
    assert line.split()[2:4] == ["down", str(height)]
    assert 0 < height < app.run.model.height


@pytest.mark.parametrize(
    ("fields", "period"),
    [
        ("for=10s", "from 0.300001 s until 10.300001 s"),
        ("at=1s until=3s", "from 1.000000 s until 3.000000 s"),
        ("at=1s for=1s every=5s", "from 1.000000 s on, for 1 s every 5 s"),
    ],
)
def test_a_typed_fault_is_confirmed_with_its_end(fields: str, period: str) -> None:
    assert calm(f"crash primary {fields}").scene().footer.startswith(f"crash of primary {period}")


def test_censorship_names_its_victim_and_ends_with_the_censors_lead() -> None:
    app = calm("censor")
    until(app.run, 4 * SECOND)
    (censorship,), text = app.scene().censorships.values(), screen(app, 160, 34)
    (victim,) = censorship.parties
    assert censorship.until_us == app.run.model.history.leads[1].at_us
    assert cause(text) == f"v0 is Byzantine: it censored {victim} while it led."
    (entry,) = (line for line in box(text, "history") if f"v0 censored {victim}" in line)
    assert "to now" not in entry
    assert "Byzantine" in validator_rows(text)["v0"][1][-40:]


@pytest.mark.parametrize(
    ("commands", "clause"),
    [
        (["configure block_interval=5s request_timeout=10s"], "block_interval is now 5 s"),
        (["configure request_timeout=9s", "crash primary at=2s"], "request_timeout is now 9 s"),
    ],
)
def test_a_wait_that_a_new_setting_causes_names_it(commands: list[str], clause: str) -> None:
    app = calm(*commands)
    until(app.run, 5 * SECOND)
    assert cause(screen(app, 80, 24)).endswith(f"{clause}.")
