"""A failed step fails the run and stops only what needs it, and a step that judges time has nothing beside it."""

import contextlib
import io
import tempfile
import unittest

from schedule import EXIT_LEFT_OUT, Queue, Schedule, Step, Verdict


def run(steps: list[Step]) -> Schedule:
    schedule = Schedule(steps)
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.redirect_stdout(io.StringIO()):
        schedule.run()
    return schedule


class Steps(unittest.TestCase):
    def test_a_failure_stops_only_the_steps_that_need_it(self) -> None:
        build = Step("build", Queue.TESTS, "false | cat; true")
        test = Step("test", Queue.TESTS, "true", [build])
        other = Step("other", Queue.TESTS, "true")

        schedule = run([test, other])

        verdicts = [schedule.results[step].verdict for step in (build, test, other)]
        self.assertEqual(verdicts, [Verdict.FAILED, Verdict.NOT_RUN, Verdict.PASSED])
        self.assertTrue(schedule.has_failed([test]))

    def test_queues_run_side_by_side_and_a_timed_step_runs_after_them(self) -> None:
        timed = Step("timed", Queue.ALONE, "test -e written; test -e read")
        pipe = Step("pipe", Queue.TESTS, "mkfifo pipe")
        writer = Step("writer", Queue.TESTS, "timeout 300 tee pipe; touch written", [pipe])
        reader = Step("reader", Queue.LIGHT_TESTS, "timeout 300 cat pipe; touch read", [pipe])

        steps = [timed, writer, reader]
        self.assertFalse(run(steps).has_failed(steps))

    def test_the_report_names_what_was_left_out(self) -> None:
        image = Step("image", Queue.TESTS, "false", lacks="root")
        fetch = Step("fetch", Queue.TESTS, f"echo 'LEFT OUT: no network'; exit {EXIT_LEFT_OUT}")

        schedule = run([image, fetch])

        self.assertFalse(schedule.has_failed([image, fetch]))
        self.assertEqual(schedule.notices, ["LEFT OUT: image, which needs root", "LEFT OUT: no network"])


if __name__ == "__main__":
    unittest.main()
