"""The commands of the section "Find and explain failures" of ``--help``."""
