#include "ops/conversion/encoding.h"
#include "base/error.h"

/* While this row is pending, quorate-cfsd responds with the converted file. */
static bool
convert_file(const Conversion *conversion, const char *path, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(JsonObject) file = cfs_client_call(
        conversion->cfs, "get", q_json_with_string("path", path), CFS_TIMEOUT_MS, &cause);

    if (file == nullptr) {
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    if (!q_json_bool(file, "converted", false)) {
        return true;
    }
    if (!cfs_write(conversion->cfs, path, q_json_string(file, "text", ""),
                   (uint64_t)q_json_int(file, "version", 0), error)) {
        return q_prefix_error(error, "cannot convert '%s' to UTF-8: ", path);
    }
    conversion_note(conversion, "converted '%s' to UTF-8", path);
    return true;
}

bool
conversion_encoding(const Conversion *conversion, GError **error)
{
    g_autoptr(JsonObject) list = cfs_client_call(
        conversion->cfs, "files", q_json_with_int("since", -1), CFS_TIMEOUT_MS, error);

    if (list == nullptr) {
        return false;
    }
    g_autoptr(GList) paths = json_object_get_members(q_json_object(list, "versions"));
    bool is_complete = true;
    for (const GList *path = paths; path != nullptr; path = path->next) {
        is_complete &= convert_file(conversion, path->data, is_complete ? error : nullptr);
    }
    return is_complete;
}
