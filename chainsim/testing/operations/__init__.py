"""The methods of ``Cluster``, in layers: queries, time, faults, and rules for messages."""
