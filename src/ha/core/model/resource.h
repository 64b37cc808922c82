#pragma once
#include "base/schema.h"

/* The options of an HA resource: the keys of a section of ha/resources.cfg. The record is an
 * HaConfig. CONTRIBUTING.md has a recipe for adding one. */
extern const QKey ha_resource_options[];

/** ha_resource_fault: (transfer full) (nullable): as q_section_fault(). HA leaves such a resource
 *  alone, as if its requested state were `ignored`. */
char *ha_resource_fault(const QSection *section);
