"""A scenario for the protocol in ``sequencer.py``, and functions that run it."""

import sys
from pathlib import Path

import pytest

from chainsim.cli import main
from chainsim.users_protocols.external import setting
from scenarios.loader import load_text
from scenarios.schema import Scenario
from scenarios.support import shell

SCENARIO = """
schema = 6
name = "piped"
title = "An external protocol"
description = "A few transfers."
duration = "10s"
ends_with_work = true
calendar.day = "20s"
validators = [{ id = "a" }, { id = "b" }, { id = "c" }, { id = "d" }]
consensus = { signatures = "fast", request_timeout = "500ms" }
network.latency = { kind = "constant", value = "5ms" }
genesis.include = "cash"
workload = [{ kind = "transfers", arrivals = "even", rate = "10/s", start = "100ms", stop = "2s" }]
"""
RESTART = 'faults = [{ kind = "restart", node = "a", at = "1s", downtime = "100ms" }]'


def command(*arguments: str) -> str:
    script = str(Path(__file__).with_name("sequencer.py"))
    return shell.join([sys.executable, "-S", script, *arguments])


def scenario(bug: str = "", more: str = "") -> Scenario:
    return load_text(SCENARIO + more, overrides=[setting(command(bug))])


def stalling(bug: str = "", more: str = "") -> Scenario:
    """A run that stalls lasts until its progress bound, which follows the longest time-out."""
    overrides = [setting(command(bug)), "consensus.view_change_timeout=500ms"]
    return load_text(SCENARIO + more, overrides=overrides)


def cli(*arguments: str) -> object:
    with pytest.raises(SystemExit) as end:
        main(arguments)
    return end.value.code
