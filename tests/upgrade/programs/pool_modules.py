"""The script has used its own module, which prepares itself on first use, before a worker does."""

import shop
from books import outcome

import hexdag_lab as hx


@hx.node
def quote(day):
    return shop.price(), shop.first_day()


if __name__ == "__main__":
    print(shop.price(), shop.first_day())
    with hx.Lab(workers=1) as lab:
        for day in (1, 2):
            print(outcome(lab.start(hx.Dag.of(quote), inputs={"day": day}), "quote"))
