#pragma once
#include "base/json.h"

enum { HA_ERROR_AFTER_MS = 60000 }; /* A3: from a VM's first failed start to the state error */

/* What an LRM waits for, as `waits` in its lrm_status. A table is sid -> HaLrmWait, and NULL if it
 * would be empty. */
typedef enum {
    HA_LRM_WAIT_KILL,     /* the VM was killed, and is not proven dead (A6) */
    HA_LRM_WAIT_RETRY,    /* its start has failed, and is retried at until_s (A3) */
    HA_LRM_WAIT_VERDICT,  /* its last attempt has failed, which is reported at until_s */
    HA_LRM_WAIT_OBSTACLE, /* it lacks something that another node has */
    HA_LRM_WAIT_TURN,     /* the start after a cluster shutdown has not reached it yet */
    HA_LRM_WAIT_TASK,     /* its start task takes long, and has no QEMU yet */
} HaLrmWaitKind;

typedef struct {
    HaLrmWaitKind kind;
    char *why;       /* (nullable): the error */
    bool overdue;    /* the LRM has waited long enough, and the CRM is to act */
    int64_t until_s; /* wall clock, for people; 0: not known */
} HaLrmWait;

/** ha_lrm_waits_add: @table: (inout). @wait is copied. */
void ha_lrm_waits_add(GHashTable **table, const char *sid, const HaLrmWait *wait);

/** ha_lrm_waits_find: (nullable): borrowed. @table: (nullable) */
const HaLrmWait *ha_lrm_waits_find(GHashTable *table, const char *sid, HaLrmWaitKind kind);

bool ha_lrm_waits_equal(GHashTable *a, GHashTable *b);

/** ha_lrm_waits_parse: (transfer full) (nullable): skips kinds that it does not know.
 *  @object: (nullable) */
GHashTable *ha_lrm_waits_parse(JsonObject *object);
void ha_lrm_waits_put(GString *out, GHashTable *table); /* as a member of a JSON object */
