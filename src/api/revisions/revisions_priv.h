#pragma once
#include "api/revisions/methods.h"
#include "history/reader.h"
#include "history/revert.h"

typedef struct {
    char *path, *since;
    uint32_t vmid;
    int64_t revision, start, limit;
    bool dry_run, confirm;
} RevisionArgs;

/* select.c: the changes that the arguments name, as far as the caller may read them */
typedef struct {
    HistoryStore *store;
    HistoryLog *log;
    GArray *changes;    /* HistoryChange, by file, oldest first */
    GPtrArray *expired; /* paths, borrowed: files with further such changes that are not kept */
    char *problem;      /* (nullable): of history_read() */
} Selection;

/** selection_read: Errors: Q_ERROR_NOT_FOUND if a revision is given, and nothing of it is left */
Selection *selection_read(ApiCall *call, const RevisionArgs *args, GError **error);
void selection_free(Selection *selection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Selection, selection_free)

/** selection_first: the first selected revision of the file @key; UINT64_MAX: none */
uint64_t selection_first(const Selection *selection, const char *key);

/** selection_parse_path: (transfer full): a key, or a directory; "" for everything */
char *selection_parse_path(const char *given, const char *node, GError **error);

extern const ApiMethod api_revisions_erase_on_node; /* erase.c */

/* rights.c */
[[nodiscard]] bool revisions_may_read(ApiCall *call, const char *key);
[[nodiscard]] bool revisions_check_write(ApiCall *call, const HistoryWrite *write, GError **error);

/* A revert in progress. */
typedef struct {
    ApiCall *call;
    const RevisionArgs *args;
    CfsClient *cfs;
    HistoryPlan *plan;
    GHashTable *runs;    /* VM ID -> CfsRun */
    JsonObject *members; /* by node name */
    GPtrArray *warnings;
    GPtrArray *attached; /* GuestAttach: held until the commit */
} Revert;

JsonNode *revert_run(ApiCall *call, const void *data, GError **error); /* revert.c */
[[nodiscard]] bool revert_check_files(Revert *revert, GError **error); /* check.c */
[[nodiscard]] bool revert_check_vms(Revert *revert, GError **error);   /* check_vm.c */
bool revert_commit(Revert *revert, GError **error);                    /* commit.c */

/* check_lasting.c */
[[nodiscard]] bool revert_check_lasting(const Revert *revert, const Selection *selection,
                                        GError **error);

/** revert_text_after: (transfer full) (nullable): the file @path as it will be */
char *revert_text_after(const Revert *revert, const char *path);
const CfsRun *revert_run_of(const Revert *revert, const char *key); /* (nullable) */

/** revert_add_secrets: adds the secrets that an earlier revert has removed with the plan's users,
 *  storages and realms, even if the caller cannot read them or has named one file. */
bool revert_add_secrets(Revert *revert, const Selection *selection, GError **error);

/** revert_add_vnet_rules: adds the firewall rules of the vnets that return. Their removal is a
 * later revision than that of the vnet, because it waits for the apply. */
bool revert_add_vnet_rules(Revert *revert, const Selection *selection, GError **error);

/** revert_add_companions: adds the files in priv/ of the plan's storages and realms to it. */
void revert_add_companions(Revert *revert, const Selection *selection);

/** revert_drop_storage_rights: after the commit, takes the removed storages out of ACLs and pools.
 *  That is not in the plan, whose diff would show user.cfg to a caller who may not read it. */
void revert_drop_storage_rights(Revert *revert);
