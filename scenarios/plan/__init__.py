"""The plan of a run: transactions of workloads and faults, and the parties that send them."""
