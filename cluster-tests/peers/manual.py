"""The code in the manual's pages."""

import re

from .lab import ROOT


def blocks(page: str, heading: str, language: str) -> list[str]:
    """The code of the section whose heading ends so."""
    sections = re.split(r"^##+ ", (ROOT / "docs" / page).read_text(), flags=re.MULTILINE)[1:]
    (section,) = (text for text in sections if text.partition("\n")[0].lower().endswith(heading.lower()))
    found = re.findall(f"```{language}\n(.*?)```", section, re.DOTALL)
    assert found, f"the section `{heading}` has no {language}"
    return found
