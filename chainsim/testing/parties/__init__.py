"""The parties of a cluster, with the interface that a deployed party has."""
