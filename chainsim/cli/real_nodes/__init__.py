"""The commands of the section "Operate real nodes" of ``--help``."""
