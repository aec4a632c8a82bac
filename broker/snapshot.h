/* snapshot.h - has moved to dledger/snapshot. */
#ifndef BROKER_SNAPSHOT_H
#define BROKER_SNAPSHOT_H

#include "dledger/snapshot/snapshot.h"

#endif
