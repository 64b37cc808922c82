#include "notify/core/reach.h"
#include <string.h>
#include "base/section_repeat.h"

constexpr int64_t HOUR_MS = 3600 * 1000;
constexpr int WEEK_HOURS = 7 * 24;
constexpr int64_t SOME_WEEK_MS = 1'799'020'800'000 + HOUR_MS / 2; /* in January 2027 */

/* Members of a target's results. A node of 0.5.0 keeps them when it records a later success. */
#define DIGEST "settings"
#define DIGEST_TIME "settings-time"

/* @value: (nullable) */
static void
add_setting(GChecksum *sum, const char *name, const char *value)
{
    if (value != nullptr) {
        g_checksum_update(sum, (const guchar *)name, (gssize)strlen(name) + 1);
        g_checksum_update(sum, (const guchar *)value, (gssize)strlen(value) + 1);
    }
}

/* @section: (nullable) */
static void
add_option(GChecksum *sum, const NotifyContext *context, const QSection *section, const char *key)
{
    g_auto(GStrv) values = section != nullptr ? q_section_get_all(section, key) : nullptr;

    for (char **value = values; value != nullptr && *value != nullptr; value++) {
        add_setting(sum, key, *value);
        if (g_str_equal(key, "mailto-user")) {
            add_setting(sum, "address", g_hash_table_lookup(context->addresses, *value));
        }
    }
}

char *
notify_target_digest(const NotifyContext *context, const char *target)
{
    const QSection *section =
        notify_config_find(context->config, NOTIFY_TARGET_TYPES, target, nullptr);
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);

    if (section == nullptr) {
        return g_strdup("");
    }
    const char *type = q_section_type(section);
    for (const QKey *key = notify_keys; key->name != nullptr; key++) {
        if (q_key_find(notify_keys, type, key->name) == key
            && !q_is_word_of("comment disable author", key->name)) {
            add_option(sum, context,
                       key->secret ? notify_config_private(context->config, section) : section,
                       key->name);
        }
    }
    if (q_is_word_of("gotify webhook", type)) {
        add_setting(sum, "http_proxy", context->http_proxy);
    } else if (q_section_get(section, "from-address", nullptr) == nullptr) {
        add_setting(sum, "email_from", context->email_from);
    }
    add_setting(sum, "type", type);
    return g_strdup(g_checksum_get_string(sum));
}

void
notify_success_bind(JsonObject *results, const char *target, const char *digest)
{
    JsonObject *result = q_json_object(results, target);

    if (result != nullptr) {
        json_object_set_string_member(result, DIGEST, digest);
        json_object_set_int_member(result, DIGEST_TIME, q_json_int(result, "last-success", 0));
    }
}

/* @result: (nullable). It is also true if there is no success. */
static bool
is_bound(JsonObject *result)
{
    return result == nullptr
           || q_json_int(result, DIGEST_TIME, 0) == q_json_int(result, "last-success", 0);
}

const char *
notify_success_unbound(JsonObject *results)
{
    g_autoptr(GList) names = json_object_get_members(results);

    for (const GList *name = names; name != nullptr; name = name->next) {
        if (!is_bound(q_json_object(results, name->data))) {
            return name->data;
        }
    }
    return nullptr;
}

bool
notify_target_has_changed(const NotifyContext *context, JsonObject *results, const char *target)
{
    JsonObject *result = q_json_object(results, target);
    g_autofree char *digest = notify_target_digest(context, target);

    return result != nullptr && is_bound(result)
           && !g_str_equal(q_json_string(result, DIGEST, digest), digest);
}

static NotifyEvent *
probe_new(void)
{
    NotifyEvent *event = notify_event_new("node-down", "node", NOTIFY_ERROR, "", "");

    event->id = g_strdup("probe");
    event->time_ms = SOME_WEEK_MS;
    return event;
}

GPtrArray *
notify_working_targets(const NotifyContext *context, JsonObject *results)
{
    g_autoptr(GPtrArray) targets = notify_config_sections(context->config, NOTIFY_TARGET_TYPES);
    g_autoptr(NotifyEvent) event = probe_new();
    GPtrArray *working = g_ptr_array_new();

    for (guint i = 0; i < targets->len; i++) {
        const char *name = q_section_id(targets->pdata[i]);
        JsonObject *result = q_json_object(results, name);
        int64_t success_s = result != nullptr ? q_json_int(result, "last-success", 0) : 0;

        if (success_s == 0 || q_json_int(result, "last-error-time", 0) > success_s
            || q_section_get_bool(targets->pdata[i], "disable", false)
            || notify_target_has_changed(context, results, name)) {
            continue;
        }
        g_autoptr(JsonObject) request = notify_request_new(context, name, event, nullptr);
        if (request != nullptr) {
            g_ptr_array_add(working, (gpointer)name);
        }
    }
    return working;
}

bool
notify_mailto_works(const NotifyContext *context, JsonObject *results, const GPtrArray *working,
                    char **mailto)
{
    g_autoptr(NotifyEvent) event = probe_new();
    JsonObject *result = q_json_object(results, NOTIFY_MAILTO_TARGET);
    bool works = result != nullptr && !json_object_has_member(result, "last-error");

    for (guint i = 0; result == nullptr && !works && i < working->len; i++) {
        works = notify_config_find(context->config, "sendmail", working->pdata[i], nullptr);
    }
    event->mailto = g_strdupv(mailto);
    g_autoptr(JsonObject) request =
        notify_request_new(context, NOTIFY_MAILTO_TARGET, event, nullptr);
    return works && request != nullptr;
}

static bool
is_routed(const NotifyContext *context, const GPtrArray *working, const char *type,
          const char *node, int hour)
{
    g_autoptr(NotifyEvent) event = notify_event_new(type, node, NOTIFY_ERROR, "", "");

    event->time_ms = SOME_WEEK_MS + hour * HOUR_MS;
    g_auto(GStrv) routed = notify_config_route(context->config, event, context->zone, nullptr);
    for (guint i = 0; i < working->len; i++) {
        if (g_strv_contains((const char *const *)routed, working->pdata[i])) {
            return true;
        }
    }
    return false;
}

static bool
has_calendar(const NotifyConfig *config)
{
    g_autoptr(GPtrArray) matchers = notify_config_sections(config, NOTIFY_MATCHER);

    for (guint i = 0; i < matchers->len; i++) {
        if (q_section_get(matchers->pdata[i], "match-calendar", nullptr) != nullptr) {
            return true;
        }
    }
    return false;
}

/* The nodes take turns through the hours, which keeps the cost at their sum. */
bool
notify_reaches(const NotifyContext *context, const GPtrArray *working, const char *type,
               const char *const *nodes)
{
    int count = (int)g_strv_length((char **)nodes);
    int turns = has_calendar(context->config) ? MAX(count, WEEK_HOURS) : count;

    for (int i = 0; count > 0 && i < turns; i++) {
        if (!is_routed(context, working, type, nodes[i % count], i)) {
            return false;
        }
    }
    return true;
}
