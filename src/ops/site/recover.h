#pragma once
#include "ops/site/survey.h"

/**
 * site_recover: `pvesm recover`, in a task.
 *
 * Each VM is restored by a task of its own, which continues if this one is stopped. A VM that fails
 * does not keep the others from their turn.
 */
bool site_recover(Ops *ops, const SiteRecovery *options, GError **error);
