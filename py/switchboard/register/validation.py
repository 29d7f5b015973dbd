"""Checks the shape and size of arguments, so that a bad call needs no database connection."""

from jsonschema import Draft202012Validator, ValidationError

from switchboard.errors import ApiError
from switchboard.register import Json


def check_arguments(schema: Json, arguments: Json) -> Json:
    """Return the arguments without those that count as left out, or raise invalid_argument."""
    arguments = drop_empty(schema, arguments)
    # Keywords are checked in their order in the schema, and only up to the first error. So maxItems precedes items.
    if error := next(Draft202012Validator(schema).iter_errors(arguments), None):
        field, problem = describe(error)
        raise ApiError("invalid_argument", f"{field} {problem}", {"field": field})
    return arguments


def drop_empty(schema: Json, arguments: Json) -> Json:
    """Many clients send null, "" or [] for an argument that they do not use. A payload or result may be empty."""
    given = {}
    for name, value in arguments.items():
        rules = schema["properties"].get(name)
        if rules is None:
            return {name: None}  # enough to refuse the call; jsonschema would list every unknown name
        if value is None or (value in ("", []) and "type" in rules):
            continue
        given[name] = drop_empty(rules, value) if "properties" in rules and isinstance(value, dict) else value
    return given


def describe(error: ValidationError) -> tuple[str, str]:
    """Return the field and its problem. The message of jsonschema is not used, because it quotes the value."""
    match error.validator, error.schema, error.instance:
        case "additionalProperties", {"properties": known}, dict(given):
            unknown = next(name for name in given if name not in known)
            return printable(unknown), f"is not a known argument; the known ones are: {', '.join(known) or 'none'}"
        case "required", {"required": required}, dict(given):
            return next(name for name in required if name not in given), "is required"

    path = error.path
    field = f"{path[-2]}[]" if isinstance(path[-1], int) else path[-1]
    match error.validator, error.validator_value:
        case "type", name:
            return field, f"must be of type {name}"
        case "enum", list(choices):
            return field, f"must be one of: {', '.join(choices)}"
        case "minimum", limit:
            return field, f"must be at least {limit}"
        case "maximum", limit:
            return field, f"must be at most {limit}"
        case "maxLength", limit:
            return field, f"must be at most {limit} characters long"
        case "maxItems", limit:
            return field, f"must have at most {limit} items"
    return field, "is not valid"


def printable(name: str) -> str:
    return "".join(character if character.isprintable() else " " for character in name[:50])
