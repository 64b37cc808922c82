#pragma once
#include "monitor/findings.h"

/*
 * An acceptance is removed when its finding has ended, so that the same fault is reported if it
 * returns. A finding can also be absent because its facts are: its node is offline or boots, or its
 * VM is stopped. Those acceptances stay.
 */

/** verdict_expire: after each verdict. @acceptances: those that it was judged with */
void verdict_expire(const Doctor *doctor, JsonObject *verdict, JsonObject *acceptances);

/** verdict_expiry_is_due: this node has to compute verdicts for that, although none is requested */
bool verdict_expiry_is_due(CfsClient *cfs);

enum { VERDICT_EXPIRY_MS = 15000 };
