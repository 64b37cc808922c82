#pragma once
#include "base/json.h"

/* The committed state of a key rotation. It contains no secret. */
#define ROTATION_STATE_PATH "priv/key-rotation.json"

/* From this cluster version, quorate-cfsd installs Corosync's key, and can undo that. */
constexpr int ROTATION_CLUSTER_VERSION = 6;

/* A node's status key: the id of the key that Corosync would start with. */
#define ROTATION_STATUS_KEY "corosync-key"
#define ROTATION_STATUS_FAILED "failed " /* followed by the id of a key that it cannot install */

/* Why this node has no quorum, if it has missed a rotation: the address of a member. */
#define ROTATION_MISSED_FILE "/run/quorate/missed-key-rotation"

typedef enum {
    ROTATION_NONE,
    ROTATION_STAGE,  /* the nodes store Corosync's new key beside the old one */
    ROTATION_SWITCH, /* they install and load it, or return to ROTATION_STAGE */
    ROTATION_TRUST,  /* they accept the new CA and ticket key, and still use the old ones */
    ROTATION_REVOKE, /* they use the new ones, and still accept the old ones */
    ROTATION_FINISH, /* only the witness still accepts an old certificate */
    ROTATION_DONE,
    ROTATION_UNKNOWN, /* of a later release */
} RotationPhase;

typedef struct {
    RotationPhase phase;
    int64_t serial;       /* counts the commits of all rotations */
    char *node, *run;     /* where the last task ran, and its random id */
    int64_t conf_version; /* of corosync.conf when the rotation began; 0: there is no cluster */
    char *key_id;         /* of Corosync's new key */
    char *missed;         /* nodes that were offline when it was loaded, separated by commas */
    char *witness_ca;     /* (nullable): the only CA that the witness is to accept in the end */
    /* (nullable): the SHA-256 of a certificate for the witness that could not be replaced */
    char *old_witness_identity;
    char *undone_key_id; /* of the last key that not all nodes could install */
    char *holders;       /* the members that have the present keys, separated by commas */
    char *departed;      /* likewise the nodes of which a host has them and is no longer a member */
    JsonObject *stored;
} RotationState;

/** rotation_state_parse: @text: "" before the first rotation. Returns: NULL if it is damaged */
RotationState *rotation_state_parse(const char *text);
char *rotation_state_format(const RotationState *state);
void rotation_state_free(RotationState *state);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(RotationState, rotation_state_free)

bool rotation_is_unfinished(const RotationState *state);
bool rotation_has_missed(const RotationState *state, const char *node);
void rotation_set_missed(RotationState *state, const char *node, bool has_missed);

/* Ends the name of a node in a list of members while a host is replacing that node. One of the two
 * hosts is left with the keys, whether the replacement is completed or undone. */
#define ROTATION_SECOND_HOST "+"

/** rotation_note_members: @members: the hosts that are members now, also the joining ones.
 *  Returns: whether @state has changed */
bool rotation_note_members(RotationState *state, const char *const *members);

void rotation_add_departed(RotationState *state, const char *node);

/** rotation_is_due: whether a host that is no longer a member has valid keys */
bool rotation_is_due(const RotationState *state);
