"""The base classes of ``Cluster``, the simulated network that a test controls. Each builds on the
previous one: ``queries``, ``time_operations``, ``fault_operations``, ``message_rules`` and
``timer_operations``."""
