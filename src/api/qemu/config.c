#include <string.h>
#include "api/await.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "api/replication/cautions.h"
#include "base/json_write.h"
#include "base/sorted.h"
#include "guest/core/line_faults.h"
#include "guest/device/hook_script.h"
#include "guest/operation/restore_guard.h"
#include "guest/volume/attach.h"
#include "guest/volume/private_files.h"
#include "guest/core/confine_rule.h"
#include "guest/core/cloudinit.h"
#include "guest/core/empty_value.h"
#include "guest/core/machine.h"
#include "guest/core/no_effect.h"
#include "guest/core/snapshot.h"
#include "guest/core/volumes.h"
#include "guest/core/qemu_args.h"
#include "guest/device/devices.h"
#include "guest/volume/disks.h"
#include "guest/effects.h"
#include "guest/config/host.h"
#include "guest/operation/stored.h"
#include "guest/operation/write.h"
#include "guest/device/pci.h"
#include "guest/disk/pending_check.h"
#include "guest/disk/plug.h"
#include "netd/firewall_client.h"
#include "ops/vm/obstacles.h"
#include "replication/state/files.h"
#include "replication/state/volumes.h"

/* ------------------------------------------------------------------ read */

typedef struct {
    char *node;
    uint32_t vmid;
    bool current;
    char *snapshot;
} ConfigArgs;

static const ApiParam config_params[] = {
    QEMU_PARAM_NODE(ConfigArgs),
    QEMU_PARAM_VMID(ConfigArgs),
    API_PARAM(ConfigArgs, current, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Return the current values instead of the pending ones."),
    API_PARAM(ConfigArgs, snapshot, API_STRING, .optional = true, .max_length = 40,
              .doc = "Return the configuration of this snapshot."),
    { 0 },
};

static JsonNode *
config_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    const GuestSection *section = NULL;

    if (file == NULL) {
        return NULL;
    }
    if (guest_config_encoding_fault(file->config) != NULL) {
        q_set_error(error, Q_ERROR_INVALID, "%s", guest_config_encoding_fault(file->config));
        return NULL;
    }
    if (args->snapshot != NULL && args->current) {
        api_blame(error, "snapshot", "cannot use 'snapshot' together with 'current'");
        return NULL;
    }
    g_autoptr(GuestConfig) effective = guest_config_effective(file->config);
    section = guest_config_main(args->current ? file->config : effective);
    if (args->snapshot != NULL) {
        section = guest_config_snapshot(file->config, args->snapshot);
        if (section == NULL) {
            api_blame(error, "snapshot", "snapshot '%s' does not exist", args->snapshot);
            return NULL;
        }
    }
    JsonObject *answer = qemu_config_json(section);
    json_object_set_string_member(answer, "digest", file->digest);
    return q_json_node_object(answer);
}

static const ApiColumn config_columns[] = {
    { "digest", API_STRING,
      .doc = "Digest of the file; the other members are the options that are set." },
    { 0 },
};

const ApiMethod api_qemu_config = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/config",
    .doc = "Configuration of a VM, pending changes applied.",
    .params = config_params,
    .returns = API_OBJECT,
    .columns = config_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = config_run,
};

/* ------------------------------------------------------------------ pending */

typedef struct {
    char *node;
    uint32_t vmid;
} GuestArgs;

static const ApiParam guest_params[] = { QEMU_PARAM_NODE(GuestArgs),
                                         QEMU_PARAM_VMID(GuestArgs),
                                         { 0 } };

static const ApiColumn pending_columns[] = {
    { "key", API_STRING, .doc = "Key." },
    { "value", API_ANY, .optional = true, .doc = "Present value, in the type of its option." },
    { "pending", API_ANY, .optional = true, .doc = "Value from the next start on." },
    { "delete", API_INTEGER, .optional = true,
      .doc = "1: removed at the next start; 2: with its volume." },
    { 0 },
};

static JsonNode *
pending_run(ApiCall *call, const void *data, GError **error)
{
    const GuestArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    if (file == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) rows = guest_pending_rows(file->config);
    JsonArray *answer = json_array_new();

    for (guint i = 0; i < rows->len; i++) {
        const GuestPendingRow *row = rows->pdata[i];
        JsonObject *object = json_object_new();

        json_object_set_string_member(object, "key", row->key);
        if (row->value != NULL) {
            json_object_set_member(object, "value", qemu_value_json(row->key, row->value));
        }
        if (row->pending != NULL) {
            json_object_set_member(object, "pending", qemu_value_json(row->key, row->pending));
        }
        q_json_set_nonzero(object, "delete", row->removal);
        json_array_add_object_element(answer, object);
    }
    return q_json_node_array(answer);
}

const ApiMethod api_qemu_pending = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/pending",
    .doc = "Configuration of a VM, with current and pending values.",
    .params = guest_params,
    .returns = API_ROWS,
    .columns = pending_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = pending_run,
};

/* ------------------------------------------------------------------ change */

typedef struct {
    char *node;
    uint32_t vmid;
    GHashTable *keys;
    char **delete;
    char **revert;
    bool force;
    bool skiplock;
    char *digest;
    int64_t background_delay;
    char *cdrom;
    int64_t smp;
} SetArgs;

#define SET_PARAMS                                                                                 \
    QEMU_PARAM_NODE(SetArgs), QEMU_PARAM_VMID(SetArgs),                                            \
        API_PARAM(SetArgs, keys, API_SPLICE, .splice = &qemu_keys), QEMU_PARAM_CDROM(SetArgs),     \
        API_PARAM(SetArgs, delete, API_LIST, .optional = true, .doc = "Keys to remove."),          \
        API_PARAM(SetArgs, revert, API_LIST, .optional = true,                                     \
                  .doc = "Keys whose pending change is dropped."),                                 \
        API_PARAM(SetArgs, force, API_BOOLEAN, .optional = true, .requires = "delete",             \
                  .doc = "Delete the volumes of removed drives too."),                             \
        QEMU_PARAM_SKIPLOCK(SetArgs), QEMU_PARAM_SMP(SetArgs),                                     \
        API_PARAM(SetArgs, digest, API_DIGEST, .optional = true, .max_length = 40,                 \
                  .doc = "Refuse the change if the file has a different digest.")

static const ApiParam set_params[] = { SET_PARAMS, { 0 } };
static const ApiParam async_params[] = {
    SET_PARAMS,
    API_PARAM(SetArgs, background_delay, API_INTEGER, .optional = true, API_MIN(1), API_MAX(30),
              .doc = "Seconds to wait for the result before the task continues in the background."),
    QEMU_PARAM_WORKING_STORAGE,
    { 0 },
};

typedef struct {
    ApiCall *call;
    const SetArgs *args;
    CfsClient *cfs;
    GuestFile *file;
    StorageSet *set;
    GuestChange change;
    GPtrArray *made;            /* volumes, to be freed if the change fails */
    const GuestSection *before; /* with its pending changes applied */
    GPtrArray *cautions;        /* char *: for the caller, once the change is stored */
} Setting;

static bool
is_removal_protected(const Setting *setting, const char *name, GError **error)
{
    const GuestKey *key = guest_key_find(name, NULL);
    bool is_volume =
        key != NULL
        && (guest_key_is_disk(key) || key->properties == guest_unused_rows
            || key->properties == guest_efidisk_rows || key->properties == guest_tpm_rows);

    if (!is_volume
        || !guest_get_bool(guest_config_main(setting->file->config), "protection", false)) {
        return false;
    }
    q_set_error(error, Q_ERROR_BUSY, "can't remove drive '%s' - protection mode enabled", name);
    return true;
}

/* Deleting an unused disk deletes its volume: nothing less is meant. */
static bool
is_needed_by_snapshot(const Setting *setting, const GuestKey *key, const char *name, GError **error)
{
    const GuestConfig *config = setting->file->config;
    g_autofree char *volume = key != NULL && key->properties == guest_unused_rows
                                  ? guest_volume_of(guest_config_main(config), name)
                                  : NULL;

    if (volume == NULL || !guest_volume_in_snapshots(config, volume)) {
        return false;
    }
    q_set_error(error, Q_ERROR_BUSY, "%s: '%s' is needed by a snapshot: qm delsnapshot first", name,
                volume);
    return true;
}

static bool
is_there(const Setting *setting, const char *name)
{
    return guest_get(guest_config_main(setting->file->config), name) != NULL
           || guest_get(guest_config_pending(setting->file->config), name) != NULL;
}

static void
note_cloudinit(const Setting *setting, const char *name, const char *before, const char *after)
{
    if (g_strcmp0(before, after) != 0) {
        guest_cloudinit_changed(setting->file->config, name, before);
    }
}

static bool
delete_key(Setting *setting, const char *name, GError **error)
{
    const char *present = guest_get(guest_config_main(setting->file->config), name);

    if (!qemu_check_key(setting->call, setting->args->vmid, NULL, name, NULL, present, error)
        || is_removal_protected(setting, name, error)
        || is_needed_by_snapshot(setting, guest_key_find(name, NULL), name, error)) {
        return false;
    }
    note_cloudinit(setting, name, present, NULL);
    guest_change_delete(setting->file->config, name, setting->args->force, &setting->change);
    return true;
}

static bool
delete_keys(Setting *setting, GError **error)
{
    char **names = setting->args->delete;

    for (int i = 0; names != NULL && names[i] != NULL; i++) {
        const char *value = g_hash_table_lookup(setting->args->keys, names[i]);

        if (value != NULL && !guest_value_unsets(names[i], value)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time",
                             names[i]);
        }
        if (!is_there(setting, names[i])) {
            if (guest_key_find(names[i], NULL) == NULL) {
                return api_blame(error, "delete", "unknown option '%s'", names[i]);
            }
            /* Some clients take a task that ends with warnings for failed. */
            if (!setting->call->is_task) {
                api_warn(setting->call, "'%s' is not set", names[i]);
            }
        } else if (!delete_key(setting, names[i], error)) {
            return false;
        }
    }
    return true;
}

/* What a TPM of one version has kept, one of the other cannot read. */
static bool
check_tpm(const Setting *setting, const char *present, const char *wanted, GError **error)
{
    g_autoptr(QPropertyString) old =
        q_property_string_parse(guest_tpm_rows, present, Q_PROPERTY_LENIENT, NULL);
    g_autoptr(QPropertyString) new =
        q_property_string_parse(guest_tpm_rows, wanted, Q_PROPERTY_LENIENT, NULL);

    return old == NULL || new == NULL
           || strcmp(q_property_get(old, "file", ""), q_property_get(new, "file", "")) != 0
           || strcmp(q_property_get(old, "version", "v1.2"), q_property_get(new, "version", "v1.2"))
                  == 0
           || qemu_blame(setting->call, error, "tpmstate0",
                         "the version of a TPM cannot change: a new one is STORAGE:1,version=…");
}

/* An unset shell variable looks like a deletion, and a deleted password cannot be read back. */
static bool
unset_key(Setting *setting, const char *name, GError **error)
{
    g_autofree char *text =
        g_strdup_printf("%s: the value is empty, so the option is deleted", name);

    if (!delete_key(setting, name, error)) {
        return false;
    }
    if (!q_is_word_of("cipassword sshkeys", name)) {
        return true;
    }
    /* Some clients take a task that ends with warnings for failed. */
    if (setting->call->is_task && setting->call->caller == API_CALLER_CLIENT) {
        api_log(setting->call, "%s", text);
    } else {
        api_caution(setting->call, text);
    }
    return true;
}

static bool
set_keys(Setting *setting, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(setting->args->keys);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        const char *value = g_hash_table_lookup(setting->args->keys, name);
        const char *present = guest_get(guest_config_main(setting->file->config), name);

        if (guest_value_unsets(name, value)) {
            if (is_there(setting, name)
                && !guest_empty_value_keeps(guest_config_main(setting->file->config), name)
                && !unset_key(setting, name, error)) {
                return false;
            }
            continue;
        }
        /* A pending value is replaced too: a CD must not displace a disk that waits there. */
        const char *pending = guest_get(guest_config_pending(setting->file->config), name);
        bool replaces_drive = pending != NULL && guest_key_is_disk(guest_key_find(name, NULL));

        if (!qemu_check_key(setting->call, setting->args->vmid, NULL, name, value, present, error)
            || (replaces_drive
                && !qemu_check_drive(setting->call, setting->args->vmid, NULL, name, pending,
                                     error))) {
            return false;
        }
        const char *arch = guest_get(guest_config_main(setting->file->config), "arch");
        g_autofree char *prepared =
            qemu_prepare_value(api_ops(setting->call), setting->set, setting->args->vmid, arch,
                               name, value, setting->made, error);
        if (prepared == NULL) {
            return false;
        }
        /* qemu_check_key() has refused everybody but root. */
        if (strcmp(name, "hookscript") == 0
            && !hook_script_approve(api_cfs(setting->call, NULL), prepared, error)) {
            return false;
        }
        if (strcmp(name, "tpmstate0") == 0 && present != NULL
            && !check_tpm(setting, present, prepared, error)) {
            return false;
        }
        if (strcmp(name, "cipassword") == 0) {
            g_autofree char *plain = prepared;
            prepared = qemu_hash_password(
                plain, guest_get(guest_config_main(setting->file->config), "ostype"));
        }
        note_cloudinit(setting, name, present, prepared);
        guest_change_set(setting->file->config, name, prepared, &setting->change);
    }
    return true;
}

/* A guest that becomes Windows keeps the hardware of today, like one that is made so. */
static bool
pin_machine(Setting *setting, GError **error)
{
    GuestConfig *config = setting->file->config;
    g_autoptr(GuestConfig) effective = guest_config_effective(config);
    GuestHost host;

    if (!g_hash_table_contains(setting->args->keys, "ostype")) {
        return true;
    }
    if (!guest_host_look(setting->call->node, &host, error)) {
        return false;
    }
    g_autofree char *machine =
        guest_machine_pinned(guest_config_main(effective), host.newest_major, host.newest_minor);
    if (machine != NULL) {
        guest_change_set(config, "machine", machine, &setting->change);
    }
    return true;
}

/* Without a version, a Windows VM can fall back to the hardware of QEMU 5.1. */
static void
keep_machine_version(Setting *setting)
{
    const char *wanted = g_hash_table_lookup(setting->args->keys, "machine");
    g_autoptr(GuestConfig) effective = guest_config_effective(setting->file->config);
    const GuestSection *section = guest_config_main(effective);
    const char *machine = guest_get(section, "machine");
    g_autofree char *kept =
        guest_machine_keep_version(setting->before, machine != NULL ? machine : "pc");

    if (kept == NULL || guest_windows_version(guest_get(section, "ostype")) == 0) {
        return;
    }
    if (wanted != NULL && machine != NULL) {
        guest_change_set(setting->file->config, "machine", kept, &setting->change);
        return;
    }
    g_ptr_array_add(setting->cautions,
                    g_strdup_printf("machine: without a version, Windows can see other hardware at "
                                    "its next start. To keep the version, set machine to %s",
                                    kept));
}

/* `--delete vmstate` alone: what was suspended to disk is given up, the guest will boot anew. */
static bool
gives_state_up(const Setting *setting)
{
    const GuestSection *main = guest_config_main(setting->file->config);
    const SetArgs *args = setting->args;

    return g_strcmp0(guest_get(main, "lock"), "suspended") == 0 && args->delete != NULL
           && g_strcmp0(args->delete[0], "vmstate") == 0 && args->delete[1] == NULL
           && args->revert == NULL && g_hash_table_size(args->keys) == 0;
}

static GuestCall
guest_of(const Setting *setting)
{
    return (GuestCall){ .cfs = setting->cfs,
                        .vmid = setting->args->vmid,
                        .undo = &guest_effects,
                        .say = api_say,
                        .data = setting->call };
}

static bool
give_state_up(Setting *setting, GError **error)
{
    GuestSection *main = guest_config_main(setting->file->config);
    const char *volume = guest_get(main, "vmstate");

    if (!qemu_check_key(setting->call, setting->args->vmid, NULL, "vmstate", NULL, volume, error)) {
        return false;
    }
    guest_set(main, "lock", NULL);
    guest_forget_state(main, setting->change.freed);
    GuestCall guest = guest_of(setting);
    return operation_write(&guest, setting->file, (OperationUpdate){ setting->change.freed },
                           error);
}

static void
tell_pending(const Setting *setting, const GuestConfig *config)
{
    g_autoptr(GPtrArray) rows = guest_pending_rows(config);
    g_autoptr(GString) names = g_string_new(NULL);

    for (guint i = 0; i < rows->len; i++) {
        const GuestPendingRow *row = rows->pdata[i];

        if (row->pending != NULL || row->removal != 0) {
            g_string_append_printf(names, "%s%s", names->len > 0 ? ", " : "", row->key);
        }
    }
    if (names->len > 0) {
        api_log(setting->call,
                "VM %u is running, so these changes are pending until its next start: %s",
                setting->args->vmid, names->str);
    }
}

/* What a job cannot copy would be missing on its target. */
static bool
check_replicated(const Setting *setting, const GuestSection *wanted, GError **error)
{
    g_autofree char *foreign = replication_foreign(wanted);

    return foreign == NULL || !g_hash_table_contains(setting->args->keys, foreign)
           || !replication_has_jobs(setting->cfs, setting->args->vmid)
           || qemu_blame(setting->call, error, foreign,
                         "cannot add non-managed/pass-through volume to a replicated VM, but with "
                         "replicate=0");
}

static bool
check_boot_devices(const Setting *setting, const GuestSection *wanted, GError **error)
{
    g_autoptr(GError) cause = NULL;
    const char *boot = g_hash_table_lookup(setting->args->keys, "boot");

    if (boot == NULL || guest_check_boot(wanted, false, &cause)) {
        return true;
    }
    /* Terraform resends the order that the VM was created with. */
    g_autoptr(GuestConfig) stored = guest_config_parse(setting->file->text);
    return g_strcmp0(boot, guest_get(guest_config_main(stored), "boot")) == 0
           || qemu_blame(setting->call, error, "boot", cause->message);
}

/* Returns: (transfer full): the keys that the request sets or deletes */
static GStrv
named_keys(const SetArgs *args)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autofree const char **set = (const char **)g_hash_table_get_keys_as_array(args->keys, NULL);

    g_strv_builder_addv(builder, set);
    if (args->delete != NULL) {
        g_strv_builder_addv(builder, (const char **)args->delete);
    }
    return g_strv_builder_end(builder);
}

/* A migration uses the args and disks that the VM runs with, and a failover those that are pending.
 */
static bool
check_exemption(const Setting *setting, const GuestSection *wanted, GError **error)
{
    g_autoptr(GuestConfig) stored = guest_config_parse(setting->file->text);
    g_autoptr(GuestConfig) next = guest_config_effective(stored);
    const GuestSection *before = guest_config_main(next);
    const GuestSection *running = guest_config_main(setting->file->config);
    uint32_t vmid = setting->args->vmid;
    g_autoptr(GError) cause = NULL;
    g_autofree char *key = NULL;

    if (guest_is_exempt(wanted)) {
        return true;
    }
    if (guest_is_exempt(before)
        && !(guest_confine_check(wanted, wanted, &cause)
             && guest_confine_check(wanted, running, &cause)
             && guest_check_private_files(setting->set, vmid, before, running, NULL, &cause))) {
        return qemu_blame(setting->call, error, "confine", cause->message);
    }
    return guest_check_private_files(setting->set, vmid, before, wanted, &key, &cause)
           || qemu_blame(setting->call, error, key, cause->message);
}

/* A failover applies the pending changes too, and nobody is there to correct them. */
static bool
check_next_start(const Setting *setting, GError **error)
{
    GuestCall guest = guest_of(setting);
    g_auto(GStrv) keys = named_keys(setting->args);
    g_autofree char *key = NULL;
    g_autoptr(GError) cause = NULL;

    if (!setting->change.running
        || guest_pending_check(&guest, setting->file->config, (const char *const *)keys, &key,
                               &cause)) {
        return true;
    }
    if (key == NULL) {
        g_ptr_array_add(setting->cautions,
                        g_strdup_printf("the VM cannot start on this node with its pending "
                                        "changes: %s",
                                        cause->message));
        return true;
    }
    g_autofree char *why =
        g_strdup_printf("the VM could not start with this change: %s", cause->message);
    return qemu_blame(setting->call, error, key, why);
}

static bool
write_config(const Setting *setting, GError **error)
{
    g_autofree char *text = guest_config_text(setting->file->config);
    g_autoptr(GuestAttach) attach = guest_attach_begin(
        setting->set, setting->cfs, setting->file->text, text, setting->made, error);
    GuestCall guest = guest_of(setting);

    return attach != NULL && check_next_start(setting, error)
           && operation_write(&guest, setting->file, (OperationUpdate){ setting->change.freed },
                              error);
}

static bool
change_config(Setting *setting, GError **error)
{
    const SetArgs *args = setting->args;
    const GuestSection *main = guest_config_main(setting->file->config);
    bool was_windows = guest_windows_version(guest_get(main, "ostype")) > 0;

    if (!guest_file_check_digest(setting->file, args->digest, GUEST_FILE_CHANGED, error)) {
        return false;
    }
    if (gives_state_up(setting)) {
        return give_state_up(setting, error);
    }
    if (!(args->skiplock && guest_has_restore_lock(main))
        && !guest_file_check_lock(setting->file, args->skiplock, error)) {
        return false;
    }
    for (int i = 0; args->revert != NULL && args->revert[i] != NULL; i++) {
        if (!qemu_check_key(setting->call, args->vmid, NULL, args->revert[i], NULL, NULL, error)) {
            return false;
        }
        if (guest_key_find(args->revert[i], NULL) == NULL && !is_there(setting, args->revert[i])) {
            return api_blame(error, "revert", "unknown option '%s'", args->revert[i]);
        }
        guest_change_revert(setting->file->config, args->revert[i], &setting->change);
    }
    if (!delete_keys(setting, error) || !set_keys(setting, error)
        || (!was_windows && !pin_machine(setting, error))) {
        return false;
    }
    keep_machine_version(setting);
    if (!setting->change.running) {
        guest_pending_apply(setting->file->config, &setting->change);
    }
    g_autoptr(GuestConfig) effective = guest_config_effective(setting->file->config);
    return qemu_check_section(api_ops(setting->call), guest_config_main(effective), args->keys,
                              error)
           && (!g_hash_table_contains(args->keys, "template")
               || !guest_get_bool(guest_config_main(effective), "template", false)
               || guest_ha_check_template(setting->cfs, args->vmid, error))
           && check_boot_devices(setting, guest_config_main(effective), error)
           && check_exemption(setting, guest_config_main(effective), error)
           && check_replicated(setting, guest_config_main(effective), error)
           && (args->delete == NULL
               || guest_disks_check_drop(setting->set, setting->cfs, args->vmid,
                                         setting->file->config, setting->change.freed, error))
           && write_config(setting, error);
}

/* What has waited since an earlier call is no mistake of this one. */
static bool
blame_plugged(const Setting *setting, GError *problems, GError **error)
{
    const GPtrArray *blames = q_error_blames(problems);
    const char *const *removed = (const char *const *)setting->args->delete;
    bool right = true;

    if (blames == NULL) {
        g_propagate_error(error, problems);
        return false;
    }
    for (guint i = 0; i < blames->len; i += 2) {
        const char *key = blames->pdata[i], *why = blames->pdata[i + 1];

        if (!g_hash_table_contains(setting->args->keys, key)
            && (removed == NULL || !g_strv_contains(removed, key))) {
            api_warn(setting->call, "%s: %s", key, why);
        } else if (right || !setting->call->is_task) {
            g_autofree char *text =
                g_strconcat(why, "; the change is pending until the VM's next start", NULL);

            right = qemu_blame(setting->call, error, key, text);
        }
    }
    g_error_free(problems);
    return right;
}

/* The changes are stored by now, so a failure concerns only those that are still pending.
 * Returns: (transfer full) (nullable) */
static GError *
blame_pending(const GuestConfig *config, const GError *cause)
{
    g_autoptr(GPtrArray) rows = guest_pending_rows(config);
    GError *problems = NULL;

    for (guint i = 0; i < rows->len; i++) {
        const GuestPendingRow *row = rows->pdata[i];

        if (row->pending != NULL || row->removal != 0) {
            q_error_blame(&problems, row->key, "hotplug problem - %s", cause->message);
        }
    }
    return problems;
}

/* A change of `hotplug` also concerns the devices that have been waiting to be added. */
static GStrv
keys_to_plug(const Setting *setting)
{
    g_auto(GStrv) named = named_keys(setting->args);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    GuestConfig *config = setting->file->config;
    g_autoptr(GPtrArray) pending = guest_section_keys(guest_config_pending(config));
    bool names_hotplug = g_strv_contains((const char *const *)named, "hotplug");

    g_strv_builder_addv(builder, (const char **)named);
    for (guint i = 0; names_hotplug && i < pending->len; i++) {
        const char *key = pending->pdata[i];

        if (q_matches("(net|scsi|virtio|usb)[0-9]+", key)
            && guest_get(guest_config_main(config), key) == NULL
            && !g_strv_contains((const char *const *)named, key)) {
            g_strv_builder_add(builder, key);
        }
    }
    return g_strv_builder_end(builder);
}

/* What a running guest can take now, it gets now. */
static bool
plug_in(Setting *setting, GError **error)
{
    GuestCall guest;
    GError *problems = NULL;

    if (qemu_guest_call(setting->call, setting->args->vmid, &guest, &problems)) {
        g_auto(GStrv) keys = keys_to_plug(setting);

        guest_plug(&guest, (const char *const *)keys, &problems);
    }
    g_autoptr(GuestFile) file = guest_file_read(setting->cfs, NULL, setting->args->vmid, NULL);
    if (problems != NULL && q_error_blames(problems) == NULL
        && !g_error_matches(problems, Q_ERROR, Q_ERROR_UNKNOWN)) {
        g_autoptr(GError) cause = problems;

        problems = blame_pending((file != NULL ? file : setting->file)->config, cause);
    }
    bool plugged = problems == NULL || blame_plugged(setting, problems, error);
    if (file != NULL) {
        tell_pending(setting, file->config);
    }
    return plugged;
}

static GuestHold *
enter_gate(const Setting *setting, GError **error)
{
    GuestCall guest;

    if (!setting->call->is_task && !setting->call->is_cli) {
        api_blame(error, "import-from",
                  "this change takes long: use POST, which runs it as a task");
        return NULL;
    }
    return qemu_guest_call(setting->call, setting->args->vmid, &guest, error)
               ? guest_hold_beside(&guest, error)
               : NULL;
}

static bool
is_filtered(const GuestSection *section, const char *key)
{
    g_autoptr(QPropertyString) nic = guest_get_properties(section, key, NULL);
    bool on = false;

    return nic != NULL && q_parse_bool(q_property_get(nic, "firewall", "0"), &on) && on;
}

static void
note_new_filters(const Setting *setting, const GuestSection *after)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(setting->args->keys);

    for (guint i = 0; setting->change.running && i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (q_matches("net\\d+", key) && guest_get(setting->before, key) != NULL
            && !is_filtered(setting->before, key) && is_filtered(after, key)
            && netd_firewall_may_be_on(setting->cfs)) {
            g_ptr_array_add(setting->cautions,
                            g_strconcat(key, ": " NETD_FIREWALL_UNTRACKED, NULL));
        }
    }
}

/* A version that is too new for this node is valid for others. */
static void
note_unusable_machine(const Setting *setting)
{
    uint32_t vmid = setting->args->vmid;
    g_autofree char *why = g_hash_table_contains(setting->args->keys, "machine")
                               ? vm_why_no_restart(setting->cfs, setting->call->node, vmid)
                               : NULL;

    if (why != NULL && strstr(why, "machine version") != NULL) {
        g_ptr_array_add(setting->cautions,
                        g_strdup_printf("VM %u will not be able to start again: %s", vmid, why));
    }
}

/* Terraform and Cluster API take a task that ends with WARNINGS for a failure. */
static void
report_cautions(const Setting *setting)
{
    for (guint i = 0; i < setting->cautions->len; i++) {
        if (setting->call->is_task) {
            api_say(setting->cautions->pdata[i], setting->call);
        } else {
            api_caution(setting->call, setting->cautions->pdata[i]);
        }
    }
}

/* A volume cannot be deleted while a verification or a replication run has it open. */
static OperationKind
kind_of_change(const SetArgs *args)
{
    bool is_forced = args->force && !guest_running(args->vmid); /* otherwise see guest_plug() */

    for (int i = 0; args->delete != NULL && args->delete[i] != NULL; i++) {
        if ((g_str_has_prefix(args->delete[i], "unused")
             || (is_forced
                 && q_matches("(ide|sata|scsi|virtio|efidisk|tpmstate)\\d+", args->delete[i])))
            && (operation_has_journal(args->vmid, OPERATION_VERIFY)
                || operation_has_journal(args->vmid, OPERATION_REPLICATE))) {
            return OPERATION_DISK_DETACH;
        }
    }
    return OPERATION_CONFIGURE;
}

static bool
set_config(ApiCall *call, const SetArgs *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) made = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);

    if (cfs == NULL || !qemu_check_skiplock(call, args->skiplock, error)) {
        return false;
    }
    qemu_take_cdrom(args->keys, args->cdrom);
    qemu_take_smp(args->keys, args->smp);
    if (g_hash_table_size(args->keys) == 0 && args->delete == NULL && args->revert == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "no options specified");
    }
    GuestCall guest = {
        .cfs = cfs, .vmid = args->vmid, .undo = &guest_effects, .say = api_say, .data = call
    };
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file =
        operation_begin_read(&guest, kind_of_change(args), &operation, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    if (set == NULL) {
        return false;
    }
    g_autoptr(GuestConfig) before = guest_config_effective(file->config);
    g_autoptr(GPtrArray) cautions = g_ptr_array_new_with_free_func(g_free);
    Setting setting = {
        .call = call,
        .args = args,
        .cfs = cfs,
        .file = file,
        .set = set,
        .made = made,
        .before = guest_config_main(before),
        .cautions = cautions,
        .change = { .vmid = args->vmid, .running = guest_running(args->vmid), .freed = freed },
    };
    g_autoptr(GError) failed = NULL;
    g_autoptr(GPtrArray) without_effect = guest_no_effect(guest_config_main(before));
    g_autoptr(GuestHold) hold = qemu_imports(args->keys) ? enter_gate(&setting, &failed) : NULL;
    if (failed != NULL || !change_config(&setting, &failed)) {
        return q_propagate_error(error, &failed);
    }
    g_autoptr(GuestConfig) after = guest_config_effective(file->config);
    qemu_report_no_effect(call, without_effect, guest_config_main(after), args->keys);
    note_new_filters(&setting, guest_config_main(after));
    note_unusable_machine(&setting);
    report_cautions(&setting);
    api_sync_caution_disks(call, args->vmid, after, args->keys);
    return !setting.change.running || plug_in(&setting, error);
}

static void
renew_cloudinit(ApiCall *call, uint32_t vmid)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GuestFile) file =
        cfs != NULL && guest_running(vmid) ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
    g_autoptr(GError) failed = NULL;

    if (file != NULL && guest_cloudinit_is_due(file->config)
        && !qemu_update_cloudinit(call, vmid, &failed)) {
        api_warn(call, "the VM sees its new cloud-init data at its next start: %s",
                 failed->message);
    }
}

static JsonNode *
set_run(ApiCall *call, const void *data, GError **error)
{
    const SetArgs *args = data;

    if (!set_config(call, args, error)) {
        return NULL;
    }
    renew_cloudinit(call, args->vmid); /* takes the guest's lock, which is free again */
    return q_json_node_null();
}

#define MAY_CHANGE                                                                                 \
    "any(/vms/{vmid}, VM.Config.Disk, VM.Config.CDROM, VM.Config.CPU, VM.Config.Memory, "          \
    "VM.Config.Network, VM.Config.HWType, VM.Config.Options, VM.Config.Cloudinit)+"

const ApiMethod api_qemu_config_set = {
    .verb = API_PUT,
    .path = "/nodes/{node}/qemu/{vmid}/config",
    .doc = "Change a VM's configuration synchronously.",
    .params = set_params,
    .returns = API_NULL,
    .access = MAY_CHANGE,
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = set_run,
};

static bool
async_prepare(ApiCall *call, const void *data, GError **error)
{
    const SetArgs *args = data;

    return qemu_check_skiplock(call, args->skiplock, error)
           && qemu_check_exists(call, args->vmid, error);
}

static JsonNode *
async_started(ApiCall *call, const void *data, const char *upid, GError **error)
{
    return api_await_task(upid, ((const SetArgs *)data)->background_delay, error);
}

const ApiMethod api_qemu_config_async = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/config",
    .doc = "Change a VM's configuration, as a task.",
    .params = async_params,
    .returns = API_UPID,
    .task = "qmconfig",
    .task_id = "vmid",
    .access = MAY_CHANGE,
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = async_prepare,
    .started = async_started,
    .run = set_run,
};

/* ------------------------------------------------------------------ command line of QEMU */

typedef struct {
    uint32_t vmid;
    bool pretty;
    char *snapshot;
} ShowArgs;

static const ApiParam show_params[] = {
    QEMU_PARAM_VMID(ShowArgs),
    API_PARAM(ShowArgs, pretty, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Print one option per line."),
    API_PARAM(ShowArgs, snapshot, API_STRING, .optional = true,
              .doc = "Use the configuration of this snapshot."),
    { 0 },
};

static JsonNode *
showcmd_run(ApiCall *call, const void *data, GError **error)
{
    const ShowArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    GuestHost host;
    g_auto(GuestHa) ha = { 0 };

    if (set == NULL || !guest_host_look(call->node, &host, error)
        || !guest_ha_read(cfs, args->vmid, &ha, error)) {
        return NULL;
    }
    g_autoptr(GuestConfig) effective = guest_config_effective(file->config);
    const GuestSection *section = args->snapshot != NULL
                                      ? guest_config_snapshot(file->config, args->snapshot)
                                      : guest_config_main(effective);
    if (section == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "snapshot '%s' does not exist", args->snapshot);
        return NULL;
    }
    g_autoptr(GHashTable) volumes = guest_disks_describe(set, section, error);
    g_autoptr(GHashTable) mapped =
        volumes != NULL ? guest_devices_mapped(cfs, section, call->node, error) : NULL;
    if (mapped == NULL) {
        return NULL;
    }
    guest_pci_apply("", args->vmid, mapped);
    g_autoptr(GHashTable) pci = guest_devices_pci(section, mapped);
    host.mapped = mapped;
    host.volumes = volumes;
    host.pci = pci;
    host.keyboard = guest_default_keyboard(cfs);
    host.guarded = ha.managed;
    g_autoptr(QSectionConfig) cpu_models = guest_cpu_models(cfs);
    host.cpu_models = cpu_models;
    g_autoptr(GuestCommand) command = guest_qemu_command(args->vmid, section, &host, error);
    if (command == NULL) {
        return NULL;
    }
    g_autofree char *text = guest_command_text(command, args->pretty);
    return q_json_node_string(text);
}

const ApiMethod api_qemu_showcmd = {
    .name = "qm_showcmd",
    .doc = "The command line with which QEMU is started.",
    .params = show_params,
    .returns = API_STRING,
    .access = "root",
    .run = showcmd_run,
};
