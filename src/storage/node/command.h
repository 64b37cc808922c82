#pragma once
#include "base/json.h"
#include "storage/config/lock.h"

/**
 * storage_command: runs a tool of a storage's own
 * @out: (out) (optional): its standard output
 * @error: its last words
 *
 * Its work may grow with a volume or a pool, so it fails only after a minute without progress. The
 * caller's cluster locks are renewed meanwhile.
 *
 * Words follow, NULL at the end; empty ones ("") are left out, so that options can be conditional.
 */
bool storage_command(char **out, GError **error, ...) G_GNUC_NULL_TERMINATED;
bool storage_command_argv(const char *const *argv, char **out, GError **error);

/** storage_add_secrets: appends the --object options that qemu-img needs for @source and @target
 *  to @argv, which owns its words. */
void storage_add_secrets(GPtrArray *argv, const char *source, const char *target);

/** storage_lvm_report: (transfer full): the rows of `pvs`, `vgs` or `lvs`, with sizes in bytes.
 *  @kind: "pv", "vg" or "lv". @what: a name or an option that selects rows, or "" */
JsonArray *storage_lvm_report(const char *program, const char *kind, const char *columns,
                              const char *what, GError **error);

/** storage_run_for_node: runs a command whose mount, connection or daemon serves the whole node. It
 *  leaves the caller's cgroup first: in that of a VM, these would be blocked and killed with the
 * VM. */
bool storage_run_for_node(const char *const *argv, int timeout_ms, GError **error);
