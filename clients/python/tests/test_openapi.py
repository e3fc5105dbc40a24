"""Compares everything that the client sends and reads with the OpenAPI document of a running scheduler."""

import dataclasses
import re
import unittest
from datetime import datetime
from typing import Any, Literal, get_args, get_origin

from support import URLS, get

from perigee import _codec, _models
from perigee import _operations as ops

JSON_TYPES = {
    str: "string",
    datetime: "string",
    int: "integer",
    float: "number",
    bool: "boolean",
    list: "array",
    dict: "object",
}


class OpenAPITest(unittest.TestCase):
    def test_client_matches_document(self):
        self.document, self.checked = get(URLS[0] + "/openapi.json"), set()
        for name, operation in vars(ops).items():
            if isinstance(operation, ops.Operation):
                with self.subTest(name):
                    self.check_operation(operation)
        self.check(_models.ProblemDetails, {"$ref": "#/components/schemas/Problem"}, "Problem")
        models = {value for value in vars(_models).values() if dataclasses.is_dataclass(value)}
        self.assertEqual(self.checked, models)

    def check_operation(self, operation):
        described = self.document["paths"][operation.path][operation.method.lower()]
        parameters = [self.resolve(p) for p in described.get("parameters", [])]
        used = {("query", name) for name in operation.query}
        used |= {("path", name) for name in re.findall(r"{(\w+)}", operation.path)}
        if operation.is_write:
            used |= {("header", ops.IDEMPOTENCY_KEY), ("header", ops.ACTOR)}
        self.assertEqual(used - {(p["in"], p["name"]) for p in parameters}, set(), "unknown parameters")
        self.assertEqual({(p["in"], p["name"]) for p in parameters if p.get("required")} - used, set())

        body = described.get("requestBody", {})
        if operation.body or body.get("required"):
            self.check(operation.body, body["content"]["application/json"]["schema"], "body", is_request=True)
        statuses = [status for status in described["responses"] if status.startswith("2")]
        self.assertEqual(statuses, ["200", "201"] if operation is ops.START_DEPLOY else ["200"])
        for status in statuses:
            ((media_type, content),) = described["responses"][status]["content"].items()
            if operation is ops.FOLLOW_EVENTS:  # OpenAPI cannot describe the messages of a stream
                self.assertEqual(media_type, "text/event-stream")
                content = {"schema": {"$ref": "#/components/schemas/Event"}}
            self.check(operation.response, content["schema"], "response")

    def resolve(self, node):
        if "$ref" not in node:
            return node
        _, _, section, name = node["$ref"].split("/")
        return self.document["components"][section][name]

    def check(self, kind, schema, where, is_request=False):
        schema, origin, args = self.resolve(schema), get_origin(kind), get_args(kind)
        if kind is Any:
            return
        if origin is Literal:
            self.assertCountEqual(args, schema["enum"], where)
            return
        types = schema["type"] if isinstance(schema["type"], list) else [schema["type"]]
        self.assertIn("object" if dataclasses.is_dataclass(kind) else JSON_TYPES[origin or kind], types, where)
        if kind is datetime:
            self.assertEqual(schema["format"], "date-time", where)
        elif origin in (list, dict) and args[-1] is not Any:
            self.check(args[-1], schema["items" if origin is list else "additionalProperties"], where, is_request)
        elif dataclasses.is_dataclass(kind):
            self.check_fields(kind, schema, where, is_request)

    def check_fields(self, model, schema, where, is_request):
        self.checked.add(model)
        copied = {f.name for f in dataclasses.fields(model) if "source" in f.metadata}  # from another model
        for name, kind in _codec.field_types(model).items():
            if name in copied:
                continue
            self.assertIn(name, list(schema["properties"]), where)
            self.check(kind, schema["properties"][name], f"{where}.{name}", is_request)
        required = {f.name for f in dataclasses.fields(model) if f.default is f.default_factory is dataclasses.MISSING}
        required |= {f.name for f in dataclasses.fields(model) if f.metadata.get("required")}
        promised = set(schema.get("required", []))
        self.assertEqual(promised - required if is_request else required - promised, set(), f"required in {where}")
