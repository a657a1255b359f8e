#!/usr/bin/env python3
"""Prints the reference of all routes in Markdown, from the OpenAPI document in tests/openapi.json."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Node = dict[str, Any]

DOCUMENT: Node = json.loads((Path(__file__).resolve().parents[2] / "tests/openapi.json").read_text())
# The tags of the routes, in the order of the page.
SECTIONS = {
    "ledgers": "Ledgers",
    "accounts": "Accounts",
    "transfers": "Transfers and transactions",
    "kv": "Keys and leases",
    "idempotency": "Idempotency keys",
    "tokens": "Access tokens",
    "cluster": "The cluster",
    "node": "One node",
}


def name_of(reference: Node) -> str:
    return str(reference["$ref"].rpartition("/")[2])


def cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")


def table(heading: list[str], rows: list[list[str]]) -> Iterator[str]:
    if rows:
        lines = ["| " + " | ".join(map(cell, row)) + " |" for row in [heading, *rows]]
        yield "\n".join([lines[0], "|" + "---|" * len(heading), *lines[1:]])


def type_of(schema: Node) -> str:
    """Returns the type in words, with a link to each named object."""
    if "$ref" in schema:
        return f"[{name_of(schema)}](#{name_of(schema).lower()})"
    if "oneOf" in schema:
        return " or ".join(dict.fromkeys(map(type_of, schema["oneOf"])))
    if "allOf" in schema:
        return " with ".join(map(type_of, schema["allOf"]))
    if values := schema.get("enum", schema.get("x-extensible-enum")):
        return ", ".join(f"`{value}`" for value in values if value is not None)
    if "items" in schema:
        return f"list of {type_of(schema['items'])}"
    names = schema.get("type", "any")
    return names if isinstance(names, str) else " or ".join(names)


def fields(schema: Node, prefix: str = "") -> Iterator[list[str]]:
    """Yields a row for each field, also for those of the objects in it that have no name."""
    for part in schema.get("allOf", []) + schema.get("oneOf", []):
        yield from fields(part, prefix)
    if "items" in schema:
        yield from fields(schema["items"], prefix.removesuffix(".") + "[].")
    for name, field in schema.get("properties", {}).items():
        mark = " *" if name in schema.get("required", []) else ""
        yield [f"`{prefix}{name}`{mark}", type_of(field), field.get("description", "")]
        yield from fields(field, f"{prefix}{name}.")


def parameter_row(parameter: Node) -> list[str]:
    mark = " *" if parameter.get("required") else ""
    return [f"`{parameter['name']}`{mark}", parameter["in"], type_of(parameter["schema"]), parameter.get("description", "")]


def bodies(message: Node) -> str:
    content = message.get("content", {})
    return ", ".join(type_of(body.get("schema", {})) if media == "application/json" else f"`{media}`" for media, body in content.items())


def route(method: str, path: str, operation: Node) -> Iterator[str]:
    yield f"### {operation['summary']}"
    yield f"`{method.upper()} {path}`"
    if "description" in operation:
        yield operation["description"]
    parameters = operation.get("parameters", [])
    yield from table(["Parameter", "In", "Type", "Meaning"], [parameter_row(own) for own in parameters if "$ref" not in own])
    common = [DOCUMENT["components"]["parameters"][name_of(shared)]["name"] for shared in parameters if "$ref" in shared]
    if common:
        yield "[Common parameters](#common-parameters): " + ", ".join(f"`{name}`" for name in common) + "."
    if request := operation.get("requestBody"):
        yield f"Body: {bodies(request)}."
        body = request["content"].get("application/json", {})
        yield from table(["Field", "Type", "Meaning"], list(fields(body.get("schema", {}))))
        if "example" in body:
            yield f"```json\n{json.dumps(body['example'])}\n```"
    responses = {status: response for status, response in operation["responses"].items() if "$ref" not in response}
    yield from table(["Status", "Meaning", "Body"], [[status, response["description"], bodies(response)] for status, response in responses.items()])


def page() -> Iterator[str]:
    yield "A star marks what a request must have, or what a response always has. [Permissions](../permissions.md) has the scope for each request."
    routes = [(method, path, operation) for path, methods in DOCUMENT["paths"].items() for method, operation in methods.items()]
    unknown = {operation["tags"][0] for _, _, operation in routes} - SECTIONS.keys()
    assert not unknown, f"no section for the tags {unknown}"
    for tag, title in SECTIONS.items():
        yield f"## {title}"
        for method, path, operation in routes:
            if operation["tags"][0] == tag:
                yield from route(method, path, operation)
    components = DOCUMENT["components"]
    yield "## Common parameters"
    yield from table(["Parameter", "In", "Type", "Meaning"], [parameter_row(parameter) for parameter in components["parameters"].values()])
    yield "## Headers of responses"
    yield from table(["Header", "Meaning"], [[f"`{name}`", header.get("description", "")] for name, header in components["headers"].items()])
    yield "## Objects"
    for name, schema in components["schemas"].items():
        yield f"### {name}"
        if "description" in schema:
            yield schema["description"]
        if "properties" not in schema:
            yield f"Type: {type_of(schema)}."
        yield from table(["Field", "Type", "Meaning"], list(fields(schema)))


if __name__ == "__main__":
    print("\n\n".join(page()))
