"""One definition for each name. The linker merges the members of two classes that share a name,
without a warning, and the program then crashes or not, depending on what was inlined."""

import re
from collections.abc import Iterator
from functools import cache
from typing import Any

from source import Source, matching

NAMESPACE = re.compile(r"^(?:inline )?namespace ?([\w:]*) \{", re.MULTILINE)
# clang-format leaves only what belongs to a namespace in the first column.
TYPE = re.compile(r"^(?:class|struct|union|enum(?: class| struct)?) "
                  r"(?:\[\[.*?\]\] |alignas\(.*?\) )*(\w+)(?: final)?(?:\s+:[^;{]*)? \{",
                  re.MULTILINE)


def shared_types(source: Source) -> Iterator[tuple[str, int]]:
    """The qualified name and the line of each type outside anonymous namespaces."""
    namespaces = [(found.group(1), found.start(), matching(source.code, found.end() - 1, 1))
                  for found in NAMESPACE.finditer(source.code)]
    for found in TYPE.finditer(source.code):
        around = [name for name, begin, end in namespaces if begin < found.start() < end]
        if all(around):
            yield "::".join([*around, found.group(1)]), source.line_of(found.start())


@cache
def definitions_in(tree: Any) -> dict[str, list[Source]]:
    files: dict[str, list[Source]] = {}
    for source in tree.sources.values():
        for name, _ in shared_types(source):
            files.setdefault(name, []).append(source)
    return files


def one_definition(source: Source, tree: Any) -> Iterator[tuple[int, str]]:
    """No two files define a type of the same name."""
    for name, line in shared_types(source):
        for other in definitions_in(tree).get(name, []):
            if other is not source:
                yield line, f"{other.path} defines {name} too: use another name or namespace"


RULES = [one_definition]
