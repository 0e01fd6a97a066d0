"""python -m team_day.screenshots PROGRAM DIR FIGURES

DIR is a temporary directory, with a copy of the live chat in DIR/live-chat. FIGURES gets the screenshots of the manual.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from playwright.sync_api import Browser, Page, expect, sync_playwright

from .waiting import PATIENCE, end, until

PROGRAM, DIRECTORY, FIGURES = map(Path, sys.argv[1:])

ROOMS = "books", "chess", "cooking", "cycling", "films", "hiking", "music", "travel"

# The console adds a point every 2 s, and its charts begin with a width of one minute.
POINTS_BEFORE_KILL = 15
POINTS_AFTER_KILL = 10

ALL_DELIVERED = re.compile(r"Delivered(\d+)of \1 sent\s*Lost0")


def main() -> None:
    expect.set_options(timeout=PATIENCE * 1000)

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--disable-gpu"])

        with serving([DIRECTORY / "live-chat/run"], r"(?<=The live chat is at )\S+") as url:
            live_chat(browser, url)

        with serving([PROGRAM, "dev"], r"http://\S+#\S+") as url:
            prepare_cluster()
            join_page(browser)
            failover(browser, url)


def live_chat(browser: Browser, url: str) -> None:
    with viewer(browser, f"{url}/?node=2", "ada") as ada, viewer(browser, f"{url}/?node=3", "bruno") as bruno:
        say(bruno, "Here we go!")
        say(ada, "I have waited all year for this.")
        say(bruno, "Who is that at the door?")

        bruno.click("nav button:has-text('The cast')")
        say(bruno, "I know that face.")
        say(bruno, "Was she not in the first season?")

        bruno.click("nav button:has-text('Theories')")
        say(bruno, "It was the gardener.")

        enter(ada, "#text", "Here is a spoiler.")
        expect(ada.locator("#notice")).to_have_text("Please do not give the ending away.")
        expect(ada.locator("nav .badge:visible")).to_have_text(["2", "1"])
        expect(ada.locator("#recorded")).to_have_text("3")
        save(ada, "live-chat")


def viewer(browser: Browser, url: str, name: str) -> Page:
    page = open_page(browser, url, 1100, 600)
    enter(page, "#name", name)
    return page


def say(page: Page, text: str) -> None:
    page.wait_for_selector("#status.online")
    enter(page, "#text", text)
    expect(page.locator("#log")).to_contain_text(text)


def enter(page: Page, selector: str, text: str) -> None:
    page.fill(selector, text)
    page.press(selector, "Enter")


def prepare_cluster() -> None:
    """Gives the console something to count, and nothing to warn of but the kill."""
    conclave("cluster", "wait", "--balanced")

    for room in ROOMS:
        conclave("room", "create", room)

    conclave("backup", "create", str(DIRECTORY / "backup"))
    conclave("cluster", "verify")


def join_page(browser: Browser) -> None:
    link = conclave("user", "invite", "--web")

    with open_page(browser, link, 960, 700) as page:
        page.fill("#full-name", "Ada")
        page.fill("#name", "ada")
        expect(page.locator("#preview")).to_contain_text("ada@localhost")
        save(page, "join-page")


def failover(browser: Browser, url: str) -> None:
    """One kill serves both pictures, because the people of the trial page are the load that the console shows."""
    nodes = json.loads((DIRECTORY / "conclave-dev/nodes.json").read_text())

    with open_page(browser, url, 1200, 790) as trial, open_page(browser, nodes[0]["console"], 1200, 976) as console:
        expect(trial.locator("#status")).to_contain_text("Try killing it")

        console.fill("[name=name]", "admin")
        console.fill("[name=password]", "password")
        console.press("[name=password]", "Enter")
        await_points(console, POINTS_BEFORE_KILL)

        trial.click(".node:has(.home:visible) button")
        trial_page(trial)

        await_points(console, POINTS_BEFORE_KILL + POINTS_AFTER_KILL)
        expect(console.locator(".node.bad .badge")).to_have_text("down")
        expect(console.locator(".verdict")).to_contain_text("The cluster works")
        expect(console.locator(".node.good")).to_have_count(2)
        save(console, "console")


def trial_page(page: Page) -> None:
    expect(page.locator("#status")).to_contain_text("The chat continued")
    page.wait_for_selector(".note:has-text('resumed') + p + p")

    # More lines would scroll the resumption out of sight, and one in flight would look lost.
    page.uncheck("#chatter")
    expect(page.locator("dl")).to_contain_text(ALL_DELIVERED)
    save(page, "trial-page")

    page.check("#chatter")


def await_points(console: Page, count: int) -> None:
    """Waits until the longest line of the charts has this many points."""
    longest = "paths => Math.max(0, ...paths.map(path => path.getAttribute('d').split('L').length))"
    until(f"the charts have {count} points", lambda: console.locator(".charts path").evaluate_all(longest) >= count)


def open_page(browser: Browser, url: str, width: int, height: int) -> Page:
    page = browser.new_page(viewport={"width": width, "height": height}, locale="en-US", timezone_id="UTC")
    page.set_default_timeout(PATIENCE * 1000)
    page.goto(url)
    return page


def save(page: Page, name: str) -> None:
    path = FIGURES / f"{name}.png"
    page.screenshot(path=path, animations="disabled")
    print(f"wrote {path}")


@contextmanager
def serving(command: list[Path | str], url_pattern: str) -> Iterator[str]:
    """Runs a server until the block ends. Yields the URL that it prints when it is ready."""
    log = DIRECTORY / "log"
    environment = os.environ | {"CONCLAVE": str(PROGRAM)}
    with log.open("w") as output:
        process = subprocess.Popen(command, cwd=DIRECTORY, env=environment, stdout=output, stderr=output)

    def printed_url() -> re.Match[str] | None:
        assert process.poll() is None, f"{command[0]} has exited"
        return re.search(url_pattern, log.read_text())

    try:
        yield until(f"{command[0]} prints its URL", printed_url).group()
    except Exception:
        print(log.read_text(), file=sys.stderr)
        raise
    finally:
        end(process)


def conclave(*words: str) -> str:
    command = [str(PROGRAM), *words, "--dir", str(DIRECTORY / "conclave-dev/node1")]
    return subprocess.check_output(command, text=True, timeout=PATIENCE).strip()


main()
