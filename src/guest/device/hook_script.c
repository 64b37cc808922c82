#include "guest/device/hook_script.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "base/json.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "storage/core/trust.h"
#include "storage/handle.h"
#include "sys/fd.h"

#define APPROVALS_FILE "priv/hookscripts.json" /* {VOLUME: SHA-256} */

enum { SCRIPT_MAX_BYTES = 64 << 20, WRITE_TRIES = 10 };

struct HookScript {
    char *path;
    int copy_fd; /* -1: @path is on the storage */
};

/* The kernel would look for an interpreter whose name ends with '\r', or see no script at all, and
 * say that there is no such file. */
static bool
is_from_windows(const char *path)
{
    char head[256] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head - 1) : 0;

    if (fd >= 0) {
        close(fd);
    }
    head[MAX(length, 0)] = '\0';
    head[strcspn(head, "\n")] = '\0';
    return g_str_has_prefix(head, "\xef\xbb\xbf#!")
           || (g_str_has_prefix(head, "#!") && g_str_has_suffix(head, "\r"));
}

bool
hook_script_check(StorageSet *set, const char *volume, GError **error)
{
    g_autofree char *content = NULL;
    g_autofree char *path = storage_path(set, volume, NULL, NULL, &content, error);
    g_autoptr(GError) cause = NULL;

    if (path == NULL) {
        return false;
    }
    if (g_strcmp0(content, "snippets") != 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is not a snippet: expected STORAGE:snippets/NAME, on a storage "
                           "with that content type",
                           volume);
    }
    g_autoptr(StorageHandle) file = storage_handle_of(set, volume, &cause);
    if (file == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        return q_propagate_error(error, &cause);
    }
    if (file == NULL || access(storage_handle_address(file), X_OK) < 0) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' does not exist or is not executable: %s",
                           volume, path);
    }
    return !is_from_windows(storage_handle_address(file))
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s' has Windows line endings, so its interpreter is not found: "
                          "dos2unix %s",
                          volume, path);
}

/* @volume has passed hook_script_check(). */
static bool
is_on_trusted_storage(StorageSet *set, const char *volume)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));

    return storage_is_trusted(storage_set_section(set, id, NULL));
}

/* A damaged file approves nothing, and the next approval replaces it. */
static JsonObject *
read_approvals(CfsClient *cfs, uint64_t *version, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, APPROVALS_FILE, version, error);
    JsonObject *approvals = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    return text != NULL && approvals == NULL ? json_object_new() : approvals;
}

static bool
write_approval(CfsClient *cfs, const char *volume, const char *digest, GError **error)
{
    for (int try = 1;; try++) {
        uint64_t version = 0;
        g_autoptr(JsonObject) approvals = read_approvals(cfs, &version, error);
        g_autoptr(GError) cause = NULL;

        if (approvals == NULL || strcmp(q_json_string(approvals, volume, ""), digest) == 0) {
            return approvals != NULL;
        }
        json_object_set_string_member(approvals, volume, digest);
        g_autofree char *text = q_json_object_text(approvals, Q_JSON_COMPACT);
        if (cfs_write(cfs, APPROVALS_FILE, text, version, &cause)) {
            return true;
        }
        if ((cause->code != Q_ERROR_CONFLICT && cause->code != Q_ERROR_EXISTS)
            || try == WRITE_TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* A trusted storage may lose its trust later, and an unchanged script then still runs. */
bool
hook_script_approve(CfsClient *cfs, const char *volume, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);

    if (set == NULL || !hook_script_check(set, volume, NULL)) {
        return set != NULL;
    }
    bool is_needed = !is_on_trusted_storage(set, volume);
    if (!is_needed && !cluster_version_at_least(cfs, STORAGE_TRUST_SINCE)) {
        return true;
    }
    size_t length = 0;
    g_autofree char *text =
        storage_read_volume(set, volume, SCRIPT_MAX_BYTES, &length, is_needed ? error : NULL);
    if (text == NULL) {
        return !is_needed;
    }
    g_autofree char *digest =
        g_compute_checksum_for_data(G_CHECKSUM_SHA256, (const guchar *)text, length);
    return write_approval(cfs, volume, digest, error);
}

static bool
copy_if_approved(CfsClient *cfs, StorageSet *set, const char *volume, HookScript *script,
                 GError **error)
{
    size_t length = 0;
    uint64_t version = 0;
    g_autofree char *text = storage_read_volume(set, volume, SCRIPT_MAX_BYTES, &length, error);
    g_autoptr(JsonObject) approvals = text != NULL ? read_approvals(cfs, &version, error) : NULL;

    if (approvals == NULL) {
        return false;
    }
    g_autofree char *digest =
        g_compute_checksum_for_data(G_CHECKSUM_SHA256, (const guchar *)text, length);
    if (strcmp(q_json_string(approvals, volume, ""), digest) != 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is not the script that root has set, and its storage is "
                           "untrusted: review it, then run 'qm set VMID --hookscript %s'",
                           volume, volume);
    }
    script->copy_fd = memfd_create("hookscript", MFD_CLOEXEC);
    script->path = g_strdup_printf("/proc/%d/fd/%d", getpid(), script->copy_fd);
    return (script->copy_fd >= 0 && q_write_all(script->copy_fd, text, length))
           || q_set_error_errno(error, errno, "cannot copy '%s'", volume);
}

HookScript *
hook_script_open(CfsClient *cfs, StorageSet *set, const char *volume, GError **error)
{
    g_autoptr(HookScript) script = g_new0(HookScript, 1);

    script->copy_fd = -1;
    if (!hook_script_check(set, volume, error)) {
        return NULL;
    }
    if (!is_on_trusted_storage(set, volume)) {
        return copy_if_approved(cfs, set, volume, script, error) ? g_steal_pointer(&script) : NULL;
    }
    script->path = storage_path(set, volume, NULL, NULL, NULL, error);
    return script->path != NULL ? g_steal_pointer(&script) : NULL;
}

const char *
hook_script_path(const HookScript *script)
{
    return script->path;
}

void
hook_script_free(HookScript *script)
{
    if (script == NULL) {
        return;
    }
    if (script->copy_fd >= 0) {
        close(script->copy_fd);
    }
    g_free(script->path);
    g_free(script);
}
