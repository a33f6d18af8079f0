"""The samples that each release wrote, and the tests that open them.

A new release writes these samples into its folder:

- ``manual.txt``: ``python -m tests.stored.manual``: the names that its users' manual shows. Only
  the last release's programs must keep working, so delete this file from the release before.
- ``deployment-*.tar.xz``: ``python -m tests.stored.deployment FOLDER``: deployments without their
  key files, with block archives, intents, request files and a successor definition.
- ``scenarios.tar.xz``: the shipped scenarios, regressions and examples.
- run folders, ``sweep/``, ``bench.json``: ``chainsim run``, ``explore`` and ``bench --save``; a
  failing run of an external protocol includes its timeline.
- ``stress-test/``: the scenario, the command and the outputs of ``stress`` or a ranked ``--vary``.
- ``interrupted-stress-test/``: the same ``stress``, ended with SIGTERM after a few runs.
- run folders with a ``[schedule]``: counterexamples and other runs of a protocol alone;
  ``test_stored_finds.py`` lists them, with the repair of each flawed protocol.
- ``*-attack-*/``, ``attack.json``: ``chainsim attack --json``; ``command.txt`` has this command,
  and those that use the checks and the attack in ``limits.py.txt``, whose suffix keeps the
  formatter away.
- ``*-proof.json``, ``genesis.json``, ``*-verified.json``, ``*-shown.json``: ``chainsim show``,
  ``export`` and ``verify`` on a stored run; ``command.txt`` has the commands.
- ``saved-from-test.toml``: the scenario that the pytest plugin saved for the failing test in
  ``saving_test.py.txt``. Likewise, ``always.py.txt`` saved the run folder ``cluster-*/``.
- ``*.xlsx``, ``tables/``: ``chainsim export`` of a stored run.
- ``failed-sweep/``: the journal of an ``explore`` with failures, whose outcomes it stores.
- ``passed-sweep/``: ``explore`` without a failure, if ``sweep/`` has no passed seed for
  ``--resume`` to keep.

The tests find each sample by its file name, so an older release may lack some. Before recording
deployments, add the release's new transactions to ``deployment.toml``. Their keys derive
from a fixed seed, and ``expected.json`` in each archive has the block hashes and state roots and,
since 0.3.0, the output of ``/health`` and the series of ``/metrics``.
"""
