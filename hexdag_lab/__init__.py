"""hexdag_lab: pull requests for a running graph, in a notebook.

    import hexdag_lab as hx

A graph of plain functions runs on Dask; people and agents propose changes while it runs; checks run, votes decide, and
the change lands as a new version. README.md has the tour, docs/ the rest.

Names are loaded when they are first used (PEP 562), so that the import itself costs next to nothing.
"""

import os as _os
import sys as _sys
from importlib import import_module
from importlib.util import find_spec as _find_spec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .agents import Agent, HumanAgent
    from .agents.assistants.command.agent import CommandAgent
    from .agents.llm import LLMAgent
    from .agents.models.config import Endpoint
    from .agents.python_source import python_source
    from .core.base.errors import (
        AlreadyDecided,
        CallRejected,
        CycleError,
        DagError,
        DuplicateNode,
        FrozenNode,
        GoalNotMet,
        HexdagError,
        InvalidAnswer,
        InvalidName,
        LabInUse,
        NoRetry,
        NotAllowed,
        NotFinished,
        PoolUnavailable,
        Refused,
        RunFailed,
        SchemaError,
        StaleBase,
        StaleWarning,
        StoreUnavailable,
        TypeMismatch,
        UnboundParameter,
        UnknownNode,
        WouldBlock,
    )
    from .core.dag.catalog import Catalog, Operation
    from .core.dag.changeset import Changeset
    from .core.dag.conflict import Conflict
    from .core.dag.dag import Dag
    from .core.dag.diff import Diff, diff
    from .core.dag.node import Node, NodeSpec, node
    from .core.dag.tasks import task
    from .core.evidence.evidence import Evidence
    from .core.evidence.finding import Finding
    from .core.proposals.proposal import ProposalState
    from .core.runs.budget import Budget
    from .core.runs.model_calls import Models
    from .core.runs.run import NodeState, RunStatus
    from .core.runs.sandbox import Sandbox
    from .core.votes.agent import Caps
    from .core.votes.ballot import Ballot
    from .core.votes.policies.delegate import Delegate
    from .core.votes.policies.earned_trust import EarnedTrust
    from .core.votes.policies.log_odds import LogOdds
    from .core.votes.policies.people import HumanApproval, OwnerDecides, Owners, Veto
    from .core.votes.policies.weights import Majority, Quorum, Supermajority, Unanimous
    from .core.votes.policy import Deadline, Policy
    from .judge.built_in_agents.feature_finder.agent import FeatureFinder
    from .judge.built_in_agents.prompt_writer.agent import PromptWriter
    from .judge.built_in_agents.tuner.agent import Tuner
    from .judge.plain_files.check import check
    from .judge.plain_files.history import history
    from .judge.plain_files.improve import improve
    from .judge.plain_files.reporting.report import Report
    from .lab import Experiment, Lab, ProposalHandle, Queue, Run, SharedDraft, Study
    from .lab.imported_graphs import from_delayed, from_functions, from_hexdag
    from .lab.readings import Assumption
    from .runtime.notices.webhook import Webhook
    from .scores.score import Score, score
    from .serialization.picture import Picture
    from .worker import Note, Rejected, RunContext, context, question, speaker, tool
    from .worker.databases.database import Database
    from .worker.sandbox.taken_code import plain_result

__version__ = "0.12.0"

__all__ = [
    "Agent",
    "AlreadyDecided",
    "Assumption",
    "Ballot",
    "Budget",
    "CallRejected",
    "Caps",
    "Catalog",
    "Changeset",
    "CommandAgent",
    "Conflict",
    "CycleError",
    "Dag",
    "DagError",
    "Database",
    "Deadline",
    "Delegate",
    "Diff",
    "DuplicateNode",
    "EarnedTrust",
    "Endpoint",
    "Evidence",
    "Experiment",
    "FeatureFinder",
    "Finding",
    "FrozenNode",
    "GoalNotMet",
    "HexdagError",
    "HumanAgent",
    "HumanApproval",
    "InvalidAnswer",
    "InvalidName",
    "LLMAgent",
    "Lab",
    "LabInUse",
    "LogOdds",
    "Majority",
    "Models",
    "NoRetry",
    "Node",
    "NodeSpec",
    "NodeState",
    "NotAllowed",
    "NotFinished",
    "Note",
    "Operation",
    "OwnerDecides",
    "Owners",
    "Picture",
    "Policy",
    "PoolUnavailable",
    "PromptWriter",
    "ProposalHandle",
    "ProposalState",
    "Queue",
    "Quorum",
    "Refused",
    "Rejected",
    "Report",
    "Run",
    "RunContext",
    "RunFailed",
    "RunStatus",
    "Sandbox",
    "SchemaError",
    "Score",
    "SharedDraft",
    "StaleBase",
    "StaleWarning",
    "StoreUnavailable",
    "Study",
    "Supermajority",
    "Tuner",
    "TypeMismatch",
    "Unanimous",
    "UnboundParameter",
    "UnknownNode",
    "Veto",
    "Webhook",
    "WouldBlock",
    "check",
    "context",
    "diff",
    "from_delayed",
    "from_functions",
    "from_hexdag",
    "history",
    "improve",
    "node",
    "plain_result",
    "python_source",
    "question",
    "score",
    "speaker",
    "task",
    "tool",
]  # fmt: skip

_NAMES = {
    ".agents": "Agent HumanAgent",
    ".agents.llm": "LLMAgent",
    ".agents.assistants.command.agent": "CommandAgent",
    ".agents.models.config": "Endpoint",
    ".agents.python_source": "python_source",
    ".core.base.errors": (
        "AlreadyDecided CallRejected CycleError DagError DuplicateNode FrozenNode GoalNotMet HexdagError InvalidAnswer "
        "InvalidName LabInUse NoRetry NotAllowed NotFinished PoolUnavailable Refused RunFailed SchemaError "
        "StaleBase StaleWarning StoreUnavailable TypeMismatch UnboundParameter UnknownNode WouldBlock "
    ),
    ".core.dag.catalog": "Catalog Operation",
    ".core.dag.changeset": "Changeset",
    ".core.dag.conflict": "Conflict",
    ".core.dag.dag": "Dag",
    ".core.dag.diff": "Diff diff",
    ".core.dag.node": "Node NodeSpec node",
    ".core.dag.tasks": "task",
    ".core.runs.model_calls": "Models",
    ".core.runs.run": "NodeState RunStatus",
    ".core.runs.sandbox": "Sandbox",
    ".core.votes.agent": "Caps",
    ".core.votes.ballot": "Ballot",
    ".core.runs.budget": "Budget",
    ".core.votes.policies.delegate": "Delegate",
    ".core.votes.policies.earned_trust": "EarnedTrust",
    ".core.votes.policies.log_odds": "LogOdds",
    ".core.votes.policies.people": "HumanApproval OwnerDecides Owners Veto",
    ".core.votes.policy": "Deadline Policy",
    ".core.proposals.proposal": "ProposalState",
    ".core.votes.policies.weights": "Majority Quorum Supermajority Unanimous",
    ".lab": "Experiment Lab ProposalHandle Queue Run SharedDraft Study",
    ".core.evidence.evidence": "Evidence",
    ".core.evidence.finding": "Finding",
    ".lab.imported_graphs": "from_delayed from_functions from_hexdag",
    ".lab.readings": "Assumption",
    ".judge.plain_files.check": "check",
    ".judge.plain_files.history": "history",
    ".judge.plain_files.improve": "improve",
    ".judge.plain_files.reporting.report": "Report",
    ".runtime.notices.webhook": "Webhook",
    ".judge.built_in_agents.feature_finder.agent": "FeatureFinder",
    ".judge.built_in_agents.prompt_writer.agent": "PromptWriter",
    ".judge.built_in_agents.tuner.agent": "Tuner",
    ".worker": "Note Rejected RunContext context question speaker tool",
    ".worker.databases.database": "Database",
    ".worker.sandbox.taken_code": "plain_result",
    ".scores.score": "Score score",
    ".serialization.picture": "Picture",
}
_HOME = {name: module for module, names in _NAMES.items() for name in names.split()}
_JUDGE_NAMES = {name for name, module in _HOME.items() if module.startswith(".judge.")}


def _judge_folders() -> list[str]:
    """Return the second folder of this package, if the judge is installed apart from it, as for a checkout."""
    for entry in _sys.path:
        folder = _os.path.abspath(f"{entry}/{__name__}")
        # A folder with its own __init__.py is a whole workbench, whose modules must not mix with ours.
        if _os.path.isfile(f"{folder}/judge/__init__.py") and not _os.path.isfile(f"{folder}/__init__.py"):
            return [folder]
    return []


__path__ += _judge_folders()
_judge_spec = _find_spec(".judge", __name__)  # not through the registry, so that `core.dag` can be imported alone


if not TYPE_CHECKING:  # a type checker would take any name for one of ours
    if _judge_spec is None or _judge_spec.origin is None:  # `import *` and `help` load every name that is listed
        __all__ = [name for name in __all__ if name not in _JUDGE_NAMES]

    def __getattr__(name: str) -> Any:
        if name not in _HOME:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        if name in _JUDGE_NAMES:
            _load(".support.judge_registry", __name__).require_judge()
        if name == "Lab":
            with _load(".runtime.pools.local.head_start", __name__).importing_lab(_sys._getframe(1)):
                _load(_HOME[name], __name__)
        value = globals()[name] = getattr(_load(_HOME[name], __name__), name)
        return value


def _render(value: object, screen: str) -> Any:
    if screen == "panel":
        return _load(".widgets.board", __name__).panel_of(value)
    return _load(".views.screens", __name__).render(value, screen)


def _import_turn() -> Any:
    """Loaded at the first lazy import, so that `core.dag` can be used alone."""
    return import_module(".support.import_turns", __name__).import_turn()


def _environment_secrets() -> list[str]:
    secrets: list[str] = _load(".support.environment_secrets", __name__).environment_secrets()
    return secrets


_lazy_modules = import_module(".core.base.lazy_modules", __name__)
_lazy_modules.take_turns_with(_import_turn)
_load = _lazy_modules.load_module
import_module(".core.base.screens", __name__).register(_render)  # screens are loaded when something is shown
import_module(".core.base.secrets", __name__).find_known_secrets_with(_environment_secrets)
import_module(".core.base.typed", __name__).find_kinds_with(
    lambda what: _load(".support.standard_types", __name__).kind_of(what)
)


def load_ipython_extension(shell: Any) -> None:
    """`%load_ext hexdag_lab`: `hx`, and the magics %%ask, %%node, %lab and %%propose. `check` then reuses answers."""
    _load(".views.notebook.magics", __name__).register(shell)


def __dir__() -> list[str]:
    return [*__all__, "__version__"]
