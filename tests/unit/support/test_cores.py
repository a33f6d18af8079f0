"""The number of cores behind the default of ``--jobs``."""

import os

import pytest

from chainsim.support.system.cores import available_cores


def test_affinity_limits_the_cores(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(os, "process_cpu_count", lambda: 3)
    assert available_cores(tmp_path) == 3


def test_system_with_an_unknown_number_of_cores_has_one(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(os, "process_cpu_count", lambda: None)
    assert available_cores(tmp_path) == 1


def version_1(folder, quota_us):
    return {f"{folder}/cpu.cfs_quota_us": f"{quota_us}\n", f"{folder}/cpu.cfs_period_us": "100\n"}


@pytest.mark.parametrize(
    ("groups", "files", "cores"),
    [
        ("0::/", {"cpu.max": "200 100\n"}, 2),
        ("0::/", {"cpu.max": "250 100\n"}, 3),
        ("0::/", {"cpu.max": "10 100\n"}, 1),
        ("0::/", {"cpu.max": "9900 100\n"}, 8),
        ("0::/", {"cpu.max": "max 100\n"}, 8),
        ("0::/a/b", {"a/cpu.max": "300 100", "a/b/cpu.max": "max 100", "c/cpu.max": "1 100"}, 3),
        ("0::/a/b:c", {"a/cpu.max": "300 100", "a/b:c/cpu.max": "200 100"}, 2),
        ("0::/a", {"cpu.max": "400 100", "a/cpu.max": "broken"}, 4),
        ("0::/", {"cpu.max": "100 0"}, 8),
        ("0::/", {"cpu.max/is-a-folder": ""}, 8),
        ("broken", {"cpu.max": "100 100"}, 8),
        ("2:cpu,cpuacct:/docker/id\n0::/", version_1("cpu", 200), 2),
        ("2:cpu:/a/b", version_1("cpu/a", 300) | version_1("cpu/a/b", -1), 3),
        ("3:cpuset:/a\n2:cpu:/", version_1("cpu/a", 100) | version_1("cpu", -1), 8),
    ],
)
def test_the_lowest_readable_quota_limits_the_cores(monkeypatch, tmp_path, groups, files, cores):
    monkeypatch.setattr(os, "process_cpu_count", lambda: 8)
    texts = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in (texts | {"proc/self/cgroup": groups}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert available_cores(tmp_path) == cores
