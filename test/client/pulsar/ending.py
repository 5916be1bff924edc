"""Ends a program that gave Pulsar's client a Python logger or callback."""
import os
import sys


def end():
    """Skips the interpreter's shutdown. A native thread of the client that logs during it aborts the process."""
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)
