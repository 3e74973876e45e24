"""A plugin of `make notebooks`, whose kernels then listen on files instead of ports.

Jupyter picks a kernel's ports a second before the kernel binds them. If the cluster of another notebook takes one
meanwhile, the kernel dies as it starts.
"""

import sys
from tempfile import TemporaryDirectory

import nbval.kernel
from jupyter_client.manager import KernelManager


class SocketFileKernelManager(KernelManager):
    def __init__(self, **options):
        self._sockets = TemporaryDirectory(prefix="kernel-", dir="/tmp")  # a socket's path must be short
        super().__init__(transport="ipc", ip=f"{self._sockets.name}/socket", **options)

    def start_kernel(self, *, stderr, **options):
        """nbval discards `stderr`, which is the only place where a dying kernel says why."""
        stderr.close()
        super().start_kernel(**options)


def pytest_configure():
    if sys.platform != "win32":
        nbval.kernel.KernelManager = SocketFileKernelManager
