"""The subcommands of the form NOUN ACTION NAME. They must have the effects of the older ones, and no others."""

from model.commands import check_consent
from model.messages import Asked
from model.state import READ

from . import access, consumer_groups, topics
from .table import Operation


class TopicCreate(topics.CreateTopic):
    command, suits_old_release = "mqadmin topicCreate {topic} --queues 2 {options}", False

    def is_possible(self, state):
        return super().is_possible(state) and self.on == "all" and self.topic != "ordered"


class TopicAlterRetention(topics.SetRetention):
    command = "mqadmin topicAlter {topic} --retention {time}"


class TopicAlterAccess(topics.RestrictTopic):
    command = "mqadmin topicAlter {topic} --access {access}"

    def words(self, run):
        return {"access": "read-only" if self.perm == READ else "write-only"}


class TopicDelete(topics.DeleteTopic):
    command, weight = "mqadmin topicDelete {topic}", 1
    consent = "--discard"

    def account(self, run, result):
        unread = [m for m in run.ledger.select(self.topic) if m.step < run.step_number and m.must_be_readable()
                  and m.must_reach("puller") and m.number not in run.ledger.delivered["puller"]]
        if result:
            run.report(check_consent(unread, self.has_consented))
        super().account(run, result)


class GroupCreate(Operation):
    command = "mqadmin groupCreate spare --retries 100"

    def effect(self, state):
        state.definitions.put(state.groups, "Group:spare", {"retryMaxTimes": 100})


class GroupAlter(Operation):
    """The model knows that a broker group has a consumer group only by its retries."""

    command = "mqadmin groupAlter {consumer} --retries 500"

    @staticmethod
    def choices(state):
        return {"consumer": ("puller", "spare")}

    def is_possible(self, state):
        return all(state.definitions.get(group, f"Group:{self.consumer}", "retryMaxTimes") for group in state.groups)

    def effect(self, state):
        state.definitions.put(state.groups, f"Group:{self.consumer}", {"retryMaxTimes": 500})


class GroupDelete(consumer_groups.DeleteConsumer):
    command = "mqadmin groupDelete spare"
    consent = "--discard"


class GroupReset(consumer_groups.Rewind):
    command = "mqadmin groupReset {consumer} --topic {topic} --to beginning"
    consent = "--discard"


class GroupSkip(consumer_groups.RewindQueue):
    """It is refused unless the consumer is still at the start of the queue, or has been sent back there."""

    command, consent = "mqadmin groupSkip puller --topic {topic} --broker {group} --queue 0 --offset 0", ""

    def account(self, run, result):
        queue = (self.group, 0) if self.topic in run.state.ordinary_topics() else None
        run.ledger.exempt("puller", Asked.SKIPPED, self.topic, queue)


class UserCreate(access.CreateUser):
    command, suits_old_release = "mqadmin userCreate {user} --password {password}", False


class UserAlter(access.SetPassword):
    command, suits_old_release = "mqadmin userAlter {user} --password {password}", False


class UserDelete(access.DeleteUser):
    command, suits_old_release = "mqadmin userDelete {user}", False


class UserAllow(access.AllowAll):
    command, suits_old_release = "mqadmin userAllow {user} --topic * --group * --actions Pub,Sub", False


class UserDeny(access.DenyTopic):
    command = "mqadmin userDeny {user} --topic {topic} --actions Pub,Sub"

    def is_possible(self, state):
        return super().is_possible(state) and self.on == "all"


class UserRevoke(access.DeleteRules):
    command, suits_old_release = "mqadmin userRevoke {user} --all", False


class RoleAllow(access.SetRoleRule):
    command = "mqadmin roleAllow staff --resources {resources} --actions Pub,Sub"

    def is_possible(self, state):
        return super().is_possible(state) and self.decision == "Allow"


class RoleDeny(access.SetRoleRule):
    command = "mqadmin roleDeny staff --resources {resources} --actions Pub,Sub"

    def is_possible(self, state):
        return super().is_possible(state) and self.decision == "Deny"


class RoleRevoke(access.DeleteRole):
    command = "mqadmin roleRevoke staff --all"


class RoleDelete(access.DeleteRole):
    command = "mqadmin roleDelete staff"


class QuotaSet(access.SetQuota):
    command = "mqadmin quotaSet Topic:{topic} --messagesPerSecond {rate}"

    def is_possible(self, state):
        return super().is_possible(state) and self.on == "all"


class QuotaDelete(access.DeleteQuota):
    command = "mqadmin quotaDelete Topic:{topic}"
