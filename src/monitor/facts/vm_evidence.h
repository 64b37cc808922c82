#pragma once
#include "monitor/core/evidence.h"
#include "monitor/facts/survey.h"

/** vm_evidence_read: (transfer full) (element-type VmEvidence): one for each VM of @survey, whose
 *  strings it borrows. What cannot be read stays zero. */
GArray *vm_evidence_read(Survey *survey);
