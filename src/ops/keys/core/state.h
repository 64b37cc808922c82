#pragma once
#include "base/json.h"

/* The committed state of a key rotation. It contains no secret. */
#define ROTATION_STATE_PATH "priv/key-rotation.json"

/* Why this node has no quorum, if it has missed a rotation: the address of a member. */
#define ROTATION_MISSED_FILE "/run/quorate/missed-key-rotation"

typedef enum {
    ROTATION_NONE,
    ROTATION_STAGE,  /* the nodes store Corosync's new key beside the old one */
    ROTATION_SWITCH, /* they install and load it; this cannot be taken back */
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
