"""Small nodes that record what reaches them, and a kernel to take steps on."""

from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache

from msgspec.structs import replace

from chainsim import Node
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.replay import replay_scenario_of
from chainsim.users_protocols.protocol_run.run import run_steps
from scenarios.loader import load, load_text, resolved_toml
from scenarios.tables.schedule_spec import Schedule


@dataclass(frozen=True)
class Ping:
    round: int


class Recorder(Node):
    """Does nothing by itself. A test makes it act through ``act``."""

    fault_model = "crash"
    script = None

    def on_boot(self, records):
        self.records, self.heard = records, []

    def on_submit(self, token):
        self.token = token
        if self.script:
            self.script(self)

    def on_message(self, sender, message):
        self.heard.append((sender, message))

    def on_timer(self, name):
        self.heard.append((name, self.now_us))

    def on_link(self, peer, up):
        self.heard.append((peer, up))


class Ordered(Recorder):
    links = "ordered"


class Signing(Recorder):
    fault_model = "byzantine"
    signers = ("voter",)


@cache
def base(protocol):
    name = protocol if isinstance(protocol, str) else f"{protocol.__module__}:{protocol.__name__}"
    return load("explore-protocol", [f"consensus.protocol={name}"])


@contextmanager
def started(protocol, byzantine=()):
    kernel = Kernel(replace(base(protocol), schedule=Schedule()), byzantine)
    with kernel.program.running(lambda: kernel.events):
        kernel.start()
        yield kernel


def node(kernel, name):
    return kernel.processes[name].instance.node


def act(kernel, name, script, crash_after=None):
    """Run ``script(node)`` as a handler of the node, and return the messages that it has sent."""
    before = len(kernel.sent)
    node(kernel, name).script = script
    assert kernel.submit(kernel.processes[name], len(kernel.taken) + 1, crash_after)
    return kernel.sent[before:]


def scheduled(protocol, steps, more=""):
    """Load a scenario of four validators with these steps."""
    return load_text(
        f"""
        schema = 6
        name = "steps"
        duration = "1s"
        ends_with_work = true
        calendar.day = "20s"
        validators = [{{ id = "n1" }}, {{ id = "n2" }}, {{ id = "n3" }}, {{ id = "n4" }}]
        consensus.protocol = "{protocol}"
        schedule.steps = [{steps}]
        {more}
        """
    )


def repeats(finished):
    """Whether a run's file takes the same steps, with the same decisions."""
    scenario = replay_scenario_of(finished.kernel)
    again = run_steps(load_text(resolved_toml(scenario)), recovers=False)
    same_decisions = again.kernel.judge.decisions == finished.kernel.judge.decisions
    return not again.skipped and same_decisions and replay_scenario_of(again.kernel) == scenario
