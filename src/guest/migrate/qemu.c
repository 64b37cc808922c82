#include <errno.h>
#include <glib/gstdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "guest/confine/confinement.h"
#include "guest/migrate/migrate_priv.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

/* What both sides say to their QEMU. */

#define BROKEN "broken"

void
migrate_stamp(const GuestCall *call, const char *format, ...)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *stamp = g_date_time_format(now, "%Y-%m-%d %H:%M:%S");
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    guest_say(call, "%s %s", stamp, text);
}

char *
migrate_state_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/incoming-%u.json", vmid);
}

bool
migrate_set_channels(Qmp *qmp, int channels, GError **error)
{
    static const char *const multifd[] = { "multifd", NULL };

    return migrate_set_capabilities(qmp, multifd, channels > 0, error)
           && (channels == 0
               || qmp_do(qmp, "migrate-set-parameters",
                         q_json_with_int("multifd-channels", channels), QMP_COMMAND_MS, error));
}

/* Where a migration that leaves has completed, the guest stands still for it. */
static bool
has_left(Qmp *qmp, GError **error)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-status", NULL, QMP_COMMAND_MS, error);
    const char *status = answer != NULL && JSON_NODE_HOLDS_OBJECT(answer)
                             ? q_json_string(json_node_get_object(answer), "status", "")
                             : "";

    return q_is_word_of("finish-migrate postmigrate", status);
}

bool
migrate_query_source(Qmp *qmp, MigrationProgress *progress, GError **error)
{
    g_autoptr(GError) failed = NULL;

    if (!migrate_query(qmp, progress, error)) {
        return false;
    }
    if (progress->qemu == MIGRATION_QEMU_COMPLETED && !has_left(qmp, &failed)) {
        if (failed != NULL) {
            migration_progress_clear(progress);
            return q_propagate_error(error, &failed);
        }
        progress->qemu = MIGRATION_QEMU_NONE;
    }
    return true;
}

char *
migrate_stopped_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/postcopy-%u", vmid);
}

char *
migrate_paused_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/paused-%u", vmid);
}

void
migrate_tell_broken(uint32_t vmid, bool broken)
{
    g_autofree char *stopped = migrate_stopped_path(vmid);
    const char *text = broken ? BROKEN : "";

    Q_BEST_EFFORT(q_file_write_atomic(stopped, text, strlen(text), 0600, NULL));
}

bool
migrate_is_broken(uint32_t vmid)
{
    g_autofree char *stopped = migrate_stopped_path(vmid);
    g_autofree char *text = q_file_read(stopped, sizeof BROKEN, NULL, NULL);

    return g_strcmp0(text, BROKEN) == 0;
}

bool
migrate_continue(Qmp *qmp, GError **error)
{

    return qmp_do(qmp, "migrate-continue", q_json_with_string("state", "pre-switchover"),
                  QMP_COMMAND_MS, error);
}

bool
migrate_serves(uint32_t vmid)
{
    g_autofree char *stopped = migrate_stopped_path(vmid);
    g_autoptr(Qmp) qmp =
        access(stopped, F_OK) == 0 ? qmp_connect(vmid, QMP_CONNECT_MS, NULL) : NULL;
    MigrationProgress progress = { 0 };

    if (qmp == NULL || !migrate_query(qmp, &progress, NULL)) {
        return false;
    }
    migration_progress_clear(&progress);
    return progress.qemu == MIGRATION_QEMU_POSTCOPY || progress.qemu == MIGRATION_QEMU_INTERRUPTED
           || progress.qemu == MIGRATION_QEMU_DEVICE
           || (progress.qemu == MIGRATION_QEMU_PRE_SWITCHOVER && migrate_continue(qmp, NULL));
}

bool
migrate_let_run(Qmp *qmp, bool paused, GError **error)
{
    g_autoptr(JsonObject) rounds = json_object_new();

    if (!qmp_let_run(qmp, error)) {
        return false;
    }
    if (paused) { /* no error: whoever hears of one ends the guest */
        qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, NULL);
    }
    json_object_set_int_member(rounds, "initial", 50);
    json_object_set_int_member(rounds, "max", 550);
    json_object_set_int_member(rounds, "rounds", 5);
    json_object_set_int_member(rounds, "step", 100);
    /* Switches that do not hear it learn with the guest's next packet. */
    qmp_do(qmp, "announce-self", g_steal_pointer(&rounds), QMP_COMMAND_MS, NULL);
    guest_watch_memory(qmp); /* that does not come with it */
    return true;
}

/* ------------------------------------------------------------------ TLS */

static char *
tls_folder(uint32_t vmid)
{
    return confinement_is_active(vmid) ? confinement_path(vmid, CONFINEMENT_TLS)
                                       : g_strdup_printf(Q_RUN_DIR "/migrate-%u", vmid);
}

/* The 2,048-bit group of RFC 7919, appendix A.1. Without such a file QEMU looks for primes of its
 * own, which takes seconds. */
static const char dh_group[] = "-----BEGIN DH PARAMETERS-----\n"
                               "MIIBDAKCAQEA//////////+t+FRYortKmq/cViAnPTzx2LnFg84tNpWp4TZBFGQz\n"
                               "+8yTnc4kmz75fS/jY2MMddj2gbICrsRhetPfHtXV/WVhJDP1H18GbtCFY2VVPe0a\n"
                               "87VXE15/V8k1mE8McODmi3fipona8+/och3xWKE2rec1MKzKT0g6eXq8CrGCsyT7\n"
                               "YdEIqUuyyOP7uWrat2DX9GgdT0Kj3jlN9K5W7edjcrsZCwenyO4KbXCeAvzhzffi\n"
                               "7MA0BM0oNC9hkXL+nOmFg/+OTxIy7vKBg8P+OxtMb61zO7X8vC7CIAXFjvGDfRaD\n"
                               "ssbzSibBsu/6iGtCOGEoXJf//////////wIBAgICAQA=\n"
                               "-----END DH PARAMETERS-----\n";

static bool
write_group(const char *folder, GError **error)
{
    g_autofree char *path = g_build_filename(folder, "dh-params.pem", NULL);

    return q_file_write_atomic(path, dh_group, strlen(dh_group), 0644, error);
}

static bool
delete_object(Qmp *qmp, const char *id, GError **error)
{

    return qmp_do(qmp, "object-del", q_json_with_string("id", id), QMP_COMMAND_MS, error);
}

static bool
add_credentials(Qmp *qmp, const char *folder, bool server, GError **error)
{
    JsonObject *arguments = json_object_new();

    delete_object(qmp, MIGRATE_OBJECT, NULL); /* of an earlier try, perhaps with an older key */
    json_object_set_string_member(arguments, "qom-type", "tls-creds-psk");
    json_object_set_string_member(arguments, "id", MIGRATE_OBJECT);
    json_object_set_string_member(arguments, "endpoint", server ? "server" : "client");
    json_object_set_string_member(arguments, "dir", folder);
    json_object_set_boolean_member(arguments, "verify-peer", TRUE);
    /* GnuTLS changes an AES key after 2^24 records (about 64 GB), which can crash a QEMU whose
     * return path reads at that moment. ChaCha20 needs no new key. */
    json_object_set_string_member(arguments, "priority",
                                  "NORMAL:-AES-256-GCM:-AES-128-GCM:-AES-128-CCM");
    return qmp_do(qmp, "object-add", arguments, QMP_COMMAND_MS, error);
}

/* The server reads the key at the handshake, so the file stays until migrate_tls_remove(). */
bool
migrate_tls_add_key(Qmp *qmp, uint32_t vmid, const char *key, bool server, GError **error)
{
    g_autofree char *folder = tls_folder(vmid);
    g_autofree char *path = g_build_filename(folder, "keys.psk", NULL);
    g_autofree char *line = g_strdup_printf("qemu:%s\n", key);
    mode_t mode = confinement_is_active(vmid) ? 0755 : 0700; /* the VM's directory is private */

    q_dir_remove(folder);
    return q_file_make_dir(folder, mode, error)
           && (chmod(folder, mode) == 0
               || q_set_error_errno(error, errno, "cannot create '%s'", folder))
           && q_file_write_atomic(path, line, strlen(line), 0644, error)
           && (!server || write_group(folder, error))
           && add_credentials(qmp, folder, server, error);
}

void
migrate_tls_remove(Qmp *qmp, uint32_t vmid)
{
    g_autofree char *folder = tls_folder(vmid);

    if (qmp != NULL) {
        delete_object(qmp, MIGRATE_OBJECT, NULL);
    }
    q_dir_remove(folder);
}

bool
migrate_tls_stop(Qmp *qmp, GError **error)
{

    return qmp_do(qmp, "migrate-set-parameters", q_json_with_string("tls-creds", ""),
                  QMP_COMMAND_MS, error);
}
