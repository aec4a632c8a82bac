"""Rule 6. Production's definitions, access and messages are as if a neighbour had never come, and its backup restores.

A neighbour's steps have no effect in the model, so rules 1 to 3 already catch what it deletes or changes. They excuse
values that are uncertain for another reason, though. So a neighbour uses values that production never has, and this
rule allows no trace of them at any time.
"""

from . import Violation

MARKS = {"reserve.time": "13m", "retryMaxTimes": 13, "messagesPerSecond": 13, "password": "neighbours-secret"}
TESTER = "tester", MARKS["password"]  # The key of a Super user that only the neighbour has.
BODY = b"neighbour"
FINDINGS = ("stranger", "strangerRefused", "secondCopy", "twoClusters")


def marked(observed):
    return sorted(key for key, value in observed.items() if key[2] in MARKS and value == MARKS[key[2]])


def check_definitions(observed):
    if lines := [f"{field} of {name} on {group} is {MARKS[field]}" for group, name, field in marked(observed)]:
        yield Violation("neighbours/definitions", "; ".join(lines))


def check_access(groups_admitting_tester):
    if groups_admitting_tester:
        yield Violation("neighbours/access", f"the neighbour's Super user is admitted by {groups_admitting_tester}")


def check_routes(routed_ports, neighbours_ports):
    if ports := sorted(set(routed_ports) & set(neighbours_ports)):
        yield Violation("neighbours/routed", f"production's nameservers send clients to the neighbour's ports {ports}")


def check_messages(state, ledger):
    """No message has crossed, in either direction."""
    ours = {*state.groups, *state.former_groups}
    if strayed := [m.number for m in ledger.messages if m.is_acknowledged and m.groups.isdisjoint(ours)]:
        yield Violation("neighbours/tookMessages", f"the neighbour has acknowledged production's messages {strayed}")
    if ledger.readers_of_neighbour:
        yield Violation("neighbours/gaveMessages", f"{sorted(ledger.readers_of_neighbour)} got the neighbour's messages")


def check_verdict(is_verified, is_restored, output):
    """verifyBackup may be stricter than a restore, because it also reads the neighbour's origins."""
    if is_verified and not is_restored:
        yield Violation("neighbours/verifiedButNotRestored", output[-600:])


def check_restored(violations):
    """`violations` are those of rule 1 in a group that was restored from an archive which verifyBackup had accepted."""
    for violation in violations:
        yield Violation("neighbours/otherHistoryRestored", str(violation))


def check_named(findings):
    if not any(finding["check"] in FINDINGS for finding in findings):
        yield Violation("neighbours/notNamed", "a stranger registers with production's nameservers, and doctor is silent")
