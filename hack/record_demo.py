"""Record the screenshots for docs/getting-started/demo.md by running the demo in a pseudo-terminal.

Run it without arguments. It writes demo.svg (while the pod runs) and demo-summary.svg to docs/images.
"""

import io
import itertools
import os
import pty
import re
import select
import subprocess
import sys
from pathlib import Path

import pyte
from rich.console import Console
from rich.text import Text

IMAGES = Path(__file__).resolve().parent.parent / "docs" / "images"
COLUMNS, LINES = 112, 44
SCREENSHOT_TRIGGER = "The pod is running"


def main() -> int:
    """Run the demo, write the screenshots and return the demo's exit code."""
    screen = pyte.Screen(COLUMNS, LINES)
    stream = pyte.ByteStream(screen)
    master, slave = pty.openpty()
    environment = {**os.environ, "COLUMNS": str(COLUMNS), "LINES": str(LINES), "TERM": "xterm-256color"}
    demo = subprocess.Popen(
        [sys.executable, "-m", "homelab_autoscaler.cli", "demo"],
        stdin=slave,
        stdout=slave,
        stderr=slave,
        env=environment,
    )
    os.close(slave)
    captured = False
    while True:
        if not select.select([master], [], [], 1.0)[0]:
            if demo.poll() is not None:
                break
            continue
        try:
            data = os.read(master, 65536)
        except OSError:  # The demo has exited and closed the terminal.
            break
        stream.feed(data)
        screen_text = "\n".join(screen.display)
        shows_pod = " On " in screen_text
        if not captured and SCREENSHOT_TRIGGER in screen_text and shows_pod:
            captured = True
            save_screenshot(screen, "demo.svg", "homelab-autoscaler demo")
    code = demo.wait()
    save_screenshot(screen, "demo-summary.svg", "homelab-autoscaler demo")
    return code


def save_screenshot(screen: pyte.Screen, name: str, title: str) -> None:
    """Write the screen's content to an SVG file in docs/images."""
    lines = [screen_line(screen, number) for number in range(LINES)]
    while lines and not lines[-1].plain.strip():
        lines.pop()
    console = Console(record=True, width=COLUMNS, file=io.StringIO(), force_terminal=True, color_system="truecolor")
    for line in lines:
        console.print(line, no_wrap=True, overflow="crop")
    # Remove the web font, so that viewing the image makes no external request.
    picture = re.sub(r"@font-face \{.*?\n    \}", "", console.export_svg(title=title), flags=re.DOTALL)
    (IMAGES / name).write_text(picture, encoding="utf-8")


def screen_line(screen: pyte.Screen, number: int) -> Text:
    """Return one styled line of the screen, merging adjacent cells with the same style."""
    cells = [
        (screen.buffer[number][column].data, cell_style(screen.buffer[number][column])) for column in range(COLUMNS)
    ]
    text = Text()
    for style, run in itertools.groupby(cells, key=lambda cell: cell[1]):
        text.append("".join(data for data, _ in run), style=style or None)
    text.rstrip()
    return text


def cell_style(cell: pyte.screens.Char) -> str:
    """Return the Rich style of a cell."""
    parts = []
    if cell.bold:
        parts.append("bold")
    if cell.fg != "default":
        parts.append(rich_color(cell.fg))
    return " ".join(parts)


def rich_color(name: str) -> str:
    """Convert a pyte color name to a Rich color name."""
    renamed = {"brown": "yellow", "brightbrown": "bright_yellow"}
    if name in renamed:
        return renamed[name]
    if re.fullmatch(r"[0-9a-f]{6}", name):
        return f"#{name}"
    return name.replace("bright", "bright_") if name.startswith("bright") else name


if __name__ == "__main__":
    sys.exit(main())
