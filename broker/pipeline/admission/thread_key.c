/* thread_key.c - see thread_key.h. */
#include "broker/pipeline/admission/thread_key.h"

#include "broker/state/tables/accounts.h"
#include "common/protocol/remoting_note.h"

struct thread_key {
    struct note_verifier verifier;
    struct signature_key key;
    uint64_t serial;
    char user[ACCOUNT_NAME_MAX + 1];
};
_Static_assert(offsetof(struct thread_key, verifier) == 0, "a verifier is converted to its key");

static uint64_t verify(const struct note_verifier *verifier, const struct remoting_cmd *cmd)
{
    const struct thread_key *k = (const struct thread_key *)verifier;
    bool fits = str_is(signature_access_key(cmd), k->user) && signature_verify(&k->key, cmd, NULL) == 0;
    return fits ? k->serial : 0;
}

void thread_key_set(struct conn *conn, struct str user, const struct signature_key *key, uint64_t serial)
{
    ENSURE(conn_has_thread(conn) && serial != 0);
    struct thread_key *k = conn_new_note_context(conn, sizeof *k);
    if (!k)
        return;
    *k = (struct thread_key){.verifier = {verify}, .key = *key, .serial = serial};
    ENSURE(str_copy(user, k->user, sizeof k->user));
}
