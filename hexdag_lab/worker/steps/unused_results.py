"""Tells whether a caller throws the result of a call away. It reads bytecode, because a worker may lack the source."""

from __future__ import annotations

import dis
import inspect
from types import FrameType

#: These come between a call and the use of its result, and leave that result as it is.
_PASSED_OPCODES = frozenset({"END_SEND", "EXTENDED_ARG", "NOP"})
_STORING_OPCODES = frozenset({"STORE_FAST", "STORE_GLOBAL", "STORE_NAME"})


def is_result_unused(frame: FrameType) -> bool:
    """Whether the result of the call that `frame` is making is thrown away, there or where it is returned to."""
    instructions = list(dis.get_instructions(frame.f_code))
    call = next(each for each in reversed(instructions) if each.offset <= frame.f_lasti)
    use = _first_use(instructions, call)
    if use.opname == "RETURN_VALUE":
        caller = _receiving_frame(frame)
        return caller is not None and is_result_unused(caller)
    if use.opname in _STORING_OPCODES:
        return bool(use.argval == "_")
    return use.opname == "POP_TOP" and not _collects_mapped_results(instructions, call)


def _first_use(instructions: list[dis.Instruction], call: dis.Instruction) -> dis.Instruction:
    """Return the instruction that takes the result of a call or of an `await`."""
    offset = call.argval if call.opname == "SEND" else call.offset + 1
    while True:
        instruction = next(each for each in instructions if each.offset >= offset)
        if instruction.opname == "JUMP_FORWARD":
            offset = instruction.argval
        elif instruction.opname in _PASSED_OPCODES:
            offset = instruction.offset + 1
        else:
            return instruction


def _receiving_frame(frame: FrameType) -> FrameType | None:
    """Return the frame that gets what `frame` returns. The event loop runs a task, but is not given its result."""
    caller = frame.f_back
    if caller is None or not frame.f_code.co_flags & inspect.CO_COROUTINE:
        return caller
    can_await = caller.f_code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR)
    return caller if can_await else None


def _collects_mapped_results(instructions: list[dis.Instruction], call: dis.Instruction) -> bool:
    """In `receipts.extend(map(refund, orders))`, built-ins make the calls and keep the results, without any frame."""
    line = call.positions and call.positions.lineno
    on_line = (each for each in instructions if each.positions and each.positions.lineno == line)
    names = {each.argval for each in on_line if each.opcode in dis.hasname}
    return {"extend", "map"} <= names
