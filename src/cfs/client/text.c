#include "cfs/client/text.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "rpc/frame.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

constexpr size_t FILE_MAX_BYTES = 1024UL * 1024;

/* @fault: (transfer full). Daemons read a file again and again. */
static void
warn_once(char *fault)
{
    static GMutex mutex;
    static GHashTable *logged;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&mutex);
    if (logged == nullptr) {
        logged = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    }
    if (g_hash_table_add(logged, fault)) {
        q_warn("%s", fault);
    }
}

void
cfs_text_warn(const char *name, const void *data, size_t size)
{
    g_autofree char *path = g_build_filename(Q_PVE_DIR, name, nullptr);
    char *fault = q_text_encoding_fault(path, data, size);

    if (fault != nullptr) {
        warn_once(fault);
    }
}

JsonObject *
cfs_last_good_arguments(const char *name)
{
    JsonObject *arguments = q_json_with_string("path", name);

    json_object_set_boolean_member(arguments, "last_good", TRUE);
    return arguments;
}

bool
cfs_response_has_fault(JsonObject *ok)
{
    const char *fault = ok != nullptr ? q_json_string(ok, "fault", nullptr) : nullptr;

    if (fault != nullptr && cfs_response_is_readable(ok)) {
        warn_once(g_strconcat("the file's last good version applies, because ", fault, nullptr));
    }
    return fault != nullptr;
}

char *
cfs_text_decode(const char *name, const void *data, size_t size, GError **error)
{
    if (q_text_is_password_file(name, data, size)) {
        g_autofree char *bytes = g_strndup(data, size);

        return g_strdup(q_text_skip_mark(bytes));
    }
    g_autofree char *path = g_build_filename(Q_PVE_DIR, name, nullptr);
    char *text = q_text_decode(path, data, size, error);

    if (text != nullptr) {
        cfs_text_warn(name, data, size);
    }
    return text;
}

char *
cfs_read_mounted(const char *name, GError **error)
{
    g_autofree char *path = g_build_filename(Q_PVE_DIR, name, nullptr);
    size_t size = 0;
    g_autofree char *bytes = q_file_read(path, FILE_MAX_BYTES, &size, error);

    if (bytes == nullptr) {
        return nullptr;
    }
    /* During an upgrade, quorate-cfsd's socket has the converted file, and its mount does not. */
    g_autoptr(CfsClient) cfs = g_utf8_validate_len(bytes, size, nullptr)
                                   ? nullptr
                                   : cfs_client_connect("quorate", nullptr);
    char *text = cfs != nullptr ? cfs_read(cfs, name, nullptr, nullptr, nullptr) : nullptr;
    return text != nullptr ? text : cfs_text_decode(name, bytes, size, error);
}

bool
cfs_response_is_readable(JsonObject *ok)
{
    g_autoptr(GBytes) bytes =
        json_object_has_member(ok, "base64") ? cfs_json_bytes(ok, nullptr) : nullptr;

    return bytes == nullptr
           || q_text_is_readable(g_bytes_get_data(bytes, nullptr), g_bytes_get_size(bytes));
}
