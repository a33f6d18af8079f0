"""Rehearses a recovery: repeats a simulated run, and builds a successor from its disks."""

from __future__ import annotations

import datetime
from collections.abc import Sequence
from pathlib import Path

import msgspec

from chainsim.processes.deployed.deploy import deployable, sites_of
from chainsim.processes.deployed.folder import NODE_KEY, PARTY_KEY, Unusable, require_empty
from chainsim.processes.deployed.keys import generate
from chainsim.processes.files import replace_file, sync_path
from chainsim.processes.recovery.definition import SUCCESSOR, Definition, Peer, define
from chainsim.processes.recovery.move import install
from chainsim.processes.recovery.salvage import Salvage
from chainsim.runs.build import build
from chainsim.runs.replay import recorded_of
from chainsim.support import wall_clock
from chainsim.support.stopping import signals_postponed
from chainsim.trace.recorder import Recorder
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.store.kinds import PARTY
from scenarios.schema import Scenario


def rehearse(
    scenario: Scenario, run: Path, out: Path, hosts: Sequence[str], port: int
) -> Definition:
    """Writes the definition and all folders of a simulated run's successor network. Validators that
    are down at the end count as destroyed. All keys are new, because a seed isn't secret."""
    successor, recorded = deployable(scenario), recorded_of(run)
    if recorded is None or recorded.real:
        raise Unusable(
            f"{run} is not a complete simulated run: name the surviving validators' folders"
        )
    require_empty(out)
    simulation = build(scenario, Recorder(), further=recorded.further, baseline="unread")
    if simulation.run().digest != recorded.digest:
        raise Unusable(f"{run} can't be repeated exactly: run its scenario again")
    disks = {host.id: host.disk.image() for host in simulation.world.validators if host.up}
    salvage = Salvage(simulation.spec, disks)
    if not salvage.has_disk:
        raise Unusable(f"no validator survives in {run}, so no block can be recovered")
    salvage.notes.append(f"The survivors are {', '.join(disks)}. All keys are new.")
    seated = list(salvage.members)
    if len(seated) < FEWEST:
        raise Unusable(
            f"{run} has {len(seated)} validators, but a successor network needs {FEWEST}"
        )
    sites = sites_of(seated, hosts, port)
    party_keys, peers = {}, {}
    with signals_postponed():  # a second attempt would refuse a half-written folder
        for name in dict.fromkeys([*seated, *(it.id for it in salvage.ledger.values(PARTY))]):
            (out / name).mkdir(mode=0o700, parents=True)
            party_keys[name] = generate(out / name / PARTY_KEY)
            if name in sites:
                peers[name] = Peer(generate(out / name / NODE_KEY), str(sites[name].peers))
        # Block time goes on from the end of the run.
        began_s = (wall_clock.calendar_us() - salvage.chain.tip_time_us) // 10**6
        began = datetime.datetime.fromtimestamp(began_s, datetime.UTC)
        definition = define(salvage, successor, began, peers, seated, party_keys)
        for name in party_keys:
            install(definition, out / name, name, sites[name].metrics if name in sites else None)
        replace_file(out / SUCCESSOR, msgspec.json.format(msgspec.json.encode(definition)))
    sync_path(out.absolute().parent)
    return definition
