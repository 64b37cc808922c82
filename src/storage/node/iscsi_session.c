#include "storage/node/iscsi_session.h"
#include <string.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/core/iscsi_text.h"
#include "storage/node/command.h"
#include "storage/node/reach.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define RULES_DIR "/run/udev/rules.d"

enum {
    ISCSI_PORT = 3260,
    REACH_MS = 1000,
    COMMAND_MS = 20000,
    LOGIN_MS = 10000,
    POLL_MS = 100,
    DISCOVER_EVERY_MS = 60000,
    RECORD_MAX_BYTES = 64 * 1024,
};

static bool
has_attribute(const char *session, const char *name, const char *value)
{
    g_autofree char *path = g_build_filename(ISCSI_SESSION_DIR, session, name, NULL);
    g_autofree char *text = q_file_read_or_empty(path);

    return strcmp(g_strchomp(text), value) == 0;
}

GPtrArray *
iscsi_session_list(const char *target)
{
    GPtrArray *sessions = q_dir_names(ISCSI_SESSION_DIR, "session*");

    for (guint i = sessions->len; i > 0; i--) {
        const char *session = sessions->pdata[i - 1];

        if (!has_attribute(session, "targetname", target)
            || !has_attribute(session, "state", "LOGGED_IN")) {
            g_ptr_array_remove_index(sessions, i - 1);
        }
    }
    return sessions;
}

static bool
is_logged_in(const char *target)
{
    g_autoptr(GPtrArray) sessions = iscsi_session_list(target);

    return sessions->len > 0;
}

/* (transfer full): the files ROOT/TARGET/PORTAL and ROOT/TARGET/PORTAL/INTERFACE */
static GPtrArray *
record_files(const char *target)
{
    static const char *const roots[] = { "/etc/iscsi/nodes", "/var/lib/iscsi/nodes" };
    GPtrArray *files = g_ptr_array_new_with_free_func(g_free);

    for (size_t i = 0; i < G_N_ELEMENTS(roots); i++) {
        g_autofree char *directory = g_build_filename(roots[i], target, NULL);
        g_autoptr(GPtrArray) portals = q_dir_names(directory, "*,*");

        for (guint p = 0; p < portals->len; p++) {
            g_autofree char *portal = g_build_filename(directory, portals->pdata[p], NULL);
            g_autoptr(GPtrArray) interfaces = q_dir_names(portal, "*");

            for (guint n = 0; n < interfaces->len; n++) {
                g_ptr_array_add(files, g_build_filename(portal, interfaces->pdata[n], NULL));
            }
            if (g_file_test(portal, G_FILE_TEST_IS_REGULAR)) {
                g_ptr_array_add(files, g_steal_pointer(&portal));
            }
        }
    }
    return files;
}

/* A record that exists is kept: the administrator may have tuned it. */
static bool
add_record(const char *target, const char *portal, GError **error)
{
    g_autofree char *address = g_strndup(portal, strcspn(portal, ","));
    g_autofree char *record = NULL;

    return storage_command(&record, NULL, "iscsiadm", "-m", "node", "-T", target, "-p", address,
                           NULL)
           || storage_command(NULL, error, "iscsiadm", "-m", "node", "-T", target, "-p", portal,
                              "-o", "new", NULL);
}

/* Through libiscsi: a discovery by iscsiadm would write records for every target of the portal. */
static bool
discover(const IscsiLogin *login, const char *portal, const char *target, GError **error)
{
    g_autofree char *listing = storage_reach(portal, ISCSI_PORT, REACH_MS, error)
                                   ? iscsi_list_portal(login, portal, false, error)
                                   : NULL;
    g_autoptr(GPtrArray) portals = iscsi_text_portals(listing != NULL ? listing : "", target);

    if (listing != NULL && portals->len == 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "portal '%s' has no target '%s'", portal,
                           target);
    }
    for (guint i = 0; i < portals->len; i++) {
        if (!add_record(target, portals->pdata[i], error)) {
            return false;
        }
    }
    return listing != NULL;
}

/* In the files: iscsiadm takes a password only on its command line, which every user can read. */
static bool
set_chap(const IscsiLogin *login, GPtrArray *records, GError **error)
{
    for (guint i = 0; login->user != NULL && i < records->len; i++) {
        g_autofree char *old = q_file_read(records->pdata[i], RECORD_MAX_BYTES, NULL, error);
        g_autofree char *text =
            old != NULL ? iscsi_text_set_chap(old, login->user, login->password) : NULL;

        if (text == NULL
            || (strcmp(text, old) != 0
                && !q_file_write_atomic(records->pdata[i], text, strlen(text), 0600, error))) {
            return false;
        }
    }
    return true;
}

/* As the package's rule does for other volumes: the host must not activate a volume group or
 * assemble an array that it finds in a VM's disk. The rule sorts after the one that sets ID_PATH
 * and before those of LVM, mdadm and btrfs. */
static bool
hide_content(const char *target, GError **error)
{
    g_autofree char *path = g_strdup_printf(RULES_DIR "/61-quorate-%s.rules", target);
    g_autofree char *rule = g_strdup_printf(
        "SUBSYSTEM==\"block\", ENV{ID_PATH}==\"*-iscsi-%s-lun-*\", ENV{ID_FS_TYPE}=\"\"\n", target);

    if (access(path, F_OK) == 0) {
        return true;
    }
    if (!q_file_make_dir(RULES_DIR, 0755, error)
        || !q_file_write_atomic(path, rule, strlen(rule), 0644, error)) {
        return false;
    }
    storage_command(NULL, NULL, "udevadm", "control", "--reload", NULL);
    return true;
}

/* Without waiting: a portal that is down would take two minutes. */
static bool
start_logins(const IscsiLogin *login, const char *portal, const char *target, GError **error)
{
    const char *const argv[] = { "iscsiadm", "-m", "node", "-T", target, "--login", "-W", NULL };
    g_autoptr(GError) cause = NULL;
    bool discovered = discover(login, portal, target, &cause);
    g_autoptr(GPtrArray) records = record_files(target);

    /* Discovery may need a login that only iscsid.conf has. */
    if (!discovered && records->len == 0 && cause->code == Q_ERROR_IO
        && add_record(target, portal, NULL)) {
        g_ptr_array_extend_and_steal(records, record_files(target));
    }
    if (!discovered && records->len == 0) {
        return q_propagate_error(error, &cause);
    }
    if (!set_chap(login, records, error) || !hide_content(target, error)) {
        return false;
    }
    /* It also fails if one of the sessions exists. */
    storage_run_for_node(argv, COMMAND_MS, NULL);
    return true;
}

static bool
wait_for_session(const IscsiLogin *login, const char *portal, const char *target, GError **error)
{
    for (int64_t end_ms = q_clock_mono_ms() + LOGIN_MS; q_clock_mono_ms() < end_ms;) {
        if (is_logged_in(target)) {
            return true;
        }
        g_usleep(POLL_MS * 1000UL);
    }
    /* iscsid only logs the cause. */
    g_autofree char *listing = storage_reach(portal, ISCSI_PORT, REACH_MS, error)
                                   ? iscsi_list_portal(login, portal, true, error)
                                   : NULL;
    if (listing != NULL) {
        q_set_error(error, Q_ERROR_TIMEOUT, "see the journal of iscsid");
    }
    return q_prefix_error(error, "cannot log in to target '%s': ", target);
}

bool
iscsi_session_open(const IscsiLogin *login, const char *portal, const char *target, GError **error)
{
    if (!q_matches("[A-Za-z][A-Za-z0-9._:+-]{0,222}", target)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not the name of a target", target);
    }
    g_autofree char *program = g_find_program_in_path("iscsiadm");
    if (program == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the type iscsi needs the package open-iscsi: apt install open-iscsi");
    }
    bool works = is_logged_in(target);
    g_autofree char *stamp = g_strdup_printf(Q_RUN_DIR "/iscsi-%s.time", target);
    g_autofree char *last = q_file_read_or_empty(stamp);
    if (works && *last != '\0'
        && q_clock_mono_ms() < g_ascii_strtoll(last, NULL, 10) + DISCOVER_EVERY_MS) {
        return true;
    }
    g_autofree char *name = g_strdup_printf(Q_RUN_DIR "/iscsi-%s.lock", target);
    g_autoptr(QFileLock) lock = q_file_lock(name, works ? 0 : COMMAND_MS, works ? NULL : error);
    if (lock == NULL) {
        return works;
    }
    g_autofree char *now = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_mono_ms());
    Q_BEST_EFFORT(q_file_write_atomic(stamp, now, strlen(now), 0600, NULL));
    bool started = start_logins(login, portal, target, works ? NULL : error);
    return works || (started && wait_for_session(login, portal, target, error));
}
