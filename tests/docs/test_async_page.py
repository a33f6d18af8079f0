"""Runs the settlement bot of docs/guides/test-kit.md as a user would."""

import pytest

# pytester unloads modules first imported by a nested run; these must not be imported twice.
import chainsim.runs.folder_writing.recorded
import chainsim.testing.trio_tests.clock  # noqa: F401
from scenarios.loader import load
from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.slow

EXAMPLES = [block.text for block in blocks((ROOT / "docs/guides/test-kit.md").read_text("utf-8"))]
[MARKET] = (text for text in EXAMPLES if text.startswith("schema"))
[BOT] = (text for text in EXAMPLES if text.startswith("# Save as test_bot.py"))
TRIO = ("-p", "pytest_trio.plugin")


@pytest.fixture
def run(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makefile(".toml", invoices=MARKET)

    def run_test(text, *options):
        pytester.makepyfile(test_bot=text)
        quiet = ("-W", "ignore::pytest.PytestWarning")
        return pytester.runpytest_inprocess("-p", "chainsim.pytest_plugin", *quiet, *options)

    return run_test


def test_the_bot_pays_twice_and_its_run_is_saved(run, pytester):
    result = run(BOT, *TRIO)
    result.stdout.fnmatch_lines(["E *assert 48000 == 49000", "*chainsim replay runs/invoices-*"])
    result.stdout.no_fnmatch_line("*ExceptionGroup*")
    result.stdout.no_fnmatch_line("*saved run differs*")
    (saved,) = pytester.path.glob("runs/invoices-*/scenario.toml")
    assert len(load(str(saved)).workload[-1].steps) == 2


def test_a_reference_repairs_the_bot(run):
    run(BOT.replace('"alice")', '"alice", reference=invoice)'), *TRIO).assert_outcomes(passed=1)


def test_a_missing_plugin_or_marker_gets_its_remedy(run):
    run(BOT).stdout.fnmatch_lines(["*pip install pytest-trio*"])
    run(BOT.replace("@pytest.mark.trio", ""), *TRIO).stdout.fnmatch_lines(["*needs a trio test*"])


HELD = """
import threading
import pytest
import trio

@pytest.mark.trio
async def test_held(network, monkeypatch):
    monkeypatch.setattr("chainsim.testing.trio_tests.clock.NOTICE_S", 0)
    stop = threading.Event()
    async with network(), trio.open_nursery() as nursery:
        nursery.start_soon(trio.to_thread.run_sync, stop.wait)
        await trio.testing.wait_all_tasks_blocked()
        stop.set()
"""


def test_a_held_clock_is_explained_past_the_capture(run):
    result = run(HELD, *TRIO)
    result.assert_outcomes(passed=1)
    result.stderr.fnmatch_lines(["chainsim: *test_held: time has stood still*default limiter*"])
