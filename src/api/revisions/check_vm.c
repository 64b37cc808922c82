/* The checks of `qm set`, for the VMs of a revert. They may be on any node. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "api/qemu/qemu_priv.h"
#include "guest/core/confine_rule.h"
#include "guest/core/references.h"
#include "guest/core/volumes.h"
#include "guest/volume/attach.h"
#include "guest/volume/private_files.h"
#include "replication/state/files.h"
#include "replication/state/volumes.h"
#include "storage/core/storage_cfg.h"

typedef struct {
    Revert *revert;
    StorageSet *storages;    /* as they will be */
    GHashTable *unreachable; /* a set of "NODE/STORAGE" that are not asked again */
    const HistoryWrite *write;
    uint32_t vmid;
    const char *node, *current, *result;
} Check;

static bool
names_volume(const GPtrArray *references, const char *volume, bool or_unused)
{
    for (guint i = 0; i < references->len; i++) {
        const VolumeReference *reference = references->pdata[i];

        if (strcmp(reference->volume, volume) == 0
            && (or_unused || reference->use != VOLUME_USE_UNUSED)) {
            return true;
        }
    }
    return false;
}

static bool
check_option(const Check *check, const GuestSection *now, const GuestSection *then, const char *key,
             GError **error)
{
    g_autoptr(GPtrArray) references = guest_references(check->current, NULL);
    g_autofree char *old = guest_volume_of(now, key), *new = guest_volume_of(then, key);

    /* Attaching or detaching a disk has this effect, and is checked at its drive. */
    if (g_str_has_prefix(key, "unused") && (new == NULL || names_volume(references, new, true))) {
        return true;
    }
    if (!qemu_check_key(check->revert->call, check->vmid, NULL, key, guest_get(then, key),
                        guest_get(now, key), error)) {
        return false;
    }
    return old == NULL || guest_get(then, key) != NULL || !guest_get_bool(now, "protection", false)
           || !guest_get_bool(then, "protection", false)
           || q_set_error(error, Q_ERROR_BUSY, "can't remove drive '%s' - protection mode enabled",
                          key);
}

static bool
check_options(const Check *check, GError **error)
{
    g_autoptr(GuestConfig) current = guest_config_parse(check->current),
                           result = guest_config_parse(check->result);
    g_autoptr(GuestConfig) before = guest_config_effective(current),
                           after = guest_config_effective(result);
    const GuestSection *now = guest_config_main(before), *then = guest_config_main(after);
    g_autoptr(GPtrArray) keys = guest_section_keys(now);
    g_autoptr(GHashTable) changed = g_hash_table_new(g_str_hash, g_str_equal);

    g_ptr_array_extend_and_steal(keys, guest_section_keys(then));
    for (guint i = 0; i < keys->len; i++) {
        const char *value = guest_get(then, keys->pdata[i]);

        if (g_strcmp0(guest_get(now, keys->pdata[i]), value) == 0) {
            continue;
        }
        if (!check_option(check, now, then, keys->pdata[i], error)) {
            return false;
        }
        if (value != NULL) {
            g_hash_table_insert(changed, keys->pdata[i], (gpointer)value);
        }
    }
    g_autofree char *foreign = replication_foreign(then);
    if (foreign != NULL && g_hash_table_contains(changed, foreign)
        && replication_has_jobs(check->revert->cfs, check->vmid)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s: the VM is replicated, and this disk cannot be", foreign);
    }
    return qemu_check_section(api_ops(check->revert->call), then, changed, error)
           && (!guest_is_exempt(now)
               || (guest_confine_check(then, then, error) && guest_confine_check(then, now, error)))
           && (guest_is_exempt(then)
               || guest_check_private_files(check->storages, check->vmid, now, then, NULL, error))
           && (!g_hash_table_contains(changed, "boot") || guest_check_boot(then, false, error));
}

/* Errors: Q_ERROR_NOT_FOUND only if the volume is certainly gone */
static bool
find_volume(const Check *check, const char *storage, const char *volume, GError **error)
{
    ApiCall *call = check->revert->call;
    const QSection *section = storage_set_section(check->storages, storage, error);

    if (section == NULL) {
        return false;
    }
    if (strcmp(check->node, call->node) == 0
        || (storage_section_is_shared(section) && storage_section_is_on(section, call->node))) {
        g_autoptr(StorageVolume) found = storage_volume_stat(check->storages, volume, error);
        return found != NULL;
    }
    g_autofree char *path = g_strdup_printf("/nodes/%s/storage/%s/content", check->node, storage);
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonNode) content = api_as_node(call, check->node, API_GET, path, NULL, &cause);
    JsonArray *rows = q_json_rows(content);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        if (strcmp(q_json_string(json_array_get_object_element(rows, i), "volid", ""), volume)
            == 0) {
            return true;
        }
    }
    return cause != NULL ? q_wrap_error(error, cause, Q_ERROR_UNREACHABLE, "%s", cause->message)
                         : q_set_error(error, Q_ERROR_NOT_FOUND, "it does not exist on node '%s'",
                                       check->node);
}

/* As after `rm -r`: one VM must not keep all others deleted. */
static bool
restores_several_vms(const Revert *revert)
{
    int count = 0;

    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];

        count += write->restores && history_kind(write->key) == HISTORY_VM;
    }
    return count > 1;
}

static bool
check_volume(const Check *check, const char *volume, GError **error)
{
    g_autofree char *storage = g_strndup(volume, strcspn(volume, ":"));
    g_autofree char *place = g_strconcat(check->node, "/", storage, NULL);
    g_autoptr(GError) cause = NULL;

    if ((check->write->restores && g_hash_table_contains(check->unreachable, place))
        || find_volume(check, storage, volume, &cause)) {
        return true;
    }
    bool is_gone = g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND);
    if (is_gone && check->write->restores && restores_several_vms(check->revert)) {
        g_ptr_array_add(
            check->revert->warnings,
            g_strdup_printf("VM %u is restored, but its volume '%s' is gone", check->vmid, volume));
        return true;
    }
    if (is_gone || !check->write->restores) {
        return q_wrap_error(error, cause, Q_ERROR_INVALID, "volume '%s' %s: %s", volume,
                            is_gone ? "is gone" : "cannot be checked", cause->message);
    }
    /* The keys that this takes may be among the files to restore. */
    g_ptr_array_add(check->revert->warnings,
                    g_strdup_printf("the volumes of node '%s' on storage '%s' were not checked: %s",
                                    check->node, storage, cause->message));
    g_hash_table_add(check->unreachable, g_steal_pointer(&place));
    return true;
}

static bool
check_volumes(const Check *check, GError **error)
{
    g_autoptr(GPtrArray) old = guest_references(check->current, NULL);
    g_autoptr(GPtrArray) new = guest_references(check->result, NULL);

    for (guint i = 0; i < new->len; i++) {
        const VolumeReference *reference = new->pdata[i];
        const char *volume = reference->volume;
        bool is_disk = reference->use == VOLUME_USE_DISK && reference->snapshot == NULL;

        if (volume[0] != '/' && strchr(volume, ':') != NULL && !guest_volume_is_cloudinit(volume)
            && (is_disk || !check->write->restores) && !names_volume(old, volume, !is_disk)
            && !check_volume(check, volume, error)) {
            return false;
        }
    }
    if (check->write->restores || strcmp(check->node, check->revert->call->node) != 0) {
        return true;
    }
    g_autoptr(GPtrArray) made = g_ptr_array_new();
    GuestAttach *attach = guest_attach_begin(check->storages, check->revert->cfs, check->current,
                                             check->result, made, error);
    g_ptr_array_add(check->revert->attached, attach);
    return attach != NULL;
}

static bool
check_vm(const Check *check, GError **error)
{
    const CfsRun *run = revert_run_of(check->revert, check->write->key);

    if (*check->current != '\0') {
        return check_options(check, error) && check_volumes(check, error);
    }
    if (run == NULL || run->dead) {
        return check_volumes(check, error);
    }
    return strcmp(run->node, check->node) == 0
           || q_set_error(error, Q_ERROR_INVALID, "VM %u is running on node '%s'", check->vmid,
                          run->node);
}

bool
revert_check_vms(Revert *revert, GError **error)
{
    g_autofree char *text = revert_text_after(revert, "storage.cfg");
    g_autoptr(StorageSet) storages = storage_set_parse(text, revert->call->node);
    g_autoptr(GHashTable) unreachable =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];

        if (history_kind(write->key) != HISTORY_VM || write->result == NULL) {
            continue;
        }
        g_autofree char *node = history_node_of(write->path);
        g_autofree char *current = history_text(write->current),
                        *result = history_text(write->result);
        Check check = { revert, storages, unreachable, write, history_vmid(write->key),
                        node,   current,  result };
        if (!check_vm(&check, error)) {
            return q_prefix_error(error, "cannot revert %s: ", write->path);
        }
    }
    return true;
}
