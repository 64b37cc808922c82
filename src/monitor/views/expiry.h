#pragma once
#include "monitor/facts/survey.h"

/*
 * An acceptance is removed when its finding has ended, so that the same fault is reported if it
 * returns. A finding can also be absent because its facts are: its node is offline or boots, or its
 * VM is stopped. Those acceptances stay.
 */

/** verdict_expire: after each verdict. @acceptances: (inout): those that it was judged with, which
 *  were read as @text. It also stores what verdict_judge() has added to them. */
void verdict_expire(Survey *survey, JsonObject *verdict, const char *text, JsonObject *acceptances);

/** verdict_expiry_is_due: this node has to compute verdicts for that, although none is requested */
bool verdict_expiry_is_due(CfsClient *cfs);

enum { VERDICT_EXPIRY_MS = 15000 };
