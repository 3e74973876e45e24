"""Follows user code through the hooks, and tells its kinds of calls apart. The first run and the replays extend it."""

from __future__ import annotations

import inspect
import sys
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import takewhile
from types import FrameType
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.dag.code.own_code import is_own, package_of
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, as_array, length
from hexdag_lab.judge.plain_files.rows.scorers import OwnCall
from hexdag_lab.judge.plain_files.rows.tables import is_table
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, restore_some_generators
from hexdag_lab.judge.plain_files.running.execution.running import PLOTTING, Names
from hexdag_lab.judge.plain_files.running.execution.waiting import WaitKind, wait_of

from . import hooks
from .assembling import ScoreAssembler
from .hooks import AnyFunction, CallSite, CodeListener, RawSite
from .keras_scores import KERAS, evaluated_rows, reproduced_metrics
from .networks import has_weights, is_loss_function, is_module, losses_of, rows_of_call
from .own_scores import deviance_options
from .passes import ForwardCall
from .readers import is_reader
from .watching import MetricCall, Pair, is_metric, units_at, watcher

CROSS_VALIDATIONS = ("cross_val_score", "cross_validate", "cross_val_predict")
PREDICTIONS = ("predict", "predict_proba", "decision_function", "score", "forecast")
MAX_RECENT_CURVES = 20
_COMPARISONS = {"eq": "accuracy_score", "ne": "zero_one_loss"}
_CURVES = ("precision_recall_curve", "roc_curve")


class OwnerCall(NamedTuple):
    """A call in the user's code."""

    site: CallSite
    function: Any
    args: tuple[Any, ...]
    keywords: dict[str, Any]

    def run(self) -> Any:
        """Make it as it is written."""
        return self.function(*self.args, **self.keywords)

    @property
    def receiver(self) -> Any:
        """The object whose method it calls."""
        return getattr(self.function, "__self__", None)

    def argument(self, position: int, name: str) -> Any:
        """Return an argument, however it was passed; None if it was not."""
        return self.args[position] if position < len(self.args) else self.keywords.get(name)

    def split_arrays(self) -> list[Any]:
        """Return the table and the labels of a splitter's `split`. `PredefinedSplit` needs neither."""
        table = self.argument(0, "X")
        return [getattr(self.receiver, "test_fold", []) if table is None else table, self.argument(1, "y")]

    def by_name(self) -> dict[str, Any]:
        """Return its arguments by the names of their parameters."""
        return dict(inspect.signature(self.function).bind(*self.args, **self.keywords).arguments)

    def fit_options(self) -> dict[str, Any]:
        """Return the keywords of a `fit` or a `train`, and by name what it gets by position after its first two."""
        if len(self.args) <= 2:
            return self.keywords
        names: list[str] = []
        with suppress(TypeError, ValueError):  # it has no signature
            # Not `bind`: XGBoost takes by position what it declares as keyword-only.
            parameters = inspect.signature(self.function).parameters.values()
            names = [one.name for one in takewhile(lambda one: one.kind is not one.VAR_POSITIONAL, parameters)]
        by_position = zip(names[2:], self.args[2:], strict=False)
        return {name: value for name, value in by_position if value is not None} | self.keywords


class CallRoute(NamedTuple):
    """How a metric is known in changed code: the calls that lead to it, and the names and numbers of the loops."""

    calls: tuple[str, ...]
    names: tuple[str, ...]
    numbers: tuple[float, ...]


class _FunctionListener(CodeListener):
    def __init__(self, outer: CodeListener) -> None:
        super().__init__()
        self._outer = outer

    def on_function(self, file: str, name: str) -> None:
        self._outer.on_function(file, name)


class CodeFollower(ScoreAssembler):
    """Has a method for each kind of call. Here, each makes the call as it is written."""

    def __init__(self) -> None:
        super().__init__()
        self._is_in_network = False
        self._curves: deque[tuple[OwnerCall, Any]] = deque(maxlen=MAX_RECENT_CURVES)

    @contextmanager
    def following(self) -> Iterator[None]:
        """Get what the user's code does in this block."""
        with hooks.listening(self), watcher().reporting(self.note_metric, self.on_split):
            yield

    def unheard(self, function: AnyFunction, *args: Any) -> Any:
        """Call a function without following the user code that it runs, such as a scorer on each fold."""
        with hooks.listening(_FunctionListener(self)), watcher().reporting(lambda call: None):
            return function(*args)

    def wrap(self, site: RawSite, function: AnyFunction) -> AnyFunction:
        """Return what is called in place of a function."""
        handler = self._handler(function)
        return function if handler is None else partial(self._handle, handler, site, function)

    def _handler(self, function: Any) -> AnyFunction | None:
        """Return the method that handles a call of this function, or None if the call is not followed."""
        if isinstance(function, type):
            if is_reader(package_of(function.__module__), function.__name__):
                return self.on_read
            is_followed = hasattr(function, "predict") or is_user_function(inspect.getattr_static(function, "__init__"))
            return self.on_creation if is_followed else None
        if not inspect.isroutine(function):
            if is_module(function):
                return None if self._is_in_network else self._call_module
            return self.on_plot if type(function).__name__ == "PlotAccessor" else None
        name = getattr(function, "__name__", "")
        receiver = getattr(function, "__self__", None)
        if name in ("fit", "partial_fit"):
            self.passes.note_training()
        if name == "fit" and hasattr(type(receiver), "predict"):
            return self.on_fit
        if name in PREDICTIONS and hasattr(type(receiver), "predict"):
            return self._call_score if name == "score" else self._call_prediction
        if name == "split" and hasattr(receiver, "get_n_splits"):
            return self.on_splitter
        module = getattr(function, "__module__", None) or ""
        if (handler := self._network_handler(module, name, receiver)) is not None:
            return handler
        if is_user_function(function):
            return self._call_user_function
        if (wait := wait_of(function, name)) is not None:
            return partial(self.on_wait, wait)
        return self.library_handler(module, name)

    def _network_handler(self, module: str, name: str, receiver: Any) -> AnyFunction | None:
        """Return the handler for a network's forward, backward, evaluate, comparison or loss call, if it is one."""
        if name == "forward" and is_module(receiver) and not self._is_in_network:
            return self._call_module
        if name == "backward" and package_of(module) == "torch":
            return self._call_backward
        if name == "evaluate" and package_of(module) in KERAS:
            return self._call_evaluate
        if name in _COMPARISONS and not is_own(module or "builtins"):
            return self._call_comparison
        return self._call_loss_function if is_loss_function(module, name) else None

    def library_handler(self, module: str, name: str) -> AnyFunction | None:
        """Return the method for a library's function; None if it needs none."""
        package = package_of(module)
        if is_reader(package, name):
            return self.on_read
        if package in PLOTTING or module.startswith("pandas.plotting"):
            return self.on_plot
        if package == "pandas" and name in ("head", "tail"):
            return self._call_head_or_tail
        if package != "sklearn":
            return None
        if name in CROSS_VALIDATIONS:
            return self.on_cross_validation
        if name == "classification_report":
            return self._call_report
        if name in _CURVES:
            return self._call_curve
        if name == "auc":
            return self._call_auc
        return OwnerCall.run if name == "train_test_split" or is_metric(name) else None

    def _handle(self, handler: AnyFunction, raw: RawSite, function: Any, /, *args: Any, **keywords: Any) -> Any:
        self.calls.append(CallSite(*raw))
        try:
            return handler(OwnerCall(self.calls[-1], function, args, keywords))
        finally:
            self.calls.pop()

    def route(self) -> CallRoute:
        """Return how the user's code has come to the present call."""
        names: list[str] = []
        numbers: list[float] = []
        for index, item in self.loop_items.values():
            parts = list(hooks.parts_of(item))
            if any(isinstance(part, np.ndarray) and part.dtype.kind == "i" for part in parts) and not _names(parts):
                continue  # a fold, of which an experiment gets only one
            counters = [float(part) for part in parts if isinstance(part, int | float | np.number)]
            numbers += counters
            if not _names(parts) and any(map(is_table, parts)):  # stages or batches, and no rival models
                numbers.append(index)
            elif len(counters) < len(parts):
                names += _names(parts) or [f"item {index + 1}"]
        return CallRoute(tuple(site.outline for site in self.calls), tuple(names), tuple(numbers))

    # -- models

    def _call_prediction(self, call: OwnerCall) -> Any:
        result = self.on_prediction(call)
        method = call.function.__name__
        self.note_model_call(ForwardCall(call.receiver, method, call.site, length(result), call.argument(0, "X")))
        self.note_output(result)
        return result

    def _call_module(self, call: OwnerCall) -> Any:
        """Call a torch module, and record the call as a loss or as a forward pass."""
        module = call.function if is_module(call.function) else call.receiver
        self._is_in_network = True  # its layers are modules too
        try:
            result = call.run()
        finally:
            self._is_in_network = False
        if len(call.args) == 2 and hasattr(result, "detach") and (not result.ndim or not has_weights(module)):
            self._note_loss(call, module, result)
            return result
        features = next(iter([*call.args, *call.keywords.values()]), None)
        if (rows := rows_of_call(features, result)) is not None and has_weights(module):
            features, output = rows
            learns = bool(module.training and output.requires_grad)
            self.note_model_call(
                ForwardCall(module, "forward", call.site, length(output), features, is_training=learns)
            )
            self.passes.note_output(output.detach())
            self.on_forward(call._replace(function=module, args=(features,)), output)
        return result

    def _call_backward(self, call: OwnerCall) -> Any:
        self.on_backward()
        self.note_step()
        return call.run()

    def _call_loss_function(self, call: OwnerCall) -> Any:
        result = call.run()
        self._note_loss(call, call.function, result)
        return result

    def _note_loss(self, call: OwnerCall, criterion: Any, result: Any) -> None:
        """Record a network's mean loss as a metric. A summed loss becomes one when it is divided."""
        output, labels = call.argument(0, "input"), call.argument(1, "target")
        if getattr(labels, "requires_grad", False) and not getattr(output, "requires_grad", False):
            output, labels = labels, output
        if result.requires_grad:
            self.on_training_labels(labels)
        latest = self.passes.latest
        if latest is None or not latest.last.is_network:
            return
        if latest.last.is_training:
            self.on_lost_score("training", call.site)
            return
        losses = losses_of(criterion, output, labels)
        value = float(as_array(result).sum())
        if losses is not None and not result.ndim and losses.has_mean(value):
            arrays = losses.labels, losses.predictions
            self._report(call.site, MetricCall(losses.metric, arrays, losses.keywords, value, "", source="loss"))
        if losses is not None and losses.has_sum(value):
            self.note_summed_loss(call.site, losses)
        elif losses is None or not losses.has_mean(value):
            self.on_lost_score("loss", call.site)

    def _call_evaluate(self, call: OwnerCall) -> Any:
        """Run Keras' `evaluate`, and report each of its metrics that can be reproduced from predictions."""
        result = call.run()
        before = generator_states()
        try:
            metrics = self._repeat_evaluation(call)
        except Exception:  # the user's model and data set, which may have several inputs or outputs
            metrics = []
        # Keras draws a seed for each loader, and the file has to go on as it would without us.
        restore_some_generators(before, seeded=True, unseeded=True)
        for metric in metrics:
            self._report(call.site, metric)
        if not metrics:
            self.on_hidden_evaluation(call)
        return result

    def _repeat_evaluation(self, call: OwnerCall) -> list[MetricCall]:
        """Predict the rows that Keras has evaluated, and return the metrics that reproduce its results."""
        model = call.receiver
        results = model.get_metrics_result()
        arguments = call.by_name()
        rows = evaluated_rows(arguments)
        if rows is None:
            return []
        features, labels = rows
        options = {"batch_size": arguments.get("batch_size"), "verbose": 0}
        output = self._call_prediction(OwnerCall(call.site, model.predict, (features,), options))
        return list(reproduced_metrics(results, as_array(labels), as_array(output)))

    # -- scores that call no metric of scikit-learn

    def _call_user_function(self, call: OwnerCall) -> Any:
        """Call a function of the user's, and record it as a metric if it turns labels and predictions into a number."""
        own = OwnCall.of(call.function, call.args, call.keywords)
        if own is None:
            return self.on_own_function(call)
        arrays = own.arrays()  # the file may change them in place
        result = self.on_own_function(call)
        if isinstance(result, int | float | np.number) and not isinstance(result, bool):
            name = call.function.__name__.replace("<lambda>", "own_metric")
            self.note_metric(MetricCall(name, arrays, own.settings(), float(result), call.site.text, own=own))
        return result

    def _call_score(self, call: OwnerCall) -> Any:
        """Run a model's `score`, and record the D² that a generalised linear model computes without a metric."""
        self.note_model_call(ForwardCall(call.receiver, "score", call.site, length(call.argument(0, "X")), None))
        result = self.on_prediction(call)
        options = deviance_options(call.receiver)
        if options is not None:
            predictions = self.unheard(call.receiver.predict, call.argument(0, "X"))
            arrays = as_array(call.argument(1, "y")), as_array(predictions)
            metric = MetricCall("d2_tweedie_score", arrays, options, float(result), "")
            self._report(call.site, metric._replace(has_weights=_has_weights(call)))
        return result

    def _call_curve(self, call: OwnerCall) -> Any:
        curve = call.run()
        self._curves.append((call, curve))
        return curve

    def _call_auc(self, call: OwnerCall) -> Any:
        """Run `auc(fpr, tpr)`, and record it as a metric of the labels and scores behind the curve."""
        result = call.run()
        for drawn, curve in self._curves:
            is_roc = drawn.function.__name__ == "roc_curve"
            x, y = curve[:2] if is_roc else curve[1::-1]  # the recall comes second, but is the x axis
            if call.argument(0, "x") is x and call.argument(1, "y") is y:
                labels, scores, *_ = drawn.by_name().values()
                positive = drawn.keywords.get("pos_label")
                options = {} if positive in (None, 1) else {"pos_label": positive}
                if not is_roc:
                    name = "precision_recall_auc_score"
                elif options:  # `roc_auc_score` takes no `pos_label`
                    name = "roc_curve_auc_score"
                else:
                    name = "roc_auc_score"
                arrays = as_array(labels), as_array(scores)
                metric = MetricCall(name, arrays, options, float(result), "", source="formula")
                self._report(call.site, metric._replace(has_weights=_has_weights(drawn)))
        return result

    def _call_report(self, call: OwnerCall) -> Any:
        result = call.run()
        with suppress(TypeError, ValueError):  # they are no labels and predictions
            arrays = as_array(call.argument(0, "y_true")), as_array(call.argument(1, "y_pred"))
            accuracy = sys.modules["sklearn.metrics"].accuracy_score.__wrapped__
            value = accuracy(*arrays, sample_weight=call.keywords.get("sample_weight"))
            metric = MetricCall("accuracy_score", arrays, {}, float(value), "", source="report")
            self._report(call.site, metric._replace(has_weights=_has_weights(call)))
        return result

    def _call_comparison(self, call: OwnerCall) -> Any:
        """Run `pred.eq(target)` or `torch.eq(pred, target)`, and count it as `pred == target` is counted."""
        result = call.run()
        if len(call.args) in (1, 2):
            *_, left, right = call.receiver, *call.args
            self.on_terms(call.site, _COMPARISONS[call.function.__name__], left, right, result)
        return result

    def on_formula(self, site: RawSite, metric: str, left: Any, right: Any, result: Any) -> None:
        """Get the operands of a formula that spells out a metric, and their difference or comparison."""
        if getattr(result, "requires_grad", False):  # a loss that the user has written out
            self.on_training_labels(right if getattr(left, "requires_grad", False) else left)
        if length(left) == length(right) and (length(left) > 1 or self.is_in_batch(1)):
            self._handle(lambda call: self._imply(call.site, metric, left, right, result), site, None)

    def _imply(self, site: CallSite, metric: str, left: Any, right: Any, result: Any) -> None:
        """Report a hand-written formula as a call of the metric that it implies, if that takes these values."""
        with suppress(TypeError, ValueError):  # they are no labels and predictions
            arrays = as_array(left), as_array(right)
            getattr(sys.modules["sklearn.metrics"], metric).__wrapped__(*arrays)  # only to see that it takes them
            # The file's number comes from its own result: pandas pairs the rows by their index, and skips gaps.
            terms = np.abs(as_array(result).astype(float))
            value = np.nanmean(terms**2 if metric == "mean_squared_error" else terms)
            self._report(site, MetricCall(metric, arrays, {}, float(value), "", source="formula"))

    def _report(self, site: CallSite, call: MetricCall) -> None:
        units = units_at(call.metric, site.file, site.end)
        self.note_metric(call._replace(text=units.wrap(site.text), units=units))

    def _call_head_or_tail(self, call: OwnerCall) -> Any:
        count = call.argument(0, "n")
        if not count or not hasattr(type(call.receiver), "iloc"):
            return call.run()
        rows = slice(count) if call.function.__name__ == "head" else slice(-count, None)
        return self.select(call.site, call.receiver.iloc, rows)

    # -- the kinds of calls

    def on_forward(self, call: OwnerCall, output: Any) -> None:
        """Get a call of a network, with its rows as the only argument."""

    def on_training_labels(self, labels: Any) -> None:
        """Get the labels of a loss that has gradients."""

    def on_backward(self) -> None:
        """Hear that a network is about to learn from its last loss."""

    def on_hidden_evaluation(self, call: OwnerCall) -> None:
        """Get a call of Keras' `evaluate` whose results could not be computed again."""

    def on_split(self, arrays: list[Any], options: dict[str, Any], split: AnyFunction) -> Pair:
        """Return the rows of both sides of a `train_test_split`. `split()` makes it, and `arrays` may be changed."""
        rows: tuple[RowNumbers, RowNumbers] = split()
        return rows

    def on_wait(self, wait: WaitKind, call: OwnerCall) -> Any:
        """Leave out a call that returns only when a person ends it."""

    def as_written(self, call: OwnerCall) -> Any:
        """Make a call, and return its result."""
        return call.run()

    on_read = on_own_function = on_creation = on_fit = on_prediction = as_written
    on_splitter = on_cross_validation = on_plot = as_written


def _has_weights(call: OwnerCall) -> bool:
    return call.by_name().get("sample_weight") is not None


def plain_options(options: Any) -> dict[str, Any]:
    """Return the options of a split or a splitter. Of one that is no plain value, only that it is there."""
    named = options if isinstance(options, dict) else {"kind": type(options).__name__, **vars(options)}
    given = {name: value for name, value in named.items() if value is not None}
    return {name: value if isinstance(value, str | int | float) else True for name, value in given.items()}


def is_user_function(function: Any) -> bool:
    """Return whether a function or method is instrumented user code."""
    return inspect.isroutine(function) and hooks.NAME in getattr(function, "__globals__", ())


def frames_above() -> Iterator[FrameType]:
    """Yield the frames that lead to the present call, the innermost first."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        yield frame
        frame = frame.f_back


def user_frames() -> list[FrameType]:
    """Return the frames of the user's code that lead to the present call, the outermost first."""
    return [frame for frame in frames_above() if hooks.NAME in frame.f_globals][::-1]


def user_variables() -> dict[tuple[str, str], Any]:
    """Return the variables of the user's code at the present call, by the function ("" for none) and their name."""
    scopes: list[tuple[str, Names]] = []
    for frame in user_frames():
        scopes.append((frame.f_globals.get("__name__", "").replace("__main__", ""), frame.f_globals))
        if frame.f_code.co_name != "<module>":
            scopes.append((frame.f_code.co_name, dict(frame.f_locals)))
    return {(scope, name): value for scope, names in scopes for name, value in names.items() if name[:2] != "__"}


def _names(parts: list[Any]) -> list[str]:
    return [part for part in parts if isinstance(part, str)]
