"""The commands of the section "Study a run" of ``--help``."""
