"""Finds the phrases that tests assert to be absent, and the texts that the product can write.

The parser joins adjacent literals. In an f-string, ``GAP`` replaces each value. A number counts
as a gap too, since the product seldom spells one out.
"""

import ast
import re
from collections.abc import Iterable, Iterator

from tests.sources import statements

GAP = "\0"
_WORD = re.compile(rf"{GAP}|[a-z_]+")
_NUMBER = re.compile(r"\d+(?:[.,:]\d+)*")
_REGEX_SYNTAX = re.compile(r"\\.|\[.*?\]|\{.*?\}|[().*+?^$]")


def words_of(text: str) -> list[str]:
    """The words and gaps of a text. Outputs add capitals and punctuation, so neither counts."""
    return _WORD.findall(_NUMBER.sub(GAP, text.lower()))


def _text(node: ast.AST) -> str | None:
    """The text of a string or an f-string; None for any other node."""
    if isinstance(node, ast.JoinedStr):
        return "".join(_text(part) or GAP for part in node.values)
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        return node.value
    return None


def texts_in(source: str) -> Iterator[str]:
    """The strings of a module, apart from its docstrings, which no output shows."""
    pending: list[ast.AST] = [ast.parse(source)]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            continue
        if text := _text(node):
            yield text
        pending.extend(ast.iter_child_nodes(node))


def can_write(text: str, phrase: str) -> bool:
    """Whether a text contains a phrase, if each gap of either stands for one word of the other.

    Most words must be spelled out in both, or else ``f"{a} {b} {c}"`` could write anything.
    """
    written, wanted = words_of(text), words_of(phrase)
    spelled = [word for word in wanted if word != GAP]
    for start in range(len(written) - len(wanted) + 1):
        pairs = [pair for pair in zip(written[start:], wanted, strict=False) if GAP not in pair]
        if 2 * len(pairs) > len(spelled) and all(left == right for left, right in pairs):
            return True
    return False


def forbidden_in(source: str) -> Iterator[str]:
    """The phrases whose absence a module asserts, including those that a loop takes in turn."""
    module = ast.parse(source)
    loops: list[ast.For] = []
    for statement in statements(module):
        if isinstance(statement, ast.For):
            loops.append(statement)
        elif isinstance(statement, ast.Assert):
            around = [loop for loop in loops if statement.lineno <= loop.end_lineno]
            within = [node for node in ast.walk(statement) if isinstance(node, ast.comprehension)]
            yield from _forbidden(statement.test, [*around, *within], is_negated=False)


def _forbidden(node: ast.AST, loops: list, *, is_negated: bool) -> Iterator[str]:
    """The phrases that must be absent for a condition to be true or, if negated, to be false."""
    parts: Iterable[ast.AST] = ()
    match node:
        case ast.UnaryOp(ast.Not(), operand):
            yield from _forbidden(operand, loops, is_negated=not is_negated)
        case ast.Compare(phrase, [ast.NotIn()]) if not is_negated:
            yield from _values(phrase, loops)
        case ast.Compare(phrase, [ast.In()]) if is_negated:
            yield from _values(phrase, loops)
        case ast.Call(ast.Attribute(attr="startswith" | "endswith"), [phrase]) if is_negated:
            yield from _values(phrase, loops)
        case ast.Call(ast.Attribute(ast.Name("re")), [pattern, *_]) if is_negated:
            for text in _values(pattern, loops):
                yield from _REGEX_SYNTAX.sub("|", text).split("|")
        case ast.BoolOp(values=values) | ast.Call(ast.Name("any" | "all"), values):
            parts = values
        case ast.GeneratorExp(element, generators) | ast.ListComp(element, generators):
            parts = [element]
            if is_negated:  # as in ``not [line for line in lines if PHRASE in line]``
                parts += [condition for loop in generators for condition in loop.ifs]
    for part in parts:
        yield from _forbidden(part, loops, is_negated=is_negated)


def _values(node: ast.AST, loops: list) -> Iterator[str]:
    """The texts that an expression stands for, as far as the test spells them out."""
    if text := _text(node):
        yield text
    elif isinstance(node, ast.Tuple | ast.List | ast.Set):
        for element in node.elts:
            yield from _values(element, ())
    elif isinstance(node, ast.Name):
        for loop in loops:
            if isinstance(loop.target, ast.Name) and loop.target.id == node.id:
                yield from _values(loop.iter, ())
