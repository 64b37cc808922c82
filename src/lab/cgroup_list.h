#pragma once
#include <glib.h>

/*
 * Lists the processes of a cgroup subtree, cheaply enough to do so many times a second. It keeps
 * every cgroup.procs open, and walks the tree only after a cgroup was created or removed.
 */
typedef struct LabCgroupList LabCgroupList;

LabCgroupList *lab_cgroup_list_new(const char *path);
void lab_cgroup_list_free(LabCgroupList *list);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LabCgroupList, lab_cgroup_list_free)

/**
 * lab_cgroup_list_read:
 *
 * A process that changes its cgroup during the call may be listed twice, or only by the next call.
 *
 * Returns: (transfer full) (element-type int): the PIDs
 */
GArray *lab_cgroup_list_read(LabCgroupList *list);
