"""The invariants and memory bounds by which a replica's shared components are checked."""
