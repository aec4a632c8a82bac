"""The audit ends all faults, follows doctor's remedies, and then holds the cluster to rules 1 and 4 to 8."""

import re

from model import commands, deployments, health, liveness, messages, neighbours
from model.service import GROUP
from model.state import LITE_TOPICS, PASSWORDS
from operations import access, archive, restore, scaling, topics
from operations.sites import read_lost, repeat_commit
from operations.table import healing_steps
from servers import PATIENCE_S

HEALING_ROUNDS = 3  # One remedy can call for another.
CLIENT_ROUNDS = 10  # Consumers work once in each attempt, so they get this many however slow the other checks are.
FILTER_KEPT_S = 660  # After a change of leader, the newest filter of former members can hold a key for so long.
DAMAGES_ARCHIVE = ("loseObject", "failBucket")
ENDED_BY_AUDIT = {"objectLost", "freshNameserver"}


def end_waits(run, result):
    """A remedy waits for a group that nobody runs, and for timers and transactions that a change of history brought back."""
    for topic in sorted(set(re.findall(r"messages of (\S+) on \S+ that group spare has not consumed", result.output))):
        run.tool(f"mqadmin skipAccumulatedMessage -g spare -t {topic}")
    for topic in sorted(set(re.findall(rf"messages of (\S+) on \S+ that group {GROUP} has not consumed", result.output))):
        if run.state.service and not any(topic in release.topics for release in run.state.service.members.values()):
            run.tool(f"mqadmin releaseReader -g {GROUP} -t {topic}")
    if "open transactions" in result.output:
        for message in run.ledger.select():
            for group in message.groups.intersection(run.state.running()) if message.commit else ():
                repeat_commit(run, group, message)
    if " timers " in result.output:
        run.state.flags.add("timers")
        heal(run)


def export_messages(run, topic):
    """The file must have all that the topic's deletion is about to remove."""
    name = f"export-{len(run.taken)}.jsonl"
    command = f"mqadmin exportMessages -t {topic} -o {name} --complete"
    end_waits(run, run.tool(command))
    run.insist(command)
    saved = {line.get("body") for line in read_lost(run, name)}
    missing = [m.number for m in run.ledger.select(topic) if m.must_be_readable() and str(m.number) not in saved]
    run.report(commands.check_read_back("messages that the export lacks", missing, []))


def remedies(run, finding):
    """The steps that a finding's fix names."""
    state, fix = run.state, finding["fix"]
    if "For cleanup.policy, export" in fix and finding["values"]["setting"] == "attribute:cleanup.policy":
        export_messages(run, topic := finding["values"]["object"].removeprefix("Topic:"))
        return [topics.DeleteTopic(topic=topic), topics.CreateTopic(topic=topic, on="all")]
    if "equalizeGroups --from" in fix and finding["values"].get("setting") == "archive":  # Its plan says to set archiveUrl.
        return [archive.EnableArchive(group=name) for name, group in state.groups.items() if not group.has_archive]
    if "equalizeGroups --from" in fix:
        return [scaling.EqualizeGroups(source=group) for group in state.groups]
    if "mqadmin exportMessages --complete" in fix:
        export_messages(run, topic := finding["values"]["topic"])
        return [topics.DeleteTopic(topic=topic), scaling.CreateStaticTopic(on="all")]
    if finding["check"] == "topicMissing" and finding["values"]["group"] == GROUP:
        topic = finding["values"]["topic"]
        return [scaling.CreateStaticTopic(on="all") if topic == "static" else topics.CreateTopic(topic=topic, on="all")]
    if "mqadmin updateStaticTopic" in fix:
        return [scaling.CompleteStaticTopic(topic=topic) for topic in state.static_topics()]
    if "mqadmin retireGroup" in fix and "again" in fix:
        for group in state.groups.values():
            group.is_retiring = True  # A restore can bring back a retirement that was cancelled.
        return [scaling.CancelRetirement(group=group) for group in state.groups]
    if "mqadmin user alter" in fix:
        return [step for user in state.users() for step in (access.SetPassword(user=user, password=PASSWORDS[0]),
                                                            access.SetRoles(user=user, role="none"),
                                                            access.SetUserStatus(user=user, status="enable", on="all"))]
    if "set archiveAdopt" in fix:
        return [archive.AdoptArchive(on=finding["broker"])]
    return []


def give_up_again(run, finding):
    """A promoted standby may have missed that a broker group has left."""
    if finding["broker"] in run.state.former_groups and "mqadmin cleanBrokerMetadata" in finding["fix"]:
        run.dismiss(finding["broker"])
    for group in run.state.former_groups if "--lost" in finding["fix"] else ():
        end_waits(run, run.tool(scaling.GiveUpGroup.command.format(group=group)))


def check_doctor(run):
    findings = health.open_findings(run.observer.findings())
    for finding in {finding["check"]: finding for finding in findings}.values():
        run.servers.note(f"doctor: {finding['check']} {finding['broker']}: {finding['seen']}")
        give_up_again(run, finding)
        for step in remedies(run, finding):
            run.take(step)
    # This one can outlast its cause by a day, and the manual then says to trust verifyBackup.
    others = [finding for finding in findings if finding["check"] != "archiveDamaged"]
    if others != findings and any(name in DAMAGES_ARCHIVE for name, _, _ in run.taken):
        run.servers.archive.put_back()
        return health.check_cured(others)
    return health.check_cured(findings)


def check_archive(run):
    """verifyBackup also misses objects that the present does not need. After a loss, a real restore has the last word."""
    for group in archive.archiving(run.state):
        result = run.tool(f"mqadmin verifyBackup {run.servers.archive.options()} -g {group}")
        if not result and run.servers.archive.lost:
            result = restore.Drill(group=group).restore_copy(run, restore.take_backup(run, group, "archive").options)[1]
        yield from health.check_backup(bool(result), result.output)


def check_sends(run, accepting):
    producer = run.clients.producer
    for topic in run.state.topics():
        queues, served = run.observer.route(topic).writable, accepting.setdefault(topic, set())
        served |= {queue for queue in queues if queue not in served and producer.send(topic, queues, queue).is_acknowledged}
        yield from liveness.check_sends(run.state, topic, served, producer.last_error)


def check_messages(run):
    run.ledger.apply_policies(run.state, run.servers.now_s())
    run.clients.round(sends=False)
    found, error = run.observer.read(run.state.topics(), run.ledger)
    yield from messages.check_readable(run.ledger, run.ledger.readable(), found, error)
    yield from neighbours.check_messages(run.state, run.ledger)
    yield from messages.check_keys_have_values(run.ledger, found)
    for name, consumer in run.clients.consumers.items():
        yield from messages.check_delivered(run.ledger, name, consumer.is_orderly, consumer.last_error)
        if name != "broadcaster":  # It has no offsets, and so expires.
            yield from messages.check_owed(run.ledger, name, consumer.last_error)
    yield from messages.check_order_across_resizes(run.ledger, "puller")
    for group in run.state.holders("lite"):
        for name in LITE_TOPICS if run.state.setting(group, "lite", "message.type") else ():
            yield from messages.check_lite_topic(run.ledger, group, name, *run.observer.read_lite_topic(group, name))


def check_served(run, accepting, first_number):
    """A consumer may have begun at the end, so a topic that fails gets new messages in the next attempt."""
    for name in run.clients.consumers:
        for topic in run.state.topics():
            for violation in messages.check_served(run.ledger, name, topic, first_number):
                accepting.pop(topic, None)
                yield violation


def check_service(run, first_number):
    """A topic of which nothing is owed yet gets messages for the next attempt."""
    subscriptions, remark = run.subscriptions, run.members.errors()
    yield from deployments.check_deliveries(subscriptions)
    yield from deployments.check_handled(subscriptions, remark)
    for topic in set(run.state.service.release.topics).intersection(run.state.topics()) if run.state.service else ():
        for violation in deployments.check_tested(subscriptions, topic, first_number, remark):
            run.clients.producer.send_every_key(topic)
            yield violation


def heal(run):
    for step in healing_steps(run.state):
        run.take(step)


def end_faults(run):
    for _ in range(HEALING_ROUNDS):
        heal(run)


def audit(run):
    def check_all():
        run.compare_definitions(is_immediate=False)
        heal(run)
        return [*check_doctor(run), *check_archive(run), *check_sends(run, accepting), *check_messages(run),
                *check_served(run, accepting, first_number), *check_service(run, first_number)]

    accepting, patience_s = {}, PATIENCE_S + (FILTER_KEPT_S if run.state.service else 0)
    end_faults(run)
    first_number = len(run.ledger.messages)
    run.report(messages.check_keys_stay(run.ledger))
    run.eventually(run.check_access)
    run.eventually(check_all, patience_s, first_pause_s=1, attempts=CLIENT_ROUNDS)
    while run.lost_files:
        run.lost_files.pop(0).resend(run)
        run.eventually(check_all, patience_s, first_pause_s=1, attempts=CLIENT_ROUNDS)
    run.eventually(lambda: run.check_access(is_healed=True))
    run.servers.archive.put_back()
    run.state.flags -= ENDED_BY_AUDIT
    if run.absent:
        run.absent.read_a_little()


def assume_audited(state):
    for step in healing_steps(state):
        step.effect(state)
    state.flags -= ENDED_BY_AUDIT
