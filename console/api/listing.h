/*
 * listing.h - a long list that is filtered, sorted and cut to a window as a request says. Topics and groups
 * each describe theirs by a table of columns. Only the rows of the window are written. On the loop.
 */
#ifndef CONSOLE_API_LISTING_H
#define CONSOLE_API_LISTING_H

#include "console/api/known.h"

/* A topic or a group. Doubles are figures; each list fills in those that it has. */
struct list_row {
    void *item;
    const char *name, *type;
    struct summary is;
    double queues, readings, clients, done_in_ms, bytes, disk_share, retries, dead_letters, letters_waiting,
        paused, broadcasting;
};

/* name, state, why, asOf and trend are columns of every list. */
struct list_column {
    const char *name; /* NULL ends the table */
    size_t at;        /* of its figure in struct list_row */
    void (*put)(struct jw *w, const char *key, double figure);
};
#define LIST_COLUMN(name, member, put) {name, offsetof(struct list_row, member), put}

struct listing {
    const char *kind; /* as in the names of curves */
    const struct list_column *columns;
    void *(*next)(const struct mirror *m, void *item); /* from NULL to NULL */
    struct list_row (*row_of)(const struct mirror *m, void *item);
    /* The row is being written: for members that are no figures. */
    void (*on_write)(const struct api_request *rq, struct jw *w, const struct list_row *row);
    bool (*matches)(const struct api_request *rq, const void *item); /* A further filter, or NULL. */
};

/* False: a parameter is wrong, and that is replied. */
bool listing_write(struct api_request *rq, struct jw *w, const struct listing *l);
/* The members of one row. */
void listing_put_row(const struct api_request *rq, struct jw *w, const struct listing *l, void *item);
/* By the parameter `fields`. */
bool listing_shows(const struct api_request *rq, const char *column);
/* Returns true if the parameter, a list with commas, is missing or has this word or "all". */
bool listing_wants(const struct api_request *rq, const char *parameter, const char *word);

#endif
