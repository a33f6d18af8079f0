"""The terminal dashboard: watch, pause and rewind a run, and inject faults. See README.md."""
