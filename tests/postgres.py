"""A real PostgreSQL for tests, on a free port of 127.0.0.1, with its data in a temporary folder."""

import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import pytest

from tests.runtime.kit import until
from tests.servers import free_ports

DRIVERS = ("psycopg", "psycopg2")
PASSWORD = "made-up-Tr0ub4dor-7781"


class Postgres:
    """It has the superuser `admin`, and `clerk`, who owns the databases and so may write to them."""

    def __init__(self, programs, folder):
        self._programs, self._folder = programs, folder
        (self.port,) = free_ports(1)
        self._numbers = count()
        self._process = None
        self._as_user = {"cwd": folder}
        (folder / "password").write_text(PASSWORD)
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            self._as_user["user"] = "nobody"
            shutil.chown(folder, "nobody")
        command = [programs / "initdb", "data", "-U", "admin", "--pwfile=password", "-A", "md5", "-E", "UTF8"]
        subprocess.run([*command, "--no-sync", "--no-locale"], check=True, capture_output=True, **self._as_user)

    def start(self):
        command = [self._programs / "postgres", "-D", "data", "-F", "-h", "127.0.0.1", "-p", str(self.port), "-k", ""]
        self._process = subprocess.Popen(command, stderr=subprocess.DEVNULL, **self._as_user)
        is_ready = [self._programs / "pg_isready", "-q", "-h", "127.0.0.1", "-p", str(self.port)]
        until(lambda: subprocess.run(is_ready, check=False).returncode == 0)

    def stop(self):
        self._process.send_signal(signal.SIGINT)  # it ends its sessions, and cleans up
        self._process.wait()

    def url(self, database, user="clerk", driver="psycopg"):
        return f"postgresql+{driver}://{user}:{PASSWORD}@127.0.0.1:{self.port}/{database}"

    def execute(self, sql, database="postgres", user="admin"):
        """Run and commit some statements. Return the rows of the first, if it has any."""
        import psycopg

        with psycopg.connect(self.url(database, user).replace("+psycopg", ""), autocommit=True) as connection:
            cursor = connection.execute(sql)
            return cursor.fetchall() if cursor.description else None

    def new_database(self, sql):
        name = f"shop{next(self._numbers)}"
        self.execute(f"create database {name} owner clerk")
        self.execute(sql, name, "clerk")
        return name


@contextmanager
def running_postgres():
    program = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None) or shutil.which("initdb")
    if program is None:
        pytest.skip("no initdb: sudo apt-get install postgresql")
    with tempfile.TemporaryDirectory() as folder:  # no other user may enter pytest's own
        server = Postgres(Path(program).resolve().parent, Path(folder))
        server.start()
        try:
            server.execute(f"create role clerk login password '{PASSWORD}'")
            yield server
        finally:
            server.stop()
