"""Says what a fault does and to whom, for the dashboard's history: ``v1 and v2 down``.

It shortens the phrases of the run's final summary. Each kind of fault has a template, ``PHRASE``,
in which ``{who}`` stands for the nodes. A ``FaultLine`` is one period in which a fault was active,
and its ``deeds`` count what each Byzantine node really did in that period.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.sentences.conditions import censored, impairment
from chainsim.report.wording.names import FaultNames
from chainsim.report.wording.network.faults import actual_fault_lines, deed_of
from chainsim.results.figures.highlights.fault_lines import partition_sides
from chainsim.results.values.nodes import FaultLine
from chainsim.support.text.prose import collapse_spaces
from chainsim.support.text.quantities import plural
from scenarios.faults import fault_class
from scenarios.faults.disk import Full
from scenarios.faults.effects import OnMessages
from scenarios.faults.network import Link, Partition
from scenarios.faults.process import Pause


class _LabelNames(FaultNames):
    """Names the nodes in a fault's phrase, without "was" or "were": ``Ministry down``."""

    VERBS = ("", "")

    is_counted = False
    """Whether several nodes are counted instead of named: ``3 validators down``."""

    def of(self, nodes: Iterable[str]) -> str:
        """Name the nodes, or count them if ``is_counted`` is set or they are all validators."""
        distinct = list(dict.fromkeys(nodes))
        if distinct[1:] and (self.is_counted or self._members == set(distinct)):
            return plural(len(distinct), "validator" if self.are_validators(distinct) else "node")
        return super().of(distinct)

    def fault(self, fault: FaultLine, template: str = "", *, with_leader: bool = False) -> str:
        """Return the phrase for a fault. A ``template`` replaces that of the fault's kind."""
        sides = sorted(fault.groups, key=len)
        # The usual phrase of a partition names its smaller side, as cut off from the rest. With
        # equal sides, or more than two, all sides are listed instead.
        if sides[2:] or (sides[1:] and len(sides[0]) == len(sides[1])):
            return f"network split: {' | '.join(map(self.of, sides))}"
        if self.is_counted and (hit := sides[0] if sides else fault.nodes)[1:]:
            template = (template or fault_class(fault.kind).PHRASE).replace("{who}", self.of(hit))
        return collapse_spaces(super().fault(fault, template))


def fault_phrase(scene: Scene, index: int, periods: Sequence[FaultLine], *, brief: bool) -> str:
    """Return one phrase for all ``periods`` of the scenario's fault number ``index``. ``periods``
    is empty if the fault hasn't begun. A ``brief`` phrase counts nodes instead of naming them."""
    info, fault = scene.info, scene.scenario.faults[index]
    names = _LabelNames(info.ids, {"primary": "the leader", **info.parties})
    names.is_counted = brief
    targets = tuple(fault.selectors())
    hit = tuple(dict.fromkeys(node for period in periods for node in period.nodes)) or targets
    line = FaultLine(kind=fault.kind, nodes=hit, from_us=0, index=index, targets=targets)
    if isinstance(fault, Partition):
        line = replace(line, groups=partition_sides(fault, info.committee.ids))
    if isinstance(fault, Pause):  # not "paused", which the dashboard says of its own playback
        return names.fault(line, "{who} frozen")
    # A fault on the machines or on all links of its nodes has the label that their rows have.
    is_on_messages = any(isinstance(effect, OnMessages) for effect in fault.effects())
    is_on_machines = isinstance(fault, Full) or (fault.effects() and not is_on_messages)
    if is_on_machines or (isinstance(fault, Link) and fault.node):
        is_all = set(hit).issuperset(info.committee.ids) or targets == ("all",)
        return (
            f"{'all validators' if is_all else names.fault(line, '{who}')}: {impairment(fault)[0]}"
        )
    if behaviour := info.faults[index].behaviour:
        deeds = [deed for period in periods for deed in period.deeds or ()]
        # A period's deeds are traced only when it ends, so get those of an open one from the run.
        if any(period.until_us is None for period in periods):
            deeds += scene.probe.deeds.get(index, ())
        if not any(deed.counts for deed in deeds):
            suffix = ", no attack" if periods else ""
            return names.fault(line, "{who} Byzantine") + suffix
        if any(deed.attacked for deed in deeds) and (victims := censored(scene, index)):
            return f"{names.fault(line, '{who}')} {victims}"
        line = replace(line, behaviour=behaviour, deeds=tuple(deeds))
    phrase = "; ".join(deed_of(done, names, scene.scenario) for done in actual_fault_lines(line))
    # If the phrase names no nodes, as in "some connections kept failing", put them in front. The
    # faults on messages have no "{who}", but name their nodes by other means.
    if "{who}" not in fault.PHRASE and targets and not is_on_messages:
        return f"{names.fault(line, '{who}')}: {phrase}"
    return phrase
