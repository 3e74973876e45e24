"""Starts the script that stands in for an assistant, and watches its processes."""

import json
import sys
from pathlib import Path

import psutil

STAND_IN = Path(__file__).with_name("stand_in_assistant.py")


def stand_in(log, behaviour):
    return [sys.executable, str(STAND_IN), str(log), behaviour, "{mcp_config}"]


def starts_in(log):
    return [json.loads(line) for line in log.read_text().splitlines()]


def is_alive(pid):
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def all_ended(log):
    return not any(is_alive(pid) for start in starts_in(log) for pid in start["pids"])
