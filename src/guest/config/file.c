#include "guest/config/file.h"
#include <string.h>
#include "base/numbers.h"
#include "base/round_trip.h"
#include "base/section_config.h"
#include "base/text_lines.h"
#include "cfs/client/changes.h"
#include "cfs/client/text.h"
#include "guest/core/line_faults.h"
#include "ha/core/model/resource.h"

#define HA_RESOURCES "ha/resources.cfg"

void
guest_file_free(GuestFile *file)
{
    if (file != NULL) {
        g_free(file->node);
        g_free(file->path);
        g_free(file->text);
        g_free(file->digest);
        guest_config_free(file->config);
        g_free(file);
    }
}

char *
guest_file_path(const char *node, uint32_t vmid)
{
    return g_strdup_printf("nodes/%s/qemu-server/%u.conf", node, vmid);
}

char *
guest_moved_path(const char *node, uint32_t vmid)
{
    return g_strdup_printf("nodes/%s/moved-%u", node, vmid);
}

/* Somebody looks for the guest here who could be told where it is. */
static void
complain_missing(CfsClient *cfs, const GuestFile *file, GError **error)
{
    g_autofree char *node = guest_find_node(cfs, file->vmid, NULL);

    /* Terraform takes "does not exist" for a deletion, also if the VM has just migrated. */
    if (node != NULL && strcmp(node, file->node) != 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "Configuration file '%s' is not on this node: VM %u is on node '%s'",
                    file->path, file->vmid, node);
    } else {
        q_set_error(error, Q_ERROR_NOT_FOUND, "Configuration file '%s' does not exist", file->path);
    }
    if (error != NULL) {
        q_error_set_http_status(*error, 500); /* clients match on it */
    }
}

GuestFile *
guest_file_read(CfsClient *cfs, const char *node, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = g_new0(GuestFile, 1);
    g_autoptr(GError) missing = NULL;

    file->vmid = vmid;
    file->node = g_strdup(node != NULL ? node : cfs_client_node(cfs));
    file->path = guest_file_path(file->node, vmid);
    size_t size = 0;
    g_autofree char *bytes = cfs_read(cfs, file->path, &file->version, &size, &missing);
    if (bytes == NULL) {
        if (g_error_matches(missing, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            complain_missing(cfs, file, error);
        } else {
            g_propagate_error(error, g_steal_pointer(&missing));
        }
        return NULL;
    }
    /* D3: a VM whose file has another encoding still exists, and can be stopped. */
    g_autoptr(GError) unreadable = NULL;
    file->text = cfs_text_decode(file->path, bytes, size, &unreadable);
    if (file->text == NULL) {
        file->text = q_text_from(bytes, size);
    }
    file->digest = guest_config_digest(file->text);
    file->config = guest_config_parse(file->text);
    if (!g_utf8_validate_len(bytes, size, NULL)) {
        guest_config_set_lossy(file->config);
    }
    if (unreadable != NULL) {
        guest_config_set_encoding_fault(file->config, unreadable->message);
    }
    return g_steal_pointer(&file);
}

bool
guest_file_check_digest(const GuestFile *file, const char *digest, const char *changed,
                        GError **error)
{
    return digest == NULL || strcmp(digest, file->digest) == 0
           || q_set_error(error, Q_ERROR_CONFLICT, "%s", changed);
}

/* ------------------------------------------------------------------ who has what */

static bool
parse_conf_name(const char *name, uint32_t *vmid)
{
    g_autofree char *stem =
        g_str_has_suffix(name, ".conf") ? g_strndup(name, strlen(name) - 5) : NULL;
    guint64 number;

    if (stem == NULL || !g_ascii_string_to_unsigned(stem, 10, 100, 999999999, &number, NULL)) {
        return false;
    }
    *vmid = number;
    return true;
}

GArray *
guest_list(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/qemu-server", node);
    g_autoptr(GError) missing = NULL;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, path, &missing);
    GArray *list = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    if (entries == NULL && !g_error_matches(missing, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_array_unref(list);
        g_propagate_error(error, g_steal_pointer(&missing));
        return NULL;
    }
    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        uint32_t vmid;

        if (!entry->is_dir && parse_conf_name(entry->name, &vmid)) {
            g_array_append_val(list, vmid);
        }
    }
    g_array_sort(list, q_compare_u32);
    return list;
}

GArray *
guest_list_polled(CfsClient *cfs)
{
    static GMutex mutex;
    static GArray *last;
    static uint64_t last_stamp;
    uint64_t stamp = cfs_client_stamp(cfs, CFS_COUNTER_TREE);

    g_mutex_lock(&mutex);
    GArray *list = stamp != 0 && stamp == last_stamp ? g_array_copy(last) : NULL;
    g_mutex_unlock(&mutex);

    if (list == NULL && (list = guest_list(cfs, cfs_client_node(cfs), NULL)) != NULL) {
        g_mutex_lock(&mutex);
        g_clear_pointer(&last, g_array_unref);
        last = g_array_copy(list);
        last_stamp = stamp;
        g_mutex_unlock(&mutex);
    }
    return list;
}

/* 1: there, 0: not there, -1: error */
static int
has_entry(CfsClient *cfs, const char *folder, const char *name, GError **error)
{
    g_autoptr(GError) missing = NULL;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, folder, &missing);

    if (entries == NULL) {
        if (g_error_matches(missing, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            return 0;
        }
        g_propagate_error(error, g_steal_pointer(&missing));
        return -1;
    }
    for (guint i = 0; i < entries->len; i++) {
        if (strcmp(((CfsEntry *)entries->pdata[i])->name, name) == 0) {
            return 1;
        }
    }
    return 0;
}

char *
guest_find_node(CfsClient *cfs, uint32_t vmid, GError **error)
{
    static const char *const kinds[] = { "qemu-server", "lxc" }; /* ids are unique over both */
    g_autoptr(GPtrArray) nodes = cfs_list(cfs, "nodes", error);
    g_autofree char *name = g_strdup_printf("%u.conf", vmid);

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];

        for (size_t k = 0; node->is_dir && k < G_N_ELEMENTS(kinds); k++) {
            g_autofree char *folder = g_strdup_printf("nodes/%s/%s", node->name, kinds[k]);
            int found = has_entry(cfs, folder, name, error);

            if (found != 0) {
                return found > 0 ? g_strdup(node->name) : NULL;
            }
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ high availability's wish */

void
guest_ha_clear(GuestHa *ha)
{
    g_clear_pointer(&ha->state, g_free);
}

bool
guest_ha_status_ignores_all(const HaStatus *status)
{
    return g_strcmp0(status->disarm_mode, "ignore") == 0
           && g_strcmp0(status->disarm_state, "disarmed") == 0;
}

bool
guest_ha_ignores_all(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    g_autoptr(HaStatus) status = ha_status_parse(text, NULL);

    return status != NULL && guest_ha_status_ignores_all(status);
}

bool
guest_ha_read(CfsClient *cfs, uint32_t vmid, GuestHa *ha, GError **error)
{
    g_autoptr(GError) missing = NULL;
    g_autofree char *text = cfs_read(cfs, HA_RESOURCES, NULL, NULL, &missing);
    g_autofree char *id = g_strdup_printf("%u", vmid);

    *ha = (GuestHa){ 0 };
    if (text == NULL) {
        return g_error_matches(missing, Q_ERROR, Q_ERROR_NOT_FOUND)
               || (g_propagate_error(error, g_steal_pointer(&missing)), false);
    }
    g_autoptr(QSectionConfig) resources = q_section_config_parse(text);
    GPtrArray *sections = q_section_config_sections(resources);
    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        if (strcmp(q_section_type(section), "vm") == 0 && strcmp(q_section_id(section), id) == 0) {
            g_autofree char *fault = ha_resource_fault(section);
            const char *state =
                fault != NULL ? "ignored" : q_section_get(section, "state", "started");

            ha->state = g_strdup(strcmp(state, "enabled") == 0 ? "started" : state);
            ha->managed = strcmp(state, "ignored") != 0 && !guest_ha_ignores_all(cfs);
        }
    }
    return true;
}

typedef struct {
    char *id;
    const char *state;
} HaChange;

static char *
change_state(const char *text, gpointer data, GError **error)
{
    const HaChange *change = data;
    g_autoptr(QSectionConfig) resources = q_section_config_parse(text);
    GPtrArray *sections = q_section_config_sections(resources);

    for (guint i = 0; i < sections->len; i++) {
        QSection *section = sections->pdata[i];

        if (strcmp(q_section_type(section), "vm") == 0
            && strcmp(q_section_id(section), change->id) == 0) {
            q_section_set(section, "state", change->state);
            return q_section_config_checked_text(resources, error);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "no such resource 'vm:%s'", change->id);
    return NULL;
}

bool
guest_ha_check_start(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;

    return file == NULL || !guest_get_bool(guest_config_main(file->config), "template", false)
           || q_set_error(
               error, Q_ERROR_INVALID,
               "VM %u is a template, so HA cannot start it; make a clone with 'qm clone'", vmid);
}

bool
guest_ha_check_template(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_auto(GuestHa) ha = { 0 };

    return guest_ha_read(cfs, vmid, &ha, error)
           && (g_strcmp0(ha.state, "started") != 0
               || q_set_error(error, Q_ERROR_CONFLICT,
                              "VM %u cannot become a template while HA is to keep it running; "
                              "first: ha-manager remove vm:%u",
                              vmid, vmid));
}

bool
guest_ha_request(CfsClient *cfs, uint32_t vmid, const char *state, GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    HaChange change = { id, state };

    return (strcmp(state, "started") != 0 || guest_ha_check_start(cfs, vmid, error))
           && cfs_modify(cfs, HA_RESOURCES, change_state, &change, error);
}
