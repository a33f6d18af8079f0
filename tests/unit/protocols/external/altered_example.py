"""A scenario for altered messages, and edited copies of an example protocol."""

import shlex
import sys
from pathlib import Path

from chainsim.examples import tendermint
from chainsim.users_protocols.external import setting

SCENARIO = """
schema = 6
name = "altered"
duration = "60s"
ends_with_work = true
calendar.day = "20s"
validators = [{ id = "n1" }, { id = "n2" }, { id = "n3" }, { id = "n4" }]
consensus = { signatures = "fast", request_timeout = "300ms", view_change_timeout = "300ms" }
network.latency = { kind = "constant", value = "5ms" }
workload = [{ kind = "requests", rate = "5/s", start = "1ms", stop = "600ms" }]
[[faults]]
kind = "byzantine"
behaviour = "alter-messages"
for = "1s"
"""


def example(folder: Path, *edits: tuple[str, str]) -> str:
    source = Path(tendermint.__file__).read_text("utf-8")
    for right, wrong in edits:
        assert source.count(right) == 1
        source = source.replace(right, wrong)
    copy = folder / f"edited-{len(edits)}.py"  # an idle child is reused for an equal command
    copy.write_text(source, "utf-8")
    return setting(shlex.join([sys.executable, "-S", str(copy)]))
