"""What an attempt and its lab say to each other while a provider limits the rate. See `model_calls.pacing`."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.safe_text import safe_line

NO_SLOT = -1  #: of a call that was sent before the pacing began

PaceTarget = tuple[str, str]
"""A host and a model."""


@record
class RateRefusal:
    """A 429 or 529 that waiting can cure.

    Attributes:
        wait: The seconds that the provider asks for, if it does.
        rate: The calls a second that its headers allow, if they tell.
        slot: The number of the slot in which the call was sent.
        seconds: How long the refusal took to come.
        is_singled_out: Whether this call was refused before, and again while others got through.
        is_scattered: Whether chance explains it: it names no limit, and most calls around it got through.
    """

    wait: float | None = None
    rate: float | None = None
    is_for_tokens: bool = False
    slot: int = NO_SLOT
    seconds: float = 0.0
    is_singled_out: bool = False
    is_scattered: bool = False


@record
class SlotRequest:
    """An attempt asks when it may send its next calls.

    Attributes:
        sizes: About how many tokens each of them has.
        refusals: Those since its last request.
        has_accepted_calls: Whether the provider is working on any of its calls.
        probe_wait: How long nothing must have got through before any of them may be a probe.
        queued: The ids of its calls without a slot, first those of `sizes`. None of them goes until the lab allows it.
        number: Counts the attempt's requests, from 1.
    """

    host: str
    model: str
    sizes: tuple[int, ...] = ()
    refusals: tuple[RateRefusal, ...] = ()
    has_accepted_calls: bool = False
    probe_wait: float = 0.0
    queued: tuple[str, ...] = ()
    number: int = 0


@record
class SendSlots:
    """The answer to a `SlotRequest`.

    Attributes:
        rate: Calls a second, for the whole lab; None if they are not paced, and so not sent again either.
        delays: In how many seconds each call may go. `first` is the number of the first one's slot, or
            `NO_SLOT` while no limit has shown.
        ask_in: Without `delays`, the seconds until it is worth asking again.
        is_probe: Whether this slot, or else the next, is the first after a refusal that named no wait.
        stalled: The seconds since a call was last seen to get through.
        why_held: Why the attempt may send nothing, as after Stop.
        released: The queued calls that have no reservation any more, and so must not be sent.
    """

    rate: float | None = None
    delays: tuple[float, ...] = ()
    first: int = 0
    ask_in: float = 0.0
    is_probe: bool = False
    stalled: float = 0.0
    why_held: str = ""
    released: tuple[str, ...] = ()


@record
class PaceReply:
    """What the lab paces now, and the slots for a report that has asked for some."""

    targets: tuple[tuple[str, str], ...] = ()
    slots: SendSlots | None = None


check_nested(PaceReply, RateRefusal, SendSlots, SlotRequest)


@record
class NodePace:
    """Whose limit a map has met."""

    host: str
    model: str

    def __str__(self) -> str:
        return safe_line(f"paced by the rate limit of {self.model} at {self.host}")
