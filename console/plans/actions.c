/* actions.c - see actions.h. */
#include "console/plans/actions.h"

#include "admin/plans/accounts.h"
#include "admin/plans/brokers.h"
#include "admin/plans/definitions.h"
#include "admin/plans/groups.h"
#include "admin/plans/messages.h"
#include "admin/plans/offsets.h"
#include "admin/plans/quotas.h"
#include "admin/plans/redelivery.h"
#include "admin/plans/relays.h"
#include "admin/plans/skip.h"
#include "admin/plans/timers.h"
#include "admin/plans/topics.h"
#include "admin/plans/transactions.h"
#include "admin/plans/undo.h"
#include "admin/scaling/retire.h"
#include "admin/scaling/static_topics.h"
#include "common/json/json_put.h"

const struct action actions[] = {
    {"createTopic", RISK_LOW, preview_create_topic},
    {"changeTopic", RISK_MEDIUM, preview_change_topic},
    {"resizeTopic", RISK_MEDIUM, preview_resize_topic},
    {"deleteTopics", RISK_HIGH, preview_delete_topics},
    {"importDefinitions", RISK_MEDIUM, preview_import_definitions},

    {"skipBacklog", RISK_MEDIUM, preview_skip_backlog},
    {"skipMessage", RISK_MEDIUM, preview_skip_message},
    {"resetOffset", RISK_MEDIUM, preview_reset_offset},
    {"setOffset", RISK_MEDIUM, preview_set_offset},
    {"copyOffsets", RISK_MEDIUM, preview_copy_offsets},

    {"relayTopic", RISK_MEDIUM, preview_relay_topic},
    {"pauseRelay", RISK_MEDIUM, preview_pause_relay},
    {"resumeRelay", RISK_MEDIUM, preview_resume_relay},
    {"foldRelay", RISK_MEDIUM, preview_fold_relay},
    {"cancelRelay", RISK_MEDIUM, preview_cancel_relay},

    {"createGroup", RISK_LOW, preview_create_group},
    {"pauseGroup", RISK_MEDIUM, preview_pause_group},
    {"resumeGroup", RISK_MEDIUM, preview_resume_group},
    {"deleteGroups", RISK_HIGH, preview_delete_groups},

    {"handOver", RISK_LOW, preview_hand_over},
    {"stopWriting", RISK_MEDIUM, preview_stop_writing},
    {"resumeWriting", RISK_MEDIUM, preview_resume_writing},

    {"rebalance", RISK_MEDIUM, preview_rebalance},
    {"retireGroup", RISK_HIGH, preview_retire_group},
    {"cancelRetirement", RISK_MEDIUM, preview_cancel_retirement},

    {"setQuota", RISK_MEDIUM, preview_set_quota},
    {"deleteQuota", RISK_MEDIUM, preview_delete_quota},

    {"createUser", RISK_MEDIUM, preview_create_user},
    {"changeUser", RISK_MEDIUM, preview_change_user},
    {"deleteUser", RISK_HIGH, preview_delete_user},
    {"setRule", RISK_MEDIUM, preview_set_rule},
    {"deleteRule", RISK_MEDIUM, preview_delete_rule},

    {"sendMessage", RISK_LOW, preview_send_message},
    {"sendAgain", RISK_MEDIUM, preview_send_again},
    {"deliverMessage", RISK_MEDIUM, preview_deliver_message},
    {"resendDeadLetters", RISK_MEDIUM, preview_resend_dead_letters},
    {"discardDeadLetters", RISK_HIGH, preview_discard_dead_letters},
    {"replayMessages", RISK_MEDIUM, preview_replay},

    {"cancelTimers", RISK_MEDIUM, preview_cancel_timers},
    {"resumeTransaction", RISK_LOW, preview_resume_transaction},
    {"commitTransaction", RISK_MEDIUM, preview_commit_transaction},
    {"rollbackTransaction", RISK_MEDIUM, preview_rollback_transaction},

    {"undo", RISK_MEDIUM, preview_undo},
    {0},
};

const struct action *action_named(struct str name)
{
    for (const struct action *a = actions; a->name; a++)
        if (str_is(name, a->name))
            return a;
    return NULL;
}

bool action_changes_access(const struct action *a)
{
    return a->preview == preview_create_user || a->preview == preview_change_user ||
           a->preview == preview_delete_user || a->preview == preview_set_rule ||
           a->preview == preview_delete_rule;
}

const char *risk_role(const struct action *a, enum risk risk)
{
    return risk == RISK_HIGH || action_changes_access(a) ? "admin" : "operator";
}

void risk_put(struct jw *w, const struct action *a, enum risk risk)
{
    static const char *const names[] = {"low", "medium", "high"};
    jw_put_cstr(w, "risk", names[risk]);
    jw_put_cstr(w, "role", risk_role(a, risk));
}
