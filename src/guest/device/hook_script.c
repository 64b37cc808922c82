#include "guest/device/hook_script.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "storage/files/approvals.h"
#include "storage/files/handle.h"
#include "storage/files/open.h"
#include "storage/volume_handle.h"
#include "sys/fd.h"
#include "sys/file.h"

enum { SCRIPT_MAX_BYTES = 64 << 20 };

struct HookScript {
    char *name;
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
    /* Through libnfs, the script runs from a copy, whatever its mode. */
    if (file == NULL || (path[0] == '/' && access(storage_handle_address(file), X_OK) < 0)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' does not exist or is not executable: %s",
                           volume, path);
    }
    return !is_from_windows(storage_handle_address(file))
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s' has Windows line endings, so its interpreter is not found: "
                          "dos2unix %s",
                          volume, path);
}

/* Returns: (nullable): the storage of @name, if that is a volume */
static const QSection *
section_of(StorageSet *set, const char *name)
{
    g_autofree char *id = g_strndup(name, strcspn(name, ":"));

    return name[0] != '/' ? storage_set_section(set, id, NULL) : NULL;
}

bool
hook_script_needs_approval(StorageSet *set, const char *name)
{
    const QSection *section = section_of(set, name);

    if (section == NULL) {
        g_autofree char *root = NULL;

        g_free(name[0] == '/' ? storage_locate_path(name, &root) : NULL);
        return root != NULL;
    }
    g_autofree char *path = storage_path(set, name, NULL, NULL, NULL, NULL);
    /* A snippet of a local storage may be a link to a share. */
    return !storage_is_trusted(section)
           || (storage_trust_option(section) == STORAGE_TRUST_UNSET && path != NULL
               && storage_path_is_on_share(path));
}

static char *
read_script(StorageSet *set, const char *name, size_t *length, GError **error)
{
    if (name[0] != '/') {
        return storage_read_volume(set, name, SCRIPT_MAX_BYTES, length, error);
    }
    g_autofree char *root = NULL;
    g_autofree char *path = storage_locate_path(name, &root);
    g_auto(StoragePin) pin = { 0 };
    int failed = storage_pin(root, path, &pin);

    if (failed != 0) {
        storage_open_error(error, failed, name);
        return NULL;
    }
    return q_file_read(pin.path, SCRIPT_MAX_BYTES, length, error);
}

char *
hook_script_digest(StorageSet *set, const char *name, GError **error)
{
    size_t length = 0;
    g_autofree char *text = read_script(set, name, &length, error);

    return text != NULL
               ? g_compute_checksum_for_data(G_CHECKSUM_SHA256, (const guchar *)text, length)
               : NULL;
}

/* A trusted storage may lose its trust later, and an unchanged script then still runs. */
bool
hook_script_approve(CfsClient *cfs, const char *name, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);

    if (set == NULL
        || !(name[0] == '/' ? g_file_test(name, G_FILE_TEST_IS_REGULAR)
                            : hook_script_check(set, name, NULL))) {
        return set != NULL;
    }
    bool is_needed = hook_script_needs_approval(set, name);
    g_autofree char *digest = hook_script_digest(set, name, is_needed ? error : NULL);
    if (digest == NULL) {
        return !is_needed;
    }
    g_autoptr(JsonObject) approval = q_json_with_string(name, digest);
    return approvals_add(cfs, SCRIPT_APPROVALS_FILE, approval, error);
}

/* Before the conversion has approved it, a script is what the release before would run. */
static bool
check_approved(CfsClient *cfs, StorageSet *set, const char *name, const char *digest,
               GError **error)
{
    const QSection *section = section_of(set, name);
    /* In this order, because the conversion changes both files at once. */
    bool is_awaited = approvals_are_awaited(cfs, section);
    g_autoptr(JsonObject) approvals = approvals_read(cfs, SCRIPT_APPROVALS_FILE, NULL, error);

    if (approvals == NULL) {
        return false;
    }
    const char *approved = q_json_string(approvals, name, NULL);
    if (g_strcmp0(approved, digest) == 0 || (is_awaited && (section != NULL || approved == NULL))) {
        return true;
    }
    g_autofree char *remedy = storage_approval_remedy(name);
    return q_set_error(error, Q_ERROR_INVALID,
                       "'%s' is not the script that root has set, and its storage is untrusted%s",
                       name, remedy);
}

static bool
copy_script(HookScript *script, const char *text, size_t length, GError **error)
{
    g_free(script->path);
    script->copy_fd = memfd_create("hookscript", MFD_CLOEXEC);
    script->path = g_strdup_printf("/proc/%d/fd/%d", getpid(), script->copy_fd);
    return (script->copy_fd >= 0 && q_write_all(script->copy_fd, text, length))
           || q_set_error_errno(error, errno, "cannot copy the hook script");
}

HookScript *
hook_script_open(CfsClient *cfs, StorageSet *set, const char *name, GError **error)
{
    g_autoptr(HookScript) script = g_new0(HookScript, 1);

    script->copy_fd = -1;
    script->name = g_strdup(name);
    script->path = name[0] == '/' ? g_strdup(name)
                   : hook_script_check(set, name, error)
                       ? storage_path(set, name, NULL, NULL, NULL, error)
                       : NULL;
    if (script->path == NULL) {
        return NULL;
    }
    bool needs_approval = hook_script_needs_approval(set, name);
    if (!needs_approval && script->path[0] == '/') {
        return g_steal_pointer(&script);
    }
    size_t length = 0;
    g_autofree char *text = read_script(set, name, &length, error);
    if (text == NULL) {
        return NULL;
    }
    g_autofree char *digest =
        g_compute_checksum_for_data(G_CHECKSUM_SHA256, (const guchar *)text, length);
    return (!needs_approval || check_approved(cfs, set, name, digest, error))
                   && copy_script(script, text, length, error)
               ? g_steal_pointer(&script)
               : NULL;
}

const char *
hook_script_path(const HookScript *script)
{
    return script->path;
}

void
hook_script_explain(const HookScript *script, GError **error)
{
    if (script->copy_fd >= 0) {
        q_prefix_error(error,
                       "'%s' is on an untrusted storage, so it ran from a copy: ", script->name);
    }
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
    g_free(script->name);
    g_free(script->path);
    g_free(script);
}
