"""The JSON Schema of scenario files, for completion and validation in editors.

msgspec derives a schema from the structs of ``scenarios.schema``. This module adapts it to what
users write: "2s" instead of microseconds, a file name instead of a list, and shorthands. A
*variant* is a scenario that ``extends`` a base scenario, and so may leave out required fields.
"""

from collections.abc import Iterable
from typing import Any, Final

import msgspec
from msgspec import inspect

from consensus.declaring.lookup import PROTOCOLS, declaration_of
from scenarios.errors import join
from scenarios.files.options import FileTable
from scenarios.loading.converting.phase import FAMILIES
from scenarios.loading.reading.merge_with_base import BY_ID
from scenarios.schema import Consensus, Scenario
from scenarios.syntax.conversion import struct_type
from scenarios.syntax.descriptions import as_text, descriptions
from scenarios.tables.genesis_spec import PartyId
from scenarios.tables.settings import with_settings
from scenarios.tables.table import Table
from scenarios.values.units import UNITS
from scenarios.workload.steady import Steady

_REF: Final = "#/$defs/{name}"


def json_schema() -> dict[str, Any]:
    """JSON Schema (2020-12) of what ``scenarios.loader`` reads."""
    members = [*(cls for family in FAMILIES.values() for cls in family.values()), FileTable]
    refs, definitions = msgspec.json.schema_components([Scenario, *members], ref_template=_REF)
    # A family is a base class whose subclasses are told apart by ``kind``, such as the faults.
    for base, family in FAMILIES.items():
        tags = {tag: cls.__name__ for tag, cls in family.items()}
        definitions[base.__name__] = {
            "anyOf": [{"$ref": _REF.format(name=name)} for name in tags.values()],
            "discriminator": {
                "propertyName": "kind",
                "mapping": {tag: _REF.format(name=name) for tag, name in tags.items()},
            },
        }
    for cls in _structs([Scenario, *members]):
        _write_defaults(cls, definitions[cls.__name__])
        _add_descriptions(cls, definitions[cls.__name__])
        if issubclass(cls, Steady):  # the loader derives these from the duration or the stages
            for name in ("rate", "stop"):
                definitions[cls.__name__]["required"].remove(name)
    _allow_shorthands(definitions["Scenario"])
    # The options of a file of prices stand in its workload's table.
    options = definitions["FileTable"]["properties"].items()
    definitions["Prices"]["patternProperties"] = {f"^{name}$": form for name, form in options}
    # A limit or a fault may also be written as one string.
    limits = definitions["Expect"]["properties"]["metric"]
    limits["items"] = {"anyOf": [limits["items"], {"type": "string"}]}
    faults = definitions["Scenario"]["properties"]["faults"]
    faults["items"] = {"anyOf": [faults["items"], {"type": "string"}]}
    _describe_tuning(definitions["Consensus"]["properties"]["tuning"])
    definitions = _with_toml_types(definitions)
    _allow_extension(definitions)
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "chainsim scenario",
        "$ref": refs[0]["$ref"],
        "$defs": dict(sorted(definitions.items())),
    }


def _allow_extension(definitions: dict[str, Any]) -> None:
    """Add the fields that the loader removes before it builds a ``Scenario``. Also make the
    required fields optional for a file that has ``extends`` or ``parties``."""
    scenario = definitions["Scenario"]
    partial = _partial(scenario, "", definitions)["properties"]
    complete = {
        key: field for key, field in scenario["properties"].items() if field != partial[key]
    }
    alone = {"required": scenario.pop("required"), "properties": complete}
    smallest = {"required": ["parties"], "properties": complete}
    scenario["anyOf"] = [alone, smallest, {"required": ["extends"]}]
    scenario["not"] = {"required": ["parties", "extends"]}
    scenario["properties"] = partial
    scenario["properties"] |= {
        "parties": {
            "type": "array",
            "items": msgspec.json.schema(PartyId),
            "description": (
                "Investors in a new market. They imply a central bank, a bank that keeps them, the "
                "currencies that are issued, and the duration. Not with extends or genesis.parties."
            ),
        },
        "steps": {
            "type": "array",
            "items": {"anyOf": [{"$ref": "#/$defs/Verb"}, {"$ref": "#/$defs/Step"}]},
            "description": "Verbs and scripted transactions, without a workload around them.",
        },
        "extends": {"type": "string", "description": "A scenario file or name to start from."},
        "replace": {
            "type": "array",
            "items": {"type": "string"},
            "description": "With extends: the fields that are not inherited, like validators.",
        },
    }


def _partial(schema: dict[str, Any], path: str, definitions: dict[str, Any]) -> dict[str, Any]:
    """Relax the schema at ``path`` for a variant, whose tables are merged into those of its base
    and so need at most an ``id``. Adds a definition ``PartialNAME`` for each relaxed table."""
    relaxed = dict(schema)
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        if (table := _partial(definitions[name], path, definitions)) != definitions[name]:
            definitions[f"Partial{name}"] = table
            relaxed["$ref"] = _REF.format(name=f"Partial{name}")
    if "anyOf" in schema:
        relaxed["anyOf"] = [_partial(option, path, definitions) for option in schema["anyOf"]]
        relaxed.pop("discriminator", None)
    if "items" in schema and path in BY_ID:  # other lists replace the base's, so must be complete
        relaxed["items"] = _partial(schema["items"], f"{path}[]", definitions)
    if isinstance(values := schema.get("additionalProperties"), dict):
        relaxed["additionalProperties"] = _partial(values, f"{path}.*", definitions)
    if "properties" in schema:
        fields = schema["properties"].items()
        relaxed["properties"] = {
            k: _partial(field, join(path, k), definitions) for k, field in fields
        }
    if "required" in schema:
        relaxed["required"] = [key for key in schema["required"] if key == "id"]
    return relaxed


def _with_toml_types(schema: Any) -> Any:
    """Replace in-memory types in a schema with the types written in TOML, and drop nulls."""
    if isinstance(schema, list):
        return [_with_toml_types(item) for item in schema if item != {"type": "null"}]
    if not isinstance(schema, dict):
        return schema
    result = {key: _with_toml_types(value) for key, value in schema.items()}
    # The types in ``units`` set these markers. "x-file" allows a data file instead of the value,
    # and "x-unit" is the JSON type in which a quantity is written.
    if "x-file" in result:
        del result["x-file"]
        description = result.pop("description", None)
        options = result.pop("anyOf", None) or [result]
        default = result.pop("default", None)
        result = {"anyOf": [*options, {"type": "string"}, {"$ref": _REF.format(name="FileTable")}]}
        result |= {k: v for k, v in (("description", description), ("default", default)) if v}
    if result.get("format") == "decimal":
        del result["format"]
        result["type"] = "number"
    if "x-unit" in result:
        result["type"] = result.pop("x-unit")
    if len(result.get("anyOf", ())) == 1:
        result = result.pop("anyOf")[0] | result
    return result


def _structs(roots: Iterable[type]) -> list[type]:
    """All struct classes that can be reached from ``roots``, except the bases of families."""
    classes: dict[type, None] = {}

    def walk(type_: Any) -> None:
        if isinstance(type_, inspect.StructType) and type_.cls not in (*classes, *FAMILIES):
            classes[type_.cls] = None
            for field in type_.fields:
                walk(field.type)
        for name in ("type", "item_type", "value_type"):
            if hasattr(type_, name):
                walk(getattr(type_, name))
        for member in getattr(type_, "types", ()):
            walk(member)

    for root in roots:
        walk(struct_type(root))
    return list(classes)


def _write_defaults(cls: type, definition: dict[str, Any]) -> None:
    """Rewrite a definition's defaults in file notation: "2s", not 2000000."""
    for field in struct_type(cls).fields:
        schema = definition["properties"][field.encode_name]
        if schema.get("default", "") is None or isinstance(schema.get("default"), dict):
            del schema["default"]  # a table's fields have defaults of their own
        unit = (getattr(field.type, "extra", None) or {}).get("unit")
        if unit is not None and "default" in schema:
            shown = UNITS[unit].show(field.default)
            # JSON has no decimal type; a float is precise enough for a displayed default.
            schema["default"] = shown if isinstance(shown, str) else float(shown)


def _add_descriptions(cls: type, definition: dict[str, Any]) -> None:
    """Add the docstrings of a struct and its fields to its schema definition."""
    definition["description"] = as_text(cls.__doc__ or "")
    texts = descriptions(cls)
    for field in struct_type(cls).fields:
        if field.name in texts:
            schema = definition["properties"][field.encode_name]
            of_type = (schema.get("anyOf") or [schema])[0].get("description")
            wanted = f" Wanted: {of_type}." if of_type else ""
            schema["description"] = texts[field.name] + wanted


def _describe_tuning(table: dict[str, Any]) -> None:
    """Fill the schema of ``consensus.tuning`` with the settings of each built-in protocol."""
    table.clear()
    table |= {"type": "object", "description": descriptions(Consensus)["tuning"], "properties": {}}
    for name in PROTOCOLS:
        if settings := declaration_of(name).tuning:
            cls = with_settings(settings)(Table)
            definition = msgspec.json.schema_components([cls])[1][cls.__name__]
            _write_defaults(cls, definition)
            _add_descriptions(cls, definition)
            for key, schema in definition["properties"].items():
                table["properties"][key] = schema
                schema["description"] = f"{schema.get('description', '')} Of `{name}`."


def _allow_shorthands(scenario: dict[str, Any]) -> None:
    """Let the schema accept a count, or parties' ids, in the place of ``validators`` tables, and a
    file without the fields that the loader implies."""
    for implied in ("name", "validators"):
        scenario["required"].remove(implied)
    number = {"type": "integer", "minimum": 1, "maximum": 1000}
    properties = scenario["properties"]
    validators = properties["validators"]
    description = validators.pop("description")
    validators["items"] = {"anyOf": [validators["items"], {"type": "string"}]}
    properties["validators"] = {"description": description, "anyOf": [validators, number]}
