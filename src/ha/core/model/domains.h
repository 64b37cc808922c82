#pragma once
#include "ha/core/model/env.h"

/*
 * A failure domain is a set of nodes that can fail together, such as a room. It consists of the
 * nodes with the same label (HaNode.domain). A node without a label is its own domain.
 */

#define HA_DOMAIN_PREFIX "domain:" /* in a list of nodes */

const char *ha_domain_of(const HaWorld *world, const char *node); /* the label, or NULL */
bool ha_domain_is_shared(const HaWorld *world, const char *node, const char *other);

char **ha_domain_labels(const HaWorld *world);                   /* (transfer full), sorted */
char **ha_domain_nodes(const HaWorld *world, const char *label); /* (transfer full), sorted */

/**
 * ha_domains_expand:
 * @names: (nullable): nodes, and domains as "domain:NAME"
 * @expanded: (out) (transfer full): @names with the nodes of each domain in its place, except those
 *   that it has already. NULL if @names is NULL.
 * @error: Q_ERROR_INVALID: no such domain
 */
bool ha_domains_expand(const HaWorld *world, const char *const *names, char ***expanded,
                       GError **error);
