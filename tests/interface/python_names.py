"""Prints the public names of the ledgermq package on PYTHONPATH, with the parameters of its functions."""

import enum
import inspect
import re

import ledgermq
from ledgermq import admin, message


def parameters(name, function):
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.name == "self" or parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            continue
        default = "" if parameter.default is parameter.empty else f" default {parameter.default!r}"
        yield f"{name} keyword {parameter.name}{default}"
        if parameter.kind != parameter.KEYWORD_ONLY:
            yield f"{name} position {position} {parameter.name}"


def describe(name, thing):
    yield name
    if inspect.isfunction(thing):
        yield from parameters(name, thing)
    elif isinstance(thing, enum.EnumType):
        yield from (f"{name}.{member.name} {member.value!r}" for member in thing)
    elif inspect.isclass(thing):
        attributes = re.findall(r"self\.(\w+)(?:: .*)?(?: =|,) ", inspect.getsource(thing))
        members = dict.fromkeys([*attributes, *inspect.get_annotations(thing)]) | vars(thing)
        for member, value in members.items():
            if not member.startswith("_") or member in ("__enter__", "__iter__"):
                yield from describe(f"{name}.{member}", value)


for public in ledgermq.__all__:
    print(*describe(public, getattr(ledgermq, public)), sep="\n")
print(*parameters("Client", ledgermq.Client), sep="\n")
print(*describe("Client.admin", admin.Admin), sep="\n")
# The send methods pass their keyword arguments on to this function.
print(*(entry for entry in parameters("Client.send", message.made) if " keyword " in entry), sep="\n")
