"""The names of a lab's keys and streams in a store, and the format of commands from other processes."""

from __future__ import annotations

import json
import re
import secrets
from typing import Any, NamedTuple, cast

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import REFUSALS, NotAllowed, Refused, SchemaError
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.machine.messages import ANSWERS, COMMANDS, AnswerQuestion, CastBallot, Message, Propose
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.ports import SHARED

from .hmac_key import HmacKey

ID_BYTES = 12  #: length of a command's id
_ID = re.compile("[0-9a-f]{%d}" % (2 * ID_BYTES))  # noqa: UP031

LEADER = "leader"  #: the lease
STANDBY = "standby"  #: the lease of the process that will become the next leader
NEXT_LEADER = "next-leader"  #: the lease of a process that waits for a brief lead to end
BRIEF = ":brief"  #: suffix of a leader's name if it only writes a few commits, and runs nothing
SERVICE = ":service"  #: suffix of a leader's name if it leads only for other processes
LAB = "lab"  #: key: a fingerprint of the lab's key
BLOBS = "blobs"  #: key: the URL of the lab's blobs, if not beside its SQLite file, with an HMAC
BLOBS_PATH = "blobs-path"  #: key: their path from the lab's folder, with an HMAC
BLOB_USER = "blob-user"  #: key: the entry under which the lab has registered with its blobs
MOVES = "moves"  #: key: the paths that its SQLite file has had, if it was moved or copied
WORKERS = "workers"  #: key: the current workers of the leader
REGIONS = "regions"  #: key: the regions as last reported by the leader
INBOX = "inbox"  #: stream of commands
HELD = "held-commands"  #: stream of the commands that were still waiting when the inbox was cut off
ANSWERED = "answered-commands"  #: stream that lists the answers of deleted commands, until they are deleted too
RUNS = "runs"  #: stream of run ids
DELETED = "deleted"  #: stream of the runs that people have deleted
DISK_NOTICE = "disk-notice"  #: key: the lab has said how much room its replaced results take
DRAFTS = "drafts"  #: stream of the names of drafts, each at least once
INVITED = "invited"  #: key: the agents that were invited from elsewhere, with an HMAC
CATALOG = "catalog"  #: key: the pickled operations of the lab, with an HMAC
OFFSET = "inbox/offset"  #: key: the last row of the inbox that is decided, or for a run without a leader
NOTEBOOKS = "notebooks"  #: key: the notebook of each run that `lab.live()` has named
HISTORIES = "histories"  #: key: the notebooks and scripts that have a history
SUMMARIES = "summary/"  #: prefix of keys
LED = "led"  #: key: the latest leader


def desk(id_: str) -> str:
    """The lease of a process that asks its own agents."""
    return f"desk/{id_}"


def journal(run: str) -> str:
    """The stream of a run's events."""
    return f"run/{run}"


def chain(run: str) -> str:
    """The stream of a run's hash chain."""
    return f"chain/{run}"


def follower(run: str) -> str:
    """The key of the notebook whose cells a run's graph follows."""
    return f"follower/{run}"


def following(claim: str) -> str:
    """The lease of a kernel that follows a run."""
    return f"following/{claim}"


def draft(name: str) -> str:
    """The stream of a draft's writes."""
    return f"draft/{name}"


def history(id_: str) -> str:
    """The stream of the events in a file's history."""
    return f"history/{id_}"


def history_head(id_: str) -> str:
    """The key of the signed head of that stream."""
    return f"history-head/{id_}"


def region(name: str) -> str:
    """The key of the progress of a region's labs."""
    return f"region/{name}"


def copies(name: str) -> str:
    """The key of the status of a draft's copies."""
    return f"copies/{name}"


def importing(run: str) -> str:
    """The key of an unfinished import of a run."""
    return f"importing/{run}"


def deleting(run: str) -> str:
    """The key of the ids of a deleted run and its studies, while the store still has their rows."""
    return f"deleting/{run}"


def archive(run: str) -> str:
    """The key of the list of a run's archived rows."""
    return f"archive/{run}"


def summary(run: str) -> str:
    """The key of a run's one-line summary. Each append to the run's journal writes it."""
    return f"{SUMMARIES}{run}"


def lessons(run: str) -> str:
    """The key of a run's lessons about its voters."""
    return f"lessons/{run}"


def tool_credits(run: str) -> str:
    """The key of the credits for tools that have changed in a run."""
    return f"credits/{run}"


def actions(run: str) -> str:
    """The key of the digests of a run's latest actions."""
    return f"actions/{run}"


def asked(question: str) -> str:
    """The key of the runs in which notebooks have asked a question, by its digest."""
    return f"asked/{question}"


def cached(key: str) -> str:
    """The key of a cached result, by its action key."""
    return f"cache/{key}"


def last(node: str) -> str:
    """The key of the inputs of a node's latest result in any run."""
    return f"last/{node}"


def section(name: str) -> str:
    """The lease of a critical section, and the key of its mark. All labs of a store share it."""
    return f"{SHARED}section/{name}"


def log(run: str) -> str:
    """The key of the latest output of a run's nodes."""
    return f"log/{run}"


def surroundings(run: str) -> str:
    """The key of the process that holds a run, with its directory, variables and settings. It is encrypted."""
    return f"surroundings/{run}"


def names(run: str) -> str:
    """The key of the text of the owner's functions, imports and plain constants, for code that others propose."""
    return f"names/{run}"


def notices(run: str) -> str:
    """The key of the warnings for the process that holds a run."""
    return f"notices/{run}"


def queue_cell(run: str) -> str:
    """The key of what the last call of `lab.queue` has found."""
    return f"queue-cell/{run}"


def pins(run: str) -> str:
    """The key of the encrypted surroundings that the versions of a queue hold."""
    return f"pins/{run}"


def told(run: str) -> str:
    """The key of what people have last heard of a queue's failed cases and long waits."""
    return f"told/{run}"


def moved_code(run: str) -> str:
    """The key of the code that a queue runs since its project has moved, with an HMAC."""
    return f"moved-code/{run}"


def keys_of(run: str) -> list[str]:
    """All keys that belong to one run."""
    keys = summary, archive, lessons, tool_credits, actions, follower, log, surroundings, names, notices, queue_cell
    return [key(run) for key in (*keys, told, pins, moved_code)]


def reply_key(command: str) -> str:
    """The key of the answer to a command."""
    return f"reply/{command}"


@record
class Fetch:
    """Asks the leader to store a result that is only in its pool, so that another process can read it."""

    node: str
    fence: int


@record
class Drain:
    """Asks the leader to drain a worker. The answer comes when the worker has stopped, or cannot be drained."""

    worker: str


@record
class ContinueRun:
    """Asks `leader` to continue a run that an earlier leader has left. Later leaders ignore the request."""

    leader: str
    by: str
    seats: tuple[Seat, ...] = ()  #: those that join the run before any of its nodes starts


@record
class NeedPackages:
    """Asks the leader whether its workers can import some packages. It refuses if no worker has one of them."""

    names: tuple[str, ...]


@record
class NeedVersions:
    """Asks the leader whether its workers have its versions of some modules. It refuses with those that do not."""

    modules: tuple[str, ...]


@record
class NeedSandbox:
    """Asks the leader whether its workers can confine code. It refuses with the reason if one of them cannot."""


@record
class PruneRun:
    """Asks the leader to decide a `Prune`, without continuing the run if nobody leads it."""

    by: str
    keep: int
    study_data: bool = False
    inputs: bool = False


@record
class DeleteRun:
    """Asks the leader to remove a run that has ended from the store."""

    by: str


LeaderRequest = Fetch | Drain | ContinueRun | NeedPackages | NeedVersions | NeedSandbox | PruneRun | DeleteRun
#: commands that the leader executes itself, outside of its steps
REQUESTS = (Fetch, Drain, ContinueRun, NeedPackages, NeedVersions, NeedSandbox, PruneRun, DeleteRun)


class Command(NamedTuple):
    """A command from another process. `message` is a `Refused` if it cannot be read or is not authenticated. It must
    have an HMAC with the lab's key, or be a ballot or proposal that its agent has signed."""

    id: str
    run: str
    message: Message | LeaderRequest | Refused


def pack_command(run: str, message: Message | LeaderRequest, hmac_key: HmacKey) -> tuple[str, bytes]:
    """A command's id, and its signed text for the inbox."""
    id_ = secrets.token_hex(ID_BYTES)
    body = json.dumps({"id": id_, "run": run, "message": dumps(message).decode()})
    return id_, json.dumps({"mac": hmac_key.mac("command", body), "body": body}).encode()


def unpack_command(data: bytes, hmac_key: HmacKey) -> Command:
    """The command in a row of the inbox. Its message is a refusal if it is damaged or not authenticated."""
    id_ = ""
    try:
        outer = json.loads(data)
        body, mac = str(outer["body"]), str(outer["mac"])
        inner = json.loads(body)
        if _ID.fullmatch(str(inner["id"])):
            id_ = str(inner["id"])  # so that the sender gets an answer
        message = loads(inner["message"])
        if not hmac_key.good(mac, "command", body) and not _by_agent(message):
            text = "this command is not signed with the lab's key, so it is not executed"
            return Command(
                id_, "", NotAllowed(text, rule="unsigned-command", fix="use the same key file in both processes")
            )
        if not isinstance(message, (*COMMANDS, *ANSWERS, *REQUESTS)):
            raise SchemaError(f"{type(message).__name__} is not a command")
        return Command(id_, str(inner["run"]), cast("Message | LeaderRequest", message))
    except (ValueError, LookupError, TypeError, AttributeError, SchemaError, RecursionError) as error:
        return Command(id_, "", Refused(f"this command cannot be read: {error}", rule="unreadable-command"))


def address_of(data: bytes) -> tuple[str, str]:
    """The id and the run of a command in the inbox, without reading its message. The id is empty if nobody can get an
    answer."""
    try:
        inner = json.loads(json.loads(data)["body"])
        return str(inner["id"]) if _ID.fullmatch(str(inner["id"])) else "", str(inner["run"])
    except ValueError, LookupError, TypeError, RecursionError:
        return "", ""


def _by_agent(message: object) -> bool:
    """Whether a message has a signature of its agent, which the controller checks later."""
    said = isinstance(message, CastBallot | AnswerQuestion) and message.via == "key"
    return (said or isinstance(message, Propose)) and getattr(message, "proof", None) is not None


def pack_reply(value: Any) -> bytes:
    """The answer to a command as text."""
    if isinstance(value, Refused):
        said = {"kind": type(value).__name__, "message": value.message, "rule": value.rule, "fix": value.fix}
        return json.dumps({"refused": said}).encode()
    return json.dumps({"value": value}).encode()


def unpack_reply(data: bytes) -> Any:
    """The inverse of `pack_reply`: a value, or a `Refused`."""
    answer = json.loads(data)
    if "refused" in answer:
        refused = answer["refused"]
        return REFUSALS[refused["kind"]](refused["message"], rule=refused["rule"], fix=refused["fix"])
    return answer["value"]
