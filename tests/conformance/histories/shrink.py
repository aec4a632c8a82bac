"""Shrinks a script that shows a difference.

Hypothesis's own shrinker needs hundreds of plays, one after the other, and a play takes seconds. This one removes steps
and restores defaults, and plays its candidates side by side."""

import time
from dataclasses import replace

import steps


def without_steps(script):
    size = len(script) // 2
    while size:
        yield from (script[:start] + script[start + size :] for start in range(1, len(script), size))
        size //= 2


def with_defaults(script):
    for index, step in enumerate(script):
        default, names = type(step)(), steps.changed(step)
        simpler = [default] * (len(names) > 1) + [replace(step, **{name: getattr(default, name)}) for name in names]
        if isinstance(step, steps.Send):
            simpler += [replace(step, count=count) for count in (2, 3) if count < step.count]
        yield from ([*script[:index], each, *script[index + 1 :]] for each in simpler)


def shrink(script, differs, pool, width, seconds):
    """Returns the simplest script that was found in the time, for which `differs` is true."""
    give_up, before = time.monotonic() + seconds, None
    while script != before:
        before = script
        for candidates in without_steps, with_defaults:
            tried = 0
            while time.monotonic() < give_up and (batch := list(candidates(script))[tried : tried + width]):
                verdicts = list(pool.map(differs, batch))
                if any(verdicts):
                    script = batch[verdicts.index(True)]
                tried += verdicts.index(True) if any(verdicts) else width
    return script
