#pragma once
#include <glib.h>

/* A task that works on a stopped VM's disks has a run record too. Its start ID has this prefix. */
#define Q_HOLD_ID_PREFIX "hold-"

static inline bool
q_is_hold_id(const char *start_id)
{
    return start_id != NULL && g_str_has_prefix(start_id, Q_HOLD_ID_PREFIX);
}
