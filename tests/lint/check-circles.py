#!/usr/bin/env python3
"""No two files know each other, directly or round a corner, and no file calls into a higher layer of rooms.txt.

A .c and its own .h count as one file. It knows another one when it calls a function (or uses a variable) which that one
defines, and when it includes its header. A header that speaks for several files, such as nameserver.h, says nothing about
which of them is meant: there only the calls count. They are read from the built objects, so build first.

To dissolve a circle, move what both files need into a file below them, or hand the lower one a function to call.
"""

import collections
import os
import re
import subprocess

import layers
import tree

OBJECTS = os.path.join(os.environ.get("B", "build/release"), "obj")
NM = os.environ.get("NM", "nm")
INCLUDE = re.compile(r'\s*#\s*include\s*"([^"]+)"')
COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)


def symbols(units):
    """Per unit the global names it defines, and those it leaves to others."""
    defines, uses = collections.defaultdict(set), collections.defaultdict(set)
    out = subprocess.run([NM, "-g", *(f"{OBJECTS}/{u}.o" for u in units)], cwd=tree.ROOT, check=True, text=True,
                         stdout=subprocess.PIPE).stdout
    unit = units[0]
    for line in out.splitlines():
        if line.endswith(":"):
            unit = os.path.relpath(line[:-3], OBJECTS)
        elif line:
            kind, name = line.split()[-2:]
            (uses if kind in "Uwv" else defines)[unit].add(name)
    return defines, uses


def arrows(units):
    """{unit: {unit it knows: why}}"""
    defines, uses = symbols(units)
    homes = collections.defaultdict(list)
    for u in units:
        for name in defines[u]:
            homes[name].append(u)

    def home(name, user):
        """Several programs may define one name; of those that its user links, the nearest is meant."""
        linked = {layer[user].group, *layer[user].allowed}
        return max(homes.get(name) or [user],
                   key=lambda u: (layer[u].group in linked, len(os.path.commonpath([u, user]))))

    knows = {u: {} for u in units}
    for u in units:
        for name in sorted(uses[u]):
            if name in homes:
                knows[u].setdefault(home(name, u), f"uses {name}")
    own_headers = set()
    for u in units:
        if os.path.isfile(os.path.join(tree.ROOT, u + ".h")):
            text = COMMENT.sub("", "\n".join(line for _, line in tree.lines(u + ".h")))
            if all(home(name, u) == u for name in re.findall(r"\b(\w+)\(", text)):
                own_headers.add(u + ".h")
    for u in units:
        for name in (u + ".c", u + ".h"):
            for _, line in tree.lines(name) if os.path.isfile(os.path.join(tree.ROOT, name)) else ():
                found = INCLUDE.match(line)
                if found and found[1] in own_headers and found[1][:-2] != u:
                    knows[u].setdefault(found[1][:-2], "includes its header")
    return knows


def way_back(knows, start):
    """The shortest way from `start` to itself, as a list of units; None when there is none."""
    before, queue = {}, collections.deque([start])
    while queue:
        u = queue.popleft()
        for v in knows[u]:
            if v == start:
                way = [start, u]
                while way[-1] != start:
                    way.append(before[way[-1]])
                return way[::-1]
            if v not in before:
                before[v] = u
                queue.append(v)
    return None


def shown(knows, way):
    return "; ".join(f"{os.path.basename(a)} {knows[a][b]} of {os.path.basename(b)}" if knows[a][b].startswith("uses")
                     else f"{os.path.basename(a)} includes {os.path.basename(b)}.h" for a, b in zip(way, way[1:]))


# A file in no layer is reported by check-includes.py.
layer = {source[:-2]: layers.LAYERS[os.path.dirname(source)] for source in tree.files(".c") if os.path.dirname(source) in layers.LAYERS}
missing = [u for u in layer if not os.path.isfile(os.path.join(tree.ROOT, OBJECTS, u + ".o"))]
if missing:
    tree.verdict([f"{missing[0]}.c: not built; run `make`"])
known = arrows(list(layer))
complaints = [f"{u}.c: {why} of {v}.c, which is in a higher layer"
              for u in layer for v, why in known[u].items() if why.startswith("uses") and layer[v].height > layer[u].height]
told = set()
for member in layer:
    circle = way_back(known, member)
    if circle and frozenset(circle) not in told:
        told.add(frozenset(circle))
        complaints.append(f"{member}.c: a circle of {len(circle) - 1} files: {shown(known, circle)}")
tree.verdict(complaints)
