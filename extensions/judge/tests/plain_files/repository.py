"""Runs git in a test's folder."""

import subprocess


def git(folder, *words):
    command = ["git", "-c", "user.name=dana", "-c", "user.email=dana@example.org", *words]
    return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True).stdout
