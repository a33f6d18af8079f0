"""The parts on which ``scenarios.schema`` builds: a scenario's tables, the metrics that it can set
limits on, and the differences between versions of the file format."""
