#pragma once
#include "guest/node/watch.h"
#include "runner/runner.h"

/*
 * Looks after this node's guests for a daemon (lrmd): a guest that has powered off is ended, what
 * is on record and what runs are brought together (S43) when a guest ends, after each new epoch,
 * and once a minute; balloons follow the memory of the node. Nothing of it waits in the main loop.
 */
typedef struct GuestSteward GuestSteward;

/* Its status key: {"node": NODE, "guests": as guest_watch_halted(), "errors": as
 * guest_watch_io_errors(), and the members of disk_faults_publish()}. */
#define GUEST_HALTED_KEY "halted"

/** GuestRecoverable: HA would start the VM on another node without anybody's consent. It is called
 *  in a thread, and may wait. */
typedef bool (*GuestRecoverable)(CfsClient *cfs, uint32_t vmid);

/** guest_steward_new: adds its jobs to @runner, and lasts as long. @program: a static string
 *  @notify (nullable): told of each event, as by guest_watch_new(). */
GuestSteward *guest_steward_new(Runner *runner, const char *program,
                                GuestRecoverable is_recoverable, GuestWatchFunc notify,
                                gpointer data);

const GuestWatch *guest_steward_watch(const GuestSteward *steward);
void guest_steward_stop(GuestSteward *steward); /* after runner_stop() */
