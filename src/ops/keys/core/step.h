#pragma once
#include "base/error.h"
#include "ops/keys/core/state.h"

/*
 * The decisions of a task that rotates the keys. The task reads the state, calls rotation_step(),
 * carries out the action, and passes the result to the next call.
 *
 * Only the committed state and the nodes' staged Corosync key survive the task. A later task
 * repeats the committed phase from its first action, with new secrets where none is in use yet.
 */

#define ROTATION_TRIES 10            /* of one phase */
constexpr int ROTATION_SWITCHES = 2; /* that a task undoes before it gives up */
constexpr int ROTATION_WAITS = 150;  /* pauses while another task replaces the same keys */

typedef enum {
    ROTATION_DO_EXIT,
    ROTATION_DO_PAUSE,
    ROTATION_DO_CLAIM,        /* makes this task the only one, and discards its secrets */
    ROTATION_DO_ANNOUNCE_KEY, /* creates Corosync's new key, and commits its id */
    ROTATION_DO_STAGE_KEY,    /* on every online node */
    ROTATION_DO_ENTER_SWITCH,
    ROTATION_DO_INSTALL_KEY, /* waits until every online node has done so */
    ROTATION_DO_UNDO_SWITCH,
    ROTATION_DO_RELOAD,
    ROTATION_DO_END_SWITCH,
    ROTATION_DO_CHECK_NODES, /* all respond */
    ROTATION_DO_TRUST_CA,    /* also at the witness */
    ROTATION_DO_TRUST_TICKET_KEY,
    ROTATION_DO_AWAIT_NODES,      /* all have the last commit, and earlier requests have arrived */
    ROTATION_DO_AWAIT_MIGRATIONS, /* that began before; their QEMUs keep what they have loaded */
    ROTATION_DO_SIGN,             /* changes to the new CA, certificates and ticket key */
    ROTATION_DO_REVOKE,
    ROTATION_DO_REVOKE_AT_WITNESS,
    ROTATION_DO_END,
} RotationActionKind;

typedef struct {
    RotationActionKind kind;
    RotationPhase commits; /* the phase that the action commits; ROTATION_NONE: it commits none */
} RotationAction;

typedef struct {
    const GError *failure; /* (nullable): of the last action */
    int64_t conf_version;  /* of corosync.conf; 0: there is no cluster */
    const char *online;    /* any text that changes with the set of online nodes */
    bool can_undo;         /* the cluster has ROTATION_CLUSTER_VERSION */
    bool is_owner_running; /* needed only while another task's rotation is unfinished */
} RotationFacts;

/* Set the first four members, and zero the others. */
typedef struct {
    const char *node, *id;
    bool only_switch; /* it completes ROTATION_SWITCH, and does nothing else */
    bool was_due;     /* at its start; then another task's rotation serves as well */

    bool has_claimed;
    RotationPhase phase;
    guint next; /* of the actions of @phase */
    int failures, undone, waits;
    RotationActionKind last;
    char *online;    /* when @phase began */
    GError *failure; /* (nullable): the result of the task */
} RotationRun;

void rotation_run_clear(RotationRun *run);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(RotationRun, rotation_run_clear)

/** rotation_step: @state: the newest one. An action commits on condition that it is unchanged. */
RotationAction rotation_step(RotationRun *run, const RotationState *state,
                             const RotationFacts *facts);

/** rotation_apply: the part of a committing @action that all have in common */
void rotation_apply(const RotationRun *run, RotationAction action, const RotationFacts *facts,
                    RotationState *state);

/**
 * rotation_must_load:
 * @state: as the node last saw it
 * @staged_id: of its staged key
 * @installed_ids: of the keys that it and the nodes that respond have installed
 *
 * For a node that has had no quorum for a while. A key is installed only after ROTATION_SWITCH was
 * committed. A node that learns that the phase was undone deletes its staged key.
 *
 * Returns: whether the node has to install and load its staged key
 */
bool rotation_must_load(const RotationState *state, const char *staged_id,
                        const char *const *installed_ids);

/** rotation_must_restore: likewise, whether the node has missed that ROTATION_SWITCH was undone.
 *  @previous_id: of its previous key. @peer_id, @peer_serial: of a node that is in another phase */
bool rotation_must_restore(const RotationState *state, const char *previous_id, const char *peer_id,
                           int64_t peer_serial);

typedef enum { ROTATION_FILES_KEEP, ROTATION_FILES_INSTALL, ROTATION_FILES_RESTORE } RotationFiles;

/** rotation_files: what quorate-cfsd does with its node's key files. An id is "" without a file. */
RotationFiles rotation_files(const RotationState *state, const char *installed_id,
                             const char *staged_id);
