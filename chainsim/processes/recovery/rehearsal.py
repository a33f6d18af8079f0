"""Lets operators practise a recovery on a simulated disaster, without a deployed network.

It repeats a stored simulated run to get the validators' disks, and recovers the latest state that
they prove. From that state it writes a *successor*: a real network that is ready to start.
"""

import datetime
from collections.abc import Sequence
from pathlib import Path

import msgspec

from chainsim.processes.deployed.deploy import deployable_scenario, sites_of
from chainsim.processes.deployed.folder import NODE_KEY, PARTY_KEY, Unusable, require_empty
from chainsim.processes.deployed.keys import generate
from chainsim.processes.files import replace_file, sync_path
from chainsim.processes.recovery.definition import SUCCESSOR, Definition, Peer, define_successor
from chainsim.processes.recovery.move import install
from chainsim.processes.recovery.salvage import Salvage
from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.runs.replay import read_recorded_summary
from chainsim.support import wall_clock
from chainsim.support.stopping import signals_postponed
from chainsim.trace.recorder import Recorder
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.store.kinds import PARTY
from scenarios.schema import Scenario


def rehearse(
    scenario: Scenario, run: Path, out: Path, hosts: Sequence[str], port: int
) -> Definition:
    """Writes to ``out`` the successor's definition, and a folder of keys for each institution.

    ``run`` is the output folder of the simulated run. Validators that are down at its end count as
    destroyed. All keys are new, because simulated keys derive from a seed, which isn't secret."""
    successor, recorded = deployable_scenario(scenario), read_recorded_summary(run)
    if recorded is None or recorded.real:
        raise Unusable(
            f"{run} is not a complete simulated run: name the surviving validators' folders"
        )
    require_empty(out)
    # The repetition must have the same settings as the stored run, or its digest would differ.
    simulation = build(scenario, Recorder(), further=recorded.further, needs=NOTHING)
    if simulation.run().digest != recorded.digest:
        raise Unusable(f"{run} can't be repeated exactly: run its scenario again")
    disks = {host.id: host.disk.image() for host in simulation.world.validators if host.up}
    salvage = Salvage(simulation.spec, disks)
    if not salvage.has_disk:
        raise Unusable(f"no validator survives in {run}, so no block can be recovered")
    salvage.notes.append(f"The survivors are {', '.join(disks)}. All keys are new.")
    validators = list(salvage.members)
    if len(validators) < FEWEST:
        raise Unusable(
            f"{run} has {len(validators)} validators, but a successor network needs {FEWEST}"
        )
    sites = sites_of(validators, hosts, port)
    party_keys, peers = {}, {}
    with signals_postponed():  # a second attempt would refuse a half-written folder
        for name in dict.fromkeys([*validators, *(p.id for p in salvage.ledger.values(PARTY))]):
            (out / name).mkdir(mode=0o700, parents=True)
            party_keys[name] = generate(out / name / PARTY_KEY)
            if name in sites:
                peers[name] = Peer(generate(out / name / NODE_KEY), str(sites[name].peers))
        # Backdate the network's start, so that block times continue from the last recovered block.
        began_s = (wall_clock.calendar_us() - salvage.chain.tip_time_us) // 10**6
        began = datetime.datetime.fromtimestamp(began_s, datetime.UTC)
        definition = define_successor(salvage, successor, began, peers, validators, party_keys)
        for name in party_keys:
            install(definition, out / name, name, sites[name].metrics if name in sites else None)
        replace_file(out / SUCCESSOR, msgspec.json.format(msgspec.json.encode(definition)))
    sync_path(out.absolute().parent)
    return definition
