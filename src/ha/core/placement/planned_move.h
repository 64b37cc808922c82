#pragma once

/*
 * Whether a planned move may begin now. That is any migration of a running VM that Quorate decides
 * on by itself: for maintenance, an update, a failback, rebalancing or a rule. Unlike a recovery it
 * can wait, so it must neither exhaust the memory of its target nor cancel the work of a user.
 *
 * round_check_move() in planned_move_priv.h collects the facts for an HA resource, in the CRM and
 * in every prediction. The rolling update collects them for the other VMs.
 */

/* In the options of a migration: a backup that has begun since the decision is not cancelled. */
#define HA_MOVE_OPTIONAL "optional=1"

typedef struct {
    bool is_forbidden;       /* by a strict node rule */
    double needed_bytes;     /* the configured memory of the VM, and of those that go with it */
    double free_bytes;       /* measured on the target, less what is on its way there */
    double unassigned_bytes; /* left by the configuration of the target's VMs */
    bool may_overcommit;     /* so unassigned_bytes does not count */
    const char *lock;        /* (nullable): of the VM, or of one that has to move as well */
    const char *locked;      /* (nullable): that other resource */
} HaMoveFacts;

typedef enum {
    HA_MOVE_MAY_BEGIN,
    HA_MOVE_FORBIDDEN,
    HA_MOVE_NO_MEMORY,
    HA_MOVE_LOCKED, /* the target is fine */
} HaMoveVerdict;

/** ha_move_judge: @why: (out) (optional) (transfer full): set unless the move may begin */
HaMoveVerdict ha_move_judge(const HaMoveFacts *facts, char **why);
