"""``chainsim new``: a commented scenario to start from."""

from __future__ import annotations

from pathlib import Path

import rich_click as click

from chainsim.cli import output
from chainsim.cli.scenario_argument import as_argument
from chainsim.exit_codes import Refused
from chainsim.output_files import write_new

TEMPLATE = """\
# A scenario defines the validators, the workload, the faults and the expected outcome.
# Check it with "chainsim validate {file}", run it with "chainsim run {file}".
# "chainsim schema" prints a JSON Schema for completion in editors.
schema = 4
name = "{name}"                           # lower-case letters, digits and hyphens
title = "One line on what this scenario tests"
description = "The expected outcome, and why it matters."
tags = []
seed = 1                                  # the same scenario and seed give the same run
duration = "60s"                          # virtual time; ends sooner once all work is done

[calendar]
start = 2026-01-05                        # times may also be dates, like 2026-01-05T09:30:00
day = "24h"                               # real days; idle time is skipped

[consensus]
protocol = "pbft"
block_interval = "100ms"
signatures = "ed25519"                    # or "fast": simulated signatures, for sweeps

[network]
latency = "pakistan-gulf"                 # or {{ kind = "constant", value = "20ms" }}
transport = "tcp"                         # or "datagram": lost messages stay lost
loss = 0.0                                # the share of packets that are lost

# n validators tolerate f = floor((n - 1) / 3) Byzantine ones: 1 of 4, 2 of 7.
[[validators]]
id = "mof"
name = "Ministry of Finance"
role = "ministry"                         # central-bank, licensor, registrar, exchange, bank …
city = "islamabad"

[[validators]]
id = "sbp"
name = "State Bank"
role = "central-bank"
city = "karachi"

[[validators]]
id = "exchange-a"                         # a fictional firm
role = "exchange"
city = "dubai"

[[validators]]
id = "bank-a"
role = "bank"
city = "karachi"

[genesis]
include = "cash"                          # built-in set of initial parties and accounts

[[workload]]
kind = "transfers"
rate = "10/s"
arrivals = "random"                       # or "even": at equal intervals
start = "1s"
stop = "30s"

[[faults]]
kind = "crash"                            # crash, restart, slow, partition, isolate, link
node = "mof"                              # an id, "primary", "random:f", "role:exchange"
at = "5s"
for = "10s"

[expect]
safety = "holds"
liveness = "recovers"                     # all requests must become final …
within = "20s"                            # … within this time after the last fault ends
sometimes = ["view-change"]               # events that must occur at least once
beside = "undisturbed"                    # also run without the faults, and show the differences

[[expect.metric]]
name = "final_by_value_date_ppm"          # the share of transfers, trades, coupons … on time
value = 1000000                           # in millionths: none is late, unpaid or refused
"""


@click.command("new")
@click.argument("name")
def command(name: str) -> None:
    """Write NAME.toml, a commented scenario to start from.

    NAME may be a path. The scenario is named after the file.
    """
    from scenarios import loader

    target = Path(name if name.endswith(".toml") else f"{name}.toml")
    shown = as_argument(target)
    text = TEMPLATE.format(name=target.stem, file=shown)
    try:
        loader.load_text(text, str(target))
    except loader.ScenarioErrors as errors:
        from chainsim.api.loading import listed

        raise Refused(listed(errors)) from None
    try:
        write_new(target, text)
    except FileExistsError:
        raise Refused(f"{target} exists already and was not overwritten") from None
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise Refused(f"can't write {target}: {reason}") from None
    output.write(f"Wrote {target}. Next: {output.invocation()} run {shown}\n")
