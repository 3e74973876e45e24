"""Where an assistant sends the user's code and rows, and who pays for that."""

from __future__ import annotations

import json
import os
import tomllib
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed

#: in the order in which `claude --print` prefers them to a login: code.claude.com/docs/en/authentication
_CLAUDE_PAYERS = {
    "CLAUDE_CODE_USE_BEDROCK": "Your account at Amazon Bedrock",
    "CLAUDE_CODE_USE_VERTEX": "Your account at Google Vertex",
    "CLAUDE_CODE_USE_FOUNDRY": "Your account at Microsoft Foundry",
    "CLAUDE_CODE_USE_MANTLE": "Your account at Amazon Bedrock",
    "CLAUDE_CODE_USE_ANTHROPIC_AWS": "Your account at AWS",
    "ANTHROPIC_AUTH_TOKEN": "The token in ANTHROPIC_AUTH_TOKEN, not a subscription,",
    "ANTHROPIC_API_KEY": "The API key in ANTHROPIC_API_KEY, not a subscription,",
    "CLAUDE_CODE_OAUTH_TOKEN": "The subscription in CLAUDE_CODE_OAUTH_TOKEN, or a key in its settings,",
    "ANTHROPIC_PROFILE": "The profile in ANTHROPIC_PROFILE, or a key in its settings,",
}
#: likewise for `codex exec`: `load_auth` in codex-rs/login
_CODEX_PAYERS = {"CODEX_API_KEY": "the key in CODEX_API_KEY", "CODEX_ACCESS_TOKEN": "the token in CODEX_ACCESS_TOKEN"}
_PROFILE_SUFFIX = ".config.toml"
_OFF = ("", "0", "false", "no", "off")
#: of Codex's settings; the others could give it tools
_KEPT = (
    "model",
    "model_provider",
    "model_reasoning_effort",
    "openai_base_url",
    "chatgpt_base_url",
    "cli_auth_credentials_store",
    "forced_login_method",
    "forced_chatgpt_workspace_id",
)


class Provider(NamedTuple):
    """Who answers an assistant and who pays, in words; and the arguments and secret variables that choose it."""

    description: str
    arguments: tuple[str, ...] = ()
    secrets: tuple[tuple[str, str], ...] = ()


def claude_provider() -> Provider:
    """Say who pays for Claude Code in this environment."""
    payer = _find_payer(_CLAUDE_PAYERS) or "Your Claude login, or a key in its settings,"
    return Provider(f"{payer} pays")


def _find_payer(payers: dict[str, str]) -> str:
    return next((payer for name, payer in payers.items() if os.environ.get(name, "").strip().lower() not in _OFF), "")


def codex_provider(profile: str = "") -> Provider:
    """Read the provider from Codex's settings. Raises `Refused` if that fails, because Codex would then ask OpenAI.

    A profile is the file `NAME.config.toml`. Before Codex 0.134 it was a table of `config.toml`, which could name one
    as its default."""
    home = Path(os.environ.get("CODEX_HOME") or Path.home() / ".codex")
    files = {path.name.removesuffix(_PROFILE_SUFFIX): path for path in sorted(home.glob(f"*{_PROFILE_SUFFIX}"))}
    path = home / "config.toml"
    try:
        config = tomllib.loads(path.read_text("utf-8")) if path.exists() else {}
        tables = config.get("profiles", {})
        chosen = profile or config.get("profile")
        overrides = tables.get(chosen, {})
        if chosen in files:
            path = files[chosen]
            overrides = tomllib.loads(path.read_text("utf-8"))
        provider = _provider_in(_merge(config, overrides))
    except (OSError, ValueError, TypeError, AttributeError) as error:
        text = f"the provider of codex cannot be read from {path}: {error}"
        raise Refused(text, rule="no-program", fix="correct that file") from None
    if profile and profile not in (*files, *tables):
        fix = f"name one of {listed([*files, *tables])}" if files or tables else "create that file, or use plain codex"
        text = f"codex has no profile {profile!r}: there is no {home / (profile + _PROFILE_SUFFIX)}"
        raise Refused(text, rule="no-program", fix=fix)
    if files and not chosen:  # the user may always start Codex with --profile, and expect that provider
        hint = f"It uses no profile of yours; codex:profile={next(iter(files))} would."
        return provider._replace(description=f"{hint} {provider.description}")
    return provider


def _merge(base: dict[str, Any], overrides: dict[str, Any]) -> dict[str, Any]:
    """Lay settings over others, table by table, as Codex does."""
    merged = base | overrides
    for key in base.keys() & overrides.keys():
        if isinstance(base[key], dict) and isinstance(overrides[key], dict):
            merged[key] = _merge(base[key], overrides[key])
    return merged


def _provider_in(config: dict[str, Any]) -> Provider:
    settings = {key: config[key] for key in _KEPT if key in config}
    name = settings.get("model_provider", "openai")
    table = dict(config.get("model_providers", {}).get(name, {}))
    secrets = _move_secrets(table)
    if table:
        settings["model_providers"] = {name: table}
    payer = "your account there"
    if name == "openai":
        payer = _find_payer(_CODEX_PAYERS) or "your Codex login"
    arguments = tuple(word for key, value in settings.items() for word in ("--config", f"{key}={_toml(value)}"))
    return Provider(f"Its provider is {name}, and {payer} pays", arguments, tuple(secrets.items()))


def _move_secrets(table: dict[str, Any]) -> dict[str, str]:
    """Replace a provider's token and headers by variables, and return these. Everybody can read a command line."""
    secrets = {}
    token = table.pop("experimental_bearer_token", None)
    if token is not None and "env_key" not in table:
        table["env_key"] = "HEXDAG_PROVIDER_KEY"
        secrets[table["env_key"]] = str(token)
    for number, (header, value) in enumerate(table.pop("http_headers", {}).items()):
        variable = f"HEXDAG_PROVIDER_HEADER_{number}"
        table.setdefault("env_http_headers", {}).setdefault(header, variable)
        secrets[variable] = str(value)
    for key in table.get("query_params", {}):
        if any(word in key.lower() for word in ("key", "token", "secret")):
            raise ValueError(f"its query parameter {key} would show in the list of processes; use env_key for it")
    return secrets


def _toml(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_toml(key)} = {_toml(item)}" for key, item in value.items()) + "}"
    return json.dumps(value, ensure_ascii=False)
