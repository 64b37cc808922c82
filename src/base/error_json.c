#include "base/error_json.h"
#include <string.h>

/* clang-format off */
static const struct {
    const char *name;
    bool is_public;
} reasons[Q_REASONS] = {
    [Q_REASON_MISSING_OBJECT] = { "missing-object" },
    [Q_REASON_STORAGE_FAULT]  = { "storage-fault" },
    [Q_REASON_CONTENT_TYPE]   = { "content-type" },
    [Q_REASON_LOGIN_REFUSED]  = { "login-refused" },
    [Q_REASON_CLOCK_SKEW]     = { "clock-skew",    true },
    [Q_REASON_LINK1_MISSING]  = { "link1-missing", true },
};
/* clang-format on */

void
q_error_write_reasons(const GError *error, bool is_public, JsonObject *object)
{
    g_autoptr(JsonArray) names = json_array_new();

    for (QReason reason = 0; reason < Q_REASONS; reason++) {
        if (q_error_has_reason(error, reason) && (!is_public || reasons[reason].is_public)) {
            json_array_add_string_element(names, reasons[reason].name);
        }
    }
    if (json_array_get_length(names) > 0) {
        json_object_set_array_member(object, "reasons", g_steal_pointer(&names));
    }
}

static bool
has_reason(JsonObject *object, QReason reason)
{
    JsonArray *names = q_json_array(object, "reasons");

    for (guint i = 0; names != NULL && i < json_array_get_length(names); i++) {
        if (strcmp(q_json_string_at(names, i), reasons[reason].name) == 0) {
            return true;
        }
    }
    return false;
}

void
q_error_read_reasons(GError **error, JsonObject *object)
{
    for (QReason reason = 0; object != NULL && reason < Q_REASONS; reason++) {
        if (has_reason(object, reason)) {
            q_error_add_reason(error, reason);
        }
    }
}

JsonObject *
q_error_to_json(const GError *error)
{
    QError code = error->domain == Q_ERROR ? (QError)error->code : Q_ERROR_INTERNAL;
    JsonObject *object = q_json_with_string("code", q_error_code_name(code));

    json_object_set_string_member(object, "message", error->message);
    q_error_write_reasons(error, false, object);
    return object;
}

bool
q_error_from_json(GError **error, JsonObject *object, const char *fallback)
{
    q_set_error(error, q_error_code_parse(q_json_string(object, "code", "")), "%s",
                q_json_string(object, "message", fallback));
    q_error_read_reasons(error, object);
    return false;
}
