"""The commands of the section "Write and run a scenario" of ``--help``."""
