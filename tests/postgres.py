"""Real servers of databases for tests, on free ports of 127.0.0.1, with their data in temporary folders."""

import os
import shutil
import signal
import socket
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

    def url(self, database, user="clerk", driver="psycopg", port=None):
        return f"postgresql+{driver}://{user}:{PASSWORD}@127.0.0.1:{port or self.port}/{database}"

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


@contextmanager
def _running(program, package, arguments_for):
    """Yield the port of a server. `arguments_for` gets its folder and its port."""
    path = shutil.which(program) or shutil.which(program, path="/usr/sbin")
    if path is None:
        pytest.skip(f"no {program}: sudo apt-get install {package}")
    (port,) = free_ports(1)

    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with tempfile.TemporaryDirectory() as folder:
        options = {"cwd": folder, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        if os.geteuid() == 0:
            options["user"] = "nobody"
            shutil.chown(folder, "nobody")
        with subprocess.Popen([path, *arguments_for(Path(folder), port)], **options) as process:
            try:
                until(is_listening, seconds=120)
                yield port
            finally:
                process.kill()


def running_pgbouncer(postgres):
    """It pools transactions, on two connections for each database."""

    def arguments(folder, port):
        (folder / "users").write_text(f'"clerk" "{PASSWORD}"\n')
        lines = ["[databases]", f"* = host=127.0.0.1 port={postgres.port}", "[pgbouncer]", "listen_addr = 127.0.0.1"]
        lines += [f"listen_port = {port}", "unix_socket_dir =", "auth_type = md5", "auth_file = users"]
        (folder / "pool.ini").write_text("\n".join([*lines, "pool_mode = transaction", "default_pool_size = 2", ""]))
        return ["pool.ini"]

    return _running("pgbouncer", "pgbouncer", arguments)


def running_mariadb():
    """It has no tables of accounts, and so takes any name."""

    def arguments(folder, port):
        places = [f"--datadir={folder}", f"--socket={folder}/socket", "--bind-address=127.0.0.1", f"--port={port}"]
        sizes = ["--innodb-log-file-size=4M", "--innodb-buffer-pool-size=16M"]
        return ["--no-defaults", *places, *sizes, "--skip-grant-tables", "--skip-name-resolve"]

    return _running("mariadbd", "mariadb-server-core", arguments)
