#!/usr/bin/env python3
"""Every path that a document cites in backticks exists, and every C file of the product is named in its README."""

import os
import re

import tree

CODE = re.compile(r"`([^`]+)`")
PATH = re.compile(r"[\w.-]+(?:/[\w.-]+)*/?")
SOURCE = re.compile(r"\w[\w./-]*\.(?:c|h|def|proto)")
NOT_PRODUCT = ("tests/", "bench/", "demo/", "client/examples/")


def partial_paths(names):
    """Yields every run of consecutive parts of these paths, because a document may omit the leading folders."""
    for name in names:
        parts = name.split("/")
        for end in range(1, len(parts) + 1):
            yield from ("/".join(parts[start:end]) for start in range(end))


def cited_words(document):
    """Yields (line number, word) for each word in backticks outside fenced blocks."""
    fenced = False
    for number, line in tree.lines(document):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield from ((number, word) for span in CODE.findall(line) for word in span.split())


def means_the_tree(word, document):
    """Tells a path of this tree from one in a store or on the reader's machine, which looks the same.

    A bare file name counts only in a product folder's README, since the manual also names its readers' own C files.
    """
    if "/" not in word:
        return SOURCE.fullmatch(word) and os.path.dirname(document) in product_folders
    return SOURCE.fullmatch(word) or (PATH.fullmatch(word) and word.split("/")[0] in top_folders)


def missing_paths(document):
    for number, word in cited_words(document):
        if means_the_tree(word, document) and word.rstrip("/") not in existing:
            yield f"{document}:{number}: there is no {word}"


def unnamed_sources(folder):
    readme = folder + "/README.md"
    named = {word for _, word in cited_words(readme)} if readme in everything else set()
    for source in product_sources:
        if os.path.dirname(source) == folder and os.path.basename(source) not in named:
            yield f"{readme}: no line says what `{os.path.basename(source)}` does"


def includes_missing_in_image():
    """The container image is built without what .dockerignore lists."""
    left_out = tuple(line.strip("/*\n") + "/" for _, line in tree.lines(".dockerignore") if line.startswith("/"))
    for number, line in tree.lines("Makefile"):
        if line.startswith("include ") and line.split()[1].startswith(left_out):
            yield f"Makefile:{number}: the image's build lacks this file, so include it through $(wildcard)"


everything = tree.files()
existing = set(partial_paths(everything))
top_folders = {n.split("/")[0] for n in everything if "/" in n}
product_sources = [n for n in everything if n.endswith(".c") and not n.startswith(NOT_PRODUCT)]
product_folders = {os.path.dirname(n) for n in product_sources}

tree.verdict([c for d in tree.files(".md") for c in missing_paths(d)] +
             [c for f in sorted(product_folders) for c in unnamed_sources(f)] +
             list(includes_missing_in_image()))
