"""Support for asynchronous tests: runs a simulated cluster on trio's clock, so that a test's own
tasks can await the payments and queries of simulated parties, such as banks."""
