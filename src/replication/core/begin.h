#pragma once
#include "base/json.h"

/* The first message of a replication stream, and what the target does about it. The sender has
 * passed replica_admit(). */

enum { BEGIN_VOLUMES_MAX = 256 };

typedef enum {
    BEGIN_SEND,    /* volumes follow */
    BEGIN_ARRIVED, /* a migration is committed; the target is to confirm that it has the disks */
    BEGIN_END_JOB, /* the job is removed, and its replica stays as ordinary volumes */
    BEGIN_REMOVE,  /* the job or migration is removed with its replica */
} BeginKind;

/* How the target writes to a volume of which it has a complete replica. */
typedef enum {
    RECEIVE_STAGED,  /* beside it, until all changes have arrived */
    RECEIVE_RESYNC,  /* in place, with an undo */
    RECEIVE_SESSION, /* likewise, and the VM's writes come among those of the run */
} ReceiveMode;

typedef struct {
    JsonObject *json; /* owns all strings and arrays below */
    BeginKind kind;
    ReceiveMode mode;
    JsonArray *volumes;   /* of BEGIN_SEND: objects */
    JsonArray *absent;    /* (nullable): IDs of the VM's volumes that the source lacks */
    int64_t serial;       /* in the VM's disk history, or 0 */
    const char *position; /* (nullable): of the source's disks */
    const char *session;  /* of RECEIVE_SESSION, else NULL */
    const char *sign;     /* (nullable): what the source has written beside its disks */
    const char *repair;   /* to keep a copy for; "": none */
    bool may_need_run;    /* the target may ask for an ordinary run before the session */
    /* The generations that the source's disks are known to include; "": unknown. */
    const char *last_sent, *last_received, *received_from;
    int64_t received_at_s;
} BeginRequest;

/** begin_request_parse: Errors: Q_ERROR_INVALID */
bool begin_request_parse(JsonObject *json, BeginRequest *request, GError **error);
void begin_request_clear(BeginRequest *request);

typedef struct {
    bool is_migration; /* the stream belongs to a migration without a job */
    bool is_expected;  /* of such a stream: a migration to this node is recorded */
    bool owns_vm;      /* this node, in the committed state */
    bool has_replica;  /* a complete one */
} BeginFacts;

typedef enum {
    BEGIN_DO_RECEIVE,
    BEGIN_DO_CONFIRM,
    BEGIN_DO_FORGET, /* the replica's record, but not its volumes */
    BEGIN_DO_DISPOSE,
    /* The source may have committed what this node does not see yet. */
    BEGIN_WAIT_FOR_MIGRATION,
    BEGIN_WAIT_FOR_MIGRATION_END,
    BEGIN_REFUSE_VM_IS_HERE,
    BEGIN_REFUSE_VM_IS_ELSEWHERE,
} BeginAction;

BeginAction begin_decide(const BeginRequest *request, const BeginFacts *facts);

bool receive_mode_has_undo(ReceiveMode mode);
