#pragma once
#include "base/json_fields.h"

/* The members of env.h's structs as a snapshot has them. A row also copies and frees its member. */
extern const QJsonField ha_world_fields[], ha_node_fields[], ha_run_fields[], ha_obstacle_fields[],
    ha_config_fields[], ha_lease_fields[], ha_off_fields[], ha_datacenter_fields[];

extern const QJsonCoding ha_generation_coding; /* "E.S" */
