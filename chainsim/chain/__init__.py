"""Writes, reads and verifies a stored chain. No other package uses SQLite.

=========  =====================================================================================
format     ``schema`` has the tables, ``rows`` the rows of a block, ``packing`` the signed
           batches and checkpoints, and ``origin`` the genesis and the signature scheme.
           ``state`` packs, reads and checks the ledger's final state.
writing    ``writer``
reading    ``database`` opens the file; ``entries`` and ``queries`` read it for other packages.
           ``truncation`` makes it end at an earlier block.
verifying  ``walk`` checks a ``source`` of blocks and gives a ``verdict``. ``run_source`` is the
           source for a run's database; ``processes/`` has the one for a validator's folder.
comparing  ``comparison`` finds the first difference between two databases.
=========  =====================================================================================
"""
