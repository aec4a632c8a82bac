"""Runs bench/failover_case.py, with the same arguments, on the jars in the peers' cache."""

import runpy

import fetch

if __name__ == "__main__":
    runpy.run_path(str(fetch.TOP / "bench/failover_case.py"), run_name="__main__")
