"""The settings files of programs with agents: a lab gets in and out, and all else stays as it is."""

from __future__ import annotations

import json
import os
import tomllib

import pytest
import yaml

import hexdag_lab as hx
from hexdag_lab.agents.assistants import hosts

LAB, OTHER = "sqlite:////srv/sales/lab.db", "sqlite:////srv/other/lab.db"
BEFORE = {
    "jupyter-ai": '{\n    "mcp_servers": [\n        {"name": "files", "command": "files", "args": []}\n    ]\n}\n',
    "claude-code": '{"mcpServers": {"files": {"command": "files"}}, "more": 1}',
    "codex": 'model = "o" # mine\n\n[mcp_servers.files]\ncommand = "files"\n\n[mcp_servers.files.env]\nA = "1"\n',
    "cursor": "",
    "vscode": '{"servers": {"files": {"type": "http", "url": "http://127.0.0.1/"}}, "inputs": []}',
}


def command(store):
    return ["python", "-m", "hexdag_lab", "--store", store, "mcp", "--agent", "claude"]


def data(host, text):
    return tomllib.loads(text) if host == "codex" else json.loads(text or "{}")


@pytest.fixture(params=sorted(hosts.HOSTS))
def host(request):
    return request.param


def file(host, folder):
    path = folder / hosts.HOSTS[host].file
    path.parent.mkdir(exist_ok=True)
    return path


def test_a_lab_gets_in_beside_what_is_there_and_out_again(host, tmp_path):
    path = file(host, tmp_path)
    path.write_text(BEFORE[host])
    edit = hosts.added(host, tmp_path, "claude", command(LAB), LAB)
    assert path.read_text() == BEFORE[host]  # it is shown before it is written
    assert "+" in str(edit)
    assert "hexdag-claude" in str(edit)
    edit.write()
    found = hosts.HOSTS[host].listed(path.read_text())
    assert found["hexdag-claude"] == command(LAB)[1:]
    assert set(found) - {"files"} == {"hexdag-claude"}
    assert hosts.added(host, tmp_path, "claude", command(LAB), LAB).after == path.read_text()
    hosts.removed(host, tmp_path, "claude", LAB).write()
    left = data(host, path.read_text())
    assert {key: value for key, value in left.items() if value} == {
        key: value for key, value in data(host, BEFORE[host]).items() if value
    }


def test_two_labs_in_one_folder_have_an_entry_each(host, tmp_path):
    for store in (LAB, OTHER):
        hosts.added(host, tmp_path, "claude", command(store), store).write()
    path = file(host, tmp_path)
    assert set(hosts.HOSTS[host].listed(path.read_text())) == {"hexdag-claude", "hexdag-claude-2"}
    hosts.removed(host, tmp_path, "claude", LAB).write()
    assert hosts.HOSTS[host].listed(path.read_text()) == {"hexdag-claude-2": command(OTHER)[1:]}


def test_an_entry_of_an_earlier_release_is_recognised_and_its_password_is_not_shown(host, tmp_path):
    old, now, shown = 'redis://:old "pw@db:6379?lab=a', "redis://:new-pw@db:6379?lab=a", "redis://db:6379?lab=a"
    hosts.added(host, tmp_path, "claude", command(old), old).write()
    edit, gone = (
        hosts.added(host, tmp_path, "claude", command(shown), now),
        hosts.removed(host, tmp_path, "claude", now),
    )
    assert hosts.HOSTS[host].listed(edit.after) == {"hexdag-claude": command(shown)[1:]}
    assert hosts.HOSTS[host].listed(gone.after) == {}
    assert "pw" not in f"{edit} {edit!r} {gone} {gone!r}".replace(str(tmp_path), "")
    other = "redis://:new-pw@db:6379?lab=b"
    assert hosts.removed(host, tmp_path, "claude", other).after == edit.before


@pytest.mark.parametrize(
    ("host", "text"),
    [
        ("vscode", '{"servers": {"mine": {"headers": {"Authorization": "Bearer hunter2"}}}}'),
        ("codex", "[mcp_servers.mine.env]\nAPI_KEY = 'hunter2'\n"),
    ],
)
def test_the_users_own_secrets_are_not_shown_as_context(host, text, tmp_path):
    file(host, tmp_path).write_text(text)
    edit = hosts.added(host, tmp_path, "claude", command(LAB), LAB)
    assert ("hunter2" in edit.after, "hunter2" in str(edit), '"***"' in str(edit)) == (True, False, True)


DAMAGED = [
    b'{"mcpServers": ',
    b"[1, 2]",
    b'{"mcpServers": [1], "mcp_servers": {"a": 1}, "servers": 3}',
    b"\xff\xfe\x00",
    b"a = [",
]


def test_a_damaged_file_stays_as_it_is(host, tmp_path):
    path = file(host, tmp_path)
    for text in DAMAGED:
        path.write_bytes(text)
        with pytest.raises(hx.HexdagError, match="was left unchanged"):
            hosts.added(host, tmp_path, "claude", command(LAB), LAB)
        assert path.read_bytes() == text


@pytest.mark.skipif(os.name != "posix", reason="modes of files")
@pytest.mark.parametrize(("mode", "sentence"), [(0o444, "is read-only"), (0o666, "is shared: others can write to it")])
def test_a_file_that_is_read_only_or_shared_stays_as_it_is(mode, sentence, tmp_path):
    path = file("cursor", tmp_path)
    path.write_text("{}")
    path.chmod(mode)
    with pytest.raises(hx.HexdagError, match=sentence):
        hosts.added("cursor", tmp_path, "claude", command(LAB), LAB)


def test_a_file_that_has_changed_since_it_was_shown_is_not_written(tmp_path):
    edit = hosts.added("cursor", tmp_path, "claude", command(LAB), LAB)
    file("cursor", tmp_path).write_text('{"mcpServers": {}}')
    with pytest.raises(hx.HexdagError, match="has changed in the meantime"):
        edit.write()


def test_jupyter_ai_takes_the_nearest_settings_and_jupyters_own_folder_is_none(tmp_path):
    (tmp_path / ".jupyter").mkdir()
    (tmp_path / "a" / "b").mkdir(parents=True)
    inside = tmp_path / "a" / "b"
    assert hosts.added("jupyter-ai", inside, "claude", command(LAB), LAB).path.is_relative_to(inside)
    (tmp_path / ".jupyter" / "mcp_settings.json").write_text("{}")
    assert hosts.added("jupyter-ai", inside, "claude", command(LAB), LAB).path.parent.parent == tmp_path


def test_jupyter_ai_gets_no_settings_above_its_root_and_its_personas_stay_visible(tmp_path, monkeypatch):
    root, inside = tmp_path / "project", tmp_path / "project" / "notebooks"
    inside.mkdir(parents=True)
    file("jupyter-ai", tmp_path).write_text("{}")
    monkeypatch.setenv("JUPYTER_RUNTIME_DIR", str(tmp_path))

    def place():
        return hosts.added("jupyter-ai", inside, "claude", command(LAB), LAB).path.parents[1]

    with monkeypatch.context() as patch:
        patch.setenv("HOME", str(tmp_path))
        assert place() == inside
    (tmp_path / "jpserver-1.json").write_text(json.dumps({"pid": os.getpid(), "root_dir": str(root)}))
    assert place() == inside
    (root / ".jupyter" / "personas").mkdir(parents=True)
    assert place() == root


COMMENTED = [
    ("vscode", '{\n  // our servers\n  "servers": {\n    "files": {"url": "http://127.0.0.1/"}, // Marie\n  },\n}\n'),
    ("vscode", '/* ours */ {\n\t"servers": {\n\t\t"a": {} // "b": {},\n\t\t/* } */\n\t}\n}'),
    ("vscode", '{\n  "servers": {\n    // none yet\n  }\n}\n'),
    ("jupyter-ai", '{\n "mcp_servers": [\n  {"name": "é"} // ours\n ]\n}\n'),
    ("codex", '# ours\n[mcp_servers.files] # Marie\ncommand = "files"\n\n# ask first\n[sandbox]\nnetwork = false\n'),
    ("codex", 'model = "o" # mine\n'),
    ("codex", 'mcp_servers = {files = {command = "files"}} # mine\n'),
]


@pytest.mark.parametrize(("bom", "line_end"), [("", "\n"), ("\ufeff", "\r\n")])
@pytest.mark.parametrize(("host", "text"), COMMENTED)
def test_a_withdrawal_leaves_the_file_as_it_was_before_the_invitation(host, text, bom, line_end, tmp_path):
    path, before = file(host, tmp_path), (bom + text.replace("\n", line_end)).encode()
    path.write_bytes(before)
    hosts.added(host, tmp_path, "claude", [*command(LAB), "/data/🧪"], LAB).write()
    invited = path.read_bytes().decode()
    assert hosts.HOSTS[host].listed(invited.removeprefix(bom))["hexdag-claude"][-1] == "/data/🧪"
    assert invited.count("\n") == invited.count(line_end)
    hosts.removed(host, tmp_path, "claude", LAB).write()
    assert path.read_bytes() == before


def test_a_second_invitation_keeps_the_users_own_keys(host, tmp_path):
    hosts.added(host, tmp_path, "claude", command(LAB), LAB).write()
    path, own = file(host, tmp_path), "# slow\ntimeout = 600\n" if host == "codex" else '// slow\n"timeout": 600,\n'
    word = "command =" if host == "codex" else '"command"'
    path.write_text(edited := path.read_text().replace(word, own + word))
    again = hosts.added(host, tmp_path, "claude", ["python3", *command(LAB)[1:]], LAB)
    assert again.after == edited.replace('"python"', '"python3"')


@pytest.mark.parametrize("last", [False, True])
def test_a_withdrawal_takes_along_what_codex_has_stored_for_the_server(last, tmp_path):
    hosts.added("codex", tmp_path, "claude", command(LAB), LAB).write()
    path, rest = file("codex", tmp_path), "# ask Marie first\n[sandbox]\nnetwork = false\n"
    allowed = '[mcp_servers."hexdag-claude".tools.edit]\napproval_mode = "approve"\n'
    path.write_text("\n".join([path.read_text(), *((rest, allowed) if last else (allowed, rest))]))
    assert hosts.removed("codex", tmp_path, "claude", LAB).after == rest


def test_codex_is_told_to_pass_on_the_variables_for_stores_but_not_their_values(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "environ", {"AWS_PROFILE": "sales", "SSL_CERT_FILE": "/ca.pem", "EDITOR": "vi"})
    hosts.added("codex", tmp_path, "claude", command(LAB), LAB).write()
    path = file("codex", tmp_path)
    path.write_text(path.read_text().replace('"AWS_PROFILE"', '"MINE"'))
    after = hosts.added("codex", tmp_path, "claude", command(LAB), LAB).after
    assert tomllib.loads(after)["mcp_servers"]["hexdag-claude"]["env_vars"] == ["MINE", "SSL_CERT_FILE", "AWS_PROFILE"]
    assert "ca.pem" not in after


def skills_in(folder):
    return sorted(path.relative_to(folder).parts[0] for path in folder.glob("*/skills/hexdag-study/SKILL.md"))


def test_the_skill_stays_until_the_last_invitation_is_taken_out(host, tmp_path):
    for agent in ("claude", "other"):
        hosts.added(host, tmp_path, agent, ["python", "hexdag_lab", LAB, agent], LAB).write()
    hosts.removed(host, tmp_path, "claude", LAB).write()
    homes = {"claude-code": [".claude"], "codex": [".agents"], "cursor": [".cursor"], "vscode": [".github"]}
    assert skills_in(tmp_path) == homes.get(host, [".agents", ".claude"])
    _, head, body = next(tmp_path.rglob("SKILL.md")).read_text().split("---\n")
    assert yaml.safe_load(head)["name"] == "hexdag-study"
    assert "improve the score" in yaml.safe_load(head)["description"]
    assert all(f"`{tool}`" in body for tool in ("study", "inspect", "experiment", "finish_study"))
    hosts.removed(host, tmp_path, "other", LAB).write()
    assert skills_in(tmp_path) == []


def test_a_skill_stays_if_another_host_reads_it_or_the_user_has_edited_it(tmp_path):
    for host in ("jupyter-ai", "claude-code"):
        hosts.added(host, tmp_path, "claude", command(LAB), LAB).write()
    hosts.removed("jupyter-ai", tmp_path, "claude", LAB).write()
    assert skills_in(tmp_path) == [".claude"]
    (skill := next(tmp_path.rglob("SKILL.md"))).write_text("my own words")
    hosts.added("claude-code", tmp_path, "claude", command(LAB), LAB).write()
    hosts.removed("claude-code", tmp_path, "claude", LAB).write()
    assert skill.read_text() == "my own words"
