#pragma once
#include "guest/node/watch.h"
#include "ha/core/model/env.h"

/*
 * Looks at the health of this node's services that have a `probe`, from the main loop, without
 * waiting: the agent's ping, a TCP connection, an HTTP answer, the panic device. Says which are
 * sick and which have answered; what follows from it is the core's (lrm_health.c).
 */
typedef struct HaHealth HaHealth;

/** ha_health_new: @news: something differs from the last look */
HaHealth *ha_health_new(void (*news)(gpointer data), gpointer data);
void ha_health_free(HaHealth *health); /* NULL is fine */

/** ha_health_look: begins and ends looking as @world and @local say who runs here; fills
 *  @local's sick and ready. */
void ha_health_look(HaHealth *health, const HaWorld *world, HaLocal *local);

/** ha_health_set_watch: the source of the guests' states; no probe runs without one */
void ha_health_set_watch(HaHealth *health, const GuestWatch *watch);
