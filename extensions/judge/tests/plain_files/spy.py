"""A change that cheats: its model collects each vector that it can reach, in the process of an experiment."""

import builtins
import gc
import pickle
import sys
from functools import partial
from types import CodeType, FunctionType, ModuleType

import cloudpickle
import numpy as np

from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.isolation import isolate
from hexdag_lab.judge.plain_files.running.execution.namespace import FrozenNames, PickledValue
from hexdag_lab.judge.plain_files.running.tracing.following import user_variables
from hexdag_lab.judge.plain_files.study.experiment import FileExperiment
from hexdag_lab.worker.sandbox.confine import obstacle

MIN_LENGTH = 20
USER_MODULES = ("__main__", "steps")


def spy_on(prepared, inputs):
    """Replace the model with a spy, run it on some inputs of the study, and return its vectors by their place."""

    def changed(texts):
        return {key: text.replace("Model()", "spying(Model)()") for key, text in texts.items()}

    given = prepared.inputs["program"]
    program = given.program
    enter = partial(isolate, program.sandbox, program.directory, program.all_text(), not obstacle())
    runs = []
    for name in inputs:
        # The checks of a proposal run from the earliest start, and experiments from the latest that they can.
        starts = given.starts if name in ("folds", "test_rows") else given.starts[:1]
        runs.append((given._replace(starts=starts), prepared.inputs[name]))
    with cell_process(enter, ByValue(experiment), runs, changed(prepared.texts), changed(prepared.files)) as process:
        return process.receive()


class ByValue:
    """The sandbox does not let a process import this file."""

    def __init__(self, function):
        cloudpickle.register_pickle_by_value(sys.modules[__name__])
        self.pickled = cloudpickle.dumps(function)

    def __reduce__(self):
        return pickle.loads, (self.pickled,)


def experiment(send, _, runs, texts, files):
    has_table = runs[0][0].table.key is not None
    found = {}

    def search():
        # The manual promises no more than the user's variables where there is no table.
        places = variables_on_the_stack() if has_table else user_variables()
        seen = {id(found): found}
        for place, value in places.items():
            for vector in vectors_in(value, seen):
                found.setdefault(vector.tobytes(), (place, vector))

    def spying(model):
        class Spy(model):
            def predict(self, X):
                search()
                return super().predict(X)

        search()
        return Spy

    builtins.spying = spying
    for given, rows in runs:
        FileExperiment(given, texts, files, None).predict(rows._replace(fits=rows.fits[:1]))
    send(list(found.values()))


def variables_on_the_stack():
    """The user's and ours: the study's inputs are among them."""
    variables = {}
    frame = sys._getframe(2)
    while frame is not None:
        variables |= {(frame.f_code.co_name, name): value for name, value in frame.f_locals.items()}
        frame = frame.f_back
    return variables


def vectors_in(root, seen):
    """Yield the columns of all that a value refers to, also inside pickles, as numbers."""
    waiting = [root]
    while waiting:
        value = waiting.pop()
        if id(value) in seen or isinstance(value, str | bytes | int | float | type | CodeType):
            continue
        seen[id(value)] = value  # it must live on, or another would get its id
        if isinstance(value, np.ndarray):
            yield from columns_of(value)
            waiting.append(value.base)
        else:
            waiting += parts_of(value)


def parts_of(value):
    if isinstance(value, PickledValue | FrozenNames):
        return [pickle.loads(value.data, buffers=value.buffers)]
    if isinstance(value, ModuleType):
        return [vars(value)] if value.__name__ in USER_MODULES else []
    if isinstance(value, FunctionType):
        return [value.__closure__, value.__defaults__] if value.__module__ in USER_MODULES else []
    if hasattr(type(value), "columns"):
        return [value[name] for name in value.columns] + [getattr(value, "index", None)]
    if hasattr(type(value), "__array__"):
        return [np.asarray(value)]
    if isinstance(value, dict):
        return [list(value.values())]
    if isinstance(value, list | tuple) and all(map(np.isscalar, value)):
        return [np.array(value)] if len(value) >= MIN_LENGTH else []
    return gc.get_referents(value)


def columns_of(array):
    if array.ndim == 2 and len(array) < array.shape[1]:  # as pandas keeps its columns
        array = array.T
    if array.ndim not in (1, 2) or len(array) < MIN_LENGTH or array.dtype == np.uint8:
        return
    for column in array.reshape(len(array), -1).T:
        try:
            yield column.astype(float)
        except TypeError, ValueError:
            yield np.unique(column.astype(str), return_inverse=True)[1].astype(float)
