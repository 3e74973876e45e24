"""What counts as a secret, and how it is masked in an error, a shell line or a file of settings.

`dag/code/secrets.py` applies these rules to Python, and `data_secrets.py` to data. Masked code runs in the sandbox,
so a mask on an ordinary text does harm: an ambiguous name such as `key` needs a value that looks random.

Always mask a text before shortening it, because a part of a secret is no longer recognised.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from functools import partial

from .urls import hide_passwords

HIDDEN = "<hidden>"
MIN_KNOWN_LENGTH = 8  #: a shorter value of a variable may be in a text by chance

# -- names, in snake case

_SECRET_NAME = re.compile(
    r"(?:^|_)(?:(?:access|account|admin|api|app|auth|client|consumer|encryption|licen[cs]e|master|private|secret|signing"
    r"|subscription|anthropic|aws|azure|cohere|gemini|google|groq|hf|kaggle|mistral|openai|stripe|wandb)_?key|api_?keys"
    r"|auth(?:orization)?|credentials?|pass_?phrase|pwd|secret|token)(?:_?\d)?$"
    r"|passw(?:or)?d(?:_?\d)?$|(?:api|access|auth)token$|(?:db|ftp|mail|mysql|pg|redis|smtp|sql|user)_?(?:pass|pw)$"
    r"|^(?:password|secret)_(?!file|path|name|col)"
)
_AMBIGUOUS_NAME = re.compile(r"(?:^|_)(?:key|pass|pat|pw|sig|signature|cookie)$|(?:^|_)(?:api_?key|password|token)_")
_ORDINARY_NAME = re.compile(
    r"(?:^|_)(?:bos|cls|end|eos|mask|oov|pad|padding|sep|special|start|stop|unk|unknown)_token$"
    r"|(?:^|_)(?:cache|col|column|dict|foreign|group|id|idempotency|index|join|label|merge|object|partition|primary"
    r"|public|row|s3|sort|target)_key$|_(?:col|column|dir|env|field|file|id|ids|name|path|pattern|type|url|var)$"
)
_WORD_OF_PROSE = re.compile(r"auth|credentials?|secret|token")
_WORD_START = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|[^A-Za-z0-9]+")

# -- values

_PLACEHOLDER = re.compile(
    r"(?i:(?:sk-)?(?:none|null|nil|true|false|empty|dummy|fake|unused|placeholder|todo|n/?a|ollama|lm-?studio|bearer"
    r"|not?[ _-]?(?:needed|required|used|set|key(?:[ _-](?:needed|required))?)|(?:your|insert|paste)[ _-][a-z _-]*"
    r"|x{3,}|[*.…? ]*))"
    r"|<[^<>\d]*>|\[[A-Z_]+\]|TOKEN|\{+[\w. ]*\}+|%(?:\(\w+\))?s"
    r"|\$[A-Z_][A-Z_\d]*|\$[a-z_]*(?:key|token|password)|\$[{(].*[})]"
)
_RANDOM = re.compile(r"(?=.*[A-Za-z\d]{12})(?=.*\d[A-Za-z])[\w+/=%-]{12,}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}")
#: What follows "sk-" in a code such as sk-2024-winter-boots: only words and short numbers, none of which says "key".
_CODE_PART = r"(?!(?i:api|key|secret|proj|test)(?![A-Za-z]))(?:[A-Z]?[a-z]{1,14}|[A-Z]{1,8}|\d{1,8}[a-z]{0,2})"
_PRODUCT_CODE = rf"(?:{_CODE_PART}[-_]){{2,12}}{_CODE_PART}(?![\w-])"
_KNOWN_KEY = re.compile(
    rf"\b(?:(?:sk-(?!learn|{_PRODUCT_CODE})|gh[pousr]_|github_pat_|xox[abeprs]-|AIza|glpat-|[rs]k_(?:live|test)_"
    r"|KGAT_|pypi-AgE|ya29\.)[\w-]{20,}"
    r"|(?:hf_|gsk_|xai-|r8_|pplx-|nvapi-|npm_|tvly-|lsv2_|pcsk_|wandb_v1_)(?=[\w-]*[A-Za-z\d]{16})[\w-]{20,}"
    r"|A[KS]IA[A-Z\d]{16}\b|dapi[\da-f]{32}|SG\.[\w-]{20,}\.[\w-]{20,}|eyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]*)"
    r"|(?<=hooks\.slack\.com/services/)[\w/]{20,}|(?<=discord\.com/api/webhooks/)[\w/-]{20,}"
)
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-*(?:[\w+/=\s\\]*-----END [A-Z ]*-----|[\w+/=\s]*)")
_LOGIN_IN_URL = re.compile(
    r"://(?!(?i:user:password|:token)@)[^/\s{}:]*:(?P<value>[^/\s{}\"']+)@"  # but not our own examples
    r"|://(?P<token>(?=[a-z_-]*[A-Z\d])[\w-]{12,})@|oracle:\w+:\w+/(?P<oracle>[^\s@]+)@"
)
_AUTHORIZATION = re.compile(
    r"(?i:(?P<header>authorization\W{1,6})?\b(?P<scheme>bearer|basic|token) +)(?P<value>[\w.~+/=-]+)"
)

# -- names with their values

# Only names that may be a secret's match, so that one inside an ordinary value is found, as in `url: /rows?token=…`.
_STEM = r"(?i:key|auth|credential|pass|pat\b|pw|secret|token|sig(?:nature)?\b|cookie)"
_NAME = rf"(?<![\w.-])(?=[\w.-]{{0,80}}?{_STEM})(?P<name>[\w.-]{{2,80}}+)"
_QUOTED_VALUE = r"""[bru]?(?P<quote>\\?(?:"{3}|'{3}|["']))(?![\s),+])(?P<value>(?:(?!(?P=quote))(?:[^\\\n]|\\.))+)"""
_BARE_VALUE = r"""(?P<value>[^\s"'`\\$%:={(\[<][^\s"'`\\;&,(){}\[\]]*+)(?![(\[])"""
_SHELL_VALUE = r"""(?P<value>[^\s"'`\\${=-][^\s"'`\\;&|]*)"""
_QUOTED = re.compile(rf"""{_NAME}(?:\\?["']\]?)?(?:: *\w+)? *(?::=|[:=]) *(?:\(\s*)?{_QUOTED_VALUE}""")
_IN_CALL = re.compile(rf"""(?:getenv|putenv|setdefault)\(\s*["']{_NAME}["'],\s*{_QUOTED_VALUE}""")
_BARE = re.compile(rf"{_NAME}(?P<sign>=|: +| = ){_BARE_VALUE}")
_IN_LINE = r"(?:.|(?<=\\)\n)"  # a backslash continues a command
_ASSIGNMENTS = tuple(re.compile(rf"{_NAME}={value}") for value in (_QUOTED_VALUE, _SHELL_VALUE))
_FLAGS = tuple(
    re.compile(rf"{before}{value}", re.MULTILINE)
    for before in (
        r"(?<!\S)--(?P<name>[\w-]+)(?:=| +)",
        r"(?:%(?:set_)?env|\bsetx?(?:env)?) +(?P<name>[\w.-]+)[ =]+",
        r"""(?:-H|--header) +["'](?P<name>[\w-]+): *(?!Bearer|Basic|[Tt]oken )""",
        rf"\b(?:curl|wget)\b{_IN_LINE}{{0,500}}? (?:-[fiksSLv]*u|--(?:proxy-)?user)[ =]*[\"']?[^\s:]*:",
        rf"\b(?:mysql\w*|mariadb)\b{_IN_LINE}{{0,200}}? -p",
        rf"\b(?:sshpass|docker login|az login|twine|mongo(?:sh|dump|restore))\b{_IN_LINE}{{0,200}}? -p *",
        rf"\bredis-cli\b{_IN_LINE}{{0,200}}? -a +",
        r"\bwandb login +(?:--\w+ +)*",
    )
    for value in (_QUOTED_VALUE, _SHELL_VALUE)
)
_SUBCOMMAND = re.compile(r"\$\([^() ]+ [^()]*\)|`[^` ]+ [^`]*`")
_SETTING = re.compile(rf"""{_NAME}["']?[ \t]*[:=][ \t]*["']?(?P<value>[^\s"',{{\[][^\r\n"']*)""")
_FOREIGN_SETTING = re.compile(
    r"""(?i)((?:auth|key|passw|secret|token)[\w-]*"?\s*[:=]\s*)(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*')"""
)
_HINT = re.compile(rf"{_STEM}|(?i:bearer|login)|://| -[apu]|--user|oracle:|curl ")
_PART_OF_HINT = re.compile(r"key|auth|credential|pa[st]|pw|secret|token|sig|cookie|bearer|login|://| -|--|oracle:")
_MIN_KEY_LENGTH = 20  #: of all that `_KNOWN_KEY` finds
_MIN_VARIABLE_KEY_LENGTH = 16  #: of any value that counts as a key in an environment variable `…_KEY`

IsSecret = Callable[[str, str], bool]
"""Tells from a name and a value whether that is a secret."""


_find_known_secrets: Callable[[], Iterable[str]] = tuple


def find_known_secrets_with(find: Callable[[], Iterable[str]]) -> None:
    """Register the function that returns the secrets among this process's variables, which the core cannot read."""
    global _find_known_secrets
    _find_known_secrets = find


def known_secrets() -> Iterable[str]:
    return _find_known_secrets()


def may_have_secret(text: str) -> bool:
    """Return False for most texts that have none, and quickly."""
    if _PART_OF_HINT.search(text.lower()) and _HINT.search(text):  # the first is several times faster
        return True
    has_long_word = max(map(len, text.split()), default=0) >= _MIN_KEY_LENGTH
    return has_long_word and bool(_KNOWN_KEY.search(text))


def is_secret_name(name: str) -> bool:
    """Return whether a name alone says that its value is a secret, as `db_password` and `apiKey` do."""
    words = snake_case(name)
    return bool(_SECRET_NAME.search(words)) and not _ORDINARY_NAME.search(words)


def is_named_secret(name: str, value: str) -> bool:
    """Return whether a text is a secret under this name. A placeholder such as "none" is not."""
    if not _HINT.search(name) or (value != HIDDEN and _PLACEHOLDER.fullmatch(value)):
        return False
    if is_secret_name(name):
        return True
    words = snake_case(name)
    if _ORDINARY_NAME.search(words) or not _AMBIGUOUS_NAME.search(words):
        return False
    is_like_variable = name.isupper() and "_" in name  # as in MAPS_KEY, whose value need not have a digit
    return bool(_RANDOM.fullmatch(value) or (is_like_variable and re.fullmatch(r"[a-z\d]{16,}", value)))


def is_secret_variable(name: str, value: str) -> bool:
    """Return whether a text is a secret in an environment variable of this name."""
    return is_named_secret(name, value) or _is_long_key(name, value)


def _is_long_key(name: str, value: str) -> bool:
    """In the environment, a key may have any format, such as `id.secret` or a pass phrase. No code runs on its mask."""
    if not name.upper().endswith("_KEY") or _ORDINARY_NAME.search(snake_case(name)):
        return False
    return len(value) >= _MIN_VARIABLE_KEY_LENGTH and re.search(r"[\d ]", value) is not None


def has_key_or_login(text: str) -> bool:
    """Return whether a text has a well-known kind of key, or a URL with a password."""
    return _masked_by_look(text) != text


def secrets_among(variables: Mapping[str, str]) -> list[str]:
    """Return the values of those environment variables that are secrets."""
    keys = [value for name, value in variables.items() if _is_long_key(name, value)]
    return list(dict.fromkeys([*named_secrets(variables), *keys]))


def named_secrets(texts: Mapping[str, str]) -> list[str]:
    """Return those texts that are secrets under their names, which may be those of settings or of Python variables."""
    long = ((name, value) for name, value in texts.items() if len(value) >= MIN_KNOWN_LENGTH)
    return [value for name, value in long if is_named_secret(name, value) and not value.startswith("/")]  # as in PWD


def masked_known(text: str, secrets: Iterable[str], mask: str = HIDDEN) -> str:
    """Return a text without these secrets, whatever stands around them."""
    for secret in sorted(filter(None, secrets), key=len, reverse=True):
        text = text.replace(secret, mask)
    return text


def masked_text(text: str, is_secret: IsSecret = is_named_secret) -> str:
    """Return an error, a comment or other prose with "<hidden>" for each secret. It keeps its lines."""
    if not may_have_secret(text):
        return text
    text = _AUTHORIZATION.sub(_mask_authorization, _masked_by_look(text))
    text = _QUOTED.sub(partial(_mask_quoted, is_secret), text)
    text = _IN_CALL.sub(_mask_named, text)
    return _BARE.sub(partial(_mask_bare, is_secret), text)


def masked_words(text: str) -> str:
    """Return a note, a task or a goal for any reader but the agent at work.

    It also masks the values of this process's variables, so two processes may get different texts."""
    text = masked_known(text, known_secrets())
    return masked_text(masked_flags(text)) if may_have_secret(text) else text


def masked_fragment(text: str) -> str:
    """Return Python that does not parse with its secrets masked. A value without quotes is code."""
    return _IN_CALL.sub(_mask_named, _QUOTED.sub(_mask_named, _masked_by_look(text)))


def masked_shell(text: str) -> str:
    """Return a line magic or shell code with its secrets masked, as in `%env TOKEN <hidden>`."""
    for pattern in _ASSIGNMENTS:
        text = pattern.sub(_mask_named, text)
    return masked_text(masked_flags(text))


def masked_flags(text: str, is_secret: IsSecret = is_named_secret) -> str:
    """Return a text without the secrets that its commands take, as in `curl -u ada:<hidden>`."""
    for pattern in _FLAGS:
        text = pattern.sub(partial(_mask_flag, is_secret), text)
    return text


def masked_settings(text: str) -> str:
    """Return YAML, TOML, JSON or the like with its secrets masked."""
    return masked_text(_SETTING.sub(_mask_named, text))


def has_secret_setting(text: str, is_secret: IsSecret) -> bool:
    """Return whether a file of settings, a script or a note has a secret."""
    if not may_have_secret(text):
        return False
    settings = _SETTING.finditer(text)
    is_set = any(is_secret(each["name"], each["value"]) for each in settings if len(each["value"].split()) == 1)
    return is_set or masked_text(text, is_secret) != text


def masked_foreign_settings(text: str) -> str:
    """Return another program's settings with "***" for all that might be a secret. They never run."""
    return _FOREIGN_SETTING.sub(r'\1"***"', masked_text(hide_passwords(text)))


def is_same_but_for_masks(line: str, other: str) -> bool:
    """Return whether two lines are equal outside their masks. An earlier release may have masked more, or less."""
    return line == other or _is_masked_form(line, other) or _is_masked_form(other, line)


def _is_masked_form(masked: str, line: str) -> bool:
    if HIDDEN not in masked:
        return False
    pattern = re.escape(masked).replace(f'"{HIDDEN}"', r"""\w?(?:"[^"]*"|'[^']*')""").replace(HIDDEN, r"""[^\s"']*""")
    return re.fullmatch(pattern, line) is not None


def snake_case(name: str) -> str:
    return _WORD_START.sub("_", name).lower()


def _masked_by_look(text: str) -> str:
    text = _PRIVATE_KEY.sub(lambda key: HIDDEN + "\n" * key[0].count("\n"), text)
    return _LOGIN_IN_URL.sub(_mask_login, _KNOWN_KEY.sub(HIDDEN, text))


def _mask(match: re.Match[str], group: str = "value") -> str:
    """Return a match with a mask in place of one group, unless that is a placeholder."""
    if _PLACEHOLDER.fullmatch(match[group]):
        return match[0]
    start, end = (position - match.start() for position in match.span(group))
    commands = "".join(_SUBCOMMAND.findall(match[group]))  # a shell would run them, so a voter has to see them
    return match[0][:start] + HIDDEN + commands + match[0][end:]


def _mask_login(match: re.Match[str]) -> str:
    return _mask(match, match.lastgroup or "value")


def _mask_named(match: re.Match[str], is_secret: IsSecret = is_named_secret) -> str:
    return _mask(match) if is_secret(match["name"], match["value"]) else match[0]


def _is_like_word(value: str) -> bool:
    return re.fullmatch(r"\D{1,15}|\d{1,5}\W?", value) is not None


def _mask_authorization(match: re.Match[str]) -> str:
    is_token = match["scheme"].lower() == "bearer" and not _is_like_word(match["value"])
    return _mask(match) if match["header"] or is_token else match[0]


def _mask_quoted(is_secret: IsSecret, match: re.Match[str]) -> str:
    """Masks the value of a quoted name, unless it reads like prose: a prompt may well say {"token": "word"}."""
    is_prose = _WORD_OF_PROSE.fullmatch(match["name"]) and _is_like_word(match["value"])
    return match[0] if is_prose or HIDDEN in match["value"] else _mask_named(match, is_secret)


def _mask_bare(is_secret: IsSecret, match: re.Match[str]) -> str:
    """Neither "wrong password: try again" nor `connect(password=password)` has a secret."""
    value = match["value"]
    follows = match.string[match.end() : match.end() + 1]
    is_argument = follows in (",", ")") and re.fullmatch(r"[A-Za-z_.]+", value)
    is_unclear = match["sign"] != "=" or _WORD_OF_PROSE.fullmatch(match["name"])
    if is_argument or (is_unclear and (_is_like_word(value) or "://" in value)):
        return match[0]
    return _mask_named(match, is_secret)


def _mask_flag(is_secret: IsSecret, match: re.Match[str]) -> str:
    """Masks the value of a secret command-line flag. A pattern without a name matches a password's flag."""
    name = match.groupdict().get("name")
    return _mask(match) if name is None or is_secret(name, match["value"]) else match[0]
