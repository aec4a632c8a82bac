#!/usr/bin/env python3
"""Includes point the way rooms.txt allows, and start from the root of the tree. No folder is crowded."""

import collections
import fnmatch
import os
import re

import layers
import tree

INCLUDE = re.compile(r'\s*#\s*include\s*([<"])([^>"]+)[>"]')
GENERATED = re.compile(r"proto/\w+\.pb-c\.h$")
FOLDER_FILES_MAX = 25


def wrong_system(layer, header):
    for pattern, allowed in layers.SYSTEM_HEADERS.items():
        if fnmatch.fnmatchcase(header, pattern) and layer.group not in allowed:
            return f"{layer.folder} may not include <{header}>"
    if layer.group in layers.ONLY and header not in layers.ONLY[layer.group]:
        return f"{layer.folder} sees no system header but those listed for it, and <{header}> is not one"
    return None


def wrong_own(layer, header):
    exists = os.path.isfile(os.path.join(tree.ROOT, header)) or GENERATED.match(header)
    if not exists:
        return f'"{header}" is not a path from the root of the tree'
    return None if layer.may_include(header) else f'{layer.folder} may not include "{header}"'


complaints = []
for name in tree.files(".c", ".h", ".def"):
    own_layer = layers.layer_of(name)
    if own_layer is None:
        complaints.append(f"{name}: its folder is not in {layers.TABLE}")
        continue
    for number, line in tree.lines(name):
        found = INCLUDE.match(line)
        if found:
            judge = wrong_system if found[1] == "<" else wrong_own
            wrong = judge(own_layer, found[2])
            if wrong:
                complaints.append(f"{name}:{number}: {wrong}")
sizes = collections.Counter(os.path.dirname(name) for name in tree.files(".c"))
complaints += [f"{folder}/: {count} .c files; split it by subject into folders of at most {FOLDER_FILES_MAX}"
               for folder, count in sizes.items() if count > FOLDER_FILES_MAX]
tree.verdict(complaints)
