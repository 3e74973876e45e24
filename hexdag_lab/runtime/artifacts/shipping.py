"""Prepares functions and values for workers: code becomes a signed reference to a blob, and a value a `ValueRef`.

To *pack* code is to pickle a node's functions with the globals that they use. A *shipped* spec is a `NodeSpec` whose
`blob` refers to its packed code, as "SHA-256.SIGNATURE". To *renew* a blob saves it from garbage collection.
"""

from __future__ import annotations

import platform
import sys
import threading
import warnings
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256
from itertools import chain
from typing import Any, NamedTuple

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import (
    HexdagError,
    NotAllowed,
    NotFinished,
    Refused,
    SchemaError,
    StoreUnavailable,
    error_with_fix,
)
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.limits import check_params
from hexdag_lab.core.dag.changeset import Changeset, Handling, NodeChange
from hexdag_lab.core.dag.code.signature.params import objects_in
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.code.source.definitions import NodeSource
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code_change import reloaded_spec, renewed, same_but_for_libraries, same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.kept_code import edited_classes, edits_since, needs_packing, newly_named_globals
from hexdag_lab.core.dag.node import NodeSpec, all_current, current, live_parts
from hexdag_lab.core.machine.execution.pruning import PRUNED
from hexdag_lab.core.machine.queues.listing import is_listing
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.computation import RUNS_ANSWER, RUNS_CHECK
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies import node_prompts
from hexdag_lab.core.votes.policies.custom import named, own_parts
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.pickling.added_globals import with_named_globals
from hexdag_lab.pickling.encrypted_code import from_blob, to_blob, with_key, without_key
from hexdag_lab.pickling.ship import (
    LoadedCode,
    classes_of,
    facts_in,
    has_present_seeds,
    is_packed,
    load,
    other_python,
    pack,
    pack_value,
    replace_texts,
    traits_of,
    unpack,
)
from hexdag_lab.pickling.tool_marks import with_tools
from hexdag_lab.ports import Blobs
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.serialization import data_values, stored
from hexdag_lab.worker.agent_node import given_to

CODE_CACHE = 64 * 2**20  #: bytes of code that are kept in memory
FUNCTIONS = 2000  #: functions whose stored code is remembered
TRIES = 3  #: attempts to read a function while another thread changes what it uses


class _StoredCode(NamedTuple):
    """An entry in the cache of code that was packed and stored."""

    functions: KeptFunctions  #: keeps them alive, so that their ids in the cache's key are not reused
    reference: str
    source: NodeSource | None


class Shipping:
    """Prepares code and values of one lab, with its blobs and its key. Any thread may use it."""

    def __init__(self, blobs: Blobs, hmac_key: HmacKey) -> None:
        self.blobs, self.key = blobs, hmac_key
        self.previews = True  #: False: only nodes with a `preview` function of their own have previews
        self._known: OrderedDict[Content, _StoredCode] = OrderedDict()
        self._bytes: OrderedDict[str, bytes] = OrderedDict()
        self._size = 0
        self._blob_names: dict[str, str] = {}  # by the hash of plain code, which is all that a worker knows
        self._given: dict[tuple[str, str], str] = {}  # by the code of a node and of its agent; all tasks have one code
        self._repacked: dict[str, str] = {}  # by the code that another Python has packed
        self._last: tuple[Dag, Dag, set[str]] | None = None  # a graph, the same with shipped code, and that code
        self._warned: dict[Any, Any] = {}  # lets `warnings` show each text once
        self._lock = threading.Lock()

    # -- code

    def spec(self, spec: NodeSpec) -> NodeSpec:
        """Store the code of a spec, and return the spec with a reference to it. Raises `SchemaError` if the function
        cannot be pickled, or a parameter is too large."""
        return self._ship_all([spec])[0]

    def _ship_all(self, specs: Iterable[NodeSpec]) -> list[NodeSpec]:
        """Store the code of some specs, and return the shipped specs. Equal code is packed only once.

        `_ship` caches most code across calls, by its digest. But some digests leave something out, such as the API key
        of a model client, and the cache would miss a change to that. Such code is reused within this call only, so that
        a sweep of 100 nodes still packs it once.
        """
        checked_blobs = set[str]()
        first_by_key: dict[Content, NodeSpec] = {}
        shipped_specs = []
        for spec in specs:
            key = _key_within_call(spec)  # None for code that `_ship` caches, or that cannot be reused
            prepared_spec = self._prepared(spec)  # checks its parameters, and applies the lab's `previews=False`
            if key is not None and key in first_by_key:
                shipped_spec = _shipped_like(first_by_key[key], prepared_spec)
            else:
                shipped_spec = self._ship(prepared_spec, checked_blobs)
                if key is not None:
                    first_by_key[key] = shipped_spec
            shipped_specs.append(shipped_spec)
        return shipped_specs

    def _prepared(self, spec: NodeSpec) -> NodeSpec:
        check_params(spec.name, spec.params)
        if not self.previews and spec.preview is None and spec.fn is not None:
            return spec.but(preview=False, preview_set_by="lab")
        return spec

    def _ship(self, spec: NodeSpec, checked_blobs: set[str]) -> NodeSpec:
        """Return `spec` with its code stored as a blob. An earlier blob of the same code is reused while it is valid.

        `checked_blobs` has the blobs that were already verified for this change, so that none is verified twice.
        """
        if spec.fn is None:  # this process has no live function, as for a spec from a journal
            if not spec.blob:  # no stored code either, so `pack` always raises here, and its error names the fix
                return spec.shipped(self._put(pack(spec)))
            self._renew_code(spec.blob, checked_blobs)  # if the blob is already lost, the node will fail and say so
            # `set_params` may have given the node an object, whose class a worker needs in order to rebuild it.
            return self.with_classes(spec)
        if (cached_code := self._reuse_code(spec, checked_blobs)) is not None:
            return spec.shipped(cached_code.reference, cached_code.source)
        spec, data = _pack_consistently(spec)
        reference = self._put(data)
        checked_blobs.add(reference)
        key = _cache_key(spec)  # only now, because packing may have found newer code
        # Voters read the node's source, with that of its tools. A node that came as text has its source already.
        source = None if is_text(spec) else with_tools(source_of_node(spec), spec)
        if key:
            self._cache(key, _StoredCode(_functions(spec), reference, source))
        return spec.shipped(reference, source)

    def _reuse_code(self, spec: NodeSpec, checked_blobs: set[str]) -> _StoredCode | None:
        """Return a spec's cached code, and renew its blob. None if it is not cached, is out of date, or is lost."""
        key = _cache_key(spec)
        cached_code = self._known.get(key) if key else None
        if cached_code is None or not self._matches_globals(cached_code.reference, spec, checked_blobs):
            return None
        is_stored = self._renew_code(cached_code.reference, checked_blobs)
        return cached_code if is_stored else None

    def _cache(self, key: Content, code: _StoredCode) -> None:
        with self._lock:
            self._known[key] = code
            while len(self._known) > FUNCTIONS:
                self._known.popitem(last=False)

    def _matches_globals(self, reference: str, spec: NodeSpec, checked: set[str]) -> bool:
        """Whether code that was packed earlier still describes its globals. A digest has only their statements."""
        if reference in checked:
            return True
        data = self._bytes.get(reference.partition(".")[0])
        if data is None or not has_present_seeds(data):
            return False
        return traits_of(data) is None or facts_in(data) == facts_in(pack(spec))

    def _renew_code(self, reference: str, checked: set[str]) -> bool:
        """Keep collections from deleting code that was stored earlier, or store it again if one has. Returns whether
        it is stored now. `checked` has the references for which this was just done."""
        if reference in checked:
            return True
        digest = reference.partition(".")[0]
        touch = self.blobs.touch if isinstance(self.blobs, FileBlobs) else self.blobs.has
        if not touch(digest):
            if (data := self._bytes.get(digest)) is None:
                return False
            self.blobs.put(to_blob(data))
        checked.add(reference)
        return True

    def restoring(self, dag: Dag, fn: Any, change: Changeset) -> Changeset:
        """Extend a change so that it restores the code of a function's nodes, or sends their new key. The code may
        be lost, damaged, or from another Python.

        The function must be equal to the one in the graph. Its pickle can still differ, for example by the name of
        its file, so the nodes get a new reference.
        """
        nodes = {}
        for name, spec in renewed(dag, fn).items():
            old = dag.nodes[name]
            if old.blob and not self._is_stored(old.blob):
                if self.at_hand(old.blob):  # earlier versions of the graph need these very bytes
                    self.blobs.put(to_blob(self.code(old.blob)))
                self._known.clear()
                new = self.spec(spec)
                if new.digest != old.digest and same_node(old, new):  # it keeps the digests that it was stored with
                    new = old.shipped(str(new.blob), new.source)
                nodes[name] = NodeChange(old.digest, new)
            elif old.blob and other_python(self.code(old.blob)):
                nodes[name] = NodeChange(old.digest, self.spec(spec))
            elif spec.code.has_keys and (new := self.spec(spec)).blob != old.blob:
                nodes[name] = NodeChange(old.digest, new)
        handling = FrozenDict(dict.fromkeys(nodes, Handling("finish_old", "keep")))
        return replace(change, nodes=FrozenDict(nodes), handling=handling, target=None) if nodes else change

    def _is_stored(self, reference: str) -> bool:
        try:
            self.blobs.get(reference.partition(".")[0])
        except StoreUnavailable:
            return False
        return True

    def with_classes(self, spec: NodeSpec) -> NodeSpec:
        """A spec whose code was already stored, with the classes of parameters that were added since."""
        classes = classes_of(spec)
        if not classes or classes.keys() <= (loaded := self.node_code(spec)).classes.keys():
            return spec
        data = pack_value(tuple(loaded.with_classes(classes)), f"node {spec.name!r}", setup=loaded.setup)
        return spec.shipped(self._put(data))

    def with_texts(self, spec: NodeSpec, texts: Mapping[str, str]) -> str:
        """Store a node's code with other values for some strings, and return its reference."""
        params = [value for value in spec.params.values() if type(value) is str]
        replaced = {text for value in params for text in (value, *node_prompts.strings_in(value))}
        data = replace_texts(without_key(self.code(spec.blob or "")), texts, replaced)
        replaced -= node_prompts.folded_strings(spec)
        if not replaced.issuperset(texts):  # the diff would show a change that does not happen, as with "a" + "b"
            fix = "a person has to make it a global constant first"
            raise SchemaError(f"Python has compiled this prompt of {spec.name} into other strings; {fix}")
        return self._put(data)

    def _put(self, data: bytes) -> str:
        return self.key.code(self._store(with_key(data, self.key.mac)))

    def accept(self, data: bytes) -> str:
        """Store code or other data from one of the lab's workers, and return the SHA-256 of its blob."""
        if not is_packed(data):
            return self._store(data)
        digest = self._store(with_key(data, self.key.mac))
        self._blob_names[sha256(data).hexdigest()] = digest
        return digest

    def _store(self, data: bytes) -> str:
        digest = self.blobs.put(to_blob(data))
        self._remember(digest, data)
        return digest

    def _remember(self, digest: str, data: bytes) -> None:
        with self._lock:
            if digest not in self._bytes:
                self._bytes[digest] = data
                self._size += len(data)
            while self._size > CODE_CACHE and len(self._bytes) > 1:
                self._size -= len(self._bytes.popitem(last=False)[1])

    def dag(self, dag: Dag) -> Dag:
        """A graph whose specs refer to their stored code. The last result is cached. It has the functions as
        they were when the graph was made; see `with_current_code` for later changes."""
        last = self._last
        if last is not None and last[0] is dag and all(map(self._is_reusable, last[2])):
            return last[1]
        specs = self._ship_all(entry.spec for entry in dag.entries.values())
        wires = (entry.wires for entry in dag.entries.values())
        shipped = Dag.from_entries(zip(specs, wires, strict=True), dag.version)
        self._last = (dag, shipped, {str(spec.blob) for spec in specs}) if all(map(_cache_key, specs)) else None
        return shipped

    def _is_reusable(self, reference: str) -> bool:
        data = self._bytes.get(reference.partition(".")[0])
        return data is not None and has_present_seeds(data) and self._renew_code(reference, set())

    def changeset(self, changeset: Changeset) -> Changeset:
        """Store the code of a changeset's new nodes, and return the changeset with the shipped specs.

        A spec that was taken from a run or a proposal keeps the code that it has there. The others get the code that
        their functions have now.

        Raises:
            Refused: If it gives an input a value that is no longer stored.
        """
        for name, value in changeset.inputs.items():
            if isinstance(value, ValueRef) and not self.renew(value):  # the change was made before a `prune`
                text = f"this change cannot be made: its data for {name} were pruned"
                raise Refused(text, rule="pruned-input", fix="give that value again; in a notebook, run its cell")
        new_specs = {name: change.new for name, change in changeset.nodes.items() if change.new is not None}
        shipped_specs = self._with_kept_code(new_specs)
        other_names = [name for name in new_specs if name not in shipped_specs]
        current_specs = all_current(new_specs[name] for name in other_names)
        shipped_specs.update(zip(other_names, self._ship_all(current_specs), strict=True))
        nodes = {name: NodeChange(change.old, shipped_specs.get(name)) for name, change in changeset.nodes.items()}
        # Drop `target`, the graph after the change, because its specs are not shipped. Drop `reason` and
        # `in_reply_to`, because the journal keeps them with the proposal.
        return replace(changeset, nodes=nodes, target=None, reason="", in_reply_to="")

    def _with_kept_code(self, specs: Mapping[str, NodeSpec]) -> dict[str, NodeSpec]:
        """Return the specs, by name, that already have stored code and can keep it.

        Say the user edits `fit`, and then proposes only `depth=3` for its node. The node keeps the old code of `fit`,
        and a warning says that the edit is left out.
        """
        checked_blobs = set[str]()
        edits_by_blob: dict[str, list[str]] = {}  # the nodes of a sweep share their code, which is compared only once
        kept_specs = {}
        for name, spec in specs.items():
            if not spec.blob or not self._is_signed(spec.blob) or not self._renew_code(spec.blob, checked_blobs):
                continue  # this lab does not have its code
            check_params(spec.name, spec.params)
            is_first_with_blob = spec.blob not in edits_by_blob
            if is_first_with_blob:
                edits_by_blob[spec.blob] = edits_since(spec)
            code_edits = edits_by_blob[spec.blob]  # the names of the edited functions and constants
            class_edits = edited_classes(spec)  # the names of the edited classes of its parameters
            # New parameters may need globals or classes that the stored code lacks. If nothing was edited, leave the
            # spec out, so that the caller packs its code again. After an edit, that would bring the edit along, so
            # the stored code is kept, and gets only what it lacks.
            if not code_edits and not class_edits and needs_packing(spec):
                continue
            if code_edits and is_first_with_blob:  # one warning for a whole sweep
                fix = f"reload({spec.code.name}) on the run or queue proposes that edit"
                self._warn_of_edits(spec, code_edits, fix)
            if class_edits:
                self._warn_of_edits(spec, class_edits, "to propose that edit, set the parameter to a new object")
            if newly_named_globals(spec):
                extended_spec, data = with_named_globals(spec, self.code(spec.blob))
                kept_specs[name] = extended_spec.shipped(self._put(data))
            else:
                kept_specs[name] = self.with_classes(spec)  # adds the classes of new parameters to the stored code
        return kept_specs

    def _is_signed(self, reference: str) -> bool:
        """Whether this lab has stored the code. A node may also come from a run of another lab."""
        try:
            self.key.code_digest(reference)
        except NotAllowed:
            return False
        return True

    def _warn_of_edits(self, spec: NodeSpec, edits: list[str], fix: str) -> None:
        text = f"this change keeps the stored code of {spec.name}, without your edit of {', '.join(edits)}"
        # An agent's thread has no line of the user's code to name.
        warnings.warn_explicit(f"{text}; {fix}", UserWarning, f"a change of {spec.name}", 0, registry=self._warned)

    def sign(self, changeset: Changeset) -> Changeset:
        """A changeset from one of the lab's workers, with signed references to its code."""
        nodes = {}
        for name, change in changeset.nodes.items():
            new = change.new
            if new is not None and new.blob and "." not in new.blob:
                new = new.shipped(self.key.code(self._blob_names.get(new.blob, new.blob)))
            nodes[name] = NodeChange(change.old, new)
        return changeset.for_node(nodes)

    def code(self, reference: str) -> bytes:
        """Return the bytes of stored code. Raises `NotAllowed` if the reference is not signed with the lab's key."""
        digest = self.key.code_digest(reference)
        data = self._bytes.get(digest)
        if data is None:
            data = from_blob(self.blobs.get(digest), self.key.mac)  # decrypts the code, if its blob is encrypted
            self._remember(digest, data)
        return data

    def at_hand(self, reference: str) -> bool:
        """Whether `code` can answer from memory."""
        return reference.partition(".")[0] in self._bytes

    def check(self, task: Task) -> None:
        """Raise `NotAllowed` if an attempt would run code or load a pickle that is not signed with the lab's key."""
        self.key.code_digest(task.code)  # raises if the code's signature is wrong
        if task.confined is not None:  # a study's task loads its inputs only in a sandbox
            return
        for node_input in task.inputs:
            upstream_node, ref = node_input.up, node_input.kept
            # A value in the pool's memory is not read from the store, so it has no signature to check.
            if ref is not None and ref.where != "pool":
                label = f"the result of {upstream_node}" if upstream_node else f"the input {node_input.param!r}"
                self.key.check_value(ref, label)
        if task.saved is not None:
            self.key.check_value(task.saved, f"what {task.node} gave to checkpoint()")
        if task.check is not None:
            self.key.check_value(task.check.result, f"the proposed result of {task.node}")
        if task.each:  # a map, with the items that its earlier attempts have finished
            for batch in task.each.saved:
                self.key.check_value(batch, f"a finished item of {task.node}")

    def check_python(self, run: str, specs: Iterable[NodeSpec]) -> None:
        """Raises `Refused` if the code of a node is from another minor version of Python, and cannot run here."""
        if obstacle := self.find_other_python(specs):
            node, problem = obstacle
            fix = f"first define the function of {node} as it was, to pack it again; the run stays as it is"
            raise Refused(f"the code of run {run} {problem}", rule="other-python", fix=fix)

    def find_other_python(self, specs: Iterable[NodeSpec]) -> tuple[str, str] | None:
        """Return the first node whose code this Python can neither run nor pack again, and why: "was packed by …"."""
        for spec in {spec.blob: spec for spec in specs if spec.blob}.values():
            python = ""
            with suppress(HexdagError, OSError):  # unreadable code is reported when the node runs
                python = other_python(self.code(self.runnable(spec)))
            if python:
                here = ".".join(platform.python_version_tuple()[:2])
                return spec.name, f"was packed by Python {python}, and this is Python {here}"
        return None

    def runnable(self, spec: NodeSpec) -> str:
        """Return the reference of a node's stored code, or of a copy for this Python if another one has packed it.

        The copy is made from this process's function of the same name. It must be the code that was approved."""
        reference = spec.blob or ""
        if reference not in self._repacked and other_python(self.code(reference)) and (live := _live_twin(spec)):
            self._repacked[reference] = str(self.spec(live).blob)
        return self._repacked.get(reference, reference)

    def function(self, fn: Callable[..., Any], what: str) -> str:
        """Store a plain function, such as an agent's, and return a signed reference."""
        return self._put(pack_value(fn, what))

    def node_code(self, spec: NodeSpec) -> LoadedCode:
        """A node's function and models, loaded from its stored code."""
        reference = self.runnable(spec)
        return load(self.code(reference), reference.partition(".")[0])

    def params(self, spec: NodeSpec) -> dict[str, Any]:
        """A node's parameters as its function gets them, with classes from the stored code."""
        return self.node_code(spec).values(spec.data) if any(objects_in(spec.data)) else dict(spec.params)

    def given(self, code: str, runs: str) -> str:
        """The code of a node that an agent executes: the agent's `run` replaces the node's own function."""
        known = self._given.get((code, runs))
        if known is not None and self.at_hand(known):
            return known
        loaded = load(self.code(code), code.partition(".")[0])
        own = given_to(loaded.fn, self._run_function(runs))
        packed = pack_value((own, *loaded[1:]), "a node that is assigned to an agent", setup=loaded.setup)
        reference = self._given[code, runs] = self._put(packed)
        return reference

    def _run_function(self, runs: str) -> Callable[..., Any]:
        if runs not in (RUNS_ANSWER, RUNS_CHECK):
            return self.load_function(runs)
        from hexdag_lab.worker.sandbox import answers, checks  # most runs need no sandbox

        return answers.run_answer if runs == RUNS_ANSWER else checks.run_check

    def load_function(self, reference: str) -> Callable[..., Any]:
        """Load the function of a reference."""
        found: Callable[..., Any] = unpack(self.code(reference), reference.partition(".")[0])
        return found

    def policy(self, policy: Policy) -> Policy:
        """Store the code of custom classes in a policy. Raises `SchemaError` if one cannot be pickled."""
        return named(policy, lambda own: self._put(pack_value(own, f"the policy {type(own).__name__}")))

    def know(self, *policies: Policy | None) -> None:
        """Load the custom classes of a run's policies. If one cannot be loaded, the tallies of votes say so."""
        for own in chain.from_iterable(map(own_parts, filter(None, policies))):
            if own.loaded is None:
                with suppress(HexdagError):
                    own.load(unpack(self.code(own.code), own.code.partition(".")[0]))

    # -- values

    def keep(self, value: Any) -> ValueRef:
        """Sign a value. A large one is written to the blob store."""
        return self.key.value(stored.keep(value, self.blobs.put))

    def keep_input(self, value: Any) -> ValueRef:
        """Like `keep`, for what a person gives to a run. Raises `Refused` for a database that agents cannot use."""
        if not data_values.leaves_of(value):
            return self.keep(value)
        from hexdag_lab.worker.databases.database import Database, servers_among, with_databases  # few runs need it

        value = with_databases(value)
        databases = [leaf for leaf in data_values.leaves_of(value) if isinstance(leaf, Database)]
        keys = sorted({server.key for server in servers_among(databases)})
        return self.keep(value)._replace(is_database=bool(databases), servers=tuple(keys))

    def seal(self, ref: ValueRef) -> ValueRef:
        """Sign a value from one of the lab's workers."""
        return self.key.value(ref)

    def renew(self, ref: ValueRef) -> bool:
        """Whether a stored value still exists. If so, no collection deletes it before a journal can name it."""
        renew = self.blobs.renew if isinstance(self.blobs, FileBlobs) else self.blobs.has
        return ref.inline is not None or (ref.where == "blob" and all(map(renew, ref.blobs)))

    def read(self, ref: ValueRef, what: str = "this value") -> Any:
        """Read a stored value. Raises `NotAllowed` if it is a pickle that is not signed with the lab's key."""
        if ref.where == PRUNED:
            fix = "run.revert(to=…) or run.fork(version=…) recomputes it"
            raise error_with_fix(NotFinished, f"{what} was pruned", rule="pruned-result", fix=fix)
        # The result of a queue's source node is only a listing: the numbers of the cases that the source has returned.
        if is_listing(ref):
            raise NotFinished(f"{what} is not stored, because its cases are; read cases[key].value")
        self.key.check_value(ref, what)
        try:
            return stored.read(ref, self.blobs.get)
        except SchemaError as error:
            raise SchemaError(f"{what}: {error}") from error


KeptFunctions = tuple[Any, ...]
Content = tuple[Any, ...]


def _functions(spec: NodeSpec) -> KeptFunctions:
    callbacks = (spec.when, spec.on_error, spec.setup)
    return (spec.fn, spec.preview, spec.sample, *[callback and callback.fn for callback in callbacks])


def _live_twin(stored: NodeSpec) -> NodeSpec | None:
    """Return a stored node with this process's function of its name. None if there is none, or if it differs."""
    module_names = getattr(sys.modules.get(stored.code.module), "__dict__", {})
    function = module_names.get(stored.code.name)
    if not callable(function) or is_text(stored):
        return None
    with suppress(HexdagError):  # the name may mean something else by now
        live = reloaded_spec(stored, function)
        if live.code.known and (same_node(stored, live) or same_but_for_libraries(stored, live)):
            return live
    return None


def _cache_key(spec: NodeSpec) -> Content | None:
    """Identifies the code of a spec; None if its digests do not cover everything that the code uses."""
    codes = [spec.code, *[callback.code for callback in (spec.when, spec.on_error, spec.setup) if callback]]
    is_covered = all(code.known and not code.has_keys for code in codes)
    if spec.version is not None or spec.in_model or spec.out_model or not is_covered:
        return None
    return (*map(id, _functions(spec)), *[code.digest for code in codes], frozenset(classes_of(spec)))


def _key_within_call(spec: NodeSpec) -> Content | None:
    """Identifies code that `_cache_key` does not, among specs that are shipped together; None for any other."""
    if spec.fn is None or spec.version is not None or _cache_key(spec) is not None:
        return None  # behind a version, the strings in each node's parameters may name other globals
    live = (*_functions(spec), *live_parts(spec).values())
    return (*map(id, live), spec.code.digest, frozenset(classes_of(spec)))


def _shipped_like(first: NodeSpec, spec: NodeSpec) -> NodeSpec:
    """A spec with the stored code of one that has the same functions. They may have changed while that was packed."""
    parts = {name: getattr(first, name) for name in live_parts(spec)}
    changes = {name: part for name, part in parts.items() if part != getattr(spec, name)}
    current_spec = spec.but(**changes) if changes else spec
    return current_spec.shipped(str(first.blob), None if is_text(spec) else first.source)


def _pack_consistently(spec: NodeSpec) -> tuple[NodeSpec, bytes]:
    """Pack a spec's code, and return the bytes with a spec whose digest describes exactly that code.

    Another thread may change the code's globals while they are packed. The code is then read and packed again.
    """
    for _ in range(TRIES):
        data = pack(spec)
        current_spec = current(spec)  # the same object if the code is unchanged
        if current_spec is spec:
            return spec, data
        spec = current_spec
    # The code keeps changing. `known=False` says that its digest is not reliable, so that it is not cached.
    return spec.but(code=replace(spec.code, known=False)), pack(spec)
