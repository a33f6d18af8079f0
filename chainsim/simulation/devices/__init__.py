"""The devices of a simulated machine: clock, CPU queues, disk and key store."""
