#include "ops/vm/create.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/config/host.h"
#include "guest/config/lost.h"
#include "guest/core/confine_rule.h"
#include "guest/core/drive.h"
#include "guest/core/empty_value.h"
#include "guest/core/machine.h"
#include "guest/core/round_trip.h"
#include "guest/disk/clone.h"
#include "guest/operation/addresses.h"
#include "guest/operation/hold.h"
#include "guest/operation/stored.h"
#include "guest/volume/attach.h"
#include "guest/volume/disks.h"
#include "guest/volume/private_files.h"
#include "ops/cluster/tree.h"
#include "ops/vm/config.h"
#include "replication/replica/store.h"
#include "sys/clock.h"
#include "sys/stop.h"

bool
vm_check_vacant(Ops *ops, uint32_t vmid, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GError) failed = NULL;
    g_autofree char *owner = cfs != NULL ? guest_find_node(cfs, vmid, &failed) : NULL;

    if (cfs == NULL) {
        return false;
    }
    /* Before quorate-apid has run for the first time, there are no nodes, and so no guests. */
    if (failed != NULL && !g_error_matches(failed, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return q_propagate_error(error, &failed);
    }
    return owner == NULL ? guest_check_id_unused(cfs, vmid, error)
                         : q_set_error(error, Q_ERROR_EXISTS,
                                       "unable to create VM %u - VM %u already exists on node '%s'",
                                       vmid, vmid, owner);
}

typedef struct {
    Ops *ops;
    const VmCreate *args;
    CfsClient *cfs;
    StorageSet *set;
    GPtrArray *made;
    char *path;
    uint64_t version; /* of the reservation */
    bool is_template; /* by its keys */
} Creating;

/* The node's folder is quorate-apid's to make; who is here before it makes it himself. */
static bool
make_folder(Creating *creating, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(creating->path);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autoptr(GError) failed = NULL;

    if (!cluster_tree_make_dirs(creating->cfs, txn, folder, error)) {
        return false;
    }
    if (!cfs_txn_commit(creating->cfs, g_steal_pointer(&txn), NULL, &failed)
        && !g_error_matches(failed, Q_ERROR, Q_ERROR_EXISTS)) {
        return q_propagate_error(error, &failed);
    }
    return true;
}

/* The id is taken in the cluster before anything is made for it: two who want it cannot both. */
static bool
reserve(Creating *creating, const GuestCall *guest, GError **error)
{
    g_autoptr(GError) failed = NULL;

    creating->path = guest_file_path(creating->ops->node, creating->args->vmid);
    bool made = operation_reserve_vm(guest, "create", &failed);
    if (!made && g_error_matches(failed, Q_ERROR, Q_ERROR_NOT_FOUND)
        && make_folder(creating, NULL)) {
        g_clear_error(&failed);
        made = operation_reserve_vm(guest, "create", &failed);
    }
    if (!made) {
        if (failed->code == Q_ERROR_EXISTS || failed->code == Q_ERROR_CONFLICT) {
            return vm_check_vacant(creating->ops, creating->args->vmid, error)
                   && (g_propagate_error(error, g_steal_pointer(&failed)), false);
        }
        g_propagate_prefixed_error(error, g_steal_pointer(&failed), "unable to create VM %u - ",
                                   creating->args->vmid);
        return false;
    }
    g_autofree char *text =
        cfs_read(creating->cfs, creating->path, &creating->version, NULL, error);
    return text != NULL;
}

static bool
set_keys(Creating *creating, GuestSection *section, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(creating->args->keys);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        const char *value = g_hash_table_lookup(creating->args->keys, name);

        if (guest_value_unsets(name, value)) {
            continue;
        }
        g_autofree char *prepared =
            qemu_prepare_value(creating->ops, creating->set, creating->args->vmid,
                               guest_get(section, "arch"), name, value, creating->made, error);

        if (prepared == NULL) {
            return false;
        }
        if (strcmp(name, "cipassword") == 0) {
            g_autofree char *plain = prepared;
            prepared =
                qemu_hash_password(plain, g_hash_table_lookup(creating->args->keys, "ostype"));
        }
        guest_set(section, name, prepared);
        if (guest_key_is_disk(guest_key_find(name, NULL))) {
            ops_log(creating->ops, "%s: %s", name, prepared);
        }
    }
    return true;
}

/* What every guest gets, given or not: its identity, how it boots, on what it was made. */
static bool
set_defaults(Creating *creating, GuestSection *section, GError **error)
{
    GuestHost host;
    g_autofree char *uuid = g_uuid_string_random();
    g_autofree char *generation = g_uuid_string_random();
    g_autofree char *boot = guest_boot_default(section);
    g_autoptr(QPropertyString) smbios = guest_get_properties(section, "smbios1", NULL);

    if (!guest_host_look(creating->ops->node, &host, error)) {
        return false;
    }
    if (guest_get(section, "boot") == NULL && guest_get(section, "bootdisk") == NULL) {
        guest_set(section, "boot", boot != NULL ? boot : "");
    }
    if (smbios == NULL) {
        g_autofree char *value = g_strdup_printf("uuid=%s", uuid);
        guest_set(section, "smbios1", value);
    } else if (q_property_get(smbios, "uuid", NULL) == NULL) {
        q_property_set(smbios, "uuid", uuid);
        g_autofree char *value = q_property_string_text(smbios);
        guest_set(section, "smbios1", value);
    }
    if (guest_get(section, "vmgenid") == NULL) {
        guest_set(section, "vmgenid", generation);
    }
    g_autofree char *meta = g_strdup_printf("creation-qemu=%d.%d,ctime=%" G_GINT64_FORMAT,
                                            host.newest_major, host.newest_minor, q_clock_wall_s());
    guest_set(section, "meta", meta);
    g_autofree char *machine = guest_machine_pinned(section, host.newest_major, host.newest_minor);
    if (machine != NULL) {
        guest_set(section, "machine", machine);
    }
    return true;
}

static bool
fill(Creating *creating, GError **error)
{
    if (creating->args->fill != NULL) {
        VmReservation reservation = { creating->path, creating->version, creating->made };

        return creating->args->fill(&reservation, creating->args->data, error);
    }
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    GuestSection *section = guest_config_main(config);

    if (!set_keys(creating, section, error) || !set_defaults(creating, section, error)
        || !qemu_check_section(creating->ops, section, creating->args->keys, error)
        || !(guest_is_exempt(section)
             || guest_check_private_files(creating->set, creating->args->vmid, NULL, section, NULL,
                                          error))) {
        return false;
    }
    creating->is_template = guest_get_bool(section, "template", false);
    g_autofree char *text = guest_config_checked_text(config, error);
    g_autoptr(GuestAttach) attach =
        text != NULL
            ? guest_attach_begin(creating->set, creating->cfs, NULL, text, creating->made, error)
            : NULL;
    return attach != NULL
           && guest_addresses_write(creating->cfs,
                                    (GuestUpdate){ creating->args->vmid, NULL, config },
                                    creating->path, creating->version, text, error);
}

static bool
create(Creating *creating, const GuestCall *guest, GError **error)
{
    g_autoptr(Operation) operation = operation_begin(guest, OPERATION_CREATE, error);
    bool needs_hold = creating->args->fill != NULL || qemu_imports(creating->args->keys);

    if (operation == NULL || !vm_check_vacant(creating->ops, guest->vmid, error)
        || !replica_abandon(creating->cfs, guest->vmid, error)
        || !reserve(creating, guest, error)) {
        return false;
    }
    g_autoptr(GuestHold) hold = needs_hold ? guest_hold_take(guest, error) : NULL;
    return (hold != NULL || !needs_hold) && fill(creating, error);
}

void
vm_make_base_images(Ops *ops, const GuestCall *guest)
{
    g_autoptr(GError) error = NULL;

    if (!guest_make_template(guest, NULL, &error) && error->code != Q_ERROR_CONFLICT) {
        ops_warn(ops, "the disks of template %u are not base images: %s", guest->vmid,
                 error->message);
    }
}

bool
vm_create(Ops *ops, const VmCreate *args, GError **error)
{
    g_autoptr(GPtrArray) made = g_ptr_array_new_with_free_func(g_free);
    GuestCall guest;

    if (!ops_guest_call(ops, args->vmid, &guest, error)) {
        return false;
    }
    g_autoptr(StorageSet) set = storage_set_read(guest.cfs, error);
    Creating creating = { .ops = ops, .args = args, .cfs = guest.cfs, .set = set, .made = made };
    q_stop_hold(); /* who is stopped in the middle undoes it */
    bool done = set != NULL && create(&creating, &guest, error);
    q_stop_release();
    g_free(creating.path);
    if (!done) {
        return false;
    }
    if (args->pool != NULL) {
        qemu_set_pool(ops, args->vmid, args->pool);
    }
    if (creating.is_template) {
        vm_make_base_images(ops, &guest);
    }
    if (args->start) {
        g_autoptr(GError) failed = NULL;
        if (!guest_start(&guest, &failed)) {
            ops_warn(ops, "VM %u was created, but not started: %s", args->vmid, failed->message);
        }
    }
    return true;
}
