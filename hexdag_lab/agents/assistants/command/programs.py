"""How known coding assistants are started: without a terminal, and with only the study's tools.

The flags are those of Claude Code's CLI reference and Agent SDK, and of Codex's `codex-rs/exec` and `codex-rs/config`.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

from .providers import Provider, claude_provider, codex_provider

SERVER = "hexdag"  #: the name of the MCP server in a program's settings
TOKEN = "HEXDAG_TOKEN"
SERVER_WAIT = 120  #: seconds that a program gives our server to start


class AgentProgram(NamedTuple):
    """A command with placeholders, and what the program can reach besides the study's tools.

    `cost_flag` limits the dollars of one start; empty if the program has no such flag. `server_options` are added to
    our server's entry in `{mcp_config}`, and `variables` to the program's environment."""

    command: tuple[str, ...]
    reach: str = "your files, your variables and the network"
    find_provider: Callable[[], Provider] | None = None
    cost_flag: str = ""
    server_options: tuple[tuple[str, Any], ...] = ()
    variables: tuple[tuple[str, str], ...] = ()


_CODEX_SETTINGS = (
    f"mcp_servers.{SERVER}.command={{mcp_program}}",
    f"mcp_servers.{SERVER}.args={{mcp_arguments}}",
    f'mcp_servers.{SERVER}.env_vars=["{TOKEN}", "PYTHONPATH"]',
    f"mcp_servers.{SERVER}.required=true",
    f"mcp_servers.{SERVER}.startup_timeout_sec={SERVER_WAIT}",
    f'mcp_servers.{SERVER}.default_tools_approval_mode="approve"',
    "features.shell_tool=false",
    # These are on by default, and connectors follow the login, not the settings.
    *(f"features.{name}=false" for name in ("apps", "plugins", "multi_agent", "browser_use", "computer_use")),
    'web_search="disabled"',
    "tool_output_token_limit=25000",  # it would cut our longest answers
)

PROGRAMS = {
    "claude": AgentProgram(
        (
            *("claude", "--print", "{prompt}", "--no-session-persistence"),
            *("--mcp-config", "{mcp_config}", "--strict-mcp-config"),
            *("--tools", "", "--allowedTools", f"mcp__{SERVER}"),
        ),
        "its provider, your login there, and your own hooks and instructions for it; its built-in tools are off",
        claude_provider,
        "--max-budget-usd",
        # Before 2.1.221, `--print` begins without a server that is still starting, and a paid turn has no tools.
        server_options=(("alwaysLoad", True),),
        variables=(
            ("MCP_CONNECTION_NONBLOCKING", "0"),
            ("MCP_CONNECT_TIMEOUT_MS", f"{1000 * SERVER_WAIT}"),
            ("MCP_TIMEOUT", f"{1000 * SERVER_WAIT}"),
        ),
    ),
    "codex": AgentProgram(
        (
            *("codex", "exec", "--skip-git-repo-check", "--ephemeral", "--ignore-user-config"),
            *("--sandbox", "read-only"),
            *(word for setting in _CODEX_SETTINGS for word in ("--config", setting)),
            "{prompt}",
        ),
        "its provider and your login there; its shell, web search, connectors, plugins and further agents are off, "
        "but other built-in tools may read files",
        codex_provider,
    ),
}


def with_profile(program: AgentProgram, profile: str) -> AgentProgram:
    """Return Codex with the provider of one of the user's profiles; without a profile, any program as it is."""
    if not profile:
        return program
    return program._replace(find_provider=partial(codex_provider, profile))


def with_arguments(command: Sequence[str], *arguments: str) -> tuple[str, ...]:
    """Return an assistant's command with more options. A prompt at its end stays there."""
    end = len(command) - (command[-1] == "{prompt}")
    return (*command[:end], *arguments, *command[end:])


def mcp_settings(server: Sequence[str], token: str, **options: Any) -> dict[str, Any]:
    """Return the content of the file `{mcp_config}`."""
    entry = {"command": server[0], "args": list(server[1:]), "env": {TOKEN: token}, **options}
    return {"mcpServers": {SERVER: entry}}


def filled_in(command: Sequence[str], prompt: str, config: str, server: Sequence[str]) -> list[str]:
    """Return a command without placeholders. Other braces stay as they are."""
    values = {
        "{mcp_config}": config,
        "{mcp_program}": json.dumps(server[0], ensure_ascii=False),
        "{mcp_arguments}": json.dumps(list(server[1:]), ensure_ascii=False),
        "{prompt}": prompt,
    }
    words = list(command)
    for placeholder, value in values.items():
        words = [word.replace(placeholder, value) for word in words]
    return words
