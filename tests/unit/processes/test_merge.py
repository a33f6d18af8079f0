"""Merging several processes' records in time order."""

from chainsim.processes.local.merge import Merge
from chainsim.trace.records import NodeChanged


def at(*times_us: int) -> list[NodeChanged]:
    return [NodeChanged(at_us, "v0", "up") for at_us in times_us]


def take(merge: Merge, source: str, until_us: int, *times_us: int) -> None:
    for record in at(*times_us):
        merge.add(record)
    merge.advance(source, until_us)


def test_records_are_released_only_up_to_the_lowest_watermark() -> None:
    merge = Merge()
    take(merge, "a", 100, 10, 90)
    take(merge, "b", 50, 20)
    assert list(merge.ready(1000)) == at(10, 20)
    take(merge, "b", 200, 60, 95)
    assert list(merge.ready(92)) == at(60, 90)
    assert list(merge.ready(1000)) == at(95)


def test_merge_skips_a_stopped_process_and_redates_its_late_records() -> None:
    merge = Merge()
    take(merge, "a", 50, 10)
    merge.remove("a")
    take(merge, "b", 100, 20, 70)
    assert list(merge.ready(1000)) == at(10, 20, 70)
    take(merge, "a", 110)
    take(merge, "b", 200, 120)
    take(merge, "a", 200, 55, 111)
    assert list(merge.ready(1000)) == at(100, 111, 120)
