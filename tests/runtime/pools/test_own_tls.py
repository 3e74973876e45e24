"""The lab's own cluster runs code only for whoever has its certificate, and only the lab's account can read that."""

import asyncio
import os
import signal
import ssl
import tempfile
from pathlib import Path

import httpx
import psutil
import pytest
from distributed import Client
from distributed.core import rpc

import hexdag_lab as hx
from hexdag_lab.runtime.pools.local.cluster import _new_certificate, own_security
from hexdag_lab.worker.sandbox.access import ReadablePaths
from tests.runtime.kit import PATIENCE, until
from tests.runtime.pools.own_client import client_of, cluster_of

pytestmark = [pytest.mark.dask, pytest.mark.slow]


@pytest.fixture(scope="module")
def dask_lab():
    with hx.Lab(store="memory://", workers=2) as lab:
        until(lambda: len(lab.workers()) == 2)
        yield lab


@pytest.fixture(scope="module")
def addresses(dask_lab):
    """Those of the scheduler and of the workers."""
    with client_of(dask_lab) as client:
        return [client.scheduler.address, *client.nthreads()]


def result(lab, function):
    return lab.start(hx.Dag.of(function)).wait(PATIENCE)[function.__name__]


def is_answered(address, certificate=None):
    """Whether Dask answers a client that checks nothing itself."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate)

    async def ask():
        async with rpc(address, connection_args={"ssl_context": context}, timeout=1) as peer:
            return await asyncio.wait_for(peer.echo(data="hello"), 5)

    try:
        return asyncio.run(ask()) == "hello"
    except OSError:
        return False


def test_only_a_client_with_the_clusters_certificate_is_answered(dask_lab, addresses, tmp_path):
    other = tmp_path / "other.pem"
    other.write_bytes(_new_certificate())
    for address in addresses[:2]:
        assert not is_answered(address.replace("tls:", "tcp:"))
        assert not is_answered(address)
        assert not is_answered(address, other)
        assert is_answered(address, cluster_of(dask_lab).certificate)


def test_no_other_port_has_a_page(dask_lab, addresses):
    sockets = [each for pid in cluster_of(dask_lab).pids().values() for each in psutil.Process(pid).net_connections()]
    listening = {each.laddr for each in sockets if each.status == psutil.CONN_LISTEN}
    assert {host for host, _ in listening} == {"127.0.0.1"}
    for host, port in listening:
        if f"tls://{host}:{port}" not in addresses:
            sitemap = httpx.get(f"http://{host}:{port}/sitemap.json", trust_env=False).json()
            assert sitemap == {"paths": ["/sitemap.json"]}


def test_neither_another_account_nor_the_sandbox_can_read_the_key(dask_lab):
    file = Path(cluster_of(dask_lab).certificate)
    assert (file.stat().st_mode & 0o777, file.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    for read in ([], [tempfile.gettempdir()], ["/"]):
        assert not ReadablePaths((), frozenset(read), frozenset(), {}, frozenset()).without(()).covers(str(file))


def test_a_node_can_use_dask_itself(dask_lab):
    def computes():
        import dask.array
        from distributed import get_client, worker_client

        with worker_client() as client:
            submitted = client.submit(abs, -1).result()
            scattered = client.scatter(2, direct=True).result()
        return submitted, scattered, len(get_client().nthreads()), int(dask.array.ones(4, chunks=1).sum().compute())

    assert result(dask_lab, computes) == (1, 2, 2, 4)


def test_the_users_settings_for_other_clusters_do_not_apply(dask_lab):
    import dask

    cluster = cluster_of(dask_lab)
    theirs = {"ciphers": "ECDHE-RSA-AES128-GCM-SHA256", "max-version": 1.2, "ca-file": "theirs.pem"}
    settings = {f"distributed.comm.tls.{name}": value for name, value in theirs.items()}
    with (
        dask.config.set(settings),
        Client(cluster.address, security=own_security(cluster.certificate), set_as_default=False) as client,
    ):
        assert len(client.nthreads()) == 2


def test_the_certificate_outlives_the_scheduler_and_its_file_and_ends_with_the_lab(caplog):
    def pid():
        return os.getpid()

    with hx.Lab(store="memory://", workers=1) as lab:
        cluster = cluster_of(lab)
        first_worker = result(lab, pid)
        first_file = Path(cluster.certificate)
        certificate = first_file.read_bytes()

        os.kill(cluster.pids()["scheduler"], signal.SIGKILL)
        second_worker = result(lab, pid)
        assert second_worker != first_worker
        file = Path(cluster.certificate)
        assert file.read_bytes() == certificate

        file.unlink()
        os.kill(second_worker, signal.SIGKILL)
        assert result(lab, pid) != second_worker
        assert file.read_bytes() == certificate
    assert not first_file.parent.exists()
    assert not file.parent.exists()
    assert [record.getMessage() for record in caplog.records if record.name.startswith("tornado")] == []
