#pragma once
#include "ha/core/model/env.h"

/*
 * Which services have to be up before another one is started, on whatever nodes they are: those
 * that it depends on (`depends` in ha/resources.cfg), and those with a lower `startup` order of the
 * guest. Up is what everybody can see: a run record of a boot that is online, and for a service
 * that is probed the word of its local manager that it has answered. Stale states of services, as
 * after a loss of power everywhere, do not count.
 */
enum {
    HA_ORDER_WAIT_S = 120,   /* for one with a lower order */
    HA_DEPENDS_WAIT_S = 600, /* for one that it depends on */
};

/** ha_order_is_up: @config as committed */
bool ha_order_is_up(const HaWorld *world, const HaConfig *config);

/** ha_order_is_held: under `overcommit=0`, no node takes @config, so later orders do not wait */
bool ha_order_is_held(const HaWorld *world, const HaStatus *status, const HaConfig *config);

/**
 * ha_order_before:
 * @status: the managers' view
 * @waited_s: how long @config has waited
 *
 * Returns: (nullable): one that @config has to wait for now; borrowed from @world. Nobody waits for
 *   what is not to run, or is in error.
 */
const HaConfig *ha_order_before(const HaWorld *world, const HaStatus *status,
                                const HaConfig *config, int64_t waited_s);

/** ha_order_check_depends: @depends of @sid: no loop with what @configs (sid -> HaConfig) say.
 *  Errors: Q_ERROR_INVALID, naming the loop */
[[nodiscard]] bool ha_order_check_depends(GHashTable *configs, const char *sid, char **depends,
                                          GError **error);
