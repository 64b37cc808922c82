#pragma once
#include <stdint.h>

/*
 * Planned work on a node explains some of its faults, which then send no notification. Each kind of
 * work does so for a limited time, so a node that does not come back is still reported.
 */

/* A status key of quorate-cfsd: "1" for PLANNED_START_S after its start, then "0". */
#define PLANNED_START_KEY "starting"

constexpr int64_t PLANNED_START_S = 60;
constexpr int64_t PLANNED_ABSENCE_S = 600; /* the longest that any work keeps a node offline */
constexpr int64_t PLANNED_MAINTENANCE_S = 3600;

typedef enum : uint8_t {
    PLANNED_NONE,
    PLANNED_CLUSTER_SHUTDOWN, /* or the startup that follows it */
    PLANNED_SHUTDOWN,         /* or a reboot */
    PLANNED_UPDATE,
    PLANNED_MAINTENANCE,
    PLANNED_START, /* after a boot or a join */
} PlannedWork;

/* The times are in cluster time; 0: unknown, or there is no such work. */
typedef struct {
    int64_t now_s;
    bool is_online;
    int64_t left_s; /* when the offline node left */
    bool is_starting;
    bool has_runs; /* a VM is recorded as running on the offline node */

    /* Its LRM's last status, which changes with its mode and with each migration. */
    int64_t reported_s;
    bool goes_down, is_in_maintenance;

    /* A rolling update whose current node this is. */
    int64_t update_began_s, update_timeout_s;

    /* A cluster shutdown that includes this node, and is not followed by a complete startup yet. */
    int64_t shutdown_deadline_s;
    int64_t observer_began_s; /* the start of the node that gathers these facts */
} PlannedFacts;

/** planned_work_decide: the work that explains the faults of a node now */
[[nodiscard]] PlannedWork planned_work_decide(const PlannedFacts *facts);
