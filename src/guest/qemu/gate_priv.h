#pragma once
#include "guest/qemu/gate.h"

/* The cgroups behind gates, for gate.c and gate_end.c. */

#define GATE_SLICE "quorate.slice"

/** gate_path: (transfer full): the cgroup of @vmid, or with 0 that of @generation itself */
char *gate_path(const char *root, CfsGeneration generation, uint32_t vmid);

bool gate_parse_vmid(const char *name, uint32_t *vmid); /* the name of a VM's cgroup */

/** gate_folders: (transfer full): the cgroups of @vmid (0: of every VM) under @only, or under any
 *  generation if that is %NULL */
GPtrArray *gate_folders(uint32_t vmid, const CfsGeneration *only, GError **error);

/** gate_append_pids: Returns: false if the cgroup @folder cannot be read */
bool gate_append_pids(const char *folder, GArray *pids);
bool gate_append_threads(const char *folder, GArray *tids);

/** gate_await_exit: waits while the kernel frees the memory of an earlier run of @vmid. */
void gate_await_exit(uint32_t vmid);

/** gate_write: writes @text to a control file of the cgroup @folder. */
bool gate_write(const char *folder, const char *file, const char *text);
