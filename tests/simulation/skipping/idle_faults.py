"""An example of every fault and behaviour of the registries, which lasts through idle time."""

import tomllib

from nodes.byzantine import BEHAVIOURS
from scenarios.faults import FAULTS
from scenarios.loader import load_text
from tests.simulation.faults.disturbances import DISTURBANCES

SPAN = range(5_000_000, 500_300_000)
"""The time of the faults. Payments come before it, near both of its ends, and after it."""
SCENARIO = """
schema = 6
name = "idle-faults"
calendar.day = "20s"
duration = "600s"
ends_with_work = true
validators = 4
network = { jitter = 0, latency = { kind = "constant", value = "7ms" } }
consensus = { signatures = "fast", checkpoint_interval = 2 }
genesis.include = "cash"
genesis.parties = [
  { id = "mallory", role = "dealer" },
  { id = "firm", role = "vasp" },
  { id = "office", role = "licensor" },
]
expect.safety = "ignore"
genesis.accounts = [{ id = "mallory/cash", owner = "mallory", balance = ["1000.00 PKR"] }]
""" + "".join(
    f'[[workload]]\nkind = "transfers"\narrivals = "even"\nrate = "1/s"\n'
    f'start = "{start}s"\nstop = "{start + 1}s"\n'
    'between = ["dealer-a/cash", "dealer-b/cash"]\n'
    for start in (3, 7, 8, 495, 501)
)
FIELDS = DISTURBANCES | {
    "slow": 'node = "primary", factor = 20.0',
    "link": 'from = "v0", latency = "20ms"',
    "skew": 'node = "primary", by = "300ms"',
    "jump": 'node = "primary", by = "300ms"',
    "drift": 'node = "primary", rate = 1.01',
    "priorities": 'order = ["v3", "v1", "v0"], step = "9ms", changes = [30, 150]',
    "restart": 'node = "primary", at = "5s", downtime = "495s"',
    "late-start": 'node = "v3", at = "500s"',
    "change-view": 'node = "all", at = "5s"',
    "fire-timer": 'node = "all", timer = "status", at = "5s"',
    "send-message": DISTURBANCES["send-message"] + ', at = "5s"',
    "diverge": 'node = "v3", at = "5s"',
    "stage": 'isolated = ["v3"], cue = "election", for = "495s"',
    "add-validator": 'node = "joiner", at = "5s"',
    "remove-validator": 'node = "v3", at = "5s"',
    "rotate-key": 'node = "v3", at = "5s"',
    "revoke-licence": 'node = "firm", at = "5s"',
    "proactive-recovery": 'at = "5s", every = "490s"',
}
"""The fields of each kind of fault. Those without ``at`` or ``for`` last for ``SPAN``."""


def _examples():
    for kind in FAULTS:
        if kind != "byzantine":
            yield kind, f'kind = "{kind}", ' + FIELDS[kind].replace("\n", ", ")
    for name, behaviour in BEHAVIOURS.items():
        nodes = ["v0", "v1"] if behaviour.NEEDS_PARTNER or behaviour.TAKES_LEAD else ["v0"]
        # A leader that stalls only after the payments keeps repeating itself, and is never idle.
        options = ", chance = 1.0" if name == "stall-view" else ""
        yield name, f'kind = "byzantine", behaviour = "{name}", nodes = {nodes}{options}'


EXAMPLES = dict(_examples())
assert not FAULTS.keys() & BEHAVIOURS.keys()


def is_steady(name):
    return (FAULTS.get(name) or BEHAVIOURS[name]).STEADY


def scenario_with(faults, *settings):
    tables = []
    for fields in faults:
        fault = tomllib.loads(f"fault = {{ {fields} }}")["fault"]
        timing = (
            ""
            if fault.keys() & {"at", "for"}
            else f', at = "{SPAN.start}us", until = "{SPAN.stop}us"'
        )
        tables.append(f"{{ {fields}{timing} }}")
        if fault["kind"] == "add-validator":
            settings += ('observers=[{ id = "joiner" }]',)
        if fault["kind"] == "remove-validator":
            settings += ("validators=5",)
    return load_text(SCENARIO, overrides=(f"faults=[{', '.join(tables)}]", *settings))
