#include "import/factors.h"
#include <string.h>
#include "access/core/openid.h"
#include "access/core/tfa.h"
#include "access/core/webauthn.h"
#include "base/property_string.h"
#include "base/section_config.h"

#define USER_FILE "user.cfg"

enum { USER_KEYS_FIELD = 8, CREDENTIAL_MAX_BYTES = 1024 };

/* ------------------------------------------------------------------ security keys */

/* @name is a list of bytes, or base64url. Returns: (transfer full) (nullable): base64url */
static char *
binary_member(JsonObject *object, const char *name, size_t min_bytes, size_t max_bytes)
{
    JsonArray *list = object != NULL ? q_json_array(object, name) : NULL;
    const char *text = object != NULL ? q_json_string(object, name, NULL) : NULL;
    g_autoptr(GBytes) decoded = text != NULL ? openid_base64_decode(text) : NULL;
    g_autoptr(GByteArray) bytes =
        decoded != NULL ? g_bytes_unref_to_array(g_steal_pointer(&decoded)) : g_byte_array_new();

    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonNode *element = json_array_get_element(list, i);
        int64_t value = JSON_NODE_HOLDS_VALUE(element) ? json_node_get_int(element) : -1;
        guint8 byte = (guint8)value;

        if (value != byte) {
            return NULL;
        }
        g_byte_array_append(bytes, &byte, 1);
    }
    return bytes->len >= min_bytes && bytes->len <= max_bytes
               ? openid_base64(bytes->data, bytes->len)
               : NULL;
}

static JsonObject *
child(JsonObject *object, const char *name)
{
    return object != NULL ? q_json_object(object, name) : NULL;
}

/* Adds the members that access/passkeys.c reads to an ES256 key. Returns: whether it did */
static bool
convert_key(JsonObject *key)
{
    JsonObject *point = child(child(child(key, "cred"), "key"), "EC_EC2");
    g_autofree char *id = binary_member(key, "cred_id", 1, CREDENTIAL_MAX_BYTES);
    g_autofree char *x = binary_member(point, "x", WEBAUTHN_COORDINATE, WEBAUTHN_COORDINATE);
    g_autofree char *y = binary_member(point, "y", WEBAUTHN_COORDINATE, WEBAUTHN_COORDINATE);

    if (id == NULL || x == NULL || y == NULL || json_object_has_member(key, "credential")
        || strcmp(q_json_string(child(key, "cred"), "type_", ""), "ES256") != 0
        || strcmp(q_json_string(point, "curve", ""), "SECP256R1") != 0) {
        return false;
    }
    json_object_set_string_member(key, "credential", id);
    json_object_set_string_member(key, "x", x);
    json_object_set_string_member(key, "y", y);
    return true;
}

static bool
convert_keys(JsonObject *cfg)
{
    g_autoptr(GList) names = json_object_get_members(q_json_object(cfg, "users"));
    bool changed = false;

    for (const GList *name = names; name != NULL; name = name->next) {
        JsonObject *user = tfa_user(cfg, name->data, false);
        JsonArray *entries = user != NULL ? q_json_array(user, "webauthn") : NULL;

        for (guint i = 0; entries != NULL && i < json_array_get_length(entries); i++) {
            JsonNode *entry = json_array_get_element(entries, i);

            changed |= JSON_NODE_HOLDS_OBJECT(entry)
                       && convert_key(child(json_node_get_object(entry), "entry"));
        }
    }
    return changed;
}

/* ------------------------------------------------------------------ lines USER:TYPE:BASE64 */

static bool
add_entry(JsonObject *user, const char *kind, guint number, JsonObject *content)
{
    g_autofree char *id = g_strdup_printf("imported-%s-%u", kind, number);

    return tfa_add_entry(user, kind, id, "imported", content, 0, NULL);
}

static bool
add_oath_keys(JsonObject *user, JsonObject *data)
{
    g_auto(GStrv) keys = q_split_list(q_json_string(data, "keys", ""));
    JsonObject *config = q_json_object(data, "config");
    int64_t digits = config != NULL ? q_json_int(config, "digits", 6) : 6;
    int64_t step_s = config != NULL ? q_json_int(config, "step", 30) : 30;
    bool added = keys[0] != NULL;

    for (guint i = 0; added && keys[i] != NULL; i++) {
        /* A key in hex gets no secret, and is reported as unusable. */
        bool is_base32 = q_matches("[A-Z2-7=]{16}|v2-[A-Z2-7=]+", keys[i]);
        const char *secret = g_str_has_prefix(keys[i], "v2-") ? keys[i] + strlen("v2-") : keys[i];
        g_autofree char *uri =
            g_strdup_printf("otpauth://totp/imported?secret=%s&digits=%" G_GINT64_FORMAT
                            "&period=%" G_GINT64_FORMAT,
                            is_base32 ? secret : "", digits, step_s);

        added = add_entry(user, "totp", i, q_json_with_string("totp", uri));
    }
    return added;
}

static bool
convert_line(JsonObject *cfg, const char *line)
{
    g_auto(GStrv) fields = g_strsplit(line, ":", 3);
    gsize size = 0;

    if (g_strv_length(fields) != 3 || !q_is_word_of("oath u2f yubico", fields[1])) {
        return false;
    }
    g_autofree guchar *decoded = g_base64_decode(fields[2], &size);
    g_autoptr(JsonObject) data =
        size > 0 ? q_json_parse_object((const char *)decoded, (gssize)size, NULL) : NULL;
    if (data == NULL) {
        return false;
    }
    JsonObject *user = tfa_user(cfg, fields[0], true);
    return strcmp(fields[1], "oath") == 0 ? add_oath_keys(user, data)
                                          : add_entry(user, fields[1], 0, json_object_ref(data));
}

/* Returns: (transfer full): NULL unless every line is understood */
static JsonObject *
convert_lines(const char *text)
{
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        if (*g_strstrip(*line) != '\0' && **line != '#' && !convert_line(cfg, *line)) {
            return NULL;
        }
    }
    return g_steal_pointer(&cfg);
}

/* ------------------------------------------------------------------ marks in user.cfg */

/* Proxmox VE leaves the mark "x" when a user's last factor is removed, and ignores it. Quorate
 * takes it for a factor that is missing, and refuses the login. */
static void
clear_stale_marks(ImportSource *source, JsonObject *cfg, ImportReport *report)
{
    g_autofree char *text = import_source_text(source, USER_FILE);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    bool changed = false;

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) fields = g_strsplit(*line, ":", -1);
        bool is_marked = g_strv_length(fields) > USER_KEYS_FIELD && strcmp(fields[0], "user") == 0
                         && q_matches("x(![a-z0-9]+)?", fields[USER_KEYS_FIELD]);
        g_autoptr(JsonObject) challenge =
            is_marked ? tfa_challenge(tfa_user(cfg, fields[1], false)) : NULL;

        if (is_marked && challenge == NULL) {
            import_report_add(report, IMPORT_CHANGES, USER_FILE,
                              "user '%s' has no enabled second factor, so its mark is removed",
                              fields[1]);
            fields[USER_KEYS_FIELD][0] = '\0';
            g_free(*line);
            *line = g_strjoinv(":", fields);
            changed = true;
        }
    }
    if (changed) {
        g_autofree char *edited = g_strjoinv("\n", lines);
        import_source_set(source, USER_FILE, edited);
    }
}

void
import_convert_factors(ImportSource *source, ImportReport *report)
{
    g_autofree char *text = import_source_text(source, IMPORT_TFA_FILE);

    /* Without the file, the copy may be incomplete: every mark stays. */
    if (text == NULL) {
        return;
    }
    g_autoptr(JsonObject) cfg = tfa_parse(text, NULL);
    bool changed = cfg != NULL && convert_keys(cfg);
    if (cfg == NULL) {
        cfg = convert_lines(text);
        changed = cfg != NULL;
    }
    if (changed) {
        g_autofree char *converted = q_json_object_text(cfg, Q_JSON_COMPACT);
        import_source_set(source, IMPORT_TFA_FILE, converted);
    }
    if (cfg != NULL) {
        clear_stale_marks(source, cfg, report);
    }
}
