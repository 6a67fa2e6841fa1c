"""Compares the public Python names with those of a release.

A signature is recorded as "a, b=, *, c=, **", without types and default values, which may change.
"""

import importlib
import inspect
import itertools
import re

import moshpit
import support


def signature_of(function):
    try:
        text = str(inspect.signature(function))
    except ValueError:  # pybind11 has it only in the docstring, where overloads are numbered.
        text = function.__doc__.split("Overloaded function.")[-1].strip().splitlines()[0]
    text = text[text.index("(") + 1:].split(" -> ")[0].removesuffix(")")
    nested = re.compile(r"\[[^][]*\]|\([^()]*\)|<[^<>]*>|'[^']*'")
    while nested.search(text):
        text = nested.sub("", text)
    words = [re.match(r"\*\*|[*/\w]+", one)[0] + "=" * ("=" in one)
             for one in text.split(", ") if one]
    return ", ".join(re.sub(r"^\*\w+", "*args", word) for word in words if word != "self")


def accepts(new, old):
    """Whether every call that fits the old signature means the same with the new one."""
    new, old = (text.replace(",", "").split() for text in (new, old))
    new_order, old_order = (
        [word.rstrip("=") for word in itertools.takewhile(lambda one: one[0] != "*", words)]
        for words in (new, old))
    return (new_order[:len(old_order)] == old_order
            and all(word == "*" or word in new or word + "=" in new for word in old)
            and all(word[0] == "*" or word[-1] == "=" or word in old for word in new))


class Signatures(support.Test):
    part = None  # "with_torch" or "without_torch"

    def test_import_paths(self):
        for name, wanted in self.expected("python")[self.part].items():
            with self.subTest(name):
                self.assertIn(name, moshpit.__all__)
                module = importlib.import_module(wanted["module"])
                self.assertIs(getattr(module, name), getattr(moshpit, name))

    def test_signatures_and_attributes(self):
        for name, wanted in self.expected("python")[self.part].items():
            with self.subTest(name):
                found = getattr(moshpit, name)
                if "signature" in wanted:
                    self.assert_accepts(found, wanted["signature"])
                for method, signature in wanted.get("methods", {}).items():
                    self.assert_accepts(getattr(found, method), signature)
                for attribute in wanted.get("attributes", []):
                    self.assertFalse(callable(getattr(found, attribute)), attribute)

    def assert_accepts(self, function, old):
        new = signature_of(function)
        self.assertTrue(accepts(new, old), f"{function.__name__}({old}) has become ({new})")
