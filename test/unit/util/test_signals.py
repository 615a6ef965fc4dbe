"""Termination signals reach their callback, whatever the main thread is doing."""

import subprocess
import sys

import pytest

PROGRAM = """
import signal, threading
from homelab_autoscaler.util.signals import on_termination

lock, calls = threading.Lock(), threading.Semaphore(0)

def callback():
    with lock:
        calls.release()

on_termination(callback)
for _ in range(2):
    with lock:
        signal.raise_signal(signal.{name})
    calls.acquire()
"""


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
def test_callback_can_take_a_lock_that_the_main_thread_holds_when_the_signal_arrives(name):
    subprocess.run([sys.executable, "-c", PROGRAM.format(name=name)], check=True, timeout=60)


def test_signal_that_another_thread_receives_reaches_the_callback_while_the_main_thread_waits():
    in_thread = "threading.Timer(0.02, signal.raise_signal, [signal.SIGTERM]).start()"
    program = PROGRAM.replace("signal.raise_signal(signal.{name})", in_thread)
    subprocess.run([sys.executable, "-c", program], check=True, timeout=60)
