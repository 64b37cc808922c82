#pragma once
#include "base/json.h"
#include "cfs/client/client.h"
#include "storage/core/storage_cfg.h"

/*
 * What root has approved on untrusted storages. Both files are JSON objects of strings.
 *
 * SCRIPT_APPROVALS_FILE has the SHA-256 of each hook script (guest/device/hook_script.h).
 * APPROVALS_FILE has these keys:
 *
 *     link PATH            its value is the target that the symbolic link may have
 *     named IMAGE\nFILE    the header of IMAGE may name FILE
 *     option VMID SHA-256  see backup/host_options.h
 *     listed               the conversion (ops/conversion/shares.c) has listed what it awaits:
 *     awaited STORAGE [NODE]  a storage whose files it has yet to approve; "/" for backup scripts
 */
#define SCRIPT_APPROVALS_FILE "priv/hookscripts.json"
#define APPROVALS_FILE "priv/approvals.json"
#define APPROVALS_CONVERSION "shares"
#define APPROVALS_LISTED "listed"

/** approvals_read: (transfer full). A damaged file approves nothing. @version: (out) (optional) */
JsonObject *approvals_read(CfsClient *cfs, const char *file, uint64_t *version, GError **error);

/** approvals_add: adds the members of @added to @file, unless it has them all */
[[nodiscard]] bool approvals_add(CfsClient *cfs, const char *file, JsonObject *added,
                                 GError **error);

/** approvals_awaited_key: (transfer full). @section: (nullable): NULL for the backup scripts */
char *approvals_awaited_key(const QSection *section, const char *node);

/** approvals_are_awaited: the conversion has yet to approve the files of @section (as above) as
 *  they are. Until then, they count as approved. */
[[nodiscard]] bool approvals_are_awaited(CfsClient *cfs, const QSection *section);

/** approvals_add_links: adds to @approvals each link by which @path leaves the untrusted @root */
void approvals_add_links(JsonObject *approvals, const char *root, const char *path);

/** approvals_add_named: the same for the files that the qcow2 image @path names, if they are
 *  outside @root or it does not state their format */
void approvals_add_named(JsonObject *approvals, const char *root, const char *path);

/* These two connect to quorate-cfsd, so they are for files that would be refused otherwise. */

/** storage_follow_approved: (transfer full) (nullable): where approved links lead from @path
 *  @target_root: (out) (transfer full) (nullable): beneath which to open that (open.h) */
char *storage_follow_approved(const char *root, const char *path, char **target_root);
[[nodiscard]] bool storage_named_is_approved(const char *image, const char *file);

/** storage_approval_remedy: (transfer full): the end of a refusal of the volume or path @name */
char *storage_approval_remedy(const char *name);
