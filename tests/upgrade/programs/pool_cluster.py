"""A cluster's worker has another address in its environment than the script, or none. Nothing is sent."""

import os

from books import outcome
from distributed import LocalCluster

import hexdag_lab as hx

if __name__ == "__main__":
    os.environ["BANK_URL"] = "http://127.0.0.1:2"
    cluster = LocalCluster(n_workers=1, threads_per_worker=1, host="127.0.0.1", dashboard_address="127.0.0.1:0")
    os.environ.update(SHOP_URL="http://127.0.0.1:3", BANK_URL="http://127.0.0.1:4")  # as for a tunnel


class Client:
    def __init__(self, variable):
        self.variable = variable
        self.base_url = os.environ.get(variable, "http://127.0.0.1:1")

    def __reduce__(self):
        return Client, (self.variable,)  # each process connects for itself


shop, bank = Client("SHOP_URL"), Client("BANK_URL")


@hx.node
def addresses():
    return shop.base_url, bank.base_url


if __name__ == "__main__":
    with cluster, hx.Lab(pool=cluster.scheduler_address) as lab:
        print(outcome(lab.start(hx.Dag.of(addresses)), "addresses"))
