#pragma once
#include "activity/views/records.h"

#define ACTIVITY_SUMMARY_TYPE "summary" /* of its notification, and of the task that sends it */

/** activity_summary: (transfer full): the route's columns describe its members */
JsonObject *activity_summary(const ActivityRecords *records);
