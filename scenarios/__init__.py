"""Scenario files: schema, loader, faults, workloads and the shipped library.

- ``--set``, ``--validators`` and ``--fault``: ``syntax.overrides``, ``reading.by_hand``.
- Dates and amounts: ``rewriting.notation``, ``values.money``.
- What each schema means: ``tables.meanings``.
- The genesis: ``tables.genesis_spec``.
- Errors that span several fields: ``validation.rules``.
- The basic actions of each fault, which the simulator carries out: ``faults.primitives``.
"""

from scenarios import _compat  # noqa: F401
