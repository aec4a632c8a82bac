"""Reads the layers of the tree from rooms.txt, which describes its own format."""

import dataclasses
import os

import tree

TABLE = "tests/lint/rooms.txt"


@dataclasses.dataclass
class Layer:
    folder: str
    group: str
    height: int
    allowed: list  # groups and single headers

    def may_include(self, header):
        if "*" in self.allowed or header in self.allowed:
            return True
        other = layer_of(header)
        if other is None:
            return False
        return other.height <= self.height if other.group == self.group else other.group in self.allowed


def layer_of(path):
    """Returns the layer that holds a file, or None."""
    subtrees = (layer for name, layer in LAYERS.items() if name.endswith("/...") and path.startswith(name[:-3]))
    return LAYERS.get(os.path.dirname(path)) or next(subtrees, None)


def read():
    layers, system, only = {}, {}, {}
    groups = {}
    for number, line in tree.lines(TABLE):
        left, _, right = line.split("#")[0].partition(":")
        left, right = left.strip(), right.split()
        if left.startswith("["):
            group = left.strip("[]")
            for word in right:
                if word not in groups and word != "*" and not word.endswith(".h"):
                    tree.verdict([f"{TABLE}:{number}: {word} is not a group that comes before {group}"])
            groups[group] = right
        elif left.startswith("only "):
            only[left.split()[1]] = {word.strip("<>") for word in right}
        elif left.startswith("<"):
            system[left.strip("<>")] = right
        elif left:
            if not all(word.endswith(".h") for word in right):
                tree.verdict([f"{TABLE}:{number}: only single headers may follow a folder"])
            layers[left] = Layer(left, group, len(layers), groups[group] + right)
    return layers, system, only


LAYERS, SYSTEM_HEADERS, ONLY = read()
