#pragma once
#include "api/method.h"

/* Reports for finding faults: of one node (`pvereport`), and of the cluster (`pvecm report`). */
extern const ApiMethod api_nodes_report, api_pvecm_report;
extern const ApiMethod *const api_report_methods[];
