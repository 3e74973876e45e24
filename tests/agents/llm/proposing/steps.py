"""The steps of a plan, as a model writes them."""


def add(operation, name="new1", params=None, **inputs):
    return {"do": f"add {operation}", "name": name, "inputs": inputs, "params": params}


def set_param(name, param, value):
    return {"do": "set_param", "name": name, "param": param, "value": value}
