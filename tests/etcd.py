"""Builds the adapter for etcd's raft, for tests and measurements."""

import os
import shutil
import subprocess
from functools import cache
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
TARGET = "build/etcd-raft"
SOURCES = Path(os.environ.get("ETCD_GOPATH", "/usr/share/gocode"), "src/go.etcd.io/etcd/raft")
CAN_BUILD = shutil.which("go") is not None and SOURCES.is_dir()

needs_etcd = pytest.mark.skipif(not CAN_BUILD, reason="needs golang-go and golang-etcd-server-dev")


@cache
def adapter() -> Path:
    """The executable, built from the current sources."""
    subprocess.run(["make", "--silent", "--no-print-directory", TARGET], cwd=ROOT, check=True)
    return ROOT / TARGET
