#include "access/core/tfa.h"
#include <liboath/oath.h>
#include <string.h>
#include "access/core/ticket.h"
#include "base/json_fields.h"

enum { STEPS_AROUND = 1 };

static const char *const kinds[] = { "totp", "webauthn", "u2f", "yubico" };

/* ------------------------------------------------------------------ the file */

JsonObject *
tfa_parse(const char *text, GError **error)
{
    if (strspn(text, " \r\n\t") == strlen(text)) {
        JsonObject *empty = json_object_new();
        json_object_set_object_member(empty, "users", json_object_new());
        return empty;
    }
    JsonObject *cfg = q_json_parse_object(text, -1, error);
    if (cfg == NULL) {
        q_prefix_error(error, "priv/tfa.cfg: ");
        return NULL;
    }
    if (q_json_object(cfg, "users") == NULL) {
        json_object_set_object_member(cfg, "users", json_object_new());
    }
    return cfg;
}

JsonObject *
tfa_user(JsonObject *cfg, const char *user, bool make)
{
    JsonObject *users = q_json_object(cfg, "users");
    JsonObject *found = q_json_object(users, user);

    if (found == NULL && make) {
        found = json_object_new();
        json_object_set_object_member(users, user, found);
    }
    return found;
}

/* ------------------------------------------------------------------ entries */

static JsonObject *
entry_at(JsonObject *user, const char *kind, guint n)
{
    return q_json_object_at(q_json_array(user, kind), n);
}

static JsonObject *
find_entry(JsonObject *user, const char *id, const char **kind, guint *index)
{
    JsonObject *entry;

    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        for (guint i = 0; (entry = entry_at(user, kinds[k], i)) != NULL; i++) {
            if (strcmp(q_json_string(entry, "id", ""), id) == 0) {
                *kind = kinds[k];
                *index = i;
                return entry;
            }
        }
    }
    *kind = "recovery";
    *index = 0;
    return strcmp(id, "recovery") == 0 ? q_json_object(user, "recovery") : NULL;
}

static JsonObject *
row_of(JsonObject *entry, const char *kind)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "id", q_json_string(entry, "id", "recovery"));
    json_object_set_string_member(row, "type", kind);
    json_object_set_string_member(row, "description", q_json_string(entry, "description", ""));
    json_object_set_int_member(row, "created", q_json_int(entry, "created", 0));
    json_object_set_int_member(row, "enable", q_json_bool(entry, "enable", true));
    return row;
}

JsonArray *
tfa_rows(JsonObject *user)
{
    JsonArray *rows = json_array_new();
    JsonObject *entry;

    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        for (guint i = 0; (entry = entry_at(user, kinds[k], i)) != NULL; i++) {
            json_array_add_object_element(rows, row_of(entry, kinds[k]));
        }
    }
    if ((entry = q_json_object(user, "recovery")) != NULL) {
        json_array_add_object_element(rows, row_of(entry, "recovery"));
    }
    return rows;
}

JsonObject *
tfa_row(JsonObject *user, const char *id)
{
    const char *kind;
    guint index;
    JsonObject *entry = find_entry(user, id, &kind, &index);

    return entry != NULL ? row_of(entry, kind) : NULL;
}

bool
tfa_change(JsonObject *user, const char *id, const char *description, int enable)
{
    const char *kind;
    guint index;
    JsonObject *entry = find_entry(user, id, &kind, &index);

    if (entry != NULL && description != NULL) {
        json_object_set_string_member(entry, "description", description);
    }
    if (entry != NULL && enable == 0) {
        json_object_set_boolean_member(entry, "enable", FALSE);
    } else if (entry != NULL && enable > 0 && json_object_has_member(entry, "enable")) {
        json_object_remove_member(entry, "enable");
    }
    return entry != NULL;
}

bool
tfa_remove(JsonObject *user, const char *id)
{
    const char *kind;
    guint index;

    if (find_entry(user, id, &kind, &index) == NULL) {
        return false;
    }
    if (strcmp(kind, "recovery") == 0) {
        json_object_remove_member(user, kind);
    } else {
        json_array_remove_element(q_json_array(user, kind), index);
    }
    return true;
}

bool
tfa_add_entry(JsonObject *user, const char *kind, const char *id, const char *description,
              JsonObject *content, int64_t now_s, GError **error)
{
    g_autoptr(JsonArray) rows = tfa_rows(user);
    JsonObject *entry = json_object_new();

    json_object_set_string_member(entry, "id", id);
    json_object_set_string_member(entry, "description", description);
    json_object_set_int_member(entry, "created", now_s);
    json_object_set_object_member(entry, "entry", content);
    if (json_array_get_length(rows) >= TFA_ENTRIES) {
        json_object_unref(entry);
        return q_set_error(error, Q_ERROR_INVALID,
                           "the user has %d second factors: remove one first", TFA_ENTRIES);
    }
    if (q_json_array(user, kind) == NULL) {
        json_object_set_array_member(user, kind, json_array_new());
    }
    json_array_add_object_element(q_json_array(user, kind), entry);
    return true;
}

/* ------------------------------------------------------------------ time-based codes */

typedef struct {
    char *secret; /* raw */
    size_t length;
    int64_t digits, period;
    int flags; /* of liboath: the hash */
} Totp;

static void
totp_clear(Totp *totp)
{
    free(totp->secret); /* liboath's */
}

static bool
totp_parse(const char *uri, Totp *totp)
{
    static const struct {
        const char *name;
        int flags;
    } hashes[] = { { "SHA1", 0 },
                   { "SHA256", OATH_TOTP_HMAC_SHA256 },
                   { "SHA512", OATH_TOTP_HMAC_SHA512 } };
    const char *mark = strchr(uri, '?');

    *totp = (Totp){ .digits = 6, .period = 30 };
    if (!g_str_has_prefix(uri, "otpauth://totp/") || mark == NULL) {
        return false;
    }
    g_auto(GStrv) pairs = g_strsplit(mark + 1, "&", -1);
    bool hash_known = true;
    for (char **pair = pairs; *pair != NULL; pair++) {
        g_auto(GStrv) sides = g_strsplit(*pair, "=", 2);
        g_autofree char *value =
            sides[0] != NULL && sides[1] != NULL ? g_uri_unescape_string(sides[1], NULL) : NULL;
        if (value == NULL) {
            continue;
        }
        if (strcmp(sides[0], "secret") == 0 && totp->secret == NULL) {
            oath_base32_decode(value, strlen(value), &totp->secret, &totp->length);
        } else if (strcmp(sides[0], "digits") == 0) {
            totp->digits = g_ascii_strtoll(value, NULL, 10);
        } else if (strcmp(sides[0], "period") == 0) {
            totp->period = g_ascii_strtoll(value, NULL, 10);
        } else if (strcmp(sides[0], "algorithm") == 0) {
            hash_known = false;
            for (size_t i = 0; i < G_N_ELEMENTS(hashes); i++) {
                if (g_ascii_strcasecmp(hashes[i].name, value) == 0) {
                    hash_known = true;
                    totp->flags = hashes[i].flags;
                }
            }
        }
    }
    return hash_known && totp->secret != NULL && totp->length > 0 && totp->digits >= 6
           && totp->digits <= 8 && totp->period >= 10 && totp->period <= 120;
}

/* Returns: the counter of the step that @code is of; -1: of none around now */
static int64_t
totp_match(const Totp *totp, const char *code, int64_t now_s)
{
    for (int64_t step = -STEPS_AROUND; step <= STEPS_AROUND; step++) {
        int64_t at_s = now_s + step * totp->period;
        char expected[16];
        if (oath_totp_generate2(totp->secret, totp->length, (time_t)at_s, (unsigned)totp->period, 0,
                                (unsigned)totp->digits, totp->flags, expected)
                == OATH_OK
            && ticket_equal_secret(expected, code)) {
            return at_s / totp->period;
        }
    }
    return -1;
}

/* "entry" is the URI, or {"totp":URI,"last-count":N} once a code was used. */
static const char *
totp_entry_uri(JsonObject *entry)
{
    JsonObject *used = q_json_object(entry, "entry");

    return used != NULL ? q_json_string(used, "totp", "") : q_json_string(entry, "entry", "");
}

bool
tfa_totp_is_valid(JsonObject *entry)
{
    Totp totp;
    bool valid = totp_parse(totp_entry_uri(entry), &totp);

    totp_clear(&totp);
    return valid;
}

static bool
totp_entry_takes(JsonObject *entry, const char *code, int64_t now_s)
{
    JsonObject *used = q_json_object(entry, "entry");
    const char *uri = totp_entry_uri(entry);
    Totp totp;
    int64_t count = totp_parse(uri, &totp) ? totp_match(&totp, code, now_s) : -1;

    totp_clear(&totp);
    if (count < 0 || !q_json_bool(entry, "enable", true)
        || (used != NULL && count <= q_json_int(used, "last-count", -1))) {
        return false;
    }
    JsonObject *now_used = json_object_new();
    json_object_set_string_member(now_used, "totp", uri);
    json_object_set_int_member(now_used, "last-count", count);
    json_object_set_object_member(entry, "entry", now_used);
    return true;
}

bool
tfa_add_totp(JsonObject *user, const char *id, const char *description, const char *uri,
             const char *code, int64_t now_s, GError **error)
{
    Totp totp;
    bool parsed = totp_parse(uri, &totp);
    int64_t count = parsed ? totp_match(&totp, code, now_s) : -1;

    totp_clear(&totp);
    if (!parsed) {
        return q_error_blame(error, "totp", "expected otpauth://totp/NAME?secret=BASE32…");
    }
    if (count < 0) {
        return q_error_blame(error, "value", "wrong code: check the clock of the device");
    }
    JsonObject *used = json_object_new();
    json_object_set_string_member(used, "totp", uri);
    json_object_set_int_member(used, "last-count", count);
    return tfa_add_entry(user, "totp", id, description, used, now_s, error);
}

/* ------------------------------------------------------------------ recovery keys */

static char *
recovery_hash(const char *secret, const char *code)
{
    return g_compute_hmac_for_string(G_CHECKSUM_SHA256, (const guchar *)secret, strlen(secret),
                                     code, -1);
}

void
tfa_add_recovery(JsonObject *user, const char *secret, const char *const *codes, int64_t now_s)
{
    JsonObject *recovery = json_object_new();
    JsonArray *entries = json_array_new();

    for (const char *const *code = codes; *code != NULL; code++) {
        g_autofree char *hash = recovery_hash(secret, *code);
        json_array_add_string_element(entries, hash);
    }
    json_object_set_string_member(recovery, "secret", secret);
    json_object_set_array_member(recovery, "entries", entries);
    json_object_set_int_member(recovery, "created", now_s);
    json_object_set_object_member(user, "recovery", recovery);
}

static const char *
recovery_entry(JsonArray *entries, guint n)
{
    JsonNode *entry = json_array_get_element(entries, n);

    return JSON_NODE_HOLDS_VALUE(entry) ? json_node_get_string(entry) : NULL;
}

/* A key is used up by being used. */
static bool
recovery_takes(JsonObject *user, const char *code)
{
    JsonObject *recovery = q_json_object(user, "recovery");
    JsonArray *entries = recovery != NULL ? q_json_array(recovery, "entries") : NULL;

    if (entries == NULL || !q_json_bool(recovery, "enable", true)) {
        return false;
    }
    g_autofree char *hash = recovery_hash(q_json_string(recovery, "secret", ""), code);
    JsonArray *left = json_array_new();
    bool found = false;
    for (guint i = 0; i < json_array_get_length(entries); i++) {
        const char *entry = recovery_entry(entries, i);
        bool hit = entry != NULL && ticket_equal_secret(entry, hash);
        found = found || hit;
        if (entry == NULL || hit) {
            json_array_add_null_element(left);
        } else {
            json_array_add_string_element(left, entry);
        }
    }
    json_object_set_array_member(recovery, "entries", left);
    return found;
}

/* ------------------------------------------------------------------ asking and judging */

static bool
any_enabled(JsonObject *user, const char *kind)
{
    JsonObject *entry;

    for (guint i = 0; (entry = entry_at(user, kind, i)) != NULL; i++) {
        if (q_json_bool(entry, "enable", true)) {
            return true;
        }
    }
    return false;
}

JsonObject *
tfa_challenge(JsonObject *user)
{
    JsonObject *recovery = user != NULL ? q_json_object(user, "recovery") : NULL;
    JsonArray *entries = recovery != NULL && q_json_bool(recovery, "enable", true)
                             ? q_json_array(recovery, "entries")
                             : NULL;
    g_autoptr(JsonObject) challenge = json_object_new();
    g_autoptr(JsonArray) unused = json_array_new();
    bool factor = false;

    if (user == NULL) {
        return NULL;
    }
    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        if (any_enabled(user, kinds[k])) {
            factor = true;
            json_object_set_boolean_member(challenge, kinds[k], TRUE);
        }
    }
    for (guint i = 0; entries != NULL && i < json_array_get_length(entries); i++) {
        if (recovery_entry(entries, i) != NULL) {
            json_array_add_int_element(unused, i);
        }
    }
    if (!factor && entries == NULL) {
        return NULL;
    }
    /* With all keys used up and nothing else, the user is asked what cannot be answered, rather
     * than let in with one factor: an administrator removes the entry. */
    json_object_set_array_member(challenge, "recovery", g_steal_pointer(&unused));
    return g_steal_pointer(&challenge);
}

static int64_t
count_up(JsonObject *user, const char *name)
{
    int64_t count = q_json_int(user, name, 0) + 1;

    json_object_set_int_member(user, name, count);
    return count;
}

static void
forget(JsonObject *user, const char *name)
{
    if (json_object_has_member(user, name)) {
        json_object_remove_member(user, name);
    }
}

static void
remember_failure(JsonObject *user, bool totp, int64_t now_s)
{
    if (totp && count_up(user, "totp-failures") >= TFA_TOTP_TRIES) {
        json_object_set_boolean_member(user, "totp-locked", TRUE);
    }
    if (count_up(user, "tfa-failures") >= TFA_TRIES) {
        json_object_set_int_member(user, "tfa-locked-until", now_s + TFA_LOCKED_S);
        forget(user, "tfa-failures");
    }
}

static bool
is_locked(JsonObject *user, int64_t now_s, GError **error)
{
    return q_json_int(user, "tfa-locked-until", 0) > now_s
           && !q_set_error(error, Q_ERROR_UNAUTHENTICATED, "second factors are locked");
}

static bool
conclude(JsonObject *user, bool good, bool totp, int64_t now_s, GError **error)
{
    if (!good) {
        remember_failure(user, totp, now_s);
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "wrong second factor");
    }
    forget(user, "totp-failures");
    forget(user, "tfa-failures");
    return true;
}

bool
tfa_check_other(JsonObject *user, bool good, int64_t now_s, GError **error)
{
    return !is_locked(user, now_s, error) && conclude(user, good, false, now_s, error);
}

bool
tfa_check(JsonObject *user, const char *response, int64_t now_s, GError **error)
{
    bool recovery = g_str_has_prefix(response, "recovery:");
    const char *code = g_str_has_prefix(response, "totp:") ? response + strlen("totp:") : response;
    bool good = false;
    JsonObject *entry;

    if (is_locked(user, now_s, error)) {
        return false;
    }
    if (recovery) {
        good = recovery_takes(user, response + strlen("recovery:"));
    } else if (q_json_bool(user, "totp-locked", false)) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                           "totp is locked after too many wrong codes: use a recovery key");
    }
    for (guint i = 0; !recovery && !good && (entry = entry_at(user, "totp", i)) != NULL; i++) {
        good = totp_entry_takes(entry, code, now_s);
    }
    if (good && recovery) {
        forget(user, "totp-locked");
    }
    return conclude(user, good, !recovery, now_s, error);
}

const char *
tfa_locked(JsonObject *user, int64_t now_s)
{
    return is_locked(user, now_s, NULL)              ? "all"
           : q_json_bool(user, "totp-locked", false) ? "totp"
                                                     : NULL;
}

bool
tfa_unlock(JsonObject *user)
{
    bool locked =
        q_json_bool(user, "totp-locked", false) || json_object_has_member(user, "tfa-locked-until");

    forget(user, "totp-locked");
    forget(user, "tfa-locked-until");
    forget(user, "totp-failures");
    forget(user, "tfa-failures");
    return locked;
}
