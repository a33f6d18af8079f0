"""Playback control for the dashboard's run: pause, speed, single steps, seeks and breakpoints.

A *seek* runs at full speed to the time in ``run.goal``. To go back, it executes the run again from
the start. A *notable* event is one that the user can jump to, such as a fault or an auction.
"""

from collections.abc import Callable
from typing import Final

from chainsim.dashboard.model.live_run import Condition, Goal, LiveRun
from chainsim.dashboard.model.scene import properties
from chainsim.dashboard.playback import breakpoints
from chainsim.dashboard.playback.auto_pace import AutoPace
from chainsim.dashboard.playback.breakpoints import BadBreakpoint
from chainsim.dashboard.playback.pacing import AUTOMATIC, NORMAL, Pace, show_speed
from chainsim.dashboard.sentences.wording import describe_event, sentence
from chainsim.support import wall_clock
from chainsim.support.text.moments import parse_time
from chainsim.trace.records import Executed, Record, Violation
from scenarios.derived_facts import is_long_run
from scenarios.values.units import UnitError


class Player:
    """Decides when a run advances and when it stops; ``say`` receives messages for the user.

    ``speed`` is in virtual seconds per second, and None is as fast as possible. With ``AUTOMATIC``,
    a long run with 24-hour days chooses its own speed for each period.
    """

    def __init__(self, run: LiveRun, speed: int | None, say: Callable[[str], None]) -> None:
        self.run: Final = run
        self.pace: Final = Pace(NORMAL if speed == AUTOMATIC else speed)
        has_hours = run.model.info.clock.is_real and is_long_run(run.scenario)
        self.auto = AutoPace(run) if speed == AUTOMATIC and has_hours else None
        self.stretch = ""
        """The text that describes the current automatic speed; empty at a fixed speed."""
        self.is_behind = False
        """Whether the last tick ran out of time, so that the run is slower than its set speed."""
        self.playing = True
        self.breakpoint = ""
        """The breakpoint as the user typed it; empty if there is none."""
        self._say: Final = say
        self._break: Condition | None = None
        """The parsed breakpoint."""
        self._once: Condition | None = None
        """A further condition that stops the run only once, as for "next block"."""

    def idle(self) -> bool:
        """Whether the run is paused or over, and is not jumping to another time."""
        return not self.run.goal and (not self.playing or self.run.over)

    def unpaced(self) -> bool:
        """Whether the run is advancing at full speed."""
        return not self.idle() and (self.run.goal is not None or self.pace.speed is None)

    def mode(self) -> str:
        """The playback state: running, PAUSED, OVER, ahead (seeking) or again (re-executing)."""
        goal = self.run.goal
        if goal is not None:
            return "again" if goal.back else "ahead"
        if self.run.over:
            return "OVER"
        return "running" if self.playing else "PAUSED"

    def tick(self, deadline_ns: int) -> None:
        """Advances the run until ``deadline_ns`` at the latest."""
        run = self.run
        if run.goal is not None:
            back = run.goal.back
            if run.seek(deadline_ns):
                self._end_seek(back)
        elif self.playing and not run.over:
            target_us = self._target_us(wall_clock.now_ns())
            run.advance(target_us, deadline_ns)
            self.is_behind = not run.REAL and run.now_us < target_us
            self.pace.reached(wall_clock.now_ns(), run.now_us)
        self._note_violations()
        if run.halted_by is not None:
            self._pause_at(run.halted_by)

    def _target_us(self, now_ns: int) -> int:
        """The virtual time to run to, after any automatic change of speed."""
        until_us = self.run.scenario.duration
        if self.auto:
            speed, self.stretch, until_us = self.auto.stretch(now_ns)
            if speed != self.pace.speed:
                self.pace.speed = speed
                self.pace.start(now_ns, self.run.now_us)
        target_us = self.pace.target_us(now_ns)
        return until_us if target_us is None else min(target_us, until_us)

    def _end_seek(self, back: bool) -> None:
        """Ends a seek. A forward seek pauses the run, and a backward one keeps its state."""
        if self.auto:
            self.auto.forget()
        if self.run.halted_by is not None:
            return
        if not back:
            self.playing = False
            self._stop_once(None)
        self.start()

    def _pause_at(self, record: Record) -> None:
        """Pauses the run, and tells the user of the record at which it stopped."""
        self.playing = False
        self._stop_once(None)
        info = self.run.model.info
        event = self.run.model.highlights.get(record.at_us) if type(record) is Executed else None
        words = event or sentence(record, info)
        self._say(f"stopped at {info.clock.at(record.at_us, exact=True)}: {words}")
        self.run.halted_by = None

    def _note_violations(self) -> None:
        """Passes the first violation of each check to the dashboard's model."""
        run = self.run
        run.simulation.suite.catch_up()
        for check in run.simulation.suite.checks:
            if check.findings:
                finding = check.findings[0]
                run.model.on_violation(
                    Violation(finding.at_us, finding.node, check.name, finding.what)
                )

    def _violation_count(self) -> int:
        suite = self.run.simulation.suite
        suite.catch_up()
        return sum(1 for check in suite.checks if check.findings)

    # User commands

    def start(self) -> None:
        """Restarts pacing from the current wall-clock and virtual times."""
        self.is_behind = False
        self.pace.start(wall_clock.now_ns(), self.run.now_us)

    def toggle_pause(self) -> None:
        """Pauses or resumes the run, or cancels a forward seek."""
        if self.cancel_seek():
            return
        if self.run.over:
            self._say("the run is over: g or p goes back, w saves it as a scenario, q quits")
        else:
            self.playing = not self.playing
            self.start()

    def cancel_seek(self) -> bool:
        """Cancels a jump to a later virtual time; False if none is in progress."""
        if self.run.goal is None or self.run.goal.back:
            return False
        self.run.goal = None
        self._end_seek(False)
        return True

    def step_event(self) -> None:
        """Pauses the run, executes one event, and names it with the last thing that it logged."""
        run, model = self.run, self.run.model
        self.playing = False
        entries, event = model.log_entries, run.step()
        if run.halted_by is not None:
            self._pause_at(run.halted_by)
        elif event:
            logged = [sentence(model.log[-1], model.info)] if model.log_entries > entries else []
            self._say("; ".join((describe_event(event), *logged)))

    def step_change(self, shown: Callable[[], object]) -> None:
        """Runs until the next block or important event, or until ``shown`` gives another value."""
        model = self.run.model

        def visible() -> object:
            return (
                model.height,
                model.news[-1] if model.news else None,
                self._violation_count(),
                shown(),
            )

        before = visible()
        self._run_until(lambda _: visible() != before)

    def step_block(self) -> None:
        """Runs until the first validator executes the next block."""
        height = self.run.model.height
        self._run_until(lambda r: type(r) is Executed and not r.replayed and r.sequence > height)

    def next_notable(self) -> None:
        """Runs until the next notable event, such as a fault or an auction, or a violation."""
        run = self.run
        seen, broken = len(run.model.notable), self._violation_count()
        self._run_until(lambda r: len(run.model.notable) > seen or self._violation_count() > broken)

    def previous_notable(self) -> None:
        """Rewinds to the previous notable event or violation."""
        times = [*self.run.model.notable]
        times += [p.at_us for p in properties(self.run) if p.breaches and p.at_us]
        before = [at_us for at_us in times if at_us < self.run.now_us]
        if before:
            self.playing = False
            self.run.go_to(max(before))
        else:
            self._say(self.run.model.info.say("no earlier fault, view change or violation"))

    def _run_until(self, condition: Condition) -> None:
        """Runs at full speed until a trace record meets ``condition``, or the run ends."""
        if self.run.over:
            self._say("the run is over")
            return
        self.playing = False
        self._stop_once(condition)
        self.run.goal = Goal(self.run.scenario.duration)

    def change_speed(self, direction: int) -> None:
        """Selects the next higher (1) or lower (-1) speed, which ends the automatic pace."""
        self.auto, self.stretch = None, ""
        self.pace.step(direction)
        self.start()
        self._say(f"speed {show_speed(self.pace.speed)}: virtual seconds per second")

    def go(self, text: str) -> None:
        """Seeks to a typed time: seconds (``12.5``), a duration (``82h15m``), a time on a business
        day (``2027-03-29T10:15``), or a step like ``+3``."""
        if not text:
            return
        sign = text[0] if text[0] in "+-" else ""
        try:
            us = parse_time(text[len(sign) :].strip(), self.run.scenario)
        except UnitError as error:
            self._say(f"{text}: {error}")
            return
        now_us = self.run.now_us
        self.playing = False
        self.run.go_to(now_us + us if sign == "+" else now_us - us if sign else us)

    # Breakpoints

    def stop_when(self, text: str) -> None:
        """Sets the breakpoint from typed text; empty text clears it."""
        names = (*self.run.model.info.ids, *self.run.simulation.clients)
        try:
            self._break = self._parse_breakpoint(text, names) if text else None
        except BadBreakpoint as error:
            self._say(str(error))
            return
        self.breakpoint = text
        self._stop_once(self._once)
        self._say(f"stops at: {text}" if text else "breakpoint cleared")

    def _parse_breakpoint(self, text: str, names: tuple[str, ...]) -> Condition:
        """Turns a breakpoint into a test of trace records. ``names`` are the known node ids."""
        if text != "violation":
            return breakpoints.parse(text, names, self.run.model.info.protocol.words)
        broken = self._violation_count()
        return lambda _: self._violation_count() > broken

    def _stop_once(self, condition: Condition | None) -> None:
        """Makes the run stop at ``condition`` or at the breakpoint; None leaves only the latter."""
        self._once = condition
        tests = [test for test in (self._once, self._break) if test is not None]
        self.run.stop_when = (lambda r: any(test(r) for test in tests)) if tests else None
