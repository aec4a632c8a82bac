/* share_preview.h - answers CATALOGUE_SHARE with dryRun, by which a tool plans a change for absent members too. */
#ifndef BROKER_CLUSTER_SHARE_PREVIEW_H
#define BROKER_CLUSTER_SHARE_PREVIEW_H

#include "broker/pipeline/request/gate.h"

/* Responds at once, from this group's copy. `may_share` says whether the user's rights reach all members. */
void share_preview_respond(struct request *req, bool may_share, bool is_unconfirmed);

#endif
