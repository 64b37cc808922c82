#pragma once
#include "base/json.h"

/*
 * The catalogue: all that is the same for the findings of one kind. Its rows are in
 * catalogue_rows.h, and its texts are templates of sentence.h.
 */

typedef enum : uint16_t {
#define ROW(id, ...) FINDING_##id,
#include "monitor/core/catalogue_rows.h"
#undef ROW
    FINDING_KINDS
} FindingKind;

typedef enum : uint8_t {
    FINDING_IS_PUBLIC = 1 << 0,      /* else it needs VM.Audit on its VM, or Sys.Audit on / */
    FINDING_QUOTES_FILE = 1 << 1,    /* its reason needs the right to read all of /etc/pve */
    FINDING_NEEDS_RUN = 1 << 2,      /* a stopped VM does not have it; its acceptance stays */
    FINDING_IS_PREDICTION = 1 << 3,  /* of a failover: a maintenance changes it */
    FINDING_ALLOWS_UPDATE = 1 << 4,  /* a rolling update continues if it appears */
    FINDING_IS_CONSEQUENCE = 1 << 5, /* of an action, in the preflight */
} FindingFlags;

/* The notification that a finding sends when it has lasted, and again when it ends. */
typedef struct {
    const char *type; /* NULL: it sends none */
    const char *key;  /* stored in the cluster while it lasts; rows may share one */
    const char *ended;
    int after_s;
    const char *fields;   /* (nullable): "NAME=TEMPLATE …", beside hostname and vmid */
    const char *severity; /* (nullable): of the notification, if not that of the finding */
    int quiet_s;          /* it ends only when it has been absent for so long */
    bool awaits_work;     /* planned work on its node or target explains it: views/planned.h */
} FindingAlert;

typedef struct {
    const char *name;     /* "KIND", or "KIND/CASE" if the kind has several rows */
    const char *severity; /* fault, warning, unknown or info */
    const char *sentence; /* without a final period: first what it means, then why */
    const char *remedy;   /* (nullable): whole sentences */
    const char *command; /* (nullable): ends it. With {words vmid} or {commas vmid} it takes many */
    const char *run_on;  /* (nullable): the node on which the command has to run */
    const char *check;   /* (nullable): its name in the doctor's list, if not its kind */
    /* (nullable): the facts whose change makes it another finding, besides its VM. By default its
     * case and those of the sentence, except for age and date. */
    const char *identity;
    const char *implied_by; /* (nullable): left out beside this kind for the same VM, or node */
    const char *hardware;   /* (nullable): what the lab lacks to cause or to end it */
    FindingFlags flags;
    FindingAlert alert;
} FindingRow;

extern const FindingRow finding_rows[FINDING_KINDS];

/** finding_row_named: (nullable). @name: as in the row */
const FindingRow *finding_row_named(const char *name);

/** finding_row_of: (nullable): the row of a result of finding_new(); NULL if another release has
 *  made @finding */
const FindingRow *finding_row_of(JsonObject *finding);

static inline FindingKind
finding_kind(const FindingRow *row)
{
    return (FindingKind)(row - finding_rows);
}

bool finding_has_flag(JsonObject *finding, FindingFlags flag);
