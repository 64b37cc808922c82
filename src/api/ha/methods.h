#pragma once
#include "api/section_file.h"

/* High availability: /cluster/ha/…, what the local manager has done to guests, ha-manager's own. */
extern const ApiMethod api_ha_index;
extern const ApiSectionFile api_ha_resources, api_ha_rules, api_ha_groups;

extern const ApiMethod api_ha_migrate;
extern const ApiMethod api_ha_relocate;
extern const ApiMethod api_ha_stop;
extern const ApiMethod api_ha_maintenance;

extern const ApiMethod api_ha_status;
extern const ApiMethod api_ha_status_text;
extern const ApiMethod api_ha_status_current;
extern const ApiMethod api_ha_manager_status;
extern const ApiMethod api_ha_accept_loss;
extern const ApiMethod api_ha_recover;
extern const ApiMethod api_ha_arm;
extern const ApiMethod api_ha_disarm;

extern const ApiMethod api_ha_fence_test;
extern const ApiMethod api_ha_self_fencing;
extern const ApiMethod api_ha_grace, api_ha_end_grace;
extern const ApiMethod api_ha_times, api_ha_watchdog_test, api_nodes_watchdog_test;

extern const ApiMethod *const api_ha_methods[];
