#pragma once
#include "base/json_fields.h"

/*
 * What the nodes store and share about a cluster shutdown: docs/internals/shutdown.md. Each type is
 * a JSON object there. Members and values of a newer release survive a change by this one, through
 * the member @stored, which is the object as it was read, or NULL.
 */

#define SHUTDOWN_RECORD_PATH "priv/cluster-shutdown.json"
#define SHUTDOWN_UNSET G_MAXINT64 /* for the integers that are marked "optional" */

/* ------------------------------------------------------------------ VMs */

typedef enum {
    SHUTDOWN_VM_WAITING, /* coming up */
    SHUTDOWN_VM_STARTING,
    SHUTDOWN_VM_UP,
    SHUTDOWN_VM_FAILED,
    SHUTDOWN_VM_SKIPPED,
    SHUTDOWN_VM_RUNNING, /* going down */
    SHUTDOWN_VM_STOPPING,
    SHUTDOWN_VM_STOPPED,
    SHUTDOWN_VM_UNKNOWN,
} ShutdownVmState;

typedef struct {
    uint32_t vmid;
    char *name, *node;
    int64_t order, up_s, down_s; /* of its option `startup`; @order is optional */
    GArray *depends;             /* the VM IDs that its HA resource depends on; NULL without one */
    bool has_probe;
    int64_t rank; /* lower ranks start earlier and stop later */

    /* Of one boot of its node. The times are on that node's CLOCK_BOOTTIME. */
    ShutdownVmState state;
    int64_t limit_ms; /* optional: when the stop that is in progress must have ended */
    int64_t turn_ms;  /* optional: when its turn to start came */
    int64_t up_ms;    /* optional: when its `up` delay ends */
    int64_t retry_ms, tries;
    char *task;   /* (nullable): the UPID of the start that is in progress */
    bool is_late; /* it takes so long to come up that no other VM waits for it */

    JsonObject *stored;
} ShutdownVm;

/** shutdown_vms_new: a list of references to ShutdownVm. Several lists can share a VM. */
GPtrArray *shutdown_vms_new(void);
ShutdownVm *shutdown_vms_create(GPtrArray *vms, uint32_t vmid, const char *name, const char *node);
void shutdown_vms_add(GPtrArray *vms, ShutdownVm *vm);
void shutdown_vms_add_all(GPtrArray *vms, const GPtrArray *others);

ShutdownVm *shutdown_vm_find(const GPtrArray *vms, uint32_t vmid); /* (nullable) */
bool shutdown_vm_is_pending(const ShutdownVm *vm);                 /* waiting or starting */

/* ------------------------------------------------------------------ the request */

typedef struct {
    char *id, *user;
    int64_t started_at_s, timeout_s;
    int64_t deadline_s;  /* in cluster time */
    int64_t deadline_ms; /* on CLOCK_BOOTTIME of the node that has accepted it last */
    int64_t wait_s;      /* for missing nodes at the next power-on */
    int64_t known_off_s; /* ShutdownView.off_s when it was made */
    JsonObject *stored;
} ShutdownRequest;

/* The parts of the timeout by which the VMs have stopped, and the host begins to power off. */
enum { SHUTDOWN_STOPPED_PERCENT = 70, SHUTDOWN_OFF_PERCENT = 85 };

ShutdownRequest *shutdown_request_new(const char *id, const char *user, int64_t now_s,
                                      int64_t timeout_s, int64_t wait_s);
ShutdownRequest *shutdown_request_parse(const char *text); /* NULL if @text is NULL or damaged */
char *shutdown_request_format(const ShutdownRequest *request);
ShutdownRequest *shutdown_request_ref(ShutdownRequest *request);
void shutdown_request_unref(ShutdownRequest *request);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ShutdownRequest, shutdown_request_unref)

/** shutdown_request_time_ms: when @percent of the timeout have passed, on CLOCK_BOOTTIME */
int64_t shutdown_request_time_ms(const ShutdownRequest *request, int percent);

/* ------------------------------------------------------------------ a node's report */

typedef enum {
    SHUTDOWN_NO_PHASE,
    SHUTDOWN_PREPARING,
    SHUTDOWN_STOPPING,
    SHUTDOWN_REPLICATING,
    SHUTDOWN_READY,
    SHUTDOWN_OFF,
    SHUTDOWN_STARTING,
    SHUTDOWN_DONE,
    SHUTDOWN_UNKNOWN_PHASE,
} ShutdownPhase;

/* A status key of each node, which needs no quorum. On the system disk it is the list of VMs. */
typedef struct {
    ShutdownRequest *request; /* (nullable) */
    char *boot;
    ShutdownPhase phase;
    GPtrArray *vms;
    char *list_id;    /* coming up: the boot that stopped @vms; "" if they are from the record */
    int64_t began_ms; /* coming up: when this node first had quorum */
    int64_t off_s;    /* optional: when a cluster shutdown has last powered this node off */
    GPtrArray *log;   /* the newest lines; see shutdown_report_log() */
    int64_t lines;    /* how many there have been */
    JsonObject *stored;
} ShutdownReport;

ShutdownReport *shutdown_report_parse(const char *text); /* NULL if @text is NULL or damaged */
char *shutdown_report_format(const ShutdownReport *report);
void shutdown_report_free(ShutdownReport *report);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ShutdownReport, shutdown_report_free)

/** shutdown_report_from_list: the first report of a boot. It has no phase, and the VMs of @list
 *  (nullable), which is a report of an earlier boot, are waiting. */
ShutdownReport *shutdown_report_from_list(JsonObject *list);

void shutdown_report_log(ShutdownReport *report, int64_t now_s, const char *text);
JsonArray *shutdown_report_log_json(const ShutdownReport *report); /* (transfer full) */

/** shutdown_report_phase_name: also of an unknown phase; "" if it has none */
const char *shutdown_report_phase_name(const ShutdownReport *report);

/* These accept NULL. */
bool shutdown_phase_is(const ShutdownReport *report, ShutdownPhase phase);
bool shutdown_goes_down(const ShutdownReport *report);

/* ------------------------------------------------------------------ the committed record */

typedef enum {
    SHUTDOWN_RECORD_NONE,
    SHUTDOWN_RECORD_STOPPING,
    SHUTDOWN_RECORD_STARTING,
    SHUTDOWN_RECORD_DONE,
    SHUTDOWN_RECORD_UNKNOWN,
} ShutdownRecordState;

typedef struct {
    char *name, *boot;
    bool is_plain; /* it takes no part, and gets an ordinary shutdown */
    JsonObject *stored;
} ShutdownNode;

#define SHUTDOWN_HA_ARMED "armed"

typedef struct {
    ShutdownRequest *request; /* (nullable) */
    ShutdownRecordState state;
    GPtrArray *nodes; /* ShutdownNode */
    GPtrArray *vms;
    char *ha; /* if the shutdown has disarmed HA: SHUTDOWN_HA_ARMED, or the mode to restore */
    bool has_waited; /* the wait for missing nodes has ended */
    char *starter;   /* (nullable): the node that has yet to start the VMs of the plain nodes */
    int64_t off_s;   /* ShutdownView.off_s, which the nodes forget after their startup */
    JsonObject *stored;
} ShutdownRecord;

/** shutdown_record_parse: an empty record if @text is NULL or damaged, which must not prevent a
 *  shutdown */
ShutdownRecord *shutdown_record_parse(const char *text);
char *shutdown_record_format(const ShutdownRecord *record);
void shutdown_record_free(ShutdownRecord *record);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ShutdownRecord, shutdown_record_free)

bool shutdown_record_is(const ShutdownRecord *record, ShutdownRecordState state);
bool shutdown_record_is_open(const ShutdownRecord *record); /* stopping or starting */

ShutdownNode *shutdown_record_add_node(ShutdownRecord *record, const char *name, const char *boot,
                                       bool is_plain);
const ShutdownNode *shutdown_record_node(const ShutdownRecord *record, const char *name);

/** shutdown_record_vms: (transfer full): the VMs that ran on @node */
GPtrArray *shutdown_record_vms(const ShutdownRecord *record, const char *node);
