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
    "built_in_agents": "built_in_agents.listing:BUILT_IN_AGENTS",
    "built_in_agent": "built_in_agents.listing:built_in_agent",
    "built_in_names": "built_in_agents.listing:built_in_names",
    "file_support": "file_changes.support:SUPPORT",
    "record_calls_of": "plain_files.prompts.kernel_calls:record_calls_of",
}
