#pragma once
#include "base/json.h"

/*
 * Why an HA VM waits, and what ends the wait (A2). Explain, the doctor and the console print the
 * remedies of this one table, and the simulator and the torture test run its commands.
 */
typedef enum {
    HA_WAIT_QUORUM,
    HA_WAIT_MASTER_LEASE,
    HA_WAIT_NO_MASTER,
    HA_WAIT_CRM, /* its next round */
    HA_WAIT_LRM, /* its report of a start, stop or migration */
    HA_WAIT_LRM_STOPPED,
    HA_WAIT_OUT_OF_HA,
    HA_WAIT_FENCE,
    HA_WAIT_GRACE,
    HA_WAIT_POWER_OFF,
    HA_WAIT_PROOF,
    HA_WAIT_REBOOT,
    HA_WAIT_FROZEN,
    HA_WAIT_DISARMED,
    HA_WAIT_ERROR,
    HA_WAIT_NEWER_COPY,
    HA_WAIT_CONSENT,
    HA_WAIT_DOUBTFUL_COPY,
    HA_WAIT_REPLACED_DISKS,
    HA_WAIT_MISSING_DISKS,
    HA_WAIT_NO_NODE,
    HA_WAIT_MAINTENANCE,
    HA_WAIT_CANNOT_LEAVE,
    HA_WAIT_RULE,
    HA_WAIT_MEMORY,
    HA_WAIT_MOVE_MEMORY, /* it runs, and its planned migration waits */
    HA_WAIT_OBSTACLE,
    HA_WAIT_LOCK,
    HA_WAIT_ORDER,
    HA_WAIT_START_TASK,
    HA_WAIT_BACKOFF,
    HA_WAIT_PROBE,
    HA_WAIT_KILL,
    HA_WAIT_RESET,
    HA_WAIT_REASONS
} HaWaitReason;

typedef struct {
    const char *id;
    bool automatic;      /* it ends by itself when its cause ends */
    const char *remedy;  /* NULL: there is nothing to do. {vmid} and {object} are filled in */
    const char *command; /* NULL: none; likewise */
    bool on_object;      /* the command must run on the node {object} */
} HaWaitRow;

const HaWaitRow *ha_wait_row(HaWaitReason reason);

/**
 * ha_wait_new:
 * @object: (nullable): the node or rule that the row's remedy names
 * @what: continues "it waits for"
 *
 * Returns: (transfer full): {reason, what, automatic}, and remedy, command and run-on if it has
 * them
 */
JsonObject *ha_wait_new(HaWaitReason reason, const char *sid, const char *object, const char *what);

/**
 * ha_wait_choose:
 * @waits: of ha_wait_new()
 *
 * Returns: (transfer full) (nullable): a copy of the one that an administrator should look at, with
 *   a whole sentence as `text`
 */
JsonObject *ha_wait_choose(JsonArray *waits);

/** ha_wait_advice: (transfer full) (nullable): the remedy and the command of @wait, as one line */
char *ha_wait_advice(JsonObject *wait);
