#pragma once
#include <stdint.h>
#include "base/error.h"

/*
 * The events that make a replica of a VM's disks invalid or outdated. VM IDs, volume names and
 * snapshot names are reused, so a name alone does not identify what a replica was made of: a name
 * and a position in this history do.
 *
 * Each event has a serial number. Serial numbers only grow, and are never below the wall clock in
 * milliseconds, so that a replica without a serial number can be placed by its time.
 */
typedef struct DiskHistory DiskHistory;

typedef enum {
    DISK_EVENT_VM_DESTROYED,     /* no subject */
    DISK_EVENT_VM_CREATED,       /* no subject */
    DISK_EVENT_VOLUME_REPLACED,  /* subject: a volume ID that was freed, renamed or allocated */
    DISK_EVENT_VOLUME_RESIZED,   /* subject: a volume ID */
    DISK_EVENT_ROLLBACK,         /* subject: a snapshot name */
    DISK_EVENT_SNAPSHOT_DELETED, /* subject: a snapshot name */
} DiskEventKind;

typedef struct {
    DiskEventKind kind;
    int64_t serial;
    char *subject; /* "" if the kind has none */
    char *node;    /* where it happened */
} DiskEvent;

enum { DISK_HISTORY_EVENTS_MAX = 256 };

/** disk_history_parse: @text: (nullable): NULL or "" is an empty history.
 *  Errors: Q_ERROR_INVALID */
DiskHistory *disk_history_parse(const char *text, GError **error);
char *disk_history_text(const DiskHistory *history); /* (transfer full) */
void disk_history_free(DiskHistory *history);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(DiskHistory, disk_history_free)

int64_t disk_history_serial(const DiskHistory *history); /* the current position; 0: empty */

/** disk_history_horizon: replacements of volumes up to this serial number were dropped to stay
 *  within DISK_HISTORY_EVENTS_MAX, so any volume of an older replica may have been replaced. */
int64_t disk_history_horizon(const DiskHistory *history);

/** disk_history_advance: moves to the next serial number without an event. */
void disk_history_advance(DiskHistory *history, int64_t now_ms);

/** disk_history_add: supersedes the event of the same kind and subject. The creation or destruction
 *  of the VM supersedes all events of volumes and snapshots. @subject: (nullable) */
void disk_history_add(DiskHistory *history, DiskEventKind kind, const char *subject,
                      const char *node, int64_t now_ms);

/** disk_history_find: the latest event of @kind. @subject: NULL: any. Returns: (nullable) borrowed
 */
const DiskEvent *disk_history_find(const DiskHistory *history, DiskEventKind kind,
                                   const char *subject);
