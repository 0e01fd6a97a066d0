"""Runs the steps of `.ci/run` side by side, and reports their results and times."""

import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from xml.etree import ElementTree

RESULTS = Path("target/ci")
SLOWEST_TESTS_SHOWN = 20
# The report repeats the lines that begin so, because people read only the end of the output.
NOTICES = ("LEFT OUT", "REPEATED ONCE", "NOT REPEATED")
# The exit code of a step that finds that it cannot run here, as in Automake.
EXIT_LEFT_OUT = 77


class Queue(Enum):
    """Each queue runs one step at a time, beside the other queues."""

    # These two have idle priority, so they get only the processor time that the tests leave.
    COMPUTE = auto()
    TOOLS = auto()

    TESTS = auto()
    # For tests that need so little processor time that they fit beside the others.
    LIGHT_TESTS = auto()
    # For tests that judge time. They start only when nothing else can run.
    ALONE = auto()


@dataclass(eq=False)
class Step:
    name: str
    queue: Queue
    command: str
    needs: list["Step"] = field(default_factory=list)
    # What this machine lacks for the step. The step is then left out, and counts as passed for those that need it.
    lacks: str | None = None

    @property
    def log(self) -> Path:
        return RESULTS / f"{self.name}.log"


class Verdict(Enum):
    PASSED = "passed"
    LEFT_OUT = "LEFT OUT"
    FAILED = "FAILED"
    NOT_RUN = "NOT RUN"


@dataclass
class Result:
    verdict: Verdict
    start: float
    elapsed: float = 0
    cpu: float = 0


@dataclass
class Running:
    step: Step
    process: subprocess.Popen[bytes]
    start: float


def with_needs(steps: list[Step]) -> list[Step]:
    """Each step once, after those that it needs."""
    ordered = []
    for step in steps:
        if not step.lacks:
            ordered += with_needs(step.needs)
        ordered.append(step)
    return list(dict.fromkeys(ordered))


class Schedule:
    def __init__(self, steps: list[Step]) -> None:
        self.waiting = sorted(with_needs(steps), key=lambda step: step.queue is Queue.ALONE)
        self.running: dict[int, Running] = {}
        self.results: dict[Step, Result] = {}
        self.notices: list[str] = []
        self.began = time.monotonic()

    def now(self) -> float:
        return time.monotonic() - self.began

    def run(self) -> None:
        """Runs every step whose needs have passed."""
        shutil.rmtree(RESULTS, ignore_errors=True)
        RESULTS.mkdir(parents=True)
        for number in signal.SIGHUP, signal.SIGINT, signal.SIGTERM:
            signal.signal(number, lambda *_: sys.exit("interrupted"))

        try:
            while self.waiting or self.running:
                if step := next(filter(self.can_start, self.waiting), None):
                    self.start(step)
                else:
                    self.await_one()
        finally:
            self.stop()
            self.report()

    def has_failed(self, steps: list[Step]) -> bool:
        return any(self.results[step].verdict in (Verdict.FAILED, Verdict.NOT_RUN) for step in steps)

    def can_start(self, step: Step) -> bool:
        if step.lacks:
            return True
        if not all(need in self.results for need in step.needs):
            return False

        busy = {running.step.queue for running in self.running.values()}
        return not busy if step.queue is Queue.ALONE else step.queue not in busy

    def start(self, step: Step) -> None:
        self.waiting.remove(step)
        if step.lacks:
            self.results[step] = Result(Verdict.LEFT_OUT, self.now())
            self.notices.append(f"LEFT OUT: {step.name}, which needs {step.lacks}")
            return
        if self.has_failed(step.needs):
            self.results[step] = Result(Verdict.NOT_RUN, self.now())
            return

        print(f"-- {step.name} starts at {self.now():.0f} s, and writes to {step.log}")
        priority = ["chrt", "--idle", "0"] if step.queue in (Queue.COMPUTE, Queue.TOOLS) else []
        command = [*priority, "bash", "-euxo", "pipefail", "-c", step.command]

        # Not a session of its own: Linux would give each session an equal share of the cores, whatever its priority.
        with step.log.open("w") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
        self.running[process.pid] = Running(step, process, self.now())

    def await_one(self) -> None:
        pid, status, usage = os.wait4(-1, 0)
        # As the first process of a container, this one also inherits orphans.
        if pid not in self.running:
            return

        ended = self.running.pop(pid)
        ended.process.returncode = os.waitstatus_to_exitcode(status)
        verdict = {0: Verdict.PASSED, EXIT_LEFT_OUT: Verdict.LEFT_OUT}.get(ended.process.returncode, Verdict.FAILED)
        result = Result(verdict, ended.start, self.now() - ended.start, usage.ru_utime + usage.ru_stime)
        self.results[ended.step] = result

        output = ended.step.log.read_text(errors="replace")
        self.notices += [line for line in output.splitlines() if line.startswith(NOTICES)]
        print(f"\n== {ended.step.name} ==\n{output}", end="")
        print(f"== {ended.step.name}: {verdict.value} after {result.elapsed:.0f} s, with {result.cpu:.0f} s of CPU ==\n")

    def stop(self) -> None:
        for pid in self.running:
            with suppress(ProcessLookupError):
                os.killpg(pid, signal.SIGTERM)
        while self.running:
            self.await_one()

        for step in self.waiting:
            self.results[step] = Result(Verdict.NOT_RUN, self.now())

    def report(self) -> None:
        print_slowest_tests()

        print(f"\n{'STEP':<30}{'START':>8}{'ELAPSED':>10}{'CPU':>10}  RESULT")
        for step, result in self.results.items():
            print(f"{step.name:<30}{result.start:6.0f} s{result.elapsed:8.0f} s{result.cpu:8.0f} s  {result.verdict.value}")
        cpu = sum(result.cpu for result in self.results.values())
        print(f"{'total':<38}{self.now():8.0f} s{cpu:8.0f} s\n")

        for notice in self.notices:
            print(notice)


def print_slowest_tests() -> None:
    tests = [test for report in RESULTS.glob("*.xml") for test in ElementTree.parse(report).iter("testcase")]
    tests.sort(key=lambda test: float(test.attrib["time"]), reverse=True)

    if tests:
        print("The slowest tests of the slow tier:")
    for test in tests[:SLOWEST_TESTS_SHOWN]:
        print(f"{float(test.attrib['time']):6.0f} s  {test.attrib['classname']} {test.attrib['name']}")
