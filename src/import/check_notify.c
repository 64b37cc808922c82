/* Notification targets and matchers, by the checks that the API applies to new ones. */
#include <string.h>
#include "base/section_repeat.h"
#include "import/check.h"
#include "notify/core/config.h"

/* Returns: (transfer full) (nullable): why @key of @section cannot be used */
static char *
key_fault(const NotifyConfig *config, const QSection *section, const QKey *key)
{
    const QSection *holder = key->secret ? notify_config_private(config, section) : section;
    g_auto(GStrv) values =
        holder != NULL ? q_section_get_all(holder, key->name) : g_new0(char *, 1);

    if (values[0] == NULL && q_key_is_required(key, q_section_type(section))) {
        return g_strdup_printf("it has no %s in %s", key->name,
                               key->secret ? NOTIFY_PRIVATE_FILE : NOTIFY_CONFIG_FILE);
    }
    for (char **value = values; *value != NULL; value++) {
        g_autoptr(GError) error = NULL;

        if (key->check != NULL && !key->check(key->name, *value, &error)) {
            return g_strdup_printf("%s: %s", key->name, error->message);
        }
        if (strcmp(key->name, "target") == 0
            && notify_config_find(config, NOTIFY_TARGET_TYPES, *value, NULL) == NULL) {
            return g_strdup_printf("its target '%s' does not exist", *value);
        }
    }
    return NULL;
}

static void
check_section(const ImportCheck *check, const NotifyConfig *config, const QSection *section)
{
    const char *type = q_section_type(section), *id = q_section_id(section);
    g_autoptr(GPtrArray) names = q_section_keys(section);
    bool is_clean = true;

    for (const QKey *key = notify_keys; key->name != NULL; key++) {
        g_autofree char *fault = q_key_is_of(key, type) ? key_fault(config, section, key) : NULL;

        if (fault != NULL) {
            import_report_add(check->report, IMPORT_STOPS, NOTIFY_CONFIG_FILE, "%s '%s': %s", type,
                              id, fault);
            return;
        }
    }
    for (guint i = 0; i < names->len; i++) {
        if (q_key_find(notify_keys, type, names->pdata[i]) == NULL
            && strcmp(names->pdata[i], "origin") != 0) {
            import_report_add(check->report, IMPORT_CHANGES, NOTIFY_CONFIG_FILE,
                              "%s '%s': the option '%s' is ignored", type, id,
                              (char *)names->pdata[i]);
            is_clean = false;
        }
    }
    if (strcmp(type, NOTIFY_MATCHER) != 0) {
        import_report_add(check->report, IMPORT_UNCHECKED, NOTIFY_CONFIG_FILE,
                          "%s '%s' is valid, but nothing was sent; test it after the import", type,
                          id);
    } else if (is_clean) {
        import_report_add(check->report, IMPORT_WORKS, NOTIFY_CONFIG_FILE, "%s '%s'", type, id);
    }
}

void
import_check_notifications(const ImportCheck *check)
{
    g_autofree char *text = import_source_text(check->source, NOTIFY_CONFIG_FILE);
    g_autofree char *private_text = import_source_text(check->source, NOTIFY_PRIVATE_FILE);
    g_autoptr(NotifyConfig) config = notify_config_parse(text, private_text);
    g_autoptr(QSectionConfig) file = q_section_config_parse(text);
    GPtrArray *sections = q_section_config_sections(file);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        if (q_is_word_of(NOTIFY_TARGET_TYPES " " NOTIFY_MATCHER, q_section_type(section))) {
            check_section(check, config, section);
        } else {
            import_report_add(check->report, IMPORT_STOPS, NOTIFY_CONFIG_FILE,
                              "'%s' has the unsupported type '%s'", q_section_id(section),
                              q_section_type(section));
        }
    }
}
