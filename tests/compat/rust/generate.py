"""Writes Rust code that uses every promised item of a release, with its signature, fields and traits.

Run this in a checkout of the release, and then `generate.py target/doc FOLDER`:

    RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS='-Z unstable-options --output-format json --document-hidden-items' \\
        cargo doc --lib --no-deps

FOLDER is a new folder beside this file. It gets only the statements that no earlier release has.

An item with `#[doc(hidden)]`, or below a hidden module, is promised only if `src/released` or an
earlier folder has it. So it gets no statement, except that each path in `src/released` is imported.
"""

import json
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

# An item in rustdoc's JSON.
Item = dict[str, Any]

# The fields of rustdoc's JSON whose numbers are ids of items.
ID_FIELDS = {"id", "items", "fields", "variants", "impls", "tuple"}
# Public paths of foreign items for which the rule of `foreign_path` is wrong.
FOREIGN = {
    "serde_core::ser::Serialize": "serde::Serialize",
    "serde_core::de::Deserialize": "serde::Deserialize",
    "serde_core::de::DeserializeOwned": "serde::de::DeserializeOwned",
    "serde_json::raw::RawValue": "serde_json::value::RawValue",
    "tokio::sync::watch::Receiver": "tokio::sync::watch::Receiver",
    "tokio::sync::watch::Sender": "tokio::sync::watch::Sender",
    "tokio::signal::unix::SignalKind": "tokio::signal::unix::SignalKind",
    "axum_core::response::Response": "axum::response::Response",
    "core::sync::atomic::AtomicU64": "std::sync::atomic::AtomicU64",
    "http_body::Body": "hyper::body::Body",
    "futures_core::future::BoxFuture": "futures_util::future::BoxFuture",
    "futures_core::stream::Stream": "futures_util::Stream",
    "rustls_pki_types::UnixTime": "tokio_rustls::rustls::pki_types::UnixTime",
    "rustls_pki_types::CertificateDer": "tokio_rustls::rustls::pki_types::CertificateDer",
    "hyper::body::incoming::Incoming": "hyper::body::Incoming",
}
FLAT_CRATES = {"anyhow", "axum", "bytes", "http", "http_body_util", "serde_json", "tokio_rustls", "utoipa"}
# Traits that a program cannot use as bounds.
IGNORED_TRAITS = {"StructuralPartialEq", "TrivialClone", "Freeze", "UnsafeUnpin", "Drop"}
# The first public path of each item, by its id.
PATHS = {}


class UnnameableError(Exception):
    """The generated code has no name for a type."""


def with_global_ids(crate, name):
    """Returns the items and the paths of a crate. Each crate numbers the items itself, so an id becomes the path of its item."""

    def global_id(number):
        known = crate["paths"].get(str(number))
        return f"{known['kind']} {'::'.join(known['path'])}" if known else f"{name} {number}"

    def convert(value, field=None):
        if isinstance(value, dict):
            return {key: convert(inner, key) for key, inner in value.items()}
        if isinstance(value, list):
            return [convert(inner, field) for inner in value]
        return global_id(value) if field in ID_FIELDS and isinstance(value, int) else value

    index = {global_id(number): convert(found) for number, found in crate["index"].items() if found["crate_id"] == 0}
    return index, {global_id(number): path for number, path in crate["paths"].items()}


def load(folder):
    """Returns the crates of the workspace as one."""
    merged = {"index": {}, "paths": {}, "root": "module quorate"}
    for file in sorted(folder.glob("quorate*.json")):
        index, paths = with_global_ids(json.loads(file.read_text()), file.stem)
        merged["index"] |= index
        merged["paths"] |= paths
    return merged


CRATE = load(Path(sys.argv[1]))


def item(number):
    return CRATE["index"].get(str(number))


def tagged(value):
    """Returns the variant and the content of an enum in JSON."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def is_hidden(found: Item) -> bool:
    return {"other": "#[doc(hidden)]"} in found["attrs"]


def shown(numbers: list[str]) -> list[Item]:
    """Returns the items with these ids, except for hidden ones."""
    return [found for found in map(item, numbers) if not is_hidden(found)]


class Export(NamedTuple):
    """A name that a module exports."""

    name: str
    # None for an item of a foreign crate.
    found: Item | None
    # Whether the item or its re-export is hidden.
    is_hidden: bool


class Module(NamedTuple):
    """A module under one of its paths."""

    path: str
    exports: list[Export]
    # Whether any part of the path is hidden.
    is_hidden: bool
    # Whether `src/released` defines it.
    is_listed: bool


def exports(module: Item) -> Iterator[Export]:
    for member in map(item, module["inner"]["module"]["items"]):
        kind, inner = tagged(member["inner"])
        if kind != "use":
            yield Export(member["name"], member, is_hidden(member))
        elif inner["is_glob"]:
            yield from (one._replace(is_hidden=one.is_hidden or is_hidden(member)) for one in exports(item(inner["id"])))
        else:
            found = item(inner["id"])
            yield Export(inner["name"], found, is_hidden(member) or bool(found and is_hidden(found)))


def walk(parent: Module) -> Iterator[Module]:
    """Yields all modules below a module."""
    for name, found, is_hidden_here in parent.exports:
        if found and "module" in found["inner"]:
            is_listed = found["span"]["filename"].startswith("src/released/")
            module = Module(f"{parent.path}::{name}", list(exports(found)), parent.is_hidden or is_hidden_here, is_listed)
            yield module
            yield from walk(module)


def foreign_path(number):
    path = CRATE["paths"].get(str(number), {"path": ["quorate"]})["path"]
    if "::".join(path) in FOREIGN:
        return FOREIGN["::".join(path)]
    if path[-1] in {"Option", "String", "Vec", "Box"} or path[:2] == ["core", "result"]:
        return path[-1]
    if path[0] in {"core", "alloc", "std"}:
        in_prelude = path[1] in {"clone", "marker", "default"}
        return path[-1] if in_prelude else f"std::{path[1]}::{path[-1]}"
    if path[0] in {"tokio", "tokio_util"}:
        return f"{path[0]}::{path[1]}::{path[-1]}"
    if path[0] in FLAT_CRATES:
        return f"::{path[0]}::{path[-1]}"
    raise UnnameableError("::".join(path))


def angled(parts):
    return f"<{', '.join(parts)}>" if parts else ""


def returns(output):
    return f" -> {rust_type(output)}" if output else ""


def rust_path(path):
    name = PATHS.get(path["id"]) or foreign_path(path["id"])
    if not path["args"]:
        return name
    kind, args = tagged(path["args"])
    if kind == "parenthesized":
        return f"{name}({', '.join(map(rust_type, args['inputs']))}){returns(args['output'])}"
    parts = [arg.get("lifetime") or rust_type(arg["type"]) for arg in args["args"]]
    for bound in args["constraints"]:
        kind, binding = tagged(bound["binding"])
        parts.append(bound["name"] + (f" = {rust_type(binding['type'])}" if kind == "equality" else f": {bounds(binding)}"))
    return name + angled(parts)


def bounds(listed):
    parts = []
    for kind, bound in map(tagged, listed):
        if kind == "trait_bound":
            parts.append("?" * (bound["modifier"] == "maybe") + rust_path(bound["trait"]))
        elif kind == "outlives":
            parts.append(bound)
    return " + ".join(parts)


def rust_type(value):
    match tagged(value):
        case "resolved_path", path:
            return rust_path(path)
        case (("generic" | "primitive"), name):
            return name
        case "tuple", types:
            return f"({', '.join(map(rust_type, types))})"
        case "slice", inner:
            return f"[{rust_type(inner)}]"
        case "array", inner:
            return f"[{rust_type(inner['type'])}; {inner['len']}]"
        case "impl_trait", listed:
            return f"impl {bounds(listed)}"
        case "dyn_trait", inner:
            traits = [rust_path(one["trait"]) for one in inner["traits"]]
            return "dyn " + " + ".join(filter(None, [*traits, inner["lifetime"]]))
        case "borrowed_ref", inner:
            lifetime = f"{inner['lifetime']} " if inner["lifetime"] else ""
            target = rust_type(inner["type"])
            return f"&{lifetime}{'mut ' * inner['is_mutable']}" + (f"({target})" if "+" in target else target)
        case "qualified_path", inner:
            return f"{rust_type(inner['self_type'])}::{inner['name']}"
        case "function_pointer", inner:
            inputs = ", ".join(rust_type(one) for _, one in inner["sig"]["inputs"])
            return f"fn({inputs}){returns(inner['sig']['output'])}"
    raise UnnameableError(value)


def generics(value):
    """Returns the declaration of the parameters, their names, and the `where` clause."""
    declared, names = [], []
    for parameter in value["params"]:
        kind, inner = tagged(parameter["kind"])
        if inner.get("is_synthetic"):
            continue
        name = parameter["name"]
        names.append(name)
        if kind == "const":
            declared.append(f"const {name}: {rust_type(inner['type'])}")
        else:
            declared.append(f"{name}: {bounds(inner['bounds'])}" if inner.get("bounds") else name)
    predicates = [one["bound_predicate"] for one in value["where_predicates"]]
    clause = ", ".join(f"{rust_type(one['type'])}: {bounds(one['bounds'])}" for one in predicates)
    return angled(declared), angled(names), clause and f" where {clause}"


def signature(function, name):
    """Returns the head of a function and the names of its arguments."""
    inner = function["inner"]["function"]
    declared, _, clause = generics(inner["generics"])
    inputs = {(n if n.isidentifier() and n != "_" else f"a{i}"): t for i, (n, t) in enumerate(inner["sig"]["inputs"])}
    listed = ", ".join(f"{n}: {rust_type(t)}" for n, t in inputs.items())
    head = "async " * inner["header"]["is_async"] + f"fn {name}{declared}({listed})"
    return head + returns(inner["sig"]["output"]) + clause, ", ".join(inputs)


def call(function, path):
    """Returns the head and the body of a function of the same signature that calls `path`."""
    head, arguments = signature(function, "old_" + function["name"])
    return head, f"{{ {path}({arguments}){'.await' * head.startswith('async')} }}"


def method(block, member):
    declared, names, clause = generics(block["generics"])
    owner = rust_type(block["for"])
    if "assoc_const" in member["inner"]:
        return f"let _: {rust_type(member['inner']['assoc_const']['type'])} = <{owner}>::{member['name']};"
    head, body = call(member, f"Self::{member['name']}")
    return f"method!([{declared}] [{names}] {owner} [{clause.strip()}] [{head}] {body});"


def implements(block):
    declared, _, clause = generics(block["generics"])
    owner = rust_type(block["for"])
    trait = rust_path(block["trait"]).replace("<&", "<&'static ").replace("'static '", "'")
    return f"{{ fn is{declared}(value: {owner}) -> impl {trait}{clause} {{ value }} }}"


def fields(owner, path, shape):
    """Takes a struct or a variant apart. The pattern has no `..` unless fields are private."""
    declared, names, clause = generics(tagged(owner["inner"])[1]["generics"])
    kind, inner = tagged(shape)
    listed = inner if kind == "tuple" else inner["fields"] if inner else []
    is_open = isinstance(inner, dict) and inner["has_stripped_fields"]
    public = shown([number for number in listed if number is not None])
    is_open = is_open or len(public) < len(listed) or "non_exhaustive" in owner["attrs"]
    pattern = [f"{field['name']}: f{i}" for i, field in enumerate(public)] + [".."] * is_open
    types = [f"let _: &{rust_type(field['inner']['struct_field'])} = f{i};" for i, field in enumerate(public)]
    head = f"fn fields{declared}(value: &{PATHS[owner['id']]}{names}){clause}"
    return f"{{ {head} {{ if let {path} {{ {', '.join(pattern)} }} = value {{ {' '.join(types)} }} }} }}"


def trait_method(trait, member):
    head, body = call(member, f"{trait}::{member['name']}")
    return f"{{ trait Old: {trait} + Sized {{ {head} {body} }} }}"


def implementation(trait, listed):
    """Implements a trait with only the methods that had no default."""
    required = [one for one in listed if not one["inner"]["function"]["has_body"]]
    methods = " ".join(signature(one, one["name"])[0] + " { loop {} }" for one in required)
    return f"{{ #[derive(Clone, Debug)] struct Own; impl {trait} for Own {{ {methods} }} }}"


def uses(found):
    """Yields a function and its arguments for each statement that uses an item."""
    kind, inner = tagged(found["inner"])
    path = PATHS[found["id"]]
    if kind == "function":
        yield (lambda: f"{{ {' '.join(call(found, path))} }}",)
    elif kind == "constant":
        yield (lambda: f"let _: {rust_type(inner['type'])} = {path};",)
    elif kind == "struct":
        yield fields, found, path, inner["kind"]
    elif kind == "enum":
        for variant in shown(inner["variants"]):
            yield fields, found, f"{path}::{variant['name']}", variant["inner"]["variant"]["kind"]
    elif kind == "trait":
        methods = [one for one in shown(inner["items"]) if "function" in one["inner"]]
        yield from ((trait_method, path, one) for one in methods)
        if len(methods) == len(inner["items"]):
            yield implementation, path, methods
    plain_traits = []
    for block in (one["inner"]["impl"] for one in shown(inner.get("impls", []))):
        if block["trait"] is None:
            yield from ((method, block, one) for one in shown(block["items"]))
        elif block["blanket_impl"] or block["is_negative"] or block["trait"]["path"] in IGNORED_TRAITS:
            continue
        elif block["is_synthetic"] and any(one["kind"].get("type", {}).get("bounds") for one in inner["generics"]["params"]):
            # Rustdoc omits the bounds of the type from these blocks.
            continue
        elif block["generics"]["params"] or block["trait"]["args"]:
            yield implements, block
        elif CRATE["paths"][str(block["trait"]["id"])]["path"][0] in {"core", "serde_core"}:
            plain_traits.append(rust_path(block["trait"]))
    if plain_traits and not inner["generics"]["params"]:
        yield (lambda: f"{{ fn is() where {path}: {' + '.join(plain_traits)} {{}} }}",)


def write_modules(folder, lines):
    earlier = {line.strip() for file in Path(__file__).parent.rglob("*.rs") for line in file.read_text().splitlines()}
    folder.mkdir()
    modules = ""
    for module, statements in sorted(lines.items()):
        body = "".join(f"    {statement}\n" for statement in dict.fromkeys(statements) if statement not in earlier)
        if body:
            head = "// Written by generate.py.\n\nuse quorate::*;\n\n#[rustfmt::skip]\n"
            (folder / f"{module}.rs").write_text(f"{head}fn uses() {{\n{body}}}\n")
            modules += f"mod {module};\n"
    (folder / "mod.rs").write_text(f"//! Written by generate.py.\n\n{modules}")


def main():
    lines = defaultdict(list)
    root = Module("quorate", list(exports(item(CRATE["root"]))), is_hidden=False, is_listed=False)
    if not any(one.is_hidden for one in root.exports):
        sys.exit("the documentation lacks the paths of src/released: it needs --document-hidden-items")
    for module in walk(root):
        visible = [one for one in module.exports if not (module.is_hidden or one.is_hidden)]
        names = sorted({one.name for one in (module.exports if module.is_listed else visible)})
        if names:
            lines[module.path.split("::")[1]].append(f"{{ use {module.path}::{{{', '.join(names)}}}; }}")
        for name, found, _ in visible:
            if found and "module" not in found["inner"]:
                PATHS.setdefault(found["id"], f"{module.path}::{name}".removeprefix("quorate::"))
    for number, path in PATHS.items():
        for write, *arguments in uses(item(number)):
            try:
                lines[path.split("::")[0]].append(write(*arguments))
            except UnnameableError as error:
                print(f"{path}: no check of a signature with {error}")
    write_modules(Path(sys.argv[2]), lines)


main()
