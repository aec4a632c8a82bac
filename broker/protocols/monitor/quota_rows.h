/* quota_rows.h - the metrics of each quota, for inventory.c. Loop thread. */
#ifndef BROKER_MONITOR_QUOTA_ROWS_H
#define BROKER_MONITOR_QUOTA_ROWS_H

#include "broker/protocols/monitor/inventory_rows.h"
#include "broker/state/quota/quotas.h"

/* Offers the limits and usage of a quota to the sheet, which may leave them out for metricsSeriesMax. */
void quota_rows_offer(const struct sheet *sheet, const struct quota *quota);

#endif
