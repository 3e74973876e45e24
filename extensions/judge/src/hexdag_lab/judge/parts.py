"""What the judge offers to the workbench. Its entry point names this table, and `judge_registry` loads from it."""

#: Each part as "module:name", below `judge`.
PARTS = {
    # commands
    "check": "cli.check_file:check_file",
    "history": "cli.file_history:run_command",
    "improve": "cli.improve_file:improve_file",
    "demo notebook": "cli.demo_story:run_demo",
    "warm_parent": "plain_files.running.confinement.warm_parent:warm_parent",
    "file_histories": "file_changes.histories:file_histories",
    # screens, pages and widgets
    "render": "views.screens:render",
    "study_widget": "views.screens:study_widget",
    "FilePages": "views.session.file_pages:FilePages",
    "CellWaves": "widgets:CellWaves",
    "History": "widgets:History",
    # for the lab and its magics
    "built_in_agent": "built_in_agents.listing:built_in_agent",
    "built_in_names": "built_in_agents.listing:built_in_names",
    "file_support": "file_changes.support:SUPPORT",
    "file_builder": "file_changes.experiments.builders:file_builder",
    "rebuild": "plain_files.study.smaller:rebuild",
    "record_calls_of": "plain_files.prompts.kernel_calls:record_calls_of",
    # for the tools of agents
    "code_text": "file_changes.experiments.file_text:code_text",
    "file_checks": "file_changes.experiments.file_text:file_checks",
    "file_inputs": "file_changes.experiments.file_text:file_inputs",
    "file_rules": "file_changes.experiments.file_text:file_rules",
}
