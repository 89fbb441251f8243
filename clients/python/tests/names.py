"""Prints the package's public names and their parameters, for test/stable/python.txt."""

import enum
import inspect
import re

import lockd
import lockd.asyncio
import lockd.testing


def print_parameters(path, function):
    parameters = inspect.signature(function).parameters.values()
    for position, parameter in enumerate(p for p in parameters if p.name not in ("self", "cls")):
        if parameter.name.startswith("_"):
            continue
        # No caller can use the name of a positional-only parameter.
        name = "_" if parameter.kind is parameter.POSITIONAL_ONLY else parameter.name
        where = f"positional {position}"
        if parameter.kind is parameter.KEYWORD_ONLY:
            where = "keyword"
        elif parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            where = "variadic"
        optional = " optional" if parameter.default is not parameter.empty else ""
        print(f"{path}({name}) {where}{optional}")


def print_function(path, function):
    print(path, "coroutine" if inspect.iscoroutinefunction(function) else "function")
    print_parameters(path, function)


def is_public(name):
    protocols = ("__enter__", "__aenter__", "__call__", "__iter__", "__aiter__", "__await__")
    return not name.startswith("_") or name in protocols


def print_class(path, cls):
    print(path, "class")
    if issubclass(cls, enum.Enum):
        for member in cls:
            print(f"{path}.{member.name} = {member.value}")
        return
    if issubclass(cls, BaseException):
        for base in cls.__mro__[1:-1]:
            if is_public(base.__name__):
                print(path, "is a", base.__name__)
    # What the standard library's classes add depends on Python's version.
    own = [base for base in cls.__mro__ if base.__module__.partition(".")[0] == "lockd"]
    names = {name for base in own for name in [*vars(base), *getattr(base, "__annotations__", ())]}
    for base in own:
        names.update(re.findall(r"self\.(\w+) = ", inspect.getsource(base)))
    for name in filter(is_public, names):
        member = getattr(cls, name, None)
        if inspect.isfunction(member) or inspect.ismethod(member):
            print_function(f"{path}.{name}", member)
        else:
            print(f"{path}.{name} attribute")
    if cls.__name__ in ("Client", "LockManager", "FakeCluster"):  # the package creates the others
        print_parameters(path, cls.__init__)


print("lockd.__version__", type(lockd.__version__).__name__)
for module in (lockd, lockd.asyncio, lockd.testing):
    for name in module.__all__:
        path, value = f"{module.__name__}.{name}", getattr(module, name)
        if inspect.isclass(value):
            print_class(path, value)
        elif inspect.isfunction(value):
            print_function(path, value)
        else:
            print(path)
