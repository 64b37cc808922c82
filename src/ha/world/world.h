#pragma once
#include "base/section_config.h"
#include "ha/core/model/env.h"
#include "ha/world/mirror.h"

/**
 * ha_world_build:
 * @node: this node
 * @boot: of this host
 * @warnings: (nullable): char * are added: what stands in files and cannot be used
 *
 * The HA core's snapshot from what the mirror holds. Sections of resources.cfg that are no guests
 * of ours are left out. `local`, `updated` and `wall_s` are the caller's.
 */
HaWorld *ha_world_build(const HaMirror *mirror, const char *node, const char *boot,
                        GPtrArray *warnings);

/** ha_world_parse_guests: parses changed VM files ahead of ha_world_build(): at least one, and no
 *  more after @limit_ms. Returns: false: it stopped at that limit, and more may be left */
bool ha_world_parse_guests(const HaMirror *mirror, int limit_ms);

/** ha_resources_check: adds to @warnings (char *) what in ha/resources.cfg cannot be used. */
void ha_resources_check(const QSectionConfig *resources, GPtrArray *warnings);
