"""Prints the Python client's API as one Markdown page. Griffe reads the source."""

import griffe

MODULES = ["lockd", "lockd.asyncio", "lockd.testing"]


def print_docstring(member):
    if member.docstring is None:
        return
    for section in member.docstring.parse("google", warnings=False):
        if isinstance(section.value, str):
            print(section.value, end="\n\n")
        elif section.kind is griffe.DocstringSectionKind.admonition:
            print(f"{section.title}: {section.value.description}", end="\n\n")
        else:
            print(f"{section.kind.value.capitalize()}:", end="\n\n")
            for item in section.value:
                name = getattr(item, "name", "") or item.annotation
                print(f"- `{name}`:", " ".join(item.description.split()))
            print()


def print_signature(name, member):
    if member.is_attribute:
        text = f"{name}: {member.annotation}" if member.annotation else name
    else:
        text = member.signature(name=name)
    prefix = "async " if "async" in member.labels else ""
    print(f"```python\n{prefix}{text}\n```", end="\n\n")


def print_class(path, cls, exported):
    print(f"### `{path}`", end="\n\n")
    public_bases = [base for base in cls.mro() if base.path in exported]
    if bases := [base.name for base in cls.resolved_bases if base in public_bases]:
        print(f"Inherits from {', '.join(f'`{name}`' for name in bases)}.", end="\n\n")
    print_docstring(cls)
    members = dict(cls.all_members)
    constructor = members.pop("__init__", None)
    if constructor and constructor.docstring:  # users create the other classes through a client
        print_signature(cls.name, constructor)
        print_docstring(constructor)
    for name, member in members.items():
        # The other special methods mean what the language says.
        is_public = not name.startswith("_") or (name == "__call__" and member.docstring)
        is_listed = member.inherited and any(name in base.all_members for base in public_bases)
        if is_public and not is_listed:
            print(f"#### `{cls.name}.{name}`", end="\n\n")
            print_signature(name, member)
            print_docstring(member)


def rank(member):
    """Orders the client, its grants and its locks before the records and the errors."""
    path = member.canonical_path
    return not path.startswith(("lockd._sync", "lockd._async")), path


def main():
    loader = griffe.GriffeLoader(search_paths=["clients/python/src"])
    modules = [loader.load(name) for name in MODULES]
    exported = {module[name].canonical_path for module in modules for name in module.exports}
    for module in modules:
        print(f"## `{module.path}`", end="\n\n")
        print_docstring(module)
        for name in sorted(module.exports, key=lambda name: rank(module[name])):
            member = module[name].final_target if module[name].is_alias else module[name]
            if member.is_class:
                print_class(f"{module.path}.{name}", member, exported)
            else:
                print(f"### `{module.path}.{name}`", end="\n\n")
                print_signature(name, member)
                print_docstring(member)


main()
