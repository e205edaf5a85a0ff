"""Prints the public surface of the Python package. It reads the source, so it needs no packages."""

import ast
import re
import sys
from pathlib import Path

package = Path(sys.argv[1])
sources = {path.stem: path.read_text() for path in sorted((package / "src/weir").glob("*.py"))}


def definitions(scope):
    """The classes, functions and variables of a module or class, by name."""
    found = {}
    for node in scope.body:
        if isinstance(node, ast.Assign):
            found[ast.unparse(node.targets[0])] = node
        elif isinstance(node, ast.AnnAssign):
            found[ast.unparse(node.target)] = node
        elif isinstance(node, ast.TypeAlias):
            found[node.name.id] = node
        elif hasattr(node, "name"):
            found[node.name] = node
    return found


modules = {name: definitions(ast.parse(text)) for name, text in sources.items()}
private = {
    name: node for module in modules if module[0] == "_" for name, node in modules[module].items()
}


def parameters(function):
    return "(" + re.sub(r"^self(, )?", "", ast.unparse(function.args)) + ")"


def signature(name, function):
    start = "async " if isinstance(function, ast.AsyncFunctionDef) else ""
    return f"{start}{name}{parameters(function)} -> {ast.unparse(function.returns)}"


def member_line(name, node, members):
    if isinstance(node, ast.AnnAssign):
        return f"{name}: {ast.unparse(node.annotation)}"
    if not isinstance(node, ast.Assign):
        return signature(name, node)
    wrapped = re.fullmatch(r"(_blocking|_awaiting)\(Calls\.(\w+)\)", ast.unparse(node.value))
    if wrapped is None:
        return ast.unparse(node)
    line = re.sub(r"Call\[(.*)\]$", r"\1", signature(name, members[wrapped[2]]))
    return line if wrapped[1] == "_blocking" else f"async {line}"


def class_lines(node):
    """What follows the name of a class. Members of private base classes count as its own."""
    members = definitions(node)
    bases = [ast.unparse(base) for base in node.bases]
    for base in bases:
        for name, member in definitions(private[base]).items() if base in private else ():
            members.setdefault(name, member)
    public_bases = ", ".join(base for base in bases if base not in private)
    head = parameters(members["__init__"]) if "__init__" in members else ""
    lines = [head + (public_bases and f" extends {public_bases}")]
    for name, member in members.items():
        if name[0] != "_" or name == "__bool__":
            lines.append("  " + member_line(name, member, members))
    return "\n".join(lines)


def describe(path, node):
    if isinstance(node, ast.Assign | ast.TypeAlias):
        return f"{path} = {ast.unparse(node.value)}"
    if not isinstance(node, ast.ClassDef):
        return f"def {signature(path, node)}"
    return f"class {path}{class_lines(node)}"


def found_in(text, pattern):
    return ", ".join(sorted(set(re.findall(pattern, text, re.MULTILINE))))


project = (package / "pyproject.toml").read_text()
print(
    "package {}, module {}; Python {}; needs {}; extra: {}".format(
        found_in(project, r'^\[project\]\nname = "(.*)"'),
        found_in(project, r'^\[tool.flit.module\]\nname = "(.*)"'),
        found_in(project, r'^requires-python = "(.*)"'),
        found_in(project, r'^dependencies = \["(.*)"\]'),
        found_in(project, r"^(limits) = \["),
    )
)
for module, names in modules.items():
    prefix = "weir" if module == "__init__" else f"weir.{module}"
    for name in ast.literal_eval(names["__all__"].value) if "__all__" in names else ():
        print(describe(f"{prefix}.{name}", names.get(name) or private[name]))
everything = "".join(sources.values())
print("options of the storage:", ", ".join(ast.literal_eval(modules["limits"]["_OPTIONS"].value)))
print("the answer in the scope or environ:", found_in(everything, r'\w+\[(".*")\] = answer$'))
print("logger:", found_in(everything, r'getLogger\("(.*)"\)'))
extras = project.split("[project.optional-dependencies]")[1].split("\n[")[0]
for extra in re.findall(r"^([\w-]+) = ", extras, re.MULTILINE):
    if extra != "check":  # It has the tools that test the package.
        print("extra:", extra)
