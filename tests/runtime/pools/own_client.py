"""A Dask client for the cluster of a lab, with the lab's certificate if it has started that cluster."""

from distributed import Client

from hexdag_lab.lab.lab import connection_of


def cluster_of(lab):
    return connection_of(lab).client._pool._connection._own


def client_of(lab, *, set_as_default=False):
    connection = connection_of(lab).client._pool._connection
    return Client(connection.address, security=connection._security, set_as_default=set_as_default)
