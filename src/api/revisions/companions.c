/* The API keeps files in priv/ for storages and realms. A revert updates them as the API does. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "access/realms.h"
#include "base/section_config.h"
#include "storage/core/secret.h"

/* @text: NULL removes the file. Returns: false if the file does not exist, or is being restored */
static bool
plan_write(Revert *revert, const char *path, const char *text)
{
    HistoryPlan *plan = revert->plan;
    size_t length = 0;
    g_autofree char *present = cfs_read(revert->cfs, path, NULL, &length, NULL);
    g_autofree char *prefix = g_strconcat(path, ": ", NULL);

    if (present == NULL || history_plan_find(plan, path) != NULL) {
        return false;
    }
    HistoryWrite write = { g_strdup(path), g_strdup(path), g_bytes_new(present, length),
                           text != NULL ? history_bytes(g_strdup(text)) : NULL };
    g_ptr_array_add(plan->writes, g_memdup2(&write, sizeof write));
    for (guint i = plan->skipped->len; i-- > 0;) {
        if (g_str_has_prefix(plan->skipped->pdata[i], prefix)) {
            g_ptr_array_remove_index(plan->skipped, i);
        }
    }
    return true;
}

/* Otherwise a later storage or realm of that name would send the secret to its own server. */
static void
remove_secret(Revert *revert, const char *path)
{
    if (plan_write(revert, path, NULL)) {
        g_ptr_array_add(revert->warnings,
                        g_strdup_printf("%s is removed; no revert brings it back", path));
    }
}

/* librbd reads the monitors from this file, not from storage.cfg. */
static void
update_ceph_conf(Revert *revert, const char *id, const char *monitors)
{
    g_autofree char *path = storage_ceph_conf_path(id);
    g_autofree char *present = cfs_read(revert->cfs, path, NULL, NULL, NULL);

    if (present != NULL && storage_ceph_conf_is_ours(present)) {
        g_autofree char *text =
            storage_ceph_conf_text(id, monitors, strstr(present, "\nkeyring") != NULL);

        plan_write(revert, path, text);
    }
}

static void
follow_storage(Revert *revert, const QSection *before, const QSection *after)
{
    const char *monitors = after != NULL ? q_section_get(after, "monhost", NULL) : NULL;
    g_auto(GStrv) paths = storage_secret_paths(q_section_id(before));

    for (char **path = paths; after == NULL && *path != NULL; path++) {
        remove_secret(revert, *path);
    }
    if (monitors != NULL && strcmp(monitors, q_section_get(before, "monhost", "")) != 0) {
        update_ceph_conf(revert, q_section_id(before), monitors);
    }
}

static void
follow_realm(Revert *revert, const QSection *before, const QSection *after)
{
    g_autofree char *password = realms_password_file(q_section_id(before));
    g_autofree char *key = realms_client_key_file(q_section_id(before));

    if (after == NULL) {
        remove_secret(revert, password);
        remove_secret(revert, key);
    }
}

/* @follow: gets NULL as @after for a section that is removed */
static void
follow_sections(Revert *revert, const char *key,
                void (*follow)(Revert *revert, const QSection *before, const QSection *after))
{
    const HistoryWrite *write = history_plan_find(revert->plan, key);

    if (write == NULL) {
        return;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(QSectionConfig) before = q_section_config_parse(old);
    g_autoptr(QSectionConfig) after = q_section_config_parse(new);
    const GPtrArray *sections = q_section_config_sections(before);
    for (guint i = 0; i < sections->len; i++) {
        follow(revert, sections->pdata[i],
               q_section_config_find(after, q_section_id(sections->pdata[i])));
    }
}

void
revert_add_companions(Revert *revert)
{
    follow_sections(revert, "storage.cfg", follow_storage);
    follow_sections(revert, REALMS_FILE, follow_realm);
}
