"""Another process of the user's, whose threads add cases: python writer.py STORE CASES OWNER"""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

import hexdag_lab as hx

if __name__ == "__main__":
    store, cases, owner = sys.argv[1], json.loads(sys.argv[2]), sys.argv[3]
    with hx.Lab(store=store, leader=False, owner=owner) as lab, ThreadPoolExecutor(3) as threads:
        desk = lab.open_run("desk")
        print("ready", flush=True)
        sys.stdin.read()  # so that all writers begin together
        answers = threads.map(lambda key: desk.add({key: cases[key]}), cases)
        print(json.dumps([key for answer in answers for key in answer]))
