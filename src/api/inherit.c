#include "api/inherit.h"
#include "ops/vm/retained.h"

bool
api_inherit_retain(ApiCall *call, uint32_t vmid, const QSection *section, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && retained_store(cfs, vmid, section, error);
}

void
api_inherited_clear(ApiInherited *inherited)
{
    g_clear_pointer(&inherited->predecessor, g_free);
    g_clear_pointer(&inherited->keys, g_ptr_array_unref);
}

bool
api_inherit(ApiCall *call, uint32_t vmid, const QSectionConfig *present, QSection *created,
            ApiInherited *inherited, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) retained = cfs != NULL ? retained_read(cfs, vmid, error) : NULL;
    const QSection *old = retained != NULL ? retained_find(retained, present, created) : NULL;

    if (old == NULL) {
        return retained != NULL;
    }
    inherited->predecessor = g_strdup(q_section_id(old));
    g_autoptr(GPtrArray) keys = retained_keys(old);
    inherited->keys = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (!api_given(call, key)) {
            q_section_set(created, key, q_section_get(old, key, NULL));
            g_ptr_array_add(inherited->keys, g_strdup(key));
        }
    }
    return true;
}

void
api_inherit_end(ApiCall *call, uint32_t vmid, const QSection *created,
                const ApiInherited *inherited)
{
    g_autoptr(GString) settings = g_string_new(NULL);
    g_autoptr(GError) error = NULL;
    g_autofree char *owner = vmid == RETAINED_BACKUP_JOBS
                                 ? g_strdup_printf("job '%s'", q_section_id(created))
                                 : g_strdup_printf("VM %u", vmid);

    for (guint i = 0; inherited->keys != NULL && i < inherited->keys->len; i++) {
        const char *key = inherited->keys->pdata[i];
        const char *value = q_section_get(created, key, NULL);

        if (value != NULL) {
            g_string_append_printf(settings, "%s%s %s", settings->len > 0 ? ", " : "", key, value);
        }
    }
    if (settings->len > 0) {
        g_autofree char *text = g_strdup_printf(
            "%s: these settings of the deleted predecessor are kept: %s", owner, settings->str);
        api_caution(call, text);
    }
    if (inherited->predecessor != NULL
        && !retained_forget(api_cfs(call, NULL), vmid, inherited->predecessor, &error)) {
        api_warn(call, "%s: the settings of the deleted predecessor stay on record: %s", owner,
                 error->message);
    }
}
