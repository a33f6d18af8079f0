"""Forked jobs read one baseline's chain, and so share the position in its temporary file."""

import os

import pytest

from chainsim.results.storage.agreed_chain import AgreedChain
from chainsim.runs.build import build
from scenarios.loader import load

pytestmark = pytest.mark.slow


def test_reading_spilled_blocks_neither_uses_nor_moves_the_files_position():
    blocks = list(build(load("quick", ["consensus.signatures=fast"])).run().chain)
    chain = AgreedChain(kept=1)
    for height, block in enumerate(blocks):
        chain.add(height, block)
    descriptor = chain._file.fileno()
    os.lseek(descriptor, 1, os.SEEK_SET)  # as another job's read would
    assert list(chain) == blocks
    assert os.lseek(descriptor, 0, os.SEEK_CUR) == 1
