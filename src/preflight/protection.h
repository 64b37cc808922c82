#pragma once
#include "preflight/placement.h"

/* @absent: (nullable): the node that is out of service for a while in @after. */

/** predict_protection: adds the running VMs that restart after the failure of their node, or of
 *  its failure domain, in @before, but not in @after. The quorum is left to predict_votes(). */
void predict_protection(const Prediction *prediction, HaTrial *before, HaTrial *after,
                        const char *absent);

/** predict_votes: adds the nodes and domains whose failure ends the quorum in @after, but not in
 * @before. */
void predict_votes(const Prediction *prediction, const HaWorld *before, const HaWorld *after);
