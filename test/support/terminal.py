"""Runs a program in a pseudo-terminal and answers its prompts."""

import os
import pty
import re
import select
import subprocess
from contextlib import suppress


def run_in_terminal(command, dialogue, *, timeout=120, code=0, **options):
    """Run a command, require the exit code `code`, and return everything that the terminal showed.

    Args:
        command: The program and its arguments.
        dialogue: Pairs of a regular expression for the start of a prompt, and the answer. An answer can be a function,
            which receives the output so far and returns the text to type.
        timeout: Seconds to wait for more output.
        options: Passed to `subprocess.Popen`.
    """
    terminal, child = pty.openpty()
    screen = ""

    def read():
        assert select.select([terminal], [], [], timeout)[0], f"no more output after:\n{screen}"
        with suppress(OSError):  # Linux reports the end of the output as an error.
            return os.read(terminal, 65536).decode().replace("\r", "")
        return ""

    with subprocess.Popen(
        command, stdin=child, stdout=child, stderr=child, start_new_session=True, **options
    ) as process:
        os.close(child)
        try:
            for prompt, answer in dialogue:
                start = len(screen)
                while not re.search(rf"{prompt}.*: $", screen[start:]):
                    text = read()
                    assert text, f"the program ended before the prompt {prompt}:\n{screen}"
                    screen += text
                os.write(terminal, f"{answer(screen) if callable(answer) else answer}\n".encode())
            while text := read():
                screen += text
            assert process.wait(timeout) == code, screen
        finally:
            process.kill()
            os.close(terminal)
    return screen
