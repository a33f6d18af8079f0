"""Builds and executes the run of a scenario, records it, and replays it.

Start at ``build``. Its ``Simulation`` joins a simulated world with the checks and the measurement,
runs it, and returns the result. ``recorded`` does that for a command, and writes the run's folder.

- Populating the world: ``setup``, ``nodes``, ``settings``.
- Informing the checks: ``check_context``, ``hostility``.
- Sending the plan: ``dispatching``, ``joining``.
- Adding business during a run: ``recording``, ``live_verbs``, ``live_plan``.
- Giving up a run without progress: ``message_cap``, ``patience``.
- Judging a load for longer, and naming its limit: ``joint_load``, ``load_probe``, ``bottleneck``,
  ``utilisation``, ``candidates``, ``relief``.
- Comparing with the run without faults: ``baseline``, ``branching``, ``paired_run``.
- Storing and repeating a run: ``new_folder``, ``run_database``, ``replay``, ``legacy``.
"""
