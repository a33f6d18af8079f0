"""The number of cores behind the default of ``--jobs``."""

import os

from chainsim.support.cores import available_cores


def test_affinity_limits_the_cores(monkeypatch) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _pid: {3, 5, 8}, raising=False)
    assert available_cores() == 3


def test_system_without_affinity_has_all_its_cores(monkeypatch) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.delattr(os, "sched_getaffinity", raising=False)
    assert available_cores() == 64
