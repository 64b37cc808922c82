#pragma once
#include "ha/core/model/status.h"

/*
 * How often a guest ended lately though it is to run. It is started again where it was, and the
 * master hears nothing of it, as a start that succeeds ends the count of failed ones: people are to
 * be told, and one that ends on and on is started with pauses that grow.
 */
void ha_ends_note(HaResult *result, int64_t wall_s);
/** ha_ends_lately: within ten minutes; @last_s (nullable): how many seconds ago the last time was
 */
int ha_ends_lately(const HaResult *result, int64_t wall_s, int64_t *last_s);
int ha_ends_pause_s(const HaResult *result, int64_t wall_s); /* left until its next start */
/** ha_ends_text: (transfer full): in words; NULL: it did not end lately */
char *ha_ends_text(const HaResult *result, int64_t wall_s);
