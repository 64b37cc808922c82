#include <string.h>
#include "base/sorted.h"
#include "guest/config/host.h"
#include "guest/core/cpu_model.h"
#include "guest/core/drive.h"
#include "guest/core/machine.h"
#include "guest/core/mapping.h"
#include "guest/core/no_effect.h"
#include "guest/core/pending.h"
#include "import/check.h"
#include "needs/needs.h"
#include "storage/core/block_name.h"

typedef struct {
    const ImportCheck *check;
    const GuestHost *host; /* (nullable): QEMU is not installed */
    const ImportGuest *guest;
    const char *subject;
    GuestConfig *config;
    const GuestSection *main;
    GHashTable *bridges; /* a set of names: those of all VMs so far */
} Vm;

static char *
read_mapping_file(const char *file, gpointer data, GError **error)
{
    char *text = import_source_text(data, file);

    return text != NULL ? text : g_strdup("");
}

static void
add_placeholder(const Vm *vm, GHashTable *volumes, const char *key, const char *volume,
                bool is_marked_shared)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *storage = storage_config_find(vm->check->storages, id, NULL);
    bool uses_librbd = storage != NULL && strcmp(q_section_type(storage), "rbd") == 0
                       && !q_section_get_bool(storage, "krbd", false);
    GuestVolume *placeholder = g_new0(GuestVolume, 1);

    placeholder->path =
        uses_librbd ? g_strdup("rbd:pool/image") : g_strdup_printf("/dev/%s", volume);
    placeholder->format = g_strdup("raw");
    placeholder->shared = storage != NULL ? storage_section_is_shared(storage) : is_marked_shared;
    g_hash_table_insert(volumes, g_strdup(key), placeholder);
}

/* Returns: (transfer full): GuestHost.volumes, without activating a storage */
static GHashTable *
placeholder_volumes(const Vm *vm, const GuestSection *section)
{
    GHashTable *volumes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_volume_free);
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);
    g_autoptr(GPtrArray) images = guest_images(section);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];

        if (!guest_drive_is_empty(drive)) {
            add_placeholder(vm, volumes, drive->id, guest_drive_file(drive),
                            q_property_bool(drive->options, "shared", false));
        }
    }
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if (!g_hash_table_contains(volumes, image->key)) {
            add_placeholder(vm, volumes, image->key, image->volume, false);
        }
    }
    return volumes;
}

static bool
is_managed(const Vm *vm)
{
    g_autofree char *id = g_strdup_printf("%u", vm->guest->vmid);
    const QSection *resource = q_section_config_find(vm->check->resources, id);

    return resource != NULL && strcmp(q_section_get(resource, "state", ""), "ignored") != 0;
}

/* Builds QEMU's command line as a start does, with the source's CPU models and mappings. */
static bool
check_command(const Vm *vm, GError **error)
{
    g_autoptr(GuestConfig) next = guest_config_effective(vm->config);
    const GuestSection *section = guest_config_main(next);
    g_autoptr(QSectionConfig) models = import_sections(vm->check, "virtual-guest/cpu-models.conf");
    g_autoptr(GHashTable) volumes = placeholder_volumes(vm, section);
    g_autoptr(GHashTable) mapped = guest_mappings_find(section, vm->guest->node, read_mapping_file,
                                                       (gpointer)vm->check->source, error);
    GuestHost host = *vm->host;

    host.cpu_models = models;
    host.volumes = volumes;
    host.mapped = mapped;
    host.guarded = is_managed(vm);
    if (strcmp(vm->guest->node, vm->check->node) != 0) {
        host.cpus = G_MAXINT16; /* its node's CPUs are not known */
        host.address_bits = 0;
    }
    g_autoptr(GuestCommand) command =
        mapped != NULL ? guest_qemu_command(vm->guest->vmid, section, &host, error) : NULL;
    for (guint i = 0; command != NULL && i < command->ports->len; i++) {
        const GuestPort *port = command->ports->pdata[i];

        if (port->tag == 0 && port->trunks != NULL) {
            import_report_add(vm->check->report, IMPORT_UNCHECKED, vm->subject,
                              "%s has trunks, so bridge '%s' must be VLAN-aware", port->id,
                              port->bridge);
        }
    }
    for (guint i = 0; command != NULL && i < command->notes->len; i++) {
        const char *note = command->notes->pdata[i];

        if (g_str_has_prefix(note, GUEST_WARNING)) {
            import_report_add(vm->check->report, IMPORT_CHANGES, vm->subject, "%s",
                              note + strlen(GUEST_WARNING));
        }
    }
    return command != NULL;
}

static void
check_machine(const Vm *vm)
{
    g_autoptr(GError) machine_error = NULL;
    g_autoptr(GError) cpu_error = NULL;
    g_autofree char *cpu = guest_needed_cpu(vm->main);
    GuestMachine machine = { 0 };

    if (!guest_machine_choose(vm->main, NULL, vm->host->newest_major, vm->host->newest_minor,
                              vm->check->node, &machine, &machine_error)
        || !check_command(vm, &machine_error)) {
        import_report_add(vm->check->report, IMPORT_STOPS, vm->subject, "%s",
                          machine_error->message);
    }
    guest_machine_clear(&machine);
    if (cpu != NULL && !guest_host_check_cpu(cpu, &cpu_error)) {
        import_report_add(vm->check->report, IMPORT_STOPS, vm->subject, "%s", cpu_error->message);
    }
}

/* The check that precedes every start, on the VM's node with the source's storages. What that node
 * has outside /etc/pve is not known here. */
static void
check_start(const Vm *vm, const GuestNeeds *needs)
{
    g_autoptr(GuestNode) node = guest_node_new(vm->guest->node, vm->check->storages, NULL, NULL);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, true);

    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        import_report_add(vm->check->report,
                          guest_obstacle_blocks(obstacle) ? IMPORT_STOPS : IMPORT_CHANGES,
                          vm->subject, "%s", obstacle->text);
    }
}

/* Returns: all are defined and supported */
static bool
check_storages(const Vm *vm, const GuestNeeds *needs, bool media)
{
    g_autoptr(GPtrArray) ids = guest_needs_storages(needs, media);
    bool are_usable = true;

    for (guint i = 0; i < ids->len; i++) {
        g_autofree char *fault = import_storage_fault(vm->check, ids->pdata[i]);
        g_autofree char *loss = import_storage_loss(vm->check, ids->pdata[i]);

        if (fault == NULL && loss != NULL) {
            import_report_add(vm->check->report, media ? IMPORT_CHANGES : IMPORT_STOPS, vm->subject,
                              "%s; %s", loss,
                              media ? "save or eject the CD-ROM image"
                                    : "move its disks or back it up before you reinstall a node");
        } else if (fault == NULL && !import_storage_is_present(vm->check, ids->pdata[i])) {
            import_report_add(vm->check->report, IMPORT_UNCHECKED, vm->subject,
                              "depends on storage '%s'", (char *)ids->pdata[i]);
        } else if (fault != NULL) {
            import_report_add(
                vm->check->report, media ? IMPORT_CHANGES : IMPORT_STOPS, vm->subject, "%s; %s",
                fault, media ? "eject the CD-ROM image" : "move the disks before the import");
            are_usable = false;
        }
    }
    return are_usable;
}

static void
check_unused_disks(const Vm *vm)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(vm->main);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i], *volume = guest_get(vm->main, key);
        g_autofree char *storage = g_strndup(volume, strcspn(volume, ":"));
        g_autofree char *loss =
            g_str_has_prefix(key, "unused") ? import_storage_loss(vm->check, storage) : NULL;

        if (loss != NULL) {
            import_report_add(vm->check->report, IMPORT_CHANGES, vm->subject,
                              "%s is lost, and is in no backup: %s", key, loss);
        }
    }
}

/* Things outside /etc/pve, which a reinstalled node does not have. */
static void
check_host_resources(const Vm *vm, const GuestNeeds *needs)
{
    g_autoptr(GPtrArray) resources = guest_needs_resources(needs);

    for (guint i = 0; i < resources->len; i++) {
        g_auto(GStrv) words = g_strsplit(resources->pdata[i], " ", 2);

        if (q_is_word_of("hook snippet file device", words[0])) {
            import_report_add(vm->check->report, IMPORT_CHANGES, vm->subject,
                              "needs %s '%s' on node '%s', which the import does not copy or check",
                              words[0], words[1], vm->guest->node);
        } else if (strcmp(words[0], "bridge") == 0) {
            g_hash_table_add(vm->bridges, g_strndup(words[1], strcspn(words[1], " ")));
        }
    }
}

/* The ID is a hash of the user and network data, whose generated text is not Proxmox VE's. */
static void
check_cloudinit(const Vm *vm)
{
    const char *custom = guest_get(vm->main, "cicustom");
    bool is_own = vm->check->source->manifest != NULL;
    bool keeps_id = custom != NULL
                    && (strstr(custom, "meta=") != NULL
                        || (strstr(custom, "user=") != NULL && strstr(custom, "network=") != NULL));

    if (guest_has_cloudinit_drive(vm->main) && !is_own && !keeps_id
        && !guest_get_bool(vm->main, "template", false)
        && g_strcmp0(guest_get(vm->main, "citype"), "opennebula") != 0) {
        import_report_add(
            vm->check->report, IMPORT_CHANGES, vm->subject,
            "its cloud-init instance ID changes, so the guest repeats its first boot "
            "and gets new SSH host keys; to avoid that, save 'qm cloudinit dump %u "
            "meta' of the old cluster as a snippet, and set it as meta= in 'cicustom'",
            vm->guest->vmid);
    }
}

static void
check_volume_chains(const Vm *vm)
{
    g_autoptr(GPtrArray) images = guest_images(vm->main);

    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        g_autofree char *id = g_strndup(image->volume, strcspn(image->volume, ":"));
        const QSection *section = storage_config_find(vm->check->storages, id, NULL);
        g_autoptr(GError) error = NULL;

        if (section == NULL) {
            continue;
        }
        if (!block_name_check_raw(q_section_type(section), image->volume, &error)) {
            import_report_add(vm->check->report, IMPORT_STOPS, vm->subject, "%s", error->message);
        } else if (q_section_get_bool(section, "snapshot-as-volume-chain", false)
                   && g_str_has_suffix(image->volume, ".qcow2")) {
            import_report_add(vm->check->report, IMPORT_CHANGES, vm->subject,
                              "%s cannot be snapshotted or rolled back (snapshot-as-volume-chain); "
                              "delete its snapshots before the import",
                              image->key);
        }
    }
}

static void
check_saved_states(const Vm *vm)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(vm->config);
    const char *lock = guest_get(vm->main, "lock");

    if (g_strcmp0(lock, "suspended") == 0) {
        import_report_add(vm->check->report, IMPORT_STOPS, vm->subject,
                          "it is hibernated, and Debian's QEMU may not load that state; resume it "
                          "and shut it down before the import");
    } else if (lock != NULL) {
        import_report_add(vm->check->report, IMPORT_STOPS, vm->subject,
                          "it is locked (%s); let that operation end before the import, or run "
                          "'qm unlock %u'",
                          lock, vm->guest->vmid);
    }
    for (guint i = 0; i < names->len; i++) {
        if (guest_get(guest_config_snapshot(vm->config, names->pdata[i]), "vmstate") != NULL) {
            import_report_add(vm->check->report, IMPORT_CHANGES, vm->subject,
                              "Debian's QEMU may not load the memory of snapshot '%s'",
                              (char *)names->pdata[i]);
        }
    }
}

static void
check_vm(const ImportCheck *check, const GuestHost *host, const ImportGuest *guest,
         const char *path, GHashTable *bridges)
{
    g_autofree char *subject = g_strdup_printf("VM %u", guest->vmid);
    g_autofree char *text = import_source_text(check->source, path);
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GuestNeeds) needs = guest_needs_new(config, guest->vmid);
    const Vm vm = { check, host, guest, subject, config, guest_config_main(config), bridges };
    g_autoptr(GPtrArray) ineffective = guest_no_effect(vm.main);

    import_report_add_all(check->report, IMPORT_CHANGES, subject, guest_config_warnings(config));
    for (guint i = 0; i < ineffective->len; i++) {
        const char *line = ineffective->pdata[i];

        import_report_add(check->report,
                          strstr(line, "prevents the start") != NULL ? IMPORT_STOPS
                                                                     : IMPORT_CHANGES,
                          subject, "%s", line);
    }
    if (host != NULL) {
        check_machine(&vm);
    }
    if (check_storages(&vm, needs, false)) {
        check_start(&vm, needs);
    }
    check_storages(&vm, needs, true);
    check_unused_disks(&vm);
    check_host_resources(&vm, needs);
    check_cloudinit(&vm);
    check_saved_states(&vm);
    check_volume_chains(&vm);
    if (!import_report_has(check->report, subject)) {
        import_report_add(check->report, IMPORT_WORKS, subject, "on node '%s'", guest->node);
    }
}

static void
report_owners(const ImportCheck *check, GHashTable *owners)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(owners);

    for (guint i = 0; i < nodes->len; i++) {
        g_autofree char *subject = g_strdup_printf("nodes/%s", (char *)nodes->pdata[i]);

        if (strcmp(nodes->pdata[i], check->node) != 0) {
            import_report_add(check->report, IMPORT_CHANGES, subject,
                              "its VMs wait for a node of that name to join");
        }
    }
}

void
import_check_guests(ImportCheck *check)
{
    g_autoptr(GPtrArray) paths = import_source_match(check->source, "nodes/*.conf");
    g_autoptr(GHashTable) owners = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) bridges = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GError) error = NULL;
    GuestHost host = { 0 };

    if (!guest_host_look(check->node, &host, &error)) {
        import_report_add(check->report, IMPORT_STOPS, "all VMs", "%s", error->message);
    }
    for (guint i = 0; i < paths->len; i++) {
        ImportGuest guest;

        if (!import_guest_path(paths->pdata[i], &guest)) {
            continue;
        }
        if (guest.is_vm) {
            g_hash_table_add(owners, g_strdup(guest.node));
            check_vm(check, error == NULL ? &host : NULL, &guest, paths->pdata[i], bridges);
            g_hash_table_insert(check->vms, GUINT_TO_POINTER(guest.vmid), g_strdup(guest.node));
            continue;
        }
        g_autofree char *subject = g_strdup_printf("container %u", guest.vmid);
        g_hash_table_insert(check->containers, GUINT_TO_POINTER(guest.vmid), g_strdup(guest.node));
        import_report_add(check->report, IMPORT_STOPS, subject,
                          "Quorate does not run containers. %s is copied, so that no VM gets "
                          "this ID and its volumes",
                          (char *)paths->pdata[i]);
    }
    report_owners(check, owners);
    g_autoptr(GPtrArray) names = q_sorted_keys(bridges);
    for (guint i = 0; i < names->len; i++) {
        import_report_add(check->report, IMPORT_UNCHECKED, "network",
                          "VMs need the bridge or vnet '%s' on their nodes",
                          (char *)names->pdata[i]);
    }
}
