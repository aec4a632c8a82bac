/* disconnect.c - tracks which connections belong to Java clients, and ends them; see disconnect.h. */
#include "broker/cluster/address/disconnect.h"

#include "common/base/mem.h"

struct disconnect_entry {
    struct conn *conn;
    bool is_java;
    LIST_ENTRY(disconnect_entry) link;
};

void disconnect_on_open(struct disconnect_list *list, struct conn *conn)
{
    struct disconnect_entry *entry = mem_new(1, sizeof *entry);
    entry->conn = conn;
    LIST_INSERT_HEAD(list, entry, link);
    conn_set_data(conn, entry);
}

void disconnect_on_frame(const struct conn *conn, const struct remoting_cmd *cmd)
{
    struct disconnect_entry *entry = conn_data(conn);
    if (!(cmd->flag & REMOTING_FLAG_RESPONSE)) /* The responses of libledgermq name Java, too. */
        entry->is_java = cmd->language == LANG_JAVA;
}

void disconnect_on_close(const struct conn *conn)
{
    struct disconnect_entry *entry = conn_data(conn);
    if (entry)
        LIST_REMOVE(entry, link);
    free(entry);
}

bool disconnect_all(const struct disconnect_list *list)
{
    /* The limit includes these four bytes. A client with a higher limit waits for the rest, and gets the reset. */
    uint8_t too_long[4];
    put_be32(too_long, REMOTING_FRAME_MAX_BYTES);
    bool has_java = false;
    const struct disconnect_entry *entry;
    LIST_FOREACH(entry, list, link) {
        if (entry->is_java)
            conn_write(entry->conn, too_long, sizeof too_long);
        else
            conn_close(entry->conn);
        has_java |= entry->is_java;
    }
    return has_java;
}
