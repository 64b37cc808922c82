#pragma once
#include "base/error.h"

/**
 * ha_resources_fit:
 * @before: (nullable): the present text of ha/resources.cfg
 * @after: what it is to become
 *
 * A9: the file has at most HA_RESOURCES_MAX resources, and leaves room for the state that the CRM
 * writes when a VM is stopped. A file that is already beyond a limit may change if it does not
 * grow.
 *
 * Returns: false with Q_ERROR_FULL
 */
bool ha_resources_fit(const char *before, const char *after, GError **error);
