/*
 * promotion_text.h - a promotion as text, "TERM:BASE_TERM:BASE_INDEX:n3,n4,n5". If there was one before it,
 * "/TERM:BASE_TERM:BASE_INDEX" follows. Pure.
 */
#ifndef BROKER_SITES_PROMOTION_TEXT_H
#define BROKER_SITES_PROMOTION_TEXT_H

#include "common/base/bytes.h"
#include "dledger/core/types.h"

#define PROMOTION_TEXT_MAX (6 * 21 + DL_PEERS_MAX * 12 + 1)

void promotion_text_write(const struct dl_promotion *promotion, char text[PROMOTION_TEXT_MAX]);
/* Returns false if it is not such a text. */
bool promotion_text_read(struct str text, struct dl_promotion *out);

#endif
