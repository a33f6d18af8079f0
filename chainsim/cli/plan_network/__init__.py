"""The commands of the section "Plan a network" of ``--help``."""
