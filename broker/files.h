/* files.h - has moved to dledger/snapshot. */
#ifndef BROKER_FILES_H
#define BROKER_FILES_H

#include "dledger/snapshot/files.h"

#endif
