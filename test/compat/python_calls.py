"""Calls the Python functions of 0.1.0 with the argument names and the order that they had."""

import support

EXPECTED = support.expected("python")


class Calls(support.Test):
    """A test derives from this twice: to pass all arguments by keyword, and by position."""

    by_keyword = True

    def setUp(self):
        super().setUp()
        self.called = set()

    def use(self, owner, name, *values, **options):
        """Calls "Class.method" or "function" on the owner, with a value for every argument."""
        keywords = EXPECTED["functions"][name]
        self.assertEqual(len(values), len(keywords), name)
        self.called.add(name)
        function = getattr(owner, name.rpartition(".")[2])
        if self.by_keyword:
            return function(**dict(zip(keywords, values)), **options)
        return function(*values, **options)

    def assert_called_all_of(self, *classes):
        listed = {name for name in EXPECTED["functions"] if name.partition(".")[0] in classes}
        self.assertEqual(listed - self.called, set())

    def assert_attributes(self, kind, found):
        """Reads every attribute. Its recorded type is null where it may be None."""
        for name, wanted in EXPECTED["attributes"][kind].items():
            types = [one.__name__ for one in type(getattr(found, name)).__mro__]
            self.assertIn(wanted or "object", types, f"{kind}.{name}")
