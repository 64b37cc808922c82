#pragma once
#include "backup/core/recovery.h"
#include "backup/restic/site.h"
#include "guest/core/config.h"
#include "ops/site/child.h"

/* Gathers the facts for the plan of a recovery (backup/core/recovery.h). It only reads the storage.
 */

typedef struct {
    const char *storage;
    const char *cluster;                  /* (nullable): whose backups are restored */
    const char *storage_map, *bridge_map; /* (nullable): as `targetstorage` of a migration */
    const GArray *vmids;                  /* (nullable) (element-type uint32_t) */
    int64_t before_s;                     /* 0: now */
    bool rehearses, dry_run;
    const char *rehearse_bridge; /* (nullable) */
    int64_t rehearse_timeout_s;  /* 0: the default */
    bool uses_other_nodes;       /* a task reaches those only as root */

    ChildTaskPost post;
    /** permit: whether the user may restore @vm. @data: that of the Ops */
    bool (*permit)(gpointer data, const RecoveryVm *vm, GError **error);
} SiteRecovery;

typedef struct {
    Ops *ops;
    const SiteRecovery *options;
    StorageSet *set;
    const QSection *section;
    ResticStore *store;
    ResticCatalog *catalog;
    char *cluster;

    GPtrArray *volumes; /* StorageVolume */
    GArray *backups;    /* SiteBackup, each with its ResticBackup as data */
    JsonObject *state;  /* of the storage */
    GHashTable *uuids;  /* VMID -> the SMBIOS UUID in its backup, or "" */
    GPtrArray *nodes;   /* RecoveryNode */
    GHashTable *space;  /* owns the nodes' counters */
    RecoveryPlan *plan;
} SiteSurvey;

/** site_survey_begin: opens the catalog, and finds the cluster. */
bool site_survey_begin(SiteSurvey *survey, Ops *ops, const SiteRecovery *options, GError **error);

/** site_survey_plan: sets @survey->plan. Errors: Q_ERROR_BUSY if the cluster's backups still
 * arrive, unless this is a rehearsal or a dry run (B12) */
bool site_survey_plan(SiteSurvey *survey, GError **error);

void site_survey_clear(SiteSurvey *survey);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SiteSurvey, site_survey_clear)

/** site_survey_record: before @vm is restored, so that a repeated recovery recognizes it. */
bool site_survey_record(const SiteSurvey *survey, const RecoveryVm *vm,
                        GError **error) Q_MUST_CHECK;

/** site_vm_is_unfinished: whether the VM has the lock of a restore */
bool site_vm_is_unfinished(const GuestSection *section);

/** site_vm_runs: whether the guest is executing on @node, or was paused since */
bool site_vm_runs(Ops *ops, const char *node, uint32_t vmid);
