#pragma once
#include "base/data_history.h"
#include "ha/core/model/env.h"

/* Which copy of a VM's local disks a recovery uses: G5 to G8 in
 * docs/internals/data-generations.md. */

enum { HA_COPY_WAIT_S = 30 }; /* for a passing obstacle before an older copy is used */

/**
 * ha_disks_apply:
 * @config: with its node, its run record, and the published copies and their positions. The copy on
 *   its own node is among them only with a @fault.
 * @version: of the file that holds @history; 0: there is none
 * @fault: (nullable): guest_node_own_fault() of its node
 *
 * Ranks the copies, and fills HaDisks as far as the history determines it.
 */
void ha_disks_apply(HaConfig *config, const DataHistory *history, uint64_t version,
                    const char *fault);

/** ha_disks_find_last_write: after that: sets HaDisks.writer.
 *  @home: (nullable): the VM's node. @reports: as for presence_end() */
void ha_disks_find_last_write(HaConfig *config, const DataHistory *history, const HaNode *home,
                              const GPtrArray *reports);

/** ha_disks_home: (nullable): @node, if it has the VM and its disks are usable as they are. */
const char *ha_disks_home(const HaConfig *config, const char *node);

/* Whether a node can start the VM, if it has a copy. */
typedef enum {
    HA_ACCESS_OFFLINE,
    HA_ACCESS_BLOCKED, /* by a lasting obstacle, such as a strict rule */
    HA_ACCESS_SOON,    /* after a passing one, such as a restarting daemon */
    HA_ACCESS_AVOIDED, /* it can, but an equal copy elsewhere is preferred: maintenance, flapping */
    HA_ACCESS_READY,
} HaAccess;

typedef struct {
    const HaConfig *config; /* with copies */
    const char *home;       /* (nullable): ha_disks_home() */
    int64_t now_s;
    int64_t lapse_s; /* for how long the VM may have written after its node was last seen */
    bool accepted;   /* accept-loss */
    HaAccess (*access)(const char *node, gconstpointer data);
    gconstpointer data;
} HaDisksQuery;

/** ha_disks_choose: (nullable): the node with the newest copy of those that can start the VM. If
 *  that copy is damaged, the newest intact one that needs no consent is preferred. */
const char *ha_disks_choose(const HaDisksQuery *query);

bool ha_disks_is_damaged(const HaConfig *config, const char *node); /* @node: (nullable) */

/** ha_disks_awaited: (nullable): a node that may soon offer a newer copy than @node has. */
const char *ha_disks_awaited(const HaDisksQuery *query, const char *node);

typedef enum {
    HA_HOLD_NONE,
    HA_HOLD_DOUBT,    /* accept-loss does not end this one */
    HA_HOLD_REPLACED, /* A8 */
    HA_HOLD_SHUTDOWN, /* G7 */
    HA_HOLD_IN_SYNC,  /* G5: an online node has a replica that is in sync */
    HA_HOLD_ABANDONED,
    HA_HOLD_MAX_LOSS,
} HaHold;

/** ha_disks_loss_end_s: the last moment at which the VM could write, on the clock of the copy on
 *  @node. Without evidence, that is now. */
int64_t ha_disks_loss_end_s(const HaDisksQuery *query, const char *node);

/** ha_disks_hold: why the copy on @node must not be used. @loss_s: (out) (optional) */
HaHold ha_disks_hold(const HaDisksQuery *query, const char *node, int64_t *loss_s);
const char *ha_hold_text(HaHold hold); /* NULL for HA_HOLD_NONE */

/** ha_disks_approval: makes @change, a recovery, approve the published copy on its target. */
void ha_disks_approval(const HaConfig *config, HaChange *change);

/** ha_disks_record: applies HA_CHANGE_SHUTDOWN, or a recovery that approves a copy, to @history. */
void ha_disks_record(DataHistory *history, const HaChange *change);
