/* overview.h - a topic's type, retention and figures, in the console's words. */
#ifndef TOOLS_MQADMIN_OVERVIEW_H
#define TOOLS_MQADMIN_OVERVIEW_H

#include "admin/share.h"
#include "tools/mqadmin/topics/survey.h"

/* Returns true if a person reads the output. A pipe and --json keep the columns and words of the releases. */
bool overview_is_wanted(const struct admin *a);
/* Reports a table with a row for each name. What the census lacks is shown as unknown. */
void overview_report(struct admin *a, const struct census *census, const struct share_names *topics);
/* These report one value, for the topic on one broker group. */
void overview_report_type(struct admin *a, const struct census_topic *topic, const struct share *share);
void overview_report_retention(struct admin *a, const struct share *share);

#endif
