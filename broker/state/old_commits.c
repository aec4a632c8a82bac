/*
 * old_commits.c - translates the first release's offset commits. See old_commits.h.
 */
#include "broker/state/old_commits.h"

#define NO_TOPIC UINT32_MAX /* No topic has this uid, so the commit is refused, as it was then. */

ProtobufCMessage *old_commits_unpack(const struct state *s, const struct entry *e)
{
    if (e->kind != CMD_OFFSETS_COMMIT || s->level != LEVEL_FIRST)
        return NULL;
    Ledgermq__Command__OldOffsetsCommit *old =
        ledgermq__command__old_offsets_commit__unpack(NULL, e->len, e->body);
    if (!old)
        return NULL;
    Ledgermq__Command__OffsetsCommit *all = mem_new(1, sizeof *all);
    ledgermq__command__offsets_commit__init(all);
    all->now_ms = old->now_ms;
    all->n_commits = old->n_commits;
    all->commits = mem_new(old->n_commits, sizeof(Ledgermq__Command__OffsetCommit *));
    for (size_t i = 0; i < old->n_commits; i++) {
        const Ledgermq__Command__OldOffsetCommit *from = old->commits[i];
        const struct topic_rec *t = topics_find(s, str_of(from->topic));
        Ledgermq__Command__OffsetCommit *to = all->commits[i] = mem_new(1, sizeof *to);
        ledgermq__command__offset_commit__init(to);
        to->group = mem_copy(from->group, strlen(from->group));
        to->topic_uid = t ? t->t.uid : NO_TOPIC;
        to->queue_id = from->queue_id;
        to->offset = from->offset;
    }
    ledgermq__command__old_offsets_commit__free_unpacked(old, NULL);
    return &all->base;
}
