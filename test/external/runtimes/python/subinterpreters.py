"""Runs the application in two subinterpreters. Each imports it, and so has its own client."""

from concurrent.futures import InterpreterPoolExecutor

import app

if __name__ == "__main__":
    with InterpreterPoolExecutor(2) as pool:
        for future in [pool.submit(app.run) for _ in range(2)]:
            future.result()
