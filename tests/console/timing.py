"""For `bench/run.sh console`: milliseconds from a click on a link until its page is drawn with all data. No test.

    timing.py URL RUNS ADDRESS...     prints {address: [ms, ...]}
"""

import json
import sys
import types

from lib.browser import Browser

# By the browser's clock: each question to its driver would add tens of milliseconds.
TIMED = """return import('/parts/address.js').then(async ({go}) => {
    const begin = performance.now(), old = document.querySelector('h1');
    go(arguments[0]);
    do await new Promise(drawn => requestAnimationFrame(() => setTimeout(drawn)));
    while (old.isConnected || !document.querySelector('h1') || document.querySelector('.loading, .awaited'));
    return performance.now() - begin;
})"""

url, runs, *addresses = sys.argv[1:]
with Browser(types.SimpleNamespace(url=url)) as page:
    page.go(addresses[-1])
    rounds = [[page.run(TIMED, address) for address in addresses] for _ in range(int(runs))]
print(json.dumps(dict(zip(addresses, zip(*rounds)))))
