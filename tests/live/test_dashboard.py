"""End-to-end tests of the dashboard on a pseudo-terminal."""

import gzip
import json
import os
import pty
import re
import signal
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import Mock

import pytest
import trio

from chainsim.dashboard.actions.live_faults import LIVE_BEHAVIOURS
from chainsim.dashboard.app import App
from chainsim.dashboard.drawing.terminal import Terminal
from chainsim.dashboard.live import Watcher
from chainsim.support import wall_clock
from tests.cases import sized
from tests.live.person import Person
from tests.live.pictures import PAY_ACROSS_A_SPLIT
from tests.unit.cli.conftest import Chainsim, chainsim
from tests.unit.dashboard.support import TEXT, baseline, live

__all__ = ["chainsim"]

CHAINSIM = ("-m", "chainsim")


def start(folder: Path, *options: str, size: tuple[int, int] = (80, 24), **extra: str) -> Person:
    """Runs the small scenario under the dashboard."""
    (folder / "small.toml").write_text(TEXT, encoding="utf-8")
    return Person(folder, *CHAINSIM, "run", "./small.toml", "--live", *options, size=size, **extra)


def summary(folder: Path) -> dict[str, object]:
    (found,) = (folder / "runs").iterdir()
    return json.loads((found / "summary.json").read_text())


@pytest.mark.slow
def test_the_dashboard_shows_the_panels_that_fit_each_terminal_size(tmp_path: Path) -> None:
    always = ("OVER", "result: ", "HEALTHY", "1 SPARE", "SAFE", "ENDED", "Recovered from an")
    consensus = (*always, "NOW", "RESULT", "─ Block ", "─ Events")
    with start(tmp_path, "--speed", "max", size=(120, 40)) as person:
        person.sees(*always, "service stopped", "v0 down", "├ blocks", unless=("─ Block ",))
        person.resize(160, 48)
        person.sees(*always, "service stopped", "─ Block ")
        person.press("\t\t")
        person.sees(*consensus, "─ Network", "─ Money", unless=("service stopped",))
        person.resize(80, 24)
        person.sees(*consensus, unless=("─ Network", "─ Money"))
        person.resize(200, 60)
        person.sees(*consensus, "─ Checks", "─ Chain", "─ Money")
        person.resize(30, 5)
        person.sees("too small: 30x5")
        person.press("q")
        assert person.ends() == 0
        assert person.restored()
    assert summary(tmp_path)["digest"] == baseline().digest


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, *sized([], [signal.SIGINT, signal.SIGHUP])])
def test_a_signal_restores_the_terminal_and_saves_the_run_as_interrupted(
    tmp_path: Path, number: signal.Signals
) -> None:
    with start(tmp_path) as person:
        person.sees("running x1", "block")
        person.signal(number)
        assert person.ends() == 130
        assert person.restored()
    assert summary(tmp_path)["ended"] == "interrupted"


def test_a_saved_interactive_crash_reproduces_the_same_digest(
    tmp_path: Path, chainsim: Chainsim
) -> None:
    with start(tmp_path, size=(100, 30)) as person:
        person.sees("running x1", "block")
        person.press("\t\t", " ", "g", "2600ms\r")
        person.sees("PAUSED", "2.600000 of")
        person.press("\x1b[B", "\x1b[B", "c")  # down to v2, crash it
        person.sees("crash of v2 from 2.600001 s on")
        person.press(">")
        person.sees("v2 is down.", "NO SPARE")
        person.press("g", "+0.5\r")
        person.sees("PAUSED", unless=("2.600000 of",))
        person.press("c")
        person.sees("crash of v2 ends at")
        person.press("g", "20\r")
        text = person.sees("OVER", "RESULT", "exit code 0", "4 vote, need 3")
        digest = text.partition("digest ")[2][:8]
        person.press("w")
        person.sees("wrote small-live.toml")
        person.press("q")
        assert person.ends() == 0
    written = (tmp_path / "small-live.toml").read_text()
    assert written.count('kind = "crash"') == 2
    assert 'at = "2600001us"' in written
    watched = summary(tmp_path)["digest"]
    alone = json.loads(chainsim("run", "./small-live.toml", "--json").stdout)
    assert alone["digest"] == watched
    assert alone["digest"].startswith(digest)
    again = chainsim("replay", "small-3-" + digest, "--verify")
    assert (again.returncode, "equal" in again.stdout) == (0, True)


@pytest.mark.slow
@pytest.mark.parametrize("size", [(80, 24), *sized([], [(160, 45)])])
def test_typed_payments_and_a_split_survive_rewinding_and_saving(
    tmp_path: Path, chainsim: Chainsim, size: tuple[int, int]
) -> None:
    shorter = ("--set", "duration=40s", "--set", "workload[0].stop=12s")
    with Person(tmp_path, *CHAINSIM, "run", "--live", *shorter, size=size) as person:
        person.sees("running x1")
        for keys, words in (
            *PAY_ACROSS_A_SPLIT,
            ("\x1b[200~heal\x1b[201~\r", ("healed at",)),
            ("g1h\r", ("OVER", "result: ", "bank-a: ✓ final in block")),
            ("\t\t", ("RESULT", "exit code 0")),
        ):
            person.press(keys)
            text = person.sees(*words)
        digest = re.findall(r"digest\s+(\w{8})", text)[0]
        height = re.findall(r"block (\d+) \(r opens", text)[0]
        person.press("r")
        assert re.search(r"bank-b#\d+ .*GOLD", person.sees(f"Block {height} ([ ]"))
        person.press("g12\r")
        person.sees(":12.000", "bank-a: WAITING since")
        person.press("w")
        person.sees("wrote sandbox-live.toml", "q quit")
    saved = chainsim("run", "./sandbox-live.toml", "--json")
    assert (saved.returncode, json.loads(saved.stdout)["digest"][:8]) == (0, digest)


@pytest.mark.slow
def test_keys_control_speed_stepping_filters_and_breakpoints(tmp_path: Path) -> None:
    with start(tmp_path, "--speed", "0.5", size=(120, 40)) as person:
        person.sees("running x0.5", "block")
        person.press(" ")
        person.sees("PAUSED")
        person.press("\t\t", "+", "+")
        person.sees("speed x2")
        person.press("-")
        person.sees("speed x1")
        person.press("g", "700ms\r")
        before = person.sees("PAUSED", "0.700000 of").splitlines()[0]
        person.press(".", ".", ".")
        person.waits(lambda text: "PAUSED" in text and text.splitlines()[0] != before, "a step")
        height = int(person.text.partition("block ")[2].split()[0])
        person.press(">")
        person.sees("PAUSED", f"block {height + 1} ", "stopped at")
        person.press("n")
        person.sees("stopped at 1.000000 s: crash begins: v0", "v0 is down.")
        person.press("n")
        person.sees("stopped at 2.000000 s: crash is over")
        person.press("p")
        person.sees("PAUSED", "1.000000 of", "v0 is down.")
        person.press("\r")
        person.sees("─ v0, other in islamabad", "the process is down")
        person.press("\x1b[B")
        person.sees("─ v1, other in islamabad", "mempool", "prepared-cert.", "blocks")
        person.press("\x1b")
        person.sees("─ Events", unless=("─ v1, other",))
        person.press("?")
        person.sees("─ Keys", "breakpoint")
        person.press("?")
        person.sees("─ Events", unless=("─ Keys",))
        person.press("/", "prepared v2\r")
        text = person.sees("─ Events with 'prepared v2'")
        lines = text.partition("─ Events with")[2].splitlines()[1:-1]
        assert lines[0].startswith("    0.")
        assert all("v2" in line[:30] for line in lines if line.strip().startswith(("0.", "1.")))
        person.press("/", "\x15", "\r")
        person.sees("─ Events ─")
        person.press("k", "prepared at v9\r")
        person.sees('unknown validator or client "v9"')
        person.press("k", "prepared at v2 view 1\r")
        person.sees("stops at: prepared at v2 view 1")
        person.press(" ", "+", "+", "+")
        person.sees("PAUSED", "stopped at 2.", "v2 prepared height", "view 1")
        person.press("g", "nonsense\r")
        person.sees("nonsense: ")
        person.press("g")
        person.sees("go to (12.5", unless=("q quit",))
        person.press("\x1b")
        person.sees("q quit")  # a key that follows Escape at once means Alt
        person.press("q")
        assert person.ends() == 130  # before its end: what was done is kept
        assert person.restored()
    assert summary(tmp_path)["ended"] == "interrupted"


@pytest.mark.slow
def test_every_live_fault_has_a_key_and_can_be_undone(tmp_path: Path) -> None:
    with start(tmp_path, size=(120, 40)) as person:
        person.sees("running")
        person.press("\t\t", " ", "g", "2600ms\r")
        person.sees("PAUSED", "2.600000 of")
        person.press("\x1b[A", "i")  # up to the last, v3
        person.sees("isolate of v3")
        person.press(">")
        person.sees("v3 is cut off.", "SPLIT")
        person.press("i")
        person.sees("isolate of v3 ends")
        person.press("b")
        person.sees("─ Fault for v3", "equivocate", "twins")
        (silent,) = (p.key for p in LIVE_BEHAVIOURS if p.label.startswith("silent:"))
        person.press(silent)
        person.sees("byzantine silent of v3")
        person.press(">")
        person.sees("ATTACK   v3 ")
        person.press("f")
        person.sees("─ Fault for v3", "slow disk", "amnesia")
        person.press("p")
        person.sees("pause of v3")
        person.press("u")
        person.sees("undone: pause", "PAUSED")
        person.press("q")
        assert person.ends() == 130


@pytest.mark.slow
def test_live_replay_seeks_both_ways_and_detects_an_altered_trace(
    tmp_path: Path, chainsim: Chainsim
) -> None:
    (tmp_path / "small.toml").write_text(TEXT, encoding="utf-8")
    assert chainsim("run", "./small.toml").returncode == 0
    arguments = (*CHAINSIM, "replay", "@last", "--live")
    with Person(tmp_path, *arguments, "--at", "3s", size=(120, 40)) as person:
        person.sees("replay of small", "PAUSED", "3.000 of", "equal to the recording so far")
        person.press("p")
        person.sees("replay of small", "PAUSED", "2.", unless=("3.000 of",))
        person.press("g", "0.5\r")
        person.sees("0.500 of", "block 3 ", "equal to the recording so far")
        person.press("c")
        person.sees("a replay accepts no faults")
        person.press("g", "20\r")
        person.sees("OVER", "equal to the recording: ", "milestones and the digest")
        person.press("q")
        assert person.ends() == 0
    (trace,) = (tmp_path / "runs").glob("*/trace.jsonl.gz")
    lines = gzip.decompress(trace.read_bytes()).splitlines(keepends=True)
    lines[400] = lines[400].replace(b'"at_us":', b'"at_us":1')
    trace.write_bytes(gzip.compress(b"".join(lines)))
    with Person(tmp_path, *arguments, "--speed", "max", size=(120, 40)) as person:
        person.sees("OVER", "DIFFERS from the recording")
        person.press("q")
        assert person.ends() == 5


@pytest.mark.slow
def test_suspending_restores_the_terminal_and_continuing_redraws(tmp_path: Path) -> None:
    with start(tmp_path) as person:
        person.sees("running x1", "block")
        for stop in (lambda: person.signal(signal.SIGTSTP), lambda: person.press("\x1a")):
            stop()
            while os.waitpid(person.process.pid, os.WUNTRACED | os.WNOHANG) == (0, 0):
                person.read()
            while not person.restored() and person.read(5):
                pass
            assert person.restored()
            person.raw.clear()
            person.screen.reset()
            person.signal(signal.SIGCONT)
            person.sees("running x1", "╭ quorum", "├ history")
        person.press("\x03")  # Ctrl-C
        assert person.ends() == 130


@pytest.mark.slow
def test_closing_the_terminal_saves_the_run_as_interrupted(tmp_path: Path) -> None:
    with start(tmp_path) as person:
        person.sees("running x1", "block")
        os.close(person.slave)
        os.close(person.master)
        assert person.process.wait(timeout=30) == 130
    assert summary(tmp_path)["ended"] == "interrupted"


def test_the_dashboard_exits_on_sigcont_if_its_terminal_is_gone() -> None:
    """A closing terminal sends SIGHUP and SIGCONT, in either order."""
    master, slave = pty.openpty()
    terminal = Terminal(slave, slave)
    terminal.enter()
    os.close(master)
    app = App(live(), speed=None)

    async def woken() -> AsyncIterator[int]:
        yield signal.SIGCONT

    trio.run(Watcher(app, terminal)._signals, woken())
    os.close(slave)
    assert app.gone
    assert app.leaving


@pytest.mark.slow
def test_an_internal_error_in_the_dashboard_restores_the_terminal(tmp_path: Path) -> None:
    (tmp_path / "small.toml").write_text(TEXT, encoding="utf-8")
    broken = (
        "from chainsim.dashboard.drawing import display\n"
        "whole = display.opening_view\n"
        "def opening_view(scene, *arguments):\n"
        "    assert scene.now_us == 0, 'planted'\n"
        "    return whole(scene, *arguments)\n"
        "display.opening_view = opening_view\n"
        "from chainsim.cli import main\n"
        "main(['run', './small.toml', '--live'])\n"
    )
    with Person(tmp_path, "-c", broken) as person:
        assert person.ends() == 70
        assert person.restored()
        assert b"Traceback" not in person.raw.rpartition(b"\x1b[?1049l")[2]


@pytest.mark.slow
def test_frames_after_the_first_are_incremental_and_never_clear_the_screen(tmp_path: Path) -> None:
    with start(tmp_path, "--speed", "2", size=(120, 40)) as person:
        person.waits(lambda text: person.raw.count(b"\x1b[?2026h") > 10 or "OVER" in text, "frames")
        person.press("g20\r")
        person.sees("OVER")
        person.press("q")
        person.ends()
        frames = bytes(person.raw).split(b"\x1b[?2026h")[1:]
    assert len(frames) > 10
    assert all(b"\x1b[?2026l" in frame for frame in frames)
    # Only the first frame clears the screen; later frames contain only changes.
    assert [number for number, frame in enumerate(frames) if b"\x1b[2J" in frame] == [0]
    shown, repeats = {}, []
    for frame in frames:
        _, *parts = re.split(rb"\x1b\[(\d+;\d+)H", frame)
        for position, row in zip(parts[::2], parts[1::2], strict=True):
            repeats.append(shown.get(position) == row)
            shown[position] = row
    assert sum(repeats) < len(repeats) / 10  # two different rows may be painted alike


@pytest.mark.slow
def test_the_dashboard_shows_node_states_in_ascii_without_colour(tmp_path: Path) -> None:
    plain = {"NO_COLOR": "1", "PYTHONUTF8": "0", "PYTHONIOENCODING": "ascii", "LC_ALL": "C"}
    with start(tmp_path, size=(120, 40), **plain) as person:
        person.press(" ", "g1.5\r")
        person.sees("PAUSED", "1.500 of", "x v0 down", "#####", "v0 is down", "+ money -", "SAFE")
        assert person.raw.isascii()
        colours = {cell.fg for row in person.screen.buffer.values() for cell in row.values()}
        assert colours <= {"default", "brightblack"}  # faint, which NO_COLOR leaves
        person.press("q")
        person.ends()


@pytest.mark.slow
def test_live_without_a_terminal_prints_events_as_plain_lines(
    tmp_path: Path, chainsim: Chainsim
) -> None:
    (tmp_path / "small.toml").write_text(TEXT, encoding="utf-8")
    done = chainsim("run", "./small.toml", "--live")
    assert done.returncode == 0
    assert "No terminal for the dashboard: events are printed as lines." in done.stderr
    assert "     1.000 s ! crash begins: v0\n" in done.stderr
    assert "v1 wants view 1" in done.stderr
    assert "\x1b" not in done.stderr + done.stdout
    assert "everything holds" in done.stdout
    assert summary(tmp_path)["digest"] == baseline().digest


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (("--speed", "2"), "--speed requires --live"),
        (("--live", "--speed", "fast"), 'or max; got "fast"'),
        (("--live", "--speed", "0"), "or max"),
    ],
)
def test_an_invalid_speed_option_exits_2(
    chainsim: Chainsim, options: tuple[str, ...], words: str
) -> None:
    done = chainsim("run", "quick", *options)
    assert (done.returncode, words in done.stderr) == (2, True)


@pytest.mark.slow
def test_drawing_takes_about_a_tenth_of_the_time_at_max_speed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """On the mocked clock a frame costs 30 ms, and a virtual second costs one second."""
    app = App(live(), speed=None)
    costs_ns: list[int] = []

    def frame(_width: int, _height: int) -> list[object]:
        costs_ns.append(30_000_000)
        app.leaving = app.run.now_us > 3_000_000
        return []

    monkeypatch.setattr(app, "frame", frame)
    monkeypatch.setattr(wall_clock, "now_ns", lambda: app.run.now_us * 1_000 + sum(costs_ns))
    trio.run(Watcher(app, Mock(Terminal, size=lambda: (80, 24)))._play)
    assert len(costs_ns) >= 3
    assert sum(costs_ns) * 100 // wall_clock.now_ns() <= 12
