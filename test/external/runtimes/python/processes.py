"""Runs the application in three children. The argument is the start method."""

import multiprocessing
import sys

import app

if __name__ == "__main__":
    context = multiprocessing.get_context(sys.argv[1])
    children = [context.Process(target=app.run) for _ in range(3)]
    for child in children:
        child.start()
    for child in children:
        child.join()
