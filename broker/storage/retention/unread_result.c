/* unread_result.c - keeps the largest losses and the oldest holders of a survey; see unread_result.h. */
#include "broker/storage/retention/unread_result.h"

#include <sys/param.h>

static void add_loss(struct unread_result *r, const struct unread_loss *loss)
{
    if (r->loss_count < UNREAD_LOSSES_MAX) {
        r->losses[r->loss_count++] = *loss;
        return;
    }
    struct unread_loss *least = r->losses;
    for (uint32_t i = 1; i < UNREAD_LOSSES_MAX; i++)
        if (r->losses[i].messages < least->messages)
            least = &r->losses[i];
    r->unlisted_messages += MIN(least->messages, loss->messages);
    if (least->messages < loss->messages)
        *least = *loss;
}

static void add_holder(struct unread_result *r, const struct unread_holder *holder)
{
    uint32_t place = MIN(r->holder_count, UNREAD_HOLDERS_MAX);
    for (; place > 0 && r->holders[place - 1].position > holder->position; place--)
        if (place < UNREAD_HOLDERS_MAX)
            r->holders[place] = r->holders[place - 1];
    if (place < UNREAD_HOLDERS_MAX)
        r->holders[place] = *holder;
    r->holder_count++;
}

void unread_add(struct unread_result *r, const struct reader_name *reader, struct unread_sum sum)
{
    if (sum.lost > 0)
        add_loss(r, &(struct unread_loss){*reader, sum.lost});
    if (sum.hold != UNREAD_NOWHERE)
        add_holder(r, &(struct unread_holder){*reader, sum.hold});
}
