"""Viewstamped Replication (Liskov and Cowling), with a disk in place of the recovery protocol."""

from dataclasses import dataclass

from chainsim import Node


@dataclass
class Request:
    token: str


@dataclass
class Prepare:
    view: int
    index: int
    token: str
    commit: int


@dataclass
class PrepareOk:
    view: int
    index: int


@dataclass
class Commit:
    view: int
    index: int  # the length of the primary's log
    commit: int


@dataclass
class StartViewChange:
    view: int


@dataclass
class DoViewChange:
    view: int
    normal_view: int
    log: list[str]
    commit: int


@dataclass
class StartView:
    view: int
    log: list[str]
    commit: int


@dataclass
class GetState:
    view: int
    index: int


@dataclass
class NewState:
    view: int
    index: int
    suffix: list[str]  # the entries after index
    commit: int


@dataclass
class Installed:
    view: int
    log: list[str]


@dataclass
class Appended:
    tokens: list[str]


@dataclass
class Moved:
    view: int


class VR(Node):
    fault_model = "crash"

    # Rules

    def primary(self):
        return self.peers[self.view % len(self.peers)]

    def is_normal(self):
        return self.view == self.normal_view

    def leads(self):
        return self.is_normal() and self.primary() == self.id

    def rank(self, report):
        return report.normal_view, len(report.log)

    def accepts_start(self, view):
        return view > self.view or (view == self.view and not self.is_normal())

    def save_view(self):
        self.store(Moved(self.view))

    def join(self, view):
        """A view has started without us. Keep the log until the primary's state arrives."""
        if view > self.view:
            self.move(view)
        self.send(self.primary(), GetState(view, self.commit))

    # State

    def on_boot(self, records):
        self.view = self.normal_view = 0
        self.log = []
        for record in records:
            match record:
                case Installed(view, log):
                    self.view = self.normal_view = view
                    self.log = list(log)
                case Appended(tokens):
                    self.log += tokens
                case Moved(view):
                    self.view = view
        self.commit = self.last_decided
        self.failures = 0
        self.reset()
        self.set_timer("tick", 0)

    def reset(self):
        self.acks = {}
        self.changers = {self.id}
        self.reports = {}
        self.set_leader(self.view, self.primary() if self.is_normal() else None)
        self.watch()

    def watch(self):
        self.set_timer("watch", self.timeout_us * (1 + self.failures))

    def move(self, view):
        self.view = view
        self.save_view()
        self.failures += 1
        self.reset()

    def install(self, view, log):
        self.view = self.normal_view = view
        self.log = list(log)
        self.store(Installed(view, list(log)), replace=True)
        self.reset()

    def append(self, tokens):
        if tokens:
            self.log += tokens
            self.store(Appended(list(tokens)))

    def learn(self, commit):
        while self.commit < min(commit, len(self.log)):
            self.commit += 1
            self.failures = 0
            self.decide(self.commit, self.log[self.commit - 1])

    def acknowledge(self, commit):
        self.send(self.primary(), PrepareOk(self.view, len(self.log)))
        self.learn(commit)
        self.watch()

    # Events

    def on_submit(self, token):
        if self.leads():
            self.order(token)
        elif self.is_normal():
            self.send(self.primary(), Request(token))

    def on_timer(self, name):
        if name == "tick":
            if self.leads():
                self.send(self.others, Commit(self.view, len(self.log), self.commit))
                self.tally()
            elif not self.is_normal():
                self.campaign()
            self.set_timer("tick", self.timeout_us / 3)
        elif not self.leads():
            if self.is_normal() or len(self.changers) >= self.quorum:  # never run ahead alone
                self.move(self.view + 1)
                self.campaign()
            else:
                self.watch()

    def on_message(self, sender, message):
        match message:
            case Request(token):
                if self.leads():
                    self.order(token)
            case _ if message.view < self.view:
                pass
            case StartViewChange() | DoViewChange():
                self.on_view_change(sender, message)
            case StartView(view, log, commit):
                if self.accepts_start(view):
                    self.install(view, log)
                    self.acknowledge(commit)
            case Prepare(view) | Commit(view) if view > self.view or not self.is_normal():
                self.join(view)
            case _ if message.view > self.view:
                pass
            case Prepare(view, index, token, commit):
                if index == len(self.log) + 1:
                    self.append([token])
                self.follow(index, commit)
            case Commit(view, index, commit):
                self.follow(index, commit)
            case PrepareOk(view, index) if self.leads():
                self.acks[sender] = max(self.acks.get(sender, 0), index)
                self.tally()
            case GetState(view, index) if self.leads():
                self.send(sender, NewState(view, index, self.log[index:], self.commit))
            case NewState(view, index, suffix, commit) if index <= len(self.log):
                if self.is_normal():
                    self.append(suffix[len(self.log) - index :])
                else:
                    self.install(view, self.log[:index] + suffix)
                self.acknowledge(commit)

    # Normal operation

    def order(self, token):
        if token not in self.log:
            self.append([token])
            self.send(self.others, Prepare(self.view, len(self.log), token, self.commit))
            self.tally()

    def follow(self, index, commit):
        if index > len(self.log):
            self.send(self.primary(), GetState(self.view, len(self.log)))
        self.acknowledge(commit)

    def tally(self):
        held = sorted([len(self.log), *self.acks.values()], reverse=True)
        if len(held) >= self.quorum:
            self.learn(held[self.quorum - 1])

    # View change

    def campaign(self):
        self.send(self.others, StartViewChange(self.view))
        self.report()

    def report(self):
        if len(self.changers) >= self.quorum:
            report = DoViewChange(self.view, self.normal_view, list(self.log), self.commit)
            self.send(self.primary(), report)

    def on_view_change(self, sender, message):
        if message.view > self.view:
            self.move(message.view)
            self.campaign()
        if self.is_normal():
            if self.leads() and sender != self.id:
                self.send(sender, StartView(self.view, list(self.log), self.commit))
            return
        if sender not in self.changers:
            self.changers.add(sender)
            if len(self.changers) == self.quorum:
                self.report()
        if isinstance(message, DoViewChange):
            self.reports[sender] = message
            if len(self.reports) >= self.quorum:
                reports = list(self.reports.values())
                self.install(self.view, max(reports, key=self.rank).log)
                self.learn(max(report.commit for report in reports))
                self.send(self.others, StartView(self.view, list(self.log), self.commit))


class LongestLog(VR):
    """The new primary adopts the longest log, ignoring the view in which its sender was last
    normal."""

    def rank(self, report):
        return len(report.log)


class RepeatedStart(VR):
    """A late or repeated StartView is applied when the replica is already normal in that view,
    which erases acknowledged entries."""

    def accepts_start(self, view):
        return view >= self.view


class EarlyTruncation(VR):
    """State transfer into a newer view cuts the log to the commit number and turns normal before
    the new state arrives (the VR Revisited flaw)."""

    def join(self, view):
        self.install(view, self.log[: self.commit])
        self.send(self.primary(), GetState(view, len(self.log)))


class ViewNotStored(VR):
    """The view number is stored only when a view starts, so a replica that restarts during a view
    change returns to the old view."""

    def save_view(self):
        pass


CORRECT = VR
FLAWED = (LongestLog, RepeatedStart, EarlyTruncation, ViewNotStored)
