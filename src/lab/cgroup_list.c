#include "lab/cgroup_list.h"
#include <fcntl.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <unistd.h>
#include "lab/cgroup.h"

enum { OPEN_FILES_MAX = 192, READ_BYTES = 4096 };

struct LabCgroupList {
    char *path;
    int changes;   /* inotify, on every directory of the subtree; -1 if there is none */
    GArray *files; /* of int: the open cgroup.procs */
    bool complete; /* every cgroup is watched and open */
};

static void
close_files(LabCgroupList *list)
{
    for (guint i = 0; i < list->files->len; i++) {
        close(g_array_index(list->files, int, i));
    }
    g_array_set_size(list->files, 0);
}

/* The watch comes before the listing, so a new child is either listed or reported. */
static bool
open_tree(LabCgroupList *list, const char *path)
{
    g_autofree char *procs = g_build_filename(path, "cgroup.procs", NULL);
    const char *name;

    if (list->files->len == OPEN_FILES_MAX
        || inotify_add_watch(list->changes, path, IN_CREATE | IN_DELETE) < 0) {
        return false;
    }
    int fd = open(procs, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    g_array_append_val(list->files, fd);

    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);
    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        g_autofree char *child = g_build_filename(path, name, NULL);
        if (g_file_test(child, G_FILE_TEST_IS_DIR) && !open_tree(list, child)) {
            return false;
        }
    }
    return dir != NULL;
}

static bool
tree_has_changed(const LabCgroupList *list)
{
    char events[READ_BYTES];
    bool changed = false;

    while (read(list->changes, events, sizeof events) > 0) {
        changed = true;
    }
    return changed;
}

static void
append_file(int fd, GString *text)
{
    char buffer[READ_BYTES];
    off_t offset = 0;
    ssize_t got = READ_BYTES;

    /* The kernel fills the buffer with as many lines as fit, so a short read is the last one. */
    while (got > READ_BYTES / 2 && (got = pread(fd, buffer, sizeof buffer, offset)) > 0) {
        g_string_append_len(text, buffer, got);
        offset += got;
    }
}

GArray *
lab_cgroup_list_read(LabCgroupList *list)
{
    if (tree_has_changed(list) || !list->complete) {
        close_files(list);
        list->complete = open_tree(list, list->path);
    }
    if (!list->complete) {
        close_files(list);
        return lab_cgroup_pids(list->path);
    }

    g_autoptr(GString) text = g_string_new(NULL);
    GArray *pids = g_array_new(FALSE, FALSE, sizeof(int));

    for (guint i = 0; i < list->files->len; i++) {
        append_file(g_array_index(list->files, int, i), text);
    }
    for (char *at = text->str, *end;; at = end) {
        int pid = (int)strtol(at, &end, 10);
        if (end == at) {
            return pids;
        }
        if (pid > 0) {
            g_array_append_val(pids, pid);
        }
    }
}

LabCgroupList *
lab_cgroup_list_new(const char *path)
{
    LabCgroupList *list = g_new0(LabCgroupList, 1);

    list->path = g_strdup(path);
    list->changes = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    list->files = g_array_new(FALSE, FALSE, sizeof(int));
    return list;
}

void
lab_cgroup_list_free(LabCgroupList *list)
{
    if (list == NULL) {
        return;
    }
    close_files(list);
    if (list->changes >= 0) {
        close(list->changes);
    }
    g_array_unref(list->files);
    g_free(list->path);
    g_free(list);
}
