"""Words what happened to the network: faults, nodes, licences, forks and load."""
