#pragma once
#include "ha/core/lrm/suspension.h"
#include "ha/suspend/block_exemptions.h"
#include "ha/suspend/write_paths.h"

/*
 * Freezes, moves and thaws this node's VMs for the steps of a suspension
 * (ha/core/lrm/suspension.h). One thread makes all calls. It touches only cgroups, /proc, /sys,
 * netlink and QEMU's monitor, and waits for nothing without a limit.
 */
typedef struct Freezer Freezer;

/* What the main loop knows of a VM that has a run record on this node. */
typedef struct {
    char *start_id;
    bool qemu_client; /* QEMU may reach a disk over the network itself */
    bool migrating;
} FreezerVm;

/* Immutable. */
typedef struct {
    StorageMap *storages;
    BlockExemptions *exemptions;
    GHashTable *vms; /* VMID -> FreezerVm */
} FreezerPlan;

/** freezer_plan_new: without VMs. @storage_cfg: (nullable) */
FreezerPlan *freezer_plan_new(const char *storage_cfg, const BlockSources *sources);
void freezer_plan_add(FreezerPlan *plan, uint32_t vmid, const HaRun *run, const char *config);
FreezerPlan *freezer_plan_ref(FreezerPlan *plan);
void freezer_plan_unref(FreezerPlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FreezerPlan, freezer_plan_unref)

/* @why: (nullable): the step has failed */
typedef void (*FreezerDone)(HaStep *step, const char *why, gpointer data);

Freezer *freezer_new(FreezerDone done, gpointer data);
void freezer_free(Freezer *freezer);

/** freezer_freeze: HA_STEP_FREEZE; adds to @found (element-type HaFrozen). @kill_ms: t */
bool freezer_freeze(Freezer *freezer, const HaStep *step, const FreezerPlan *plan, int kill_ms,
                    GPtrArray *found, GError **error);

bool freezer_move(const HaStep *step, GError **error); /* HA_STEP_MOVE */

/** freezer_thaw: begins HA_STEP_THAW, which freezer_poll() completes through FreezerDone. */
void freezer_thaw(Freezer *freezer, HaStep *step, const FreezerPlan *plan);
bool freezer_poll(Freezer *freezer); /* Returns: whether a thaw is still under way */

/** freezer_tidy: closes the monitors of VMs that have died or run again. */
void freezer_tidy(Freezer *freezer);
