"""Hooks for schemathesis.sh: changes some valid parameters, because the answers to them depend on more than the request, and adds a check."""

import os
import re
from urllib.parse import parse_qs, urlsplit

import schemathesis

# For each parameter: the form of the valid values, and the value that is sent instead. With `None`, the parameter is not sent.
# Invalid values are sent as they are.
REPLACED = {
    # A deadline of a few milliseconds is rightly answered 504, and any 5xx counts as a failure.
    "timeout": (r"[1-9][0-9]{0,8}(ms|s|m|h|d)", "20s"),
    "quorate-timeout": (r"[1-9][0-9]{0,8}(ms|s|m|h|d)", "30s"),
    # For an index that is still far away, a node waits until the deadline.
    "min_index": (r"[0-9]+", "1"),
    "at_index": (r"[0-9]+", "3"),
    "since": (r"[0-9]+(\.[0-9]+)?", "1"),
    "last-event-id": (r"[0-9]+(\.[0-9]+)?", "1.0"),
    # Only a cursor from an earlier answer is accepted.
    "cursor": (r"[0-9a-f]+", None),
    # A token of another cluster is rightly refused.
    "quorate-session": (r"v1\.[0-9a-f]{8}\.[0-9]+\.[0-9]+", os.environ["QUORATE_SESSION"]),
}


def make_exact(part):
    """Restores what the description leaves out for the sake of generated clients."""
    if isinstance(part, dict):
        if "x-extensible-enum" in part and "pattern" not in part:
            part["enum"] = part["x-extensible-enum"]
        part = list(part.values())
    if isinstance(part, list):
        for inner in part:
            make_exact(inner)


@schemathesis.hook
def before_load_schema(context, raw_schema):
    make_exact(raw_schema)


@schemathesis.hook
def map_case(context, case):
    for parameters in filter(None, (case.query, case.headers)):
        for name, value in list(parameters.items()):
            form, replacement = REPLACED.get(name.lower(), ("", value))
            if re.fullmatch(form, str(value)):
                del parameters[name]
                if replacement is not None:
                    parameters[name] = replacement
    return case


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """A node cannot refuse an unknown parameter that it never gets. One whose value is an empty list leaves no trace in the URL."""
    if not failure.message.endswith("Invalid component: in query - violates `additionalProperties`"):
        return True
    sent = parse_qs(urlsplit(response.request.url).query, keep_blank_values=True)
    return bool(sent.keys() - {parameter.name for parameter in case.operation.query})


@schemathesis.check
def success_is_described(context, response, case):
    """The description has one answer, `default`, for all problems. Every other status needs a description of its own."""
    # The tool also sends methods such as OPTIONS, which belong to no operation.
    if case.method.upper() == case.operation.method.upper() and response.status_code < 400:
        described = case.operation.responses.status_codes
        assert str(response.status_code) in described, f"{response.status_code} is not described"
