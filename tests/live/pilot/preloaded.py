"""Imports chainsim and fills the scenario loader's caches in the multiprocessing fork server.

The operator tests fork each command from that server, so the commands start without this work.
"""

import gc
from importlib import import_module

from chainsim.cli.group import COMMANDS
from scenarios.loader import load, load_text, resolved_toml
from tests.live.pilot.commands import SCENARIO

for name in ("submit", "node", "collect", "export", "deploy"):
    import_module(COMMANDS[name])
for name in ("service", "reading", "collect", "export", "join", "cosigning.request_file"):
    import_module(f"chainsim.processes.deployed.{name}")
for protocol in ("pbft", "qbft"):
    load_text(resolved_toml(load(str(SCENARIO), [f"consensus.protocol={protocol}"])))
gc.freeze()
