"""Tells whether a caller throws the result of a call away. It reads bytecode, because a worker may lack the source."""

from __future__ import annotations

import asyncio
import dis
import inspect
from collections.abc import Iterable, Iterator
from types import FrameType
from typing import Any
from weakref import WeakSet

#: These come between a call and the use of its result, and leave that result as it is.
_PASSED_OPCODES = frozenset({"END_SEND", "EXTENDED_ARG", "NOP"})
_STORING_OPCODES = frozenset({"STORE_FAST", "STORE_GLOBAL", "STORE_NAME"})
_COLLECTING_OPCODES = frozenset({"LIST_APPEND", "MAP_ADD", "SET_ADD"})
#: At the end of a comprehension, these take its iterators and variables from the stack.
_CLEARING_OPCODES = frozenset({"END_FOR", "POP_ITER", "POP_TOP", "STORE_FAST", "STORE_FAST_STORE_FAST"})

_ending_tasks = WeakSet[Any]()  #: those that only wait for the other tasks of a `gather`, and then raise


def is_result_unused(frame: FrameType) -> bool:
    """Whether the result of the call that `frame` is making is thrown away, there or where it is returned to."""
    return _is_thrown_away(_receiving_frames(frame))


async def is_unused_after_gather(frame: FrameType) -> bool:
    """Whether that result goes to an `asyncio.gather` whose list is thrown away.

    If so, this waits for its other tasks, because an error would end the node in the middle of their actions."""
    task: Any = asyncio._get_running_loop() and asyncio.current_task()
    frames = list(_receiving_frames(frame))
    if task is None or frames[-1] is not getattr(task.get_coro(), "cr_frame", None):
        return False
    waiters = list(_gathering_tasks(task))
    for waiter in waiters:
        frames += _suspended_frames(waiter.get_coro())
    if not _is_thrown_away(frames) or is_result_unused(frame):  # the task's own statement may hold their lock
        return False
    _ending_tasks.update([task, *waiters])
    if others := [other for waiter in waiters for other in _gathered_by(waiter) if other not in _ending_tasks]:
        await asyncio.wait(others)
    return True


def _is_thrown_away(frames: Iterable[FrameType]) -> bool:
    """Whether a result is thrown away, if each of some frames is called by the next."""
    for receiver in frames:
        instructions = list(dis.get_instructions(receiver.f_code))
        call = _present_call(instructions, receiver.f_lasti)
        use = _first_use(instructions, call)
        if use.opname in _STORING_OPCODES:
            return bool(use.argval == "_")
        if use.opname == "STORE_FAST_LOAD_FAST":  # two statements on one line, as in `_ = pay(1); return state`
            return bool(use.argval[0] == "_")
        if use.opname != "RETURN_VALUE":
            return use.opname == "POP_TOP" and not _collects_mapped_results(instructions, call)
    return False


def _present_call(instructions: list[dis.Instruction], offset: int) -> dis.Instruction:
    """Return the instruction of a frame's call or `await`. A suspended frame has stopped just after that."""
    earlier = [each for each in instructions if each.offset <= offset and each.opname not in ("YIELD_VALUE", "RESUME")]
    return earlier[-1]


def _first_use(instructions: list[dis.Instruction], call: dis.Instruction) -> dis.Instruction:
    """Return the instruction that takes the result of a call or of an `await`, or the comprehension that has it."""
    offset = call.argval if call.opname == "SEND" else call.offset + 1
    depth = 0  # how many values lie above the result on the stack
    while True:
        instruction = next(each for each in instructions if each.offset >= offset)
        name, offset = instruction.opname, instruction.offset + 1
        effect = dis.stack_effect(instruction.opcode, instruction.arg, jump=True)
        if name in ("JUMP_FORWARD", "JUMP_BACKWARD"):
            offset = instruction.argval
        elif name in _COLLECTING_OPCODES and not depth:
            depth = instruction.argval - 1
        elif name == "FOR_ITER" and depth:
            offset = instruction.argval
            depth += effect
        elif name in _CLEARING_OPCODES and depth + effect >= 0:
            depth += effect
        elif name == "SWAP":
            other_depth = instruction.argval - 1
            depth = {0: other_depth, other_depth: 0}.get(depth, depth)
        elif name not in _PASSED_OPCODES:
            return instruction


def _receiving_frames(frame: FrameType) -> Iterator[FrameType]:
    """Yield a frame, and those that get what it returns. The event loop runs a task, but is not given its result."""
    yield frame
    caller = frame.f_back
    if caller is None:
        return
    can_await = caller.f_code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR)
    if can_await or not frame.f_code.co_flags & inspect.CO_COROUTINE:
        yield from _receiving_frames(caller)


def _gathering_tasks(task: Any) -> Iterator[asyncio.Task[Any]]:
    """Yield the task that waits for another in `asyncio.gather`, then the one that waits for that, and so on."""
    if task._log_destroy_pending:  # `gather` has not made it, so its maker can still read its result
        return
    for waiter in asyncio.all_tasks():
        if task in _gathered_by(waiter):
            yield waiter
            yield from _gathering_tasks(waiter)


def _gathered_by(task: Any) -> list[asyncio.Future[Any]]:
    return getattr(task._fut_waiter, "_children", [])  # asyncio has no public name for them


def _suspended_frames(coroutine: Any) -> Iterator[FrameType]:
    if inspect.iscoroutine(coroutine) and coroutine.cr_frame is not None:
        yield from _suspended_frames(coroutine.cr_await)
        yield coroutine.cr_frame


def _collects_mapped_results(instructions: list[dis.Instruction], call: dis.Instruction) -> bool:
    """In `receipts.extend(map(refund, orders))`, built-ins make the calls and keep the results, without any frame."""
    line = call.positions and call.positions.lineno
    on_line = (each for each in instructions if each.positions and each.positions.lineno == line)
    names = {each.argval for each in on_line if each.opcode in dis.hasname}
    return {"extend", "map"} <= names
