"""Makes moved modules importable under their released names.

Users' programs import these names, and pickles in stores contain them.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any

_HOME = __name__.partition(".")[0] + "."

#: Modules that became a part of another one, which keeps its own name in digests.
_MERGED = {
    "agent_tools.reviews": "agent_tools.outcome",
    "cli.keys": "cli.follow",
    "core.base.fast_replace": "core.base.speedups",
    "core.base.file_hook": "support.judge_registry",
    "core.base.gc_pause": "core.base.speedups",
    "core.base.last_answer": "core.base.speedups",
    "core.base.natural_order": "core.base.wording",
    "core.base.own_agents": "support.judge_registry",
    "core.base.rng": "core.runs.estimate",
    "core.machine.execution.events": "core.machine.events",
    "core.machine.execution.suspension": "core.machine.questions.questions",
    "core.machine.explain.causal_order": "core.machine.explain.story",
    "core.machine.explain.code": "core.machine.explain.diffs",
    "core.machine.explain.objective": "core.machine.explain.work",
    "core.machine.proposals.events": "core.machine.events",
    "core.machine.proposals.objective_outcome": "core.machine.proposals.outcomes",
    "core.machine.proposals.voter_outcomes": "core.machine.proposals.outcomes",
    "core.machine.questions.events": "core.machine.events",
    "core.machine.questions.evolve_questions": "core.machine.evolve",
    "core.machine.trials.events": "core.machine.events",
    "core.machine.trials.evolve_trials": "core.machine.evolve",
    "core.runs.claim": "core.runs.run",
    "core.runs.cleanup": "core.runs.plan",
    "core.runs.spending": "core.runs.attempt",
    "core.runs.trial": "core.runs.run",
    "lab.agents.shared_catalog": "lab.agents.invitation",
    "lab.connection.discovery": "lab.connection.registry",
    "lab.connection.disk_notice": "lab.connection.storage",
    "lab.connection.gitignore": "lab.connection.paths",
    "lab.connection.proposal_ids": "lab.connection.connection",
    "lab.drafts.draft_file": "lab.drafts.draft_link",
    "lab.plumbing": "lab.kernel",
    "lab.pull.imports": "lab.pull.helpers",
    "lab.pull.message": "lab.pull.pull",
    "lab.pull.placement": "lab.pull.membership",
    "lab.pull.problems": "lab.pull.project",
    "lab.run_changes": "lab.source_change",
    "lab.tools.audit": "lab.tools.storage_admin",
    "lab.tools.disk_usage": "lab.tools.disk",
    "model_calls.routes": "model_calls.receipts",
    "plain_files.fitting": "plain_files.nodes",
    "runtime.agents.messenger": "runtime.agents.notifier",
    "runtime.interpreter_tuning": "runtime.thread",
    "runtime.journal.event_list": "runtime.journal.journal",
    "runtime.leader.health": "runtime.leader.leader_lease",
    "runtime.leader.pool_commands": "runtime.leader.commands",
    "runtime.leader.timers": "runtime.leader.inbox",
    "runtime.pools.dask.bundler": "runtime.pools.dask.tasks",
    "runtime.pools.dask.graph_versions": "runtime.pools.dask.worker_commands",
    "runtime.pools.dask.holders": "runtime.pools.dask.worker_table",
    "runtime.pools.local.core_shares": "runtime.pools.local.scheduler_plugins",
    "runtime.pools.local.memory_guard": "runtime.pools.local.scheduler_plugins",
    "runtime.pools.local.printed_output": "runtime.pools.local.cluster",
    "runtime.pools.regions.load": "runtime.pools.regions.federation",
    "runtime.publish.observers": "runtime.publish.feed",
    "runtime.stores.network_disk": "runtime.stores.sqlite_file",
    "runtime.stores.segments": "runtime.stores.common",
    "testing.simleases": "testing.simpool",
    "views.model.layout": "views.model.graph",
    "views.model.waves": "views.model.run_panel",
    "views.notebook.draft_widget": "views.notebook.widget",
    "views.notebook.kernel": "lab.kernel",
    "views.render.report_results": "views.render.report",
    "views.session.bench": "views.session.updates",
    "views.session.editing": "views.session.user_session",
    "views.session.run_list": "views.session.lab_pages",
    "views.web.logins": "views.web.sign_in",
    "views.web.pane": "views.web.dashboard",
    "widgets.panels": "widgets.board",
    "worker.maps.reporter": "worker.maps.progress",
    "worker.dask.preferred_hosts": "worker.dask.internals",
    "worker.dask.start_log": "worker.dask.board",
    "worker.earlier_calls": "worker.context",
    "worker.files.ignored": "worker.files.stamps",
    "worker.process.import_hooks": "import_hooks",
    "worker.results.outline": "worker.results.preview",
    "worker.results.pending": "worker.results.preview",
    "worker.surroundings.modules": "worker.surroundings.process",
    "worker.surroundings.variables": "worker.surroundings.attempt",
}
#: The modules that 0.4 had in `plain_files`, by their package then and now.
_PLAIN_FILES = {
    ("", "confinement"): "child copied_files isolation overlay private_copy private_files write_guard",
    ("", "execution"): "colab generators lazy_shell magic_rules namespace running shell",
    ("", "step1_source"): "cell_names request run_all running_cell source",
    ("", "step3_folds"): "prepared_file",
    ("", "step4_study"): "cluster graph",
    ("", "values"): "labels scorers tables units",
    ("planning.", "step2_first_run"): (
        "choosing file_accesses first_record kernels model_code plain_run planner recording settings_files "
        "statement_facts unfit"
    ),
    ("preparing.", "step3_folds"): "baseline changeable columns hiding openings own_leaks preparation survey",
    ("replaying.", "step5_experiments"): (
        "attempts dealing experiment fit_probe frozen_code inputs leak_checks probes program replay scheduling "
        "whole_run"
    ),
}
#: Modules by their name in an earlier release, and in 0.5.
_UNTIL_0_5 = {
    **_MERGED,
    **{
        f"plain_files.{old}{module}": f"plain_files.{new}.{module}"
        for (old, new), modules in _PLAIN_FILES.items()
        for module in modules.split()
    },
    "agents.llm": "llm",
    "agents.mcp": "mcp",
    "agents.mind": "agents.model_config",
    "agents.toolbox": "agent_tools.toolbox",
    "core.dag.code.annotations": "core.dag.code.signature.annotations",
    "core.dag.code.callback": "core.dag.code.signature.callback",
    "core.dag.code.class_values": "core.dag.code.identity.class_values",
    "core.dag.code.content_digest": "core.dag.code.identity.content_digest",
    "core.dag.code.defaults": "core.dag.code.identity.function_code",
    "core.dag.code.full_digest": "core.dag.code.identity.full_digest",
    "core.dag.code.function_code": "core.dag.code.identity.function_code",
    "core.dag.code.models": "core.dag.code.signature.models",
    "core.dag.code.module_text": "core.dag.code.identity.imported_modules",
    "core.dag.code.params": "core.dag.code.signature.params",
    "core.dag.code.reached_names": "core.dag.code.identity.reached_names",
    "core.dag.code.reading": "core.dag.code.identity.reading",
    "core.dag.code.source_text": "core.dag.code.identity.definition_source",
    "core.dag.code_text": "core.dag.code.source.text_nodes",
    "core.dag.source": "core.dag.code",
    "core.dag.source.capture": "core.dag.code.source.capture",
    "core.dag.source.definitions": "core.dag.code.source.definitions",
    "core.dag.source.literals": "core.dag.code.source.literals",
    "core.dag.source.module": "core.dag.code.display.export",
    "core.dag.source.names": "core.dag.code.proposed_text.names",
    "core.dag.source.node_call": "core.dag.code.source.literals",
    "core.dag.source.pieces": "core.dag.code.source.pieces",
    "core.dag.source.proposed": "core.dag.code.proposed_text.parsing",
    "core.dag.source.same_source": "core.dag.code.source.pieces",
    "core.dag.source.text_diff": "core.dag.code.display.text_diff",
    "core.dag.source.written": "core.dag.code.source.capture",
    "core.votes.delegate": "core.votes.policies.delegate",
    "core.votes.logodds": "core.votes.policies.log_odds",
    "core.votes.own": "core.votes.policies.custom",
    "core.votes.people": "core.votes.policies.people",
    "core.votes.presets": "core.votes.policies.presets",
    "core.votes.weighing": "core.votes.policies.weights",
    "lab.draft": "lab.drafts.draft",
    "lab.imports": "lab.tools.imports",
    "lab.magics": "views.notebook.magics",
    "lab.notebook.magics": "views.notebook.magics",
    "lab.rows": "lab.run_index",
    "plain_files.first_run": "plain_files.driver.first_stage",
    "plain_files.search": "plain_files.cell_search",
    "runtime.view": "runtime.publish.run_view",
    "runtime.webhook": "runtime.agents.webhook",
    "views.access": "views.web.access",
    "views.dashboard": "views.web.dashboard",
    "views.report": "views.render.report",
    "views.session.actions": "views.session.user_session",
    "views.svg": "views.render.svg",
    "worker.given": "worker.agent_node",
    "worker.module_files": "pickling.module_files",
    "worker.results.blobs": "blobs",
    "worker.results.pickling": "pickling.pickler",
    "worker.score": "worker.scores.score",
    "worker.sent_modules": "pickling.sent_modules",
    "worker.ship": "pickling.ship",
}
#: Modules of 0.5 and 0.6, by their package then and now.
_REGROUPED = {
    ("core.votes", "core.runs"): "budget question",
    ("core.votes", "core.evidence"): (
        "caveat digits evidence file_check file_history finding fix_summary proposed_parts"
    ),
    ("core.votes", "core.studies"): "file_plan plan_parts plan_text reviewers subject",
    ("core.votes", "core.proposals"): "proposal steer",
    ("feature_finder", "built_in_agents.feature_finder"): (
        "agent candidates categories choosing dates dialect fitted_steps pipeline placing reading recipe screening "
        "search sites step_routes step_writing wiring writing"
    ),
    ("lab", "file_changes"): "histories",
    ("lab.history", "file_changes.history"): (
        "accepted answers authors code diffs edits history locating log old_runs outdated own_calls paired proposals "
        "pulls reading recording restore settings shelf splice text titles unsaved uses version"
    ),
    ("lab.tidying", "file_changes.tidying"): (
        "block classes code comments comparison flow grids grown_plots imports joining kinds labels positions "
        "replacement rivals settings stale tables tidy variables whole_file"
    ),
    ("plain_files.bases", "plain_files.source.bases"): "choosing committed revision",
    ("plain_files", "plain_files.judging"): "check_key summary versions",
    ("plain_files.checks", "plain_files.facts"): (
        "changed_labels checked_run copies error_analysis error_groups label_forms main_score merging mismatches "
        "model_columns model_outputs origins other_units recorded_run result run_inputs run_rows saved_output scoring "
        "sides stale_predictions transformer_flow uncertainty variant windows wrong_values"
    ),
    ("plain_files.checks", "plain_files.judging"): "first_process later_process",
    ("plain_files.comparison", "plain_files.judging.comparison"): (
        "base changed_line compare evaluation intervals kept_results pairing verdict version_results"
    ),
    ("plain_files.confinement", "plain_files.running.confinement"): (
        "child copied_files foreign_files isolation outside_folders overlay private_copy private_files repositories "
        "write_guard"
    ),
    ("plain_files.driver", "plain_files.study"): "cell_rerun driver earlier_studies opening options wishes",
    ("plain_files.driver", "plain_files.judging"): "first_stage measuring reruns",
    ("plain_files", "plain_files.reporting"): "edit_text report report_text run_progress study_report",
    ("plain_files.execution", "plain_files.running.execution"): (
        "colab generators lazy_shell magic_rules namespace running shell"
    ),
    ("plain_files", "plain_files.fixes"): "fix_run",
    ("plain_files.project", "plain_files.source.project"): "code_files installed loaders requirements",
    ("plain_files.splitters", "plain_files.rows"): "arrangement time_order",
    ("plain_files.splitters", "plain_files.running.splitters"): (
        "backtest by_call by_subscript deal given her_folds splitter"
    ),
    ("plain_files.step1_source", "plain_files.source"): (
        "cell_names conditions edits ignoring living_graph namesakes reading request run_all running_cell"
    ),
    ("plain_files.step2_first_run", "plain_files.running.first_run"): (
        "choosing file_accesses first_record flow_recording her_number kernels model_code plain_run planner recording "
        "settings_files shipped_model statement_facts unfit"
    ),
    ("plain_files.step3_folds", "plain_files.judging.folds"): (
        "baseline changeable columns hiding lag_search openings own_leaks preparation prepared_file survey"
    ),
    ("plain_files.step4_study", "plain_files.study"): "change_checks cluster graph time_limit",
    ("plain_files.step5_experiments", "plain_files.study"): (
        "attempts experiment first_fold fit_probe rehearsal tidied"
    ),
    ("plain_files.step5_experiments", "plain_files.running.replay"): (
        "backtest_replay dealing frozen_code inputs lag_code lags leak_checks program replay saved_model scheduling "
        "whole_run"
    ),
    ("plain_files.tracing", "plain_files.running.tracing"): (
        "cross_validation data_flow following hooks instrument model_description model_settings models own_modules "
        "own_scores readers snapshots trace turns watching"
    ),
    ("plain_files.values", "plain_files.rows"): "explained labels rows scorers tables units",
    ("plain_files.version_runs", "plain_files.judging.version_runs"): (
        "code_facts label_probe process rerun row_finder scored_run scoring"
    ),
    ("plain_files.waves", "plain_files.source.waves"): "blocks graph marks progress titles",
    ("model_calls", "worker.reporter"): "agent_link attempt_calls gathering waits",
    ("tuner", "built_in_agents.tuner"): (
        "agent choices families history lineup locating pipelines reading rounds search space sparsity usage "
        "vectorizers writing"
    ),
}
#: Modules by their name in 0.5 to 0.7, and in 0.8.
_SINCE_0_5 = {
    **{
        f"{old}.{module}": f"{new}.{module}" for (old, new), modules in _REGROUPED.items() for module in modules.split()
    },
    "core.votes.calls": "core.runs.agent_calls",
    "core.votes.evidence_checks": "core.evidence.checks",
    "core.votes.evidence_figures": "core.evidence.figures",
    "core.votes.evidence_style": "core.evidence.style",
    "core.votes.evidence_text": "core.evidence.text",
    "core.votes.study": "core.studies.terms",
    "model_calls.tickets": "step_tickets",
    "plain_files.project.facts": "plain_files.study.project_facts",
    "plain_files.step1_source.source": "plain_files.source.cells",
    "plain_files.step5_experiments.probes": "plain_files.running.replay.partial_runs",
}
_FORMER_FOLDERS = (
    "bases comparison confinement driver execution planning preparing project replaying splitters step1_source "
    "step2_first_run step3_folds step4_study step5_experiments tracing values version_runs waves"
)
#: These stay empty. As aliases, they would let Python load each of their modules a second time.
_FORMER_PACKAGES = {
    "feature_finder",
    "lab.history",
    "lab.tidying",
    "tuner",
    "worker.cases",
    *(f"plain_files.{name}" for name in _FORMER_FOLDERS.split()),
}

_SERIALIZATION = (
    "columns masks memory original parts plain plain_pandas plain_parts plain_polars plain_sparse preview "
    "preview_html preview_pictures preview_records preview_tables stored value_text values"
)
_INTO_JUDGE = (
    "cli.check_file cli.demo_check cli.demo_story cli.demo_study cli.file_history cli.fix_file cli.improve_file "
    "views.model.cell_waves views.model.file_history views.model.file_page views.model.report_cell "
    "views.model.study_cell views.notebook.history_outputs views.notebook.study_outputs views.render.study_cell "
    "views.render.terminal_report views.render.terminal_verdict views.session.file_history views.session.file_pages "
    "views.session.followed_file views.session.study_cell"
)
#: Modules and whole packages by their name in 0.8 to 0.10, and today.
_SINCE_0_8 = {
    "agents.note_reader": "llm.working.note_reader",
    "agents.own_tools": "llm.working.own_tools",
    "agents.proposals_text": "llm.proposing.proposals_text",
    "agents.replayed_requests": "llm.working.replayed_requests",
    "agents.tool_loop": "llm.working.tool_loop",
    "built_in_agents": "judge.built_in_agents",
    "file_changes": "judge.file_changes",
    "import_hooks": "support.import_hooks",
    "interpreter_settings": "support.interpreter_settings",
    "json_text": "support.json_text",
    "new_interpreter": "support.new_interpreter",
    "plain_files": "judge.plain_files",
    "plain_files.judging.folds.openings": "judge.plain_files.judging.folds.hiding_points",
    "plain_files.judging.folds.survey": "judge.plain_files.judging.folds.point_search",
    "plain_files.rows.arrangement": "judge.plain_files.rows.cv_strategy",
    "plain_files.running.first_run.her_number": "judge.plain_files.running.first_run.same_score",
    "plain_files.running.splitters.her_folds": "judge.plain_files.running.splitters.by_splitter",
    "standard_types": "support.standard_types",
    "step_tickets": "support.step_handles",
    "text_files": "support.text_files",
    "widgets.files": "judge.widgets",
    "worker.cases.keys": "serialization.case_keys",
    "worker.cases.offers": "serialization.case_offers",
    "worker.maps.identity": "serialization.content_ids",
    "worker.maps.source": "serialization.item_source",
    "worker.metrics": "scores.metrics",
    "worker.process.open_figures": "support.open_figures",
    "worker.scores": "scores",
    **{f"worker.results.{module}": f"serialization.{module}" for module in _SERIALIZATION.split()},
    **{module: f"judge.{module}" for module in _INTO_JUDGE.split()},
}
_UNTIL_0_8 = {new: old for old, new in _SINCE_0_8.items()}


def _renamed(name: str, moves: Mapping[str, str]) -> str:
    """Return a module's name after its own move, or after that of the nearest package around it."""
    package = name
    while package and package not in moves:
        package = package.rpartition(".")[0]
    if not package:
        return name
    return moves[package] + name.removeprefix(package)


_NAME_IN_0_8 = {old: _SINCE_0_5.get(name, name) for old, name in _UNTIL_0_5.items()} | _SINCE_0_5
#: Modules that had moved by 0.8: today's name for each earlier one.
MOVED = {old: _renamed(name, _SINCE_0_8) for old, name in _NAME_IN_0_8.items()}
_NAME_IN_0_5 = {_HOME + new: _HOME + old for old, new in _SINCE_0_5.items()}
_FIRST_NAME = {_HOME + new: _HOME + old for old, new in _UNTIL_0_5.items() if old not in _MERGED}


def released_name(module: str) -> str:
    """The name that a module was first released under. Digests of users' code contain it, so they outlast a move."""
    if not module.startswith(_HOME):
        return module
    name = _HOME + _renamed(module.removeprefix(_HOME), _UNTIL_0_8)
    if name.startswith(f"{_HOME}llm."):  # until 0.10, this package was one module
        name = f"{_HOME}llm"
    name = _NAME_IN_0_5.get(name, name)
    return _FIRST_NAME.get(name, name)


def names_of_former_module(package: str) -> Callable[[str], Any]:
    """Return the `__getattr__` for a package that has taken the name of a released module."""

    def find(name: str) -> Any:
        # The import system asks for a submodule here before it loads it.
        if name.startswith("__") or find_spec(f"{package}.{name}") is not None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        former_name = _renamed(package.removeprefix(_HOME), _UNTIL_0_8)
        return getattr(import_module(_HOME + MOVED[former_name]), name)

    return find


def _find_moved(name: str) -> ModuleSpec | None:
    """Return the spec of the module that once had a name, or None if none had."""
    today = _renamed(name, _SINCE_0_8)
    if today != name:
        # Its package may be one of those that were dissolved before 0.8.
        with suppress(ModuleNotFoundError):
            if spec := find_spec(_HOME + today):
                return spec
    return find_spec(_HOME + MOVED[name]) if name in MOVED else None


class _Finder:
    """Comes last in `sys.meta_path`, so imports of existing modules are not slowed down."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not fullname.startswith(_HOME):
            return None
        name = fullname.removeprefix(_HOME)
        if name in _FORMER_PACKAGES:
            return ModuleSpec(fullname, None, is_package=True)
        moved = _find_moved(name)
        if moved is None:
            return None
        is_package = moved.submodule_search_locations is not None
        loader: Any = _PackageAlias(moved.name) if is_package else _ModuleAlias(moved.name)
        return ModuleSpec(fullname, loader, is_package=is_package)


class _ModuleAlias:
    """Loads a module under its former name. Both names give the same object."""

    def __init__(self, name: str) -> None:
        self._name = name

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = import_module(self._name)
        spec.loader_state = module.__spec__  # the import system replaces it; `exec_module` puts it back
        return module

    def exec_module(self, module: ModuleType) -> None:
        spec = module.__spec__
        module.__spec__ = spec.loader_state if spec else None


class _PackageAlias:
    """Loads an empty package that forwards its names. With the real path, Python would load each module again."""

    def __init__(self, name: str) -> None:
        self._name = name

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = partial(getattr, import_module(self._name))


sys.meta_path.append(_Finder())
