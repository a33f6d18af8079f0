"""The commands of the section "Test chainsim itself" of ``--help``."""
