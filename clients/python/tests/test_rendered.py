"""The operator's arguments as templates render them, without Airflow."""

import unittest
from decimal import Decimal

from perigee._rendered import as_mapping, as_resources


class RenderedTest(unittest.TestCase):
    def test_mapping_from_text(self):
        for text in ('{"a": [1], "b": null}', " {'a': [1], 'b': None}\n"):
            self.assertEqual(as_mapping("parameters", text), {"a": [1], "b": None})
        for value in (None, "", "None", "null", {}):
            self.assertEqual(as_mapping("parameters", value), {})
        self.assertRaisesRegex(TypeError, "env is of type list", as_mapping, "env", "[1]")
        with self.assertRaisesRegex(ValueError, "env is not JSON .* tojson") as caught:
            as_mapping("env", "KEY=hunter2")
        self.assertNotIn("hunter2", str(caught.exception))

    def test_resources(self):
        values = {"cpus": Decimal("0.5"), "memory": "1GiB", "disk": "None", "gpus": "2.0"}
        self.assertEqual(as_resources(values), {"cpus": 0.5, "memory": "1GiB", "gpus": 2})
        self.assertEqual(as_resources({"cpus": "", "memory": None, "gpus": 0}), {"gpus": 0})
        self.assertRaisesRegex(ValueError, "cpus is 'many'", as_resources, {"cpus": "many"})
        self.assertRaisesRegex(ValueError, "gpus is '0.5'", as_resources, {"gpus": 0.5})
