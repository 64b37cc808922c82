#pragma once
#include "storage/storage.h"

/*
 * A hook script runs as root, so it has to be root's. On a trusted storage (storage/files/trust.h)
 * it is, whatever it holds. On an untrusted one it is only while its content is what root has
 * approved, for example by setting `hookscript`. The approval belongs to the volume, so it also
 * holds for clones. A @name is a VM's volume, or the absolute path of a backup's script.
 */
typedef struct HookScript HookScript;

/** hook_script_check: whether @volume can be a hook script, approved or not.
 *  Errors: Q_ERROR_INVALID if it is no snippet, not there or not executable */
[[nodiscard]] bool hook_script_check(StorageSet *set, const char *volume, GError **error);

[[nodiscard]] bool hook_script_needs_approval(StorageSet *set, const char *name);

/** hook_script_digest: (transfer full): what SCRIPT_APPROVALS_FILE would record for @name now */
char *hook_script_digest(StorageSet *set, const char *name, GError **error);

/** hook_script_approve: records the present content of @name. Only for a request by root. It does
 *  nothing for a missing file, or for a volume that hook_script_check() refuses. */
bool hook_script_approve(CfsClient *cfs, const char *name, GError **error);

/** hook_script_open: Errors: as hook_script_check(); Q_ERROR_INVALID also if it is not root's */
HookScript *hook_script_open(CfsClient *cfs, StorageSet *set, const char *name, GError **error);

/** hook_script_path: borrowed: what to run. For an untrusted storage this is a copy in memory, so
 *  that the script cannot change after the check. */
const char *hook_script_path(const HookScript *script);

/** hook_script_explain: adds the script's name to the @error of a run, if that names a copy */
void hook_script_explain(const HookScript *script, GError **error);
void hook_script_free(HookScript *script); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HookScript, hook_script_free)
