"""The ledger: a deterministic state machine for cash and securities. Start at ``execution``.

``request_execution`` applies the ``request_checks``, then calls the transaction's handler. Each
transaction type's body (its fields) and handler share a module, and ``transactions`` collects the
bodies. These modules are in five packages, each of which uses only those after it: ``issuance``,
``servicing``, ``settlement``, ``compliance`` and ``governance``. Handlers reach the ``store``
through a ``context.TxContext``. ``contracts`` runs users' code on top of those packages.

Below them are values and pure functions: ``queues``, ``genesis``, ``instruments``, ``values`` and
``conventions``. ``outcomes`` reads receipts for outputs, and takes no part in the execution.
"""
