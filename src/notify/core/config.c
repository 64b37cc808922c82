#include "notify/core/config.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_repeat.h"
#include "base/sorted.h"
#include "notify/core/matcher.h"

static const char builtin_text[] = "sendmail: " NOTIFY_MAIL_TO_ROOT "\n"
                                   "\tcomment Mail to the address of root@pam\n"
                                   "\tmailto-user root@pam\n"
                                   "\n"
                                   "matcher: default-matcher\n"
                                   "\tcomment Send every notification to " NOTIFY_MAIL_TO_ROOT "\n"
                                   "\tmode all\n"
                                   "\ttarget " NOTIFY_MAIL_TO_ROOT "\n";

struct NotifyConfig {
    QSectionConfig *file;
    QSectionConfig *private_file;
    QSectionConfig *builtin;
    char *digest;
};

NotifyConfig *
notify_config_parse(const char *text, const char *private_text)
{
    NotifyConfig *config = g_new0(NotifyConfig, 1);

    config->file = q_section_config_parse(text);
    config->private_file = q_section_config_parse(private_text);
    config->builtin = q_section_config_parse(builtin_text);
    config->digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text != NULL ? text : "", -1);
    return config;
}

void
notify_config_free(NotifyConfig *config)
{
    if (config != NULL) {
        q_section_config_free(config->file);
        q_section_config_free(config->private_file);
        q_section_config_free(config->builtin);
        g_free(config->digest);
        g_free(config);
    }
}

char *
notify_config_text(const NotifyConfig *config)
{
    return q_section_config_text(config->file);
}

char *
notify_config_private_text(const NotifyConfig *config)
{
    return q_section_config_text(config->private_file);
}

const char *
notify_config_digest(const NotifyConfig *config)
{
    return config->digest;
}

/* ------------------------------------------------------------------ reading */

static QSection *
find_any(const NotifyConfig *config, const char *name)
{
    QSection *section = q_section_config_find(config->file, name);

    return section != NULL ? section : q_section_config_find(config->builtin, name);
}

static bool
is_enabled(const QSection *section)
{
    return !q_section_get_bool(section, "disable", false);
}

static int
compare_names(gconstpointer a, gconstpointer b)
{
    return strcmp(q_section_id(*(QSection *const *)a), q_section_id(*(QSection *const *)b));
}

GPtrArray *
notify_config_sections(const NotifyConfig *config, const char *types)
{
    const GPtrArray *sources[] = { q_section_config_sections(config->file),
                                   q_section_config_sections(config->builtin) };
    GPtrArray *sections = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(sources); i++) {
        for (guint k = 0; k < sources[i]->len; k++) {
            QSection *section = sources[i]->pdata[k];

            if (q_is_word_of(types, q_section_type(section))
                && find_any(config, q_section_id(section)) == section) {
                g_ptr_array_add(sections, section);
            }
        }
    }
    g_ptr_array_sort(sections, compare_names);
    return sections;
}

const QSection *
notify_config_find(const NotifyConfig *config, const char *types, const char *name, GError **error)
{
    const QSection *section = find_any(config, name);
    GError *cause = NULL;

    if (section != NULL && q_is_word_of(types, q_section_type(section))) {
        return section;
    }
    if (strcmp(types, NOTIFY_MATCHER) == 0) {
        q_set_error(&cause, Q_ERROR_NOT_FOUND, "matcher '%s' does not exist", name);
    } else {
        q_set_error(&cause, Q_ERROR_NOT_FOUND, "%s target '%s' does not exist",
                    strchr(types, ' ') == NULL ? types : "notification", name);
    }
    q_error_set_http_status(cause, 404);
    g_propagate_error(error, cause);
    return NULL;
}

static QSection *
find_twin(const QSectionConfig *file, const QSection *section)
{
    QSection *twin = q_section_config_find(file, q_section_id(section));

    return twin != NULL && strcmp(q_section_type(twin), q_section_type(section)) == 0 ? twin : NULL;
}

const QSection *
notify_config_private(const NotifyConfig *config, const QSection *section)
{
    return find_twin(config->private_file, section);
}

const char *
notify_config_origin(const NotifyConfig *config, const QSection *section)
{
    const QSection *builtin = find_twin(config->builtin, section);

    return builtin == NULL ? "user-created" : builtin == section ? "builtin" : "modified-builtin";
}

static void
put_list(JsonObject *row, const QSection *section, const QKey *key)
{
    g_auto(GStrv) list = q_section_get_all(section, key->name);
    JsonArray *array = json_array_new();

    for (char **entry = list; *entry != NULL; entry++) {
        g_autofree char *name = NULL, *value = NULL;

        if (!key->secret) {
            json_array_add_string_element(array, *entry);
        } else if (notify_pair_parse(*entry, &name, &value, NULL)) {
            g_autofree char *shown = g_strconcat("name=", name, NULL);
            json_array_add_string_element(array, shown);
        }
    }
    json_object_set_array_member(row, key->name, array);
}

JsonObject *
notify_config_row(const NotifyConfig *config, const QSection *section)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "name", q_section_id(section));
    for (const QKey *key = notify_keys; key->name != NULL; key++) {
        const QSection *source = key->secret ? notify_config_private(config, section) : section;
        const char *value = source != NULL ? q_section_get(source, key->name, NULL) : NULL;

        if (value == NULL || !q_key_is_of(key, q_section_type(section))) {
            continue;
        }
        if (key->kind == Q_KEY_LINES) {
            put_list(row, source, key);
        } else if (key->kind == Q_KEY_BOOL) {
            json_object_set_int_member(row, key->name,
                                       q_section_get_bool(source, key->name, false));
        } else if (key->kind == Q_KEY_INT) {
            json_object_set_int_member(row, key->name, q_section_get_int(source, key->name, 0));
        } else if (!key->secret) {
            json_object_set_string_member(row, key->name, value);
        }
    }
    return row;
}

/* ------------------------------------------------------------------ changing */

/* The section that stores @key of @section, which is in the file; created if it is missing. */
static QSection *
home_of(NotifyConfig *config, QSection *section, const QKey *key)
{
    QSection *home = key->secret ? find_twin(config->private_file, section) : section;

    if (home == NULL) {
        q_section_config_remove(config->private_file, q_section_id(section));
        home = q_section_config_add(config->private_file, q_section_type(section),
                                    q_section_id(section), NULL);
    }
    return home;
}

/* Returns: (transfer none) (nullable): the element of @secrets that is called @wanted */
static const char *
find_secret(char **secrets, const char *wanted)
{
    for (; *secrets != NULL; secrets++) {
        g_autofree char *name = NULL, *value = NULL;

        if (notify_pair_parse(*secrets, &name, &value, NULL) && strcmp(name, wanted) == 0) {
            return *secrets;
        }
    }
    return NULL;
}

/* An entry without a value keeps the stored one, because a client cannot read it back. */
static bool
keep_secrets(char **entries, const QSection *home, GError **error)
{
    g_auto(GStrv) stored = q_section_get_all(home, "secret");

    for (char **entry = entries; *entry != NULL; entry++) {
        g_autofree char *name = NULL, *value = NULL;

        if (!notify_pair_parse(*entry, &name, &value, error)) {
            return false;
        }
        if (find_secret(entries, name) != *entry) {
            return q_error_blame(error, "secret", "secret '%s' is given twice", name);
        }
        if (value != NULL) {
            continue;
        }
        if (find_secret(stored, name) == NULL) {
            return q_error_blame(error, "secret", "secret '%s' is new and needs a value", name);
        }
        g_free(*entry);
        *entry = g_strdup(find_secret(stored, name));
    }
    return true;
}

static bool
check_elements(const NotifyConfig *config, const QKey *key, char **elements, GError **error)
{
    for (; *elements != NULL; elements++) {
        g_autoptr(GError) cause = NULL;

        if (!notify_key_check(key, *elements, &cause)
            || (strcmp(key->name, "target") == 0
                && notify_config_find(config, NOTIFY_TARGET_TYPES, *elements, &cause) == NULL)) {
            return q_error_blame(error, key->name, "%s", cause->message);
        }
    }
    return true;
}

static char **
without_empty(char **elements)
{
    g_autoptr(GStrvBuilder) kept = g_strv_builder_new();

    for (; *elements != NULL; elements++) {
        if (**elements != '\0') {
            g_strv_builder_add(kept, *elements);
        }
    }
    return g_strv_builder_end(kept);
}

static bool
set_key(NotifyConfig *config, QSection *section, const QKey *key, char **given, GError **error)
{
    g_auto(GStrv) elements = without_empty(given);
    QSection *home = home_of(config, section, key);

    if (!check_elements(config, key, elements, error)
        || (strcmp(key->name, "secret") == 0 && !keep_secrets(elements, home, error))) {
        return false;
    }
    if (key->kind == Q_KEY_LINES) {
        q_section_set_all(home, key->name, (const char *const *)elements);
    } else if (key->kind == Q_KEY_BOOL) {
        q_section_set(home, key->name, g_strcmp0(elements[0], "1") == 0 ? "true" : "false");
    } else {
        q_section_set(home, key->name, elements[0]);
    }
    return true;
}

static bool
check_complete(const NotifyConfig *config, const QSection *section, GError **error)
{
    const char *type = q_section_type(section);

    for (const QKey *key = notify_keys; key->name != NULL; key++) {
        const QSection *home = key->secret ? notify_config_private(config, section) : section;

        if (q_key_is_required(key, type)
            && (home == NULL || q_section_get(home, key->name, NULL) == NULL)) {
            return q_error_blame(error, key->name, "a target of type %s needs this value", type);
        }
    }
    if (q_key_find(notify_keys, type, "mailto") != NULL
        && q_section_get(section, "mailto", NULL) == NULL
        && q_section_get(section, "mailto-user", NULL) == NULL) {
        return q_error_blame(error, "mailto",
                             "at least one recipient is required, in mailto or "
                             "mailto-user");
    }
    return true;
}

static bool
set_values(NotifyConfig *config, QSection *section, GHashTable *values, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(values);

    for (guint i = 0; i < names->len; i++) {
        const QKey *key = q_key_find(notify_keys, q_section_type(section), names->pdata[i]);

        g_assert(key != NULL); /* the API's schema lists the same keys */
        if (!set_key(config, section, key, g_hash_table_lookup(values, key->name), error)) {
            return false;
        }
    }
    return check_complete(config, section, error);
}

bool
notify_config_create(NotifyConfig *config, const char *type, const char *name, GHashTable *values,
                     GError **error)
{
    if (strlen(name) > NOTIFY_NAME_MAX) {
        return q_error_blame(error, "name", "a name has at most %d characters", NOTIFY_NAME_MAX);
    }
    if (find_any(config, name) != NULL) {
        return q_error_blame(error, "name", "a target or matcher named '%s' already exists", name);
    }
    q_section_config_remove(config->private_file, name); /* left over from an edit by hand */
    return set_values(config, q_section_config_add(config->file, type, name, NULL), values, error);
}

/* The section in the file; a built-in one is copied there first. */
static QSection *
writable(NotifyConfig *config, const QSection *section)
{
    QSection *own = q_section_config_find(config->file, q_section_id(section));
    g_autoptr(GPtrArray) keys = q_section_keys(section);

    if (own == NULL) {
        own = q_section_config_add(config->file, q_section_type(section), q_section_id(section),
                                   NULL);
        for (guint i = 0; i < keys->len; i++) {
            q_section_set(own, keys->pdata[i], q_section_get(section, keys->pdata[i], NULL));
        }
    }
    return own;
}

bool
notify_config_update(NotifyConfig *config, const char *type, const char *name, GHashTable *values,
                     const char *const *delete, GError **error)
{
    const QSection *found = notify_config_find(config, type, name, error);

    if (found == NULL) {
        return false;
    }
    QSection *section = writable(config, found);
    for (; delete != NULL && *delete != NULL; delete ++) {
        const QKey *key = q_key_find(notify_keys, type, *delete);

        if (key == NULL) {
            return q_error_blame(error, "delete", "type %s has no option '%s'", type, *delete);
        }
        if (!g_hash_table_contains(values, key->name)) {
            q_section_set(home_of(config, section, key), key->name, NULL);
        }
    }
    return set_values(config, section, values, error);
}

static bool
check_unused(const NotifyConfig *config, const char *name, GError **error)
{
    g_autoptr(GPtrArray) matchers = notify_config_sections(config, NOTIFY_MATCHER);

    for (guint i = 0; i < matchers->len; i++) {
        g_auto(GStrv) targets = q_section_get_all(matchers->pdata[i], "target");

        if (g_strv_contains((const char *const *)targets, name)) {
            return q_error_blame(error, "name",
                                 "cannot delete target '%s': it is used by matcher '%s'", name,
                                 q_section_id(matchers->pdata[i]));
        }
    }
    return true;
}

bool
notify_config_delete(NotifyConfig *config, const char *type, const char *name, GError **error)
{
    const QSection *section = notify_config_find(config, type, name, error);
    bool is_target = strcmp(type, NOTIFY_MATCHER) != 0;

    if (section == NULL
        || (is_target && q_section_config_find(config->builtin, name) == NULL
            && !check_unused(config, name, error))) {
        return false;
    }
    q_section_config_remove(config->private_file, name);
    q_section_config_remove(config->file, name);
    return true;
}

/* ------------------------------------------------------------------ routing */

char **
notify_config_route(const NotifyConfig *config, const NotifyEvent *event, GTimeZone *zone,
                    GPtrArray *warnings)
{
    g_autoptr(GPtrArray) matchers = notify_config_sections(config, NOTIFY_MATCHER);
    GPtrArray *names = g_ptr_array_new();
    bool is_silent = notify_event_field(event, "silent") != nullptr; /* only for the history */

    for (guint i = 0; !is_silent && i < matchers->len; i++) {
        const QSection *matcher = matchers->pdata[i];
        g_autoptr(GError) error = NULL;

        if (!is_enabled(matcher) || !notify_matcher_matches(matcher, event, zone, &error)) {
            continue;
        }
        if (error != NULL && warnings != NULL) {
            g_ptr_array_add(warnings, g_strdup(error->message));
        }
        g_auto(GStrv) targets = q_section_get_all(matcher, "target");
        for (char **name = targets; *name != NULL; name++) {
            const QSection *target = find_any(config, *name);

            if ((target == NULL || is_enabled(target))
                && !g_ptr_array_find_with_equal_func(names, *name, g_str_equal, NULL)) {
                g_ptr_array_add(names, g_strdup(*name));
            }
        }
    }
    g_ptr_array_add(names, NULL);
    return (char **)g_ptr_array_free(names, FALSE);
}
