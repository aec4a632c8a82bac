"""Rule 7. With default settings, every owed message arrives, however long its group stays away."""

from . import Violation

HOST = "a"  # The broker group that has the messages of the absent groups. It is never removed then.
PREFIX = "away-"  # Their names and their topics have it.


def check_arrived(group, sent, received, is_orderly):
    firsts = list(dict.fromkeys(received))
    if missing := [number for number, body in enumerate(sent) if body not in firsts]:
        yield Violation(f"owed/notDelivered/{group}", f"it lacks the messages {missing} of {len(sent)}")
    elif len(firsts) > len(sent) or (is_orderly and firsts != sent):
        yield Violation(f"owed/wrongDelivery/{group}", f"it got {[body[:24] for body in firsts]}")


def check_carried(has_archive, carried_bytes):
    if not has_archive and carried_bytes == 0:
        yield Violation("owed/nothingCarried", "the log has carried no message, so the rule was not put to the test")
