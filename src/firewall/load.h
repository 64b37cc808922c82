#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/* Fills FwInputs from /etc/pve and from this host. All calls wait for cfsd. */

/** fw_load: Returns: (transfer full): facts, SDN, all firewall files with their good versions, and
 *  the NICs of the VMs on this node */
FwInputs *fw_load(CfsClient *cfs, GError **error);

/** fw_load_base: as fw_load(), but without any firewall file and without NICs */
FwInputs *fw_load_base(CfsClient *cfs, GError **error);

/** fw_load_file: one firewall file with its good version */
bool fw_load_file(FwInputs *inputs, CfsClient *cfs, const char *path, GError **error);

/** fw_load_files: all firewall files; those that have not changed are not read again */
bool fw_load_files(FwInputs *inputs, CfsClient *cfs, GError **error);

/** fw_load_guest: the NICs of one VM, on whichever node it is. Errors: Q_ERROR_NOT_FOUND */
bool fw_load_guest(FwInputs *inputs, CfsClient *cfs, uint32_t vmid, GError **error);

/** fw_load_directory: the firewall files and the NICs of all VMs from @directory, which is laid out
 *  like /etc/pve. @cfs: (nullable): for the facts. Returns: (transfer full) */
FwInputs *fw_load_directory(CfsClient *cfs, const char *directory, GError **error);

extern const char *const fw_load_prefixes[]; /* the paths to watch; ends with NULL */

/** fw_load_path: updates @inputs after a change of the file or directory @path. @changed is set to
 *  true if that can affect the ruleset, and is otherwise left as it is. */
bool fw_load_path(FwInputs *inputs, CfsClient *cfs, const char *path, bool *changed,
                  GError **error);

/** fw_load_facts: the time, the addresses of this host, and the flows to the nodes and the
 *  witness. Without @cfs (nullable), only what this host knows by itself. */
bool fw_load_facts(FwInputs *inputs, CfsClient *cfs, GError **error);

/** fw_load_guest_nics: replaces the NICs of a VM by those in its configuration (nullable) */
void fw_load_guest_nics(FwInputs *inputs, uint32_t vmid, const char *config_text);

#define FW_UNDO_SUFFIX ".undo" /* after fw_good_path(): see netd/firewall_revert.h */

/*
 * A valid file is held back, and its good version stays in force, while the file at fw_held_path()
 * contains fw_held_text() of the file's present text.
 */
char *fw_held_path(const char *path);
char *fw_held_text(const char *text, const char *reason);
