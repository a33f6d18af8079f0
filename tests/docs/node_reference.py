"""The tables for operators of real nodes, from the docstrings of their code."""

import inspect
import logging
import re

from chainsim.api.seats import Seats
from chainsim.cli.real_nodes import due as due_command
from chainsim.cli.real_nodes import submit
from chainsim.processes import log
from chainsim.processes.deployed import folder, service
from chainsim.processes.deployed.archive import ARCHIVE
from chainsim.processes.deployed.intents import INTENTS
from chainsim.support.exit_codes import ExitCode
from nodes.ledger import due
from nodes.ledger.transactions import TYPES
from nodes.ledger.versions import LATEST_RULES
from tests.docs.fields import table
from tests.docs.listed_terms import constants, key_table, term_table, terms
from tests.docs.pages import ROOT

LOG_CALL = re.compile(r'\blog\.(info|warning|error)\(\s*"([\w-]+)"')


def node_files() -> str:
    """Lists each name that the module of a node's folder has as a constant."""
    values = (getattr(folder, name) for name in (*constants(folder), "GENESIS", "SCENARIO"))
    names = [*(value for value in values if isinstance(value, str)), INTENTS, ARCHIVE.parent.name]
    return term_table("file", folder.__doc__, (it if "." in it else f"{it}/" for it in names))


def log_events() -> str:
    """Lists each event with the level at which the code logs it."""
    levels = {name: logging.getLevelName(it).lower() for name, it in service._LEVELS.items()}
    for path in (
        ROOT / "chainsim/cli/real_nodes/node.py",
        *(ROOT / "chainsim/processes").rglob("*.py"),
    ):
        levels |= {name: level for level, name in LOG_CALL.findall(path.read_text("utf-8"))}
    rows = [(name, levels[name.strip("`")], text) for name, text in terms(log.__doc__, levels)]
    return table(("event", "level", "meaning"), rows)


def due_steps() -> str:
    """Lists each type of transaction that the module of due steps names."""
    named = re.findall(r"\btx\.(\w+)", inspect.getsource(due))
    steps = (name for body, name in TYPES.items() if body.__name__ in named)
    return table(("step", "is due"), terms(due.__doc__, steps))


def rules_upgrade() -> str:
    """The commands that upgrade the guide's network to the latest rules."""
    return f"""```sh
chainsim submit net/mof RULES_UPGRADE --body 'version = {LATEST_RULES}' --request upgrade.json
chainsim submit net/sbp --sign upgrade.json
chainsim submit net/pvara --sign upgrade.json
chainsim submit net/mof --send upgrade.json
```
"""


def submit_exit_codes() -> str:
    named = re.findall(r"ExitCode\.(\w+)", inspect.getsource(submit))
    return term_table(
        "exit code", submit._report_results.__doc__, (str(ExitCode[it]) for it in named)
    )


GENERATED = {
    "node-files": node_files,
    "log-events": log_events,
    "due-steps": due_steps,
    "rules-upgrade": rules_upgrade,
    "submit-exit-codes": submit_exit_codes,
    "due-json": lambda: key_table("field", due_command.show),
    "validator-set-json": lambda: key_table("field", Seats._describe),
}
