#include "guest/qemu/gate.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate_boost.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/gate_priv.h"
#include "guest/qemu/unkillable.h"
#include "sys/file.h"
#include "sys/paths.h"

#define CGROUP2_MAGIC 0x63677270
#define UNGUARDED_NAME "u"

/* ------------------------------------------------------------------ where */

static bool
is_cgroup2(const char *path)
{
    struct statfs fs;

    return statfs(path, &fs) == 0 && fs.f_type == CGROUP2_MAGIC;
}

/* Where systemd mounts it, also in its hybrid layout. */
static const char *
find_mount(GError **error)
{
    static const char *const known[] = { "/sys/fs/cgroup", "/sys/fs/cgroup/unified" };

    for (size_t i = 0; i < G_N_ELEMENTS(known); i++) {
        if (is_cgroup2(known[i])) {
            return known[i];
        }
    }
    q_set_error(error, Q_ERROR_UNSUPPORTED, "VMs need cgroup2, which is not mounted at %s",
                known[0]);
    return NULL;
}

char *
gate_root(GError **error)
{
    const char *mount = find_mount(error);
    if (mount == NULL) {
        return NULL;
    }
    g_autofree char *root = g_build_filename(mount, GATE_SLICE, NULL);
    if (mkdir(root, 0755) < 0 && errno != EEXIST) {
        q_set_error_errno(error, errno, "cannot create the cgroup %s", root);
        return NULL;
    }
    return g_steal_pointer(&root);
}

static bool
is_unguarded(CfsGeneration generation)
{
    return generation.epoch == 0 && generation.sequence == 0;
}

/* "u" or "g-E.S" */
static char *
generation_name(CfsGeneration generation)
{
    return is_unguarded(generation) ? g_strdup(UNGUARDED_NAME)
                                    : g_strdup_printf("g-%" G_GUINT64_FORMAT ".%" G_GUINT64_FORMAT,
                                                      generation.epoch, generation.sequence);
}

static bool
parse_generation_name(const char *name, CfsGeneration *generation)
{
    if (strcmp(name, UNGUARDED_NAME) == 0) {
        *generation = GATE_UNGUARDED;
        return true;
    }
    if (!g_str_has_prefix(name, "g-")) {
        return false;
    }
    char *end;
    generation->epoch = g_ascii_strtoull(name + 2, &end, 10);
    if (*end != '.') {
        return false;
    }
    generation->sequence = g_ascii_strtoull(end + 1, &end, 10);
    return *end == '\0' && !is_unguarded(*generation);
}

bool
gate_parse_vmid(const char *name, uint32_t *vmid)
{
    guint64 number;

    if (!g_ascii_string_to_unsigned(name, 10, 1, G_MAXUINT32, &number, NULL)) {
        return false;
    }
    *vmid = number;
    return true;
}

char *
gate_path(const char *root, CfsGeneration generation, uint32_t vmid)
{
    g_autofree char *name = generation_name(generation);

    return vmid == 0 ? g_build_filename(root, name, NULL)
                     : g_strdup_printf("%s/%s/%u", root, name, vmid);
}

/* ------------------------------------------------------------------ entering */

bool
gate_open(CfsGeneration generation, GError **error)
{
    g_autofree char *root = gate_root(error);
    if (root == NULL) {
        return false;
    }
    g_autofree char *path = gate_path(root, generation, 0);
    return mkdir(path, 0755) == 0 || errno == EEXIST
           || q_set_error_errno(error, errno, "cannot open the cgroup %s", path);
}

/* One write moves one process; it must be a single write(2) without buffering. */
static bool
write_pid(const char *folder, const char *text, GError **error)
{
    g_autofree char *path = g_build_filename(folder, "cgroup.procs", NULL);
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot open %s", path);
    }
    ssize_t written = write(fd, text, strlen(text));
    int reason = errno;
    close(fd);
    return written > 0 || q_set_error_errno(error, reason, "cannot enter %s", folder);
}

bool
gate_is_frozen(CfsGeneration generation, uint32_t vmid)
{
    g_autofree char *root = gate_root(NULL);
    g_autofree char *folder = root != NULL ? gate_path(root, generation, vmid) : NULL;
    g_autofree char *path = root != NULL ? g_build_filename(folder, "cgroup.freeze", NULL) : NULL;
    g_autofree char *text = root != NULL ? q_file_read(path, 16, NULL, NULL) : NULL;

    return text != NULL && text[0] == '1';
}

/* The folder of one guest; that of the generation is never made here, so that a late comer finds
 * the gate closed (S41). */
static bool
make_guest_folder(const char *root, CfsGeneration generation, uint32_t vmid, char **path,
                  GError **error)
{
    g_autofree char *folder = gate_path(root, generation, vmid);

    if (is_unguarded(generation) && !gate_open(generation, error)) {
        return false;
    }
    bool is_frozen = gate_is_frozen(generation, 0);
    if (is_frozen || (mkdir(folder, 0755) < 0 && errno != EEXIST)) {
        g_autofree char *name = generation_name(generation);
        return is_frozen || errno == ENOENT
                   ? q_set_error(error, Q_ERROR_NOT_FOUND, "this node no longer holds HA lease %s",
                                 name)
                   : q_set_error_errno(error, errno, "cannot create the cgroup %s", folder);
    }
    *path = g_steal_pointer(&folder);
    return gate_notes_add_cgroup(vmid, *path, error);
}

bool
gate_enter(CfsGeneration generation, uint32_t vmid, GError **error)
{
    g_autofree char *root = gate_root(error);
    g_autofree char *folder = NULL;

    if (root == NULL) {
        return false;
    }
    gate_await_exit(vmid);
    if (gate_empty(vmid)) {
        guest_unkillable_forget(vmid); /* the note is about an earlier run */
    }
    if (gate_is_frozen(generation, vmid)) {
        gate_tidy(generation, vmid); /* left by gate_kill_suspended() */
    }
    if (!make_guest_folder(root, generation, vmid, &folder, error)) {
        return false;
    }
    /* An empty one, left by an earlier run outside HA, would exempt it in end_writes(). */
    if (!is_unguarded(generation)) {
        gate_tidy(GATE_UNGUARDED, vmid);
    }
    return write_pid(folder, "0", error);
}

char *
gate_here(GError **error)
{
    g_autofree char *text = q_file_read("/proc/self/cgroup", 65536, NULL, error);
    const char *mount = text != NULL ? find_mount(error) : NULL;
    g_auto(GStrv) lines = mount != NULL ? g_strsplit(text, "\n", -1) : NULL;

    for (int i = 0; lines != NULL && lines[i] != NULL; i++) {
        if (g_str_has_prefix(lines[i], "0::/")) {
            return g_build_filename(mount, lines[i] + strlen("0::/"), NULL);
        }
    }
    if (lines != NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "this process is not in a cgroup2 hierarchy");
    }
    return NULL;
}

bool
gate_leave(const char *folder, GError **error)
{
    const char *mount = find_mount(error);

    /* Where we came from may lie outside of what we see (a process that was put into a host's
     * namespaces from outside): any place that is no gate will do. */
    return write_pid(folder, "0", NULL) || (mount != NULL && write_pid(mount, "0", error));
}

void
gate_tidy(CfsGeneration generation, uint32_t vmid)
{
    g_autofree char *root = gate_root(NULL);
    g_autofree char *folder = root != NULL ? gate_path(root, generation, vmid) : NULL;

    if (folder != NULL) {
        rmdir(folder);
    }
}

/* ------------------------------------------------------------------ looking */

static bool
read_populated(const char *folder, bool *populated)
{
    g_autofree char *path = g_build_filename(folder, "cgroup.events", NULL);
    g_autofree char *text = q_file_read(path, 4096, NULL, NULL);

    if (text == NULL) {
        return false;
    }
    *populated = strstr(text, "populated 0") == NULL;
    return true;
}

static gint
compare_gates(gconstpointer a, gconstpointer b)
{
    const Gate *left = *(Gate *const *)a, *right = *(Gate *const *)b;
    int by_generation = cfs_generation_compare(left->generation, right->generation);

    return by_generation != 0 ? by_generation
                              : (left->vmid > right->vmid) - (left->vmid < right->vmid);
}

/* @vmid: 0: all */
static bool
list_guests(const char *root, const char *name, CfsGeneration generation, uint32_t vmid,
            GPtrArray *gates)
{
    g_autofree char *folder = g_build_filename(root, name, NULL);
    DIR *dir = opendir(folder);

    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        Gate gate = { .generation = generation, .populated = true };

        if (entry->d_type == DT_DIR && gate_parse_vmid(entry->d_name, &gate.vmid)
            && (vmid == 0 || gate.vmid == vmid)) {
            g_autofree char *path = g_build_filename(folder, entry->d_name, NULL);

            read_populated(path, &gate.populated);
            g_ptr_array_add(gates, g_memdup2(&gate, sizeof(gate)));
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
    return true;
}

static GPtrArray *
list_gates(uint32_t vmid, GError **error)
{
    g_autofree char *root = gate_root(error);
    g_autoptr(GPtrArray) gates = g_ptr_array_new_with_free_func(g_free);
    DIR *dir = root != NULL ? opendir(root) : NULL;

    if (dir == NULL) {
        if (root != NULL) {
            q_set_error_errno(error, errno, "cannot read %s", root);
        }
        return NULL;
    }
    for (struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        CfsGeneration generation;

        if (entry->d_type == DT_DIR && parse_generation_name(entry->d_name, &generation)) {
            list_guests(root, entry->d_name, generation, vmid, gates);
        }
    }
    closedir(dir);
    g_ptr_array_sort(gates, compare_gates);
    return g_steal_pointer(&gates);
}

GPtrArray *
gate_list(GError **error)
{
    return list_gates(0, error);
}

GPtrArray *
gate_generations(GError **error)
{
    g_autofree char *root = gate_root(error);
    DIR *dir = root != NULL ? opendir(root) : NULL;

    if (dir == NULL) {
        if (root != NULL) {
            q_set_error_errno(error, errno, "cannot read %s", root);
        }
        return NULL;
    }
    GPtrArray *found = g_ptr_array_new_with_free_func(g_free);
    for (struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        CfsGeneration generation;

        if (entry->d_type == DT_DIR && parse_generation_name(entry->d_name, &generation)
            && !is_unguarded(generation)) {
            g_ptr_array_add(found, g_memdup2(&generation, sizeof(generation)));
        }
    }
    closedir(dir);
    return found;
}

GPtrArray *
gate_folders(uint32_t vmid, const CfsGeneration *only, GError **error)
{
    g_autofree char *root = gate_root(error);
    g_autoptr(GPtrArray) gates = root != NULL ? list_gates(vmid, error) : NULL;

    if (gates == NULL) {
        return NULL;
    }
    GPtrArray *folders = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];

        if (only == NULL || cfs_generation_compare(gate->generation, *only) == 0) {
            g_ptr_array_add(folders, gate_path(root, gate->generation, gate->vmid));
        }
    }
    return folders;
}

/* Appends the processes of one cgroup; false if it cannot be read (gone is fine: nobody in it). */
static bool
append_ids(const char *folder, const char *file, GArray *pids)
{
    g_autofree char *path = g_build_filename(folder, file, NULL);
    g_autofree char *text = q_file_read(path, 1 << 20, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (int i = 0; lines[i] != NULL; i++) {
        guint64 pid;

        if (g_ascii_string_to_unsigned(lines[i], 10, 1, G_MAXINT, &pid, NULL)) {
            pid_t value = pid;
            g_array_append_val(pids, value);
        }
    }
    return text != NULL;
}

bool
gate_append_pids(const char *folder, GArray *pids)
{
    return append_ids(folder, "cgroup.procs", pids);
}

bool
gate_append_threads(const char *folder, GArray *tids)
{
    return append_ids(folder, "cgroup.threads", tids);
}

GArray *
gate_members(CfsGeneration generation, uint32_t vmid, const char *file)
{
    g_autofree char *root = gate_root(NULL);
    g_autofree char *folder = root != NULL ? gate_path(root, generation, vmid) : NULL;
    g_autoptr(GArray) ids = g_array_new(FALSE, FALSE, sizeof(pid_t));

    return folder != NULL && append_ids(folder, file, ids) ? g_steal_pointer(&ids) : NULL;
}

GArray *
gate_pids(uint32_t vmid)
{
    GArray *pids = g_array_new(FALSE, FALSE, sizeof(pid_t));
    g_autoptr(GPtrArray) folders = gate_folders(vmid, NULL, NULL);

    for (guint i = 0; folders != NULL && i < folders->len; i++) {
        gate_append_pids(folders->pdata[i], pids);
    }
    return pids;
}

char *
gate_read(uint32_t vmid, const char *file)
{
    g_autoptr(GPtrArray) folders = gate_folders(vmid, NULL, NULL);

    for (guint i = 0; folders != NULL && i < folders->len; i++) {
        g_autofree char *path = g_build_filename(folders->pdata[i], file, NULL);
        bool populated = false;

        if (read_populated(folders->pdata[i], &populated) && populated) {
            char *text = q_file_read(path, 65536, NULL, NULL);
            return text != NULL ? text : g_strdup("");
        }
    }
    return g_strdup("");
}

bool
gate_empty(uint32_t vmid)
{
    g_autoptr(GPtrArray) folders = gate_folders(vmid, NULL, NULL);

    if (folders == NULL) {
        return false;
    }
    for (guint i = 0; i < folders->len; i++) {
        bool populated = true;

        /* A folder that vanished between the two looks had nobody in it. */
        if (!read_populated(folders->pdata[i], &populated)
            && !g_file_test(folders->pdata[i], G_FILE_TEST_EXISTS)) {
            populated = false;
        }
        if (populated) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ processor time */

#define CPU_PERIOD_US 100000

bool
gate_write(const char *folder, const char *file, const char *text)
{
    g_autofree char *path = g_build_filename(folder, file, NULL);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool done = fd >= 0 && write(fd, text, strlen(text)) > 0;

    if (fd >= 0) {
        close(fd);
    }
    return done;
}

/* A folder has the controllers that its parents hand down. */
static bool
hand_cpu_down(const char *folder)
{
    g_autofree char *term = g_path_get_dirname(folder);
    g_autofree char *root = g_path_get_dirname(term);
    g_autofree char *mount = g_path_get_dirname(root);

    gate_write(mount, "cgroup.subtree_control", "+cpu");
    gate_write(root, "cgroup.subtree_control", "+cpu");
    return gate_write(term, "cgroup.subtree_control", "+cpu");
}

bool
gate_limit_cpu(uint32_t vmid, double cpus, int64_t weight, GError **error)
{
    g_autoptr(GPtrArray) folders = gate_folders(vmid, NULL, error);
    g_autofree char *max =
        cpus > 0 ? g_strdup_printf("%d %d", (int)(cpus * CPU_PERIOD_US), CPU_PERIOD_US)
                 : g_strdup("max");
    g_autofree char *share = g_strdup_printf("%d", (int)CLAMP(weight, 1, 10000));

    gate_boost_forget(vmid);
    for (guint i = 0; folders != NULL && i < folders->len; i++) {
        if (!hand_cpu_down(folders->pdata[i]) || !gate_write(folders->pdata[i], "cpu.max", max)
            || !gate_write(folders->pdata[i], "cpu.weight", share)) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "this machine's cgroup2 has no cpu controller");
        }
    }
    return folders != NULL;
}

void
gate_prioritize(CfsGeneration generation, uint32_t vmid, bool high)
{
    g_autofree char *root = gate_root(NULL);
    g_autofree char *directory = root != NULL ? gate_path(root, generation, vmid) : NULL;

    if (directory != NULL && hand_cpu_down(directory)) {
        gate_write(directory, "cpu.weight", high ? "500" : "100");
    }
}

static void
copy_limits(const char *from, const char *to)
{
    static const char *const files[] = { "cpu.max", "cpu.weight" };

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_autofree char *path = g_build_filename(from, files[i], NULL);
        g_autofree char *text = NULL;

        if (g_file_get_contents(path, &text, NULL, NULL) && hand_cpu_down(to)) {
            gate_write(to, files[i], text);
        }
    }
}

/* ------------------------------------------------------------------ another term */

bool
gate_set_frozen(CfsGeneration generation, uint32_t vmid, bool frozen, GError **error)
{
    g_autofree char *root = gate_root(error);
    g_autofree char *folder = root != NULL ? gate_path(root, generation, vmid) : NULL;

    return folder != NULL
           && (gate_write(folder, "cgroup.freeze", frozen ? "1" : "0")
               || q_set_error_errno(error, errno, "cannot write %s/cgroup.freeze", folder));
}

static bool
move_guest(uint32_t vmid, const CfsGeneration *from, CfsGeneration generation, bool frozen,
           GError **error)
{
    g_autofree char *root = gate_root(error);
    g_autoptr(GPtrArray) folders = root != NULL ? gate_folders(vmid, from, error) : NULL;
    g_autofree char *target = NULL;

    if (folders == NULL) {
        return false;
    }
    if (folders->len == 0) {
        return true;
    }
    if (!make_guest_folder(root, generation, vmid, &target, error)
        || (frozen && !gate_set_frozen(generation, vmid, true, error))) {
        return false;
    }
    for (guint i = 0; i < folders->len; i++) {
        g_autoptr(GArray) pids = g_array_new(FALSE, FALSE, sizeof(pid_t));

        if (strcmp(folders->pdata[i], target) == 0) {
            continue;
        }
        if (!gate_notes_add_cgroup(vmid, folders->pdata[i], error)) {
            return false;
        }
        copy_limits(folders->pdata[i], target);
        /* A process may fork while we move it: until the old folder can be removed it is not done.
         */
        for (int round = 0; round < 100 && rmdir(folders->pdata[i]) < 0 && errno != ENOENT;
             round++) {
            g_array_set_size(pids, 0);
            gate_append_pids(folders->pdata[i], pids);
            for (guint p = 0; p < pids->len; p++) {
                g_autofree char *text = g_strdup_printf("%d", g_array_index(pids, pid_t, p));
                g_autoptr(GError) failure = NULL;

                if (!write_pid(target, text, &failure)
                    && kill(g_array_index(pids, pid_t, p), 0) == 0) {
                    return q_propagate_error(error, &failure);
                }
            }
        }
        if (g_file_test(folders->pdata[i], G_FILE_TEST_EXISTS)) {
            return q_set_error(error, Q_ERROR_BUSY, "cannot move VM %u out of the cgroup %s", vmid,
                               (char *)folders->pdata[i]);
        }
    }
    return true;
}

static bool
check_not_suspended(uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) gates = gate_list(error);

    if (gates == NULL || !guest_check_not_frozen(vmid, error)) {
        return false;
    }
    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];

        /* The move would thaw it. */
        if (gate->vmid == vmid && gate->populated
            && (gate_is_frozen(gate->generation, 0) || gate_is_frozen(gate->generation, vmid))) {
            return q_set_error(error, Q_ERROR_BUSY, "VM %u is being suspended", vmid);
        }
    }
    return true;
}

bool
gate_adopt(uint32_t vmid, CfsGeneration generation, GError **error)
{
    return check_not_suspended(vmid, error) && move_guest(vmid, NULL, generation, false, error);
}

bool
gate_release(uint32_t vmid, CfsGeneration from, GError **error)
{
    return check_not_suspended(vmid, error)
           && move_guest(vmid, &from, GATE_UNGUARDED, false, error);
}

bool
gate_move_frozen(uint32_t vmid, CfsGeneration generation, GError **error)
{
    return move_guest(vmid, NULL, generation, true, error);
}
