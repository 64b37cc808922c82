#include <string.h>
#include "needs/apart.h"
#include "needs/needs.h"
#include "needs/node.h"

static const char storage_cfg[] =
    "dir: local\n\tpath /var/lib/vz\n\tcontent images,iso,snippets\n\n"
    "dir: other\n\tpath /srv\n\tcontent images\n\n"
    "dir: isos\n\tpath /isos\n\tcontent iso\n\n"
    "dir: mine\n\tpath /mine\n\tnodes node1\n\n"
    "dir: near\n\tpath /near\n\tshared 1\n\n"
    "dir: off\n\tpath /off\n\tshared 1\n\tdisable 1\n\n"
    "btrfs: tank\n\tpath /tank\n\tcontent images\n\n"
    "nfs: far\n\tserver s\n\texport /e\n\tcontent images\n\n"
    "nfs: dead\n\tserver s\n\texport /d\n\tcontent images\n\n"
    "nfs: shelf\n\tserver s\n\texport /r\n\tcontent images,iso,snippets\n\n"
    "iscsi: san\n\tportal 10.0.0.1\n\ttarget t\n";

#define FACTS                                                                                      \
    "{\"cpus\":4,\"qemu_major\":7,\"qemu_minor\":2,\"kvm\":true,\"missing\":{"                     \
    "\"bridge vmbr1\":\"no vmbr1\",\"bridge vmbr0 9000\":\"narrow\",\"iso local:iso/a.iso\":"      \
    "\"no ISO\",\"hook local:snippets/h\":\"no hook\",\"snippet local:snippets/u\":\"no "          \
    "snippet\",\"file /srv/a.raw\":\"no file\",\"file /dev/ttyS0\":\"no port\",\"device usb0 "     \
    "mapping=stick\":\"no stick\",\"volume near:100/gone.raw\":\"no image\",\"program swtpm\":"    \
    "\"no swtpm\",\"backing far:100/thin.qcow2\":\"no base\","                                     \
    "\"program qemu-system-aarch64\":\"no arm\"}}"

#define DISK "tank:100/vm-100-disk-0.raw"
#define DISK1 "tank:100/vm-100-disk-1.raw"
#define HOOK "hookscript: local:snippets/present\n"
#define CLOUDINIT "ide0: local:100/vm-100-cloudinit.raw,media=cdrom\n"

typedef struct {
    StorageConfig *storages;
    GuestNode *source, *target; /* the target has a replica of DISK */
} Fixture;

static void
set_up(Fixture *fixture, gconstpointer data)
{
    g_autofree char *tag = guest_replica_tag(DISK);
    g_autofree char *replicas = g_strdup_printf("{\"100\":{\"time\":5,\"has\":\"%s\"}}", tag);

    fixture->storages = storage_config_parse(storage_cfg);
    fixture->source = guest_node_new("node1", fixture->storages, NULL, NULL);
    fixture->target = guest_node_new("node2", fixture->storages, FACTS, replicas);
    guest_node_lose_storage(fixture->target, "dead", NULL, false, false);
    guest_node_lose_storage(fixture->target, "shelf", NULL, false, true);
}

static void
tear_down(Fixture *fixture, gconstpointer data)
{
    guest_node_free(fixture->source);
    guest_node_free(fixture->target);
    storage_config_free(fixture->storages);
}

static GuestNeeds *
needs_of(const char *text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);

    g_test_message("%s", text);
    return guest_needs_new(config, 100);
}

/* @expected: (nullable): part of the only obstacle of its sort */
static void
assert_obstacle(const GPtrArray *obstacles, bool blocking, const char *expected)
{
    g_autofree char *text = guest_obstacles_text(obstacles, blocking);
    guint count = 0;

    for (guint i = 0; i < obstacles->len; i++) {
        count += guest_obstacle_blocks(obstacles->pdata[i]) == blocking;
    }
    g_test_message("-> %s", text != NULL ? text : "nothing");
    g_assert_cmpuint(count, ==, expected != NULL);
    g_assert_true(expected == NULL || (text != NULL && strstr(text, expected) != NULL));
}

static void
assert_start(const GuestNode *node, const char *config, const char *blocker, const char *warning)
{
    g_autoptr(GuestNeeds) needs = needs_of(config);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, false);

    assert_obstacle(obstacles, true, blocker);
    assert_obstacle(obstacles, false, warning);
}

static void
test_start(Fixture *fixture, gconstpointer data)
{
    static const struct {
        const char *config, *blocker, *warning;
    } cases[] = {
        { "", NULL },
        { "scsi0: far:100/vm-100-disk-0.raw\nnet0: virtio,bridge=vmbr0\n", NULL },
        { "scsi0: " DISK "\n", NULL },
        { "scsi0: " DISK "\nscsi1: " DISK1 "\n", "scsi1: '" DISK1 "' has no replica" },
        { "scsi1: " DISK1 ",replicate=0\n", "(replicate=0)" },
        { "efidisk0: " DISK1 "\n", "efidisk0: '" DISK1 "' has no replica" },
        { "tpmstate0: far:100/vm-100-disk-1.raw\n", "tpmstate0: no swtpm" },
        { "scsi0: tank:9/vm-9-disk-0.raw\n", "VM 100 does not own it" },
        { "scsi0: far:9/vm-9-disk-0.raw\n", NULL },
        { "lock: suspended\nvmstate: " DISK1 "\nscsi0: " DISK "\n", NULL,
          "boots without its saved" },
        { "lock: suspended\nvmstate: " DISK1 "\n", NULL, "qm set 100 --delete vmstate" },
        { "lock: suspended\nvmstate: dead:100/vm-100-state.raw\n", NULL, "the start fails" },
        { "lock: suspended\nvmstate: far:100/vm-100-state.raw\n", NULL },
        { "lock: suspended\nvmstate: " DISK "\n", NULL },
        { "scsi0: far:100/thin.qcow2\n", "scsi0: no base" },
        { "args: -kernel /srv/a.raw\n", "args: no file" },
        { "args: -fw_cfg name=opt/a,file=/srv/a.raw\n", "args: no file" },
        /* Not needed in order to run. */
        { "args: -virtfs local,path=/srv/a.raw,mount_tag=a\n", "args: no file" },
        { "args: -serial file:/srv/a.raw -append file=/srv/a.raw\n", NULL },
        { "unused0: " DISK1 "\nvmstate: mine:100/vm-100-state.raw\n[s]\nscsi0: " DISK1 "\n", NULL },
        { "cicustom: user=local:snippets/u\n", NULL },
        { "ide2: cdrom,media=cdrom\nide3: none,media=cdrom\nusb0: spice\nserial0: socket\n", NULL },
        { "ide2: local:iso/a.iso,media=cdrom\n", NULL, "'local:iso/a.iso' is ejected" },
        { "ide2: dead:iso/b.iso,media=cdrom\n", NULL, "is lost; the CD-ROM image" },
        { "ide2: local:iso/b.iso,media=cdrom\n", NULL },
        /* A start applies pending changes. */
        { "vga: serial0\nserial0: socket\n[PENDING]\ndelete: serial0\n", NULL, "needs the key" },
        { "memory: 2048\n[PENDING]\nhugepages: 2\n", NULL, "hugepages needs numa" },
        { "bios: ovmf\nmachine: q35\nostype: l26\nnuma: 1\nhotplug: memory,cpu\nvga: serial0\n"
          "serial0: socket\nscsi0: " DISK "\n[PENDING]\nmemory: 4096\n",
          NULL },
        { "[PENDING]\nscsi1: " DISK1 "\n", "scsi1: '" DISK1 "' has no replica" },
        { "net0: virtio,bridge=vmbr1\n[PENDING]\ndelete: net0\n", NULL },
        { "scsi0: mine:100/vm-100-disk-0.raw\n",
          "storage 'mine' is not available on node 'node2'" },
        { "scsi0: off:100/vm-100-disk-0.raw\n", "storage 'off' is disabled" },
        { "scsi0: none:100/vm-100-disk-0.raw\n", "storage 'none' does not exist" },
        { "scsi0: dead:100/vm-100-disk-0.raw\n", "storage 'dead' on node 'node2' is lost" },
        { "scsi0: shelf:100/vm-100-disk-0.raw\n", "read-only file system" },
        { "ide0: shelf:100/vm-100-cloudinit.raw,media=cdrom\n", "read-only file system" },
        { "scsi0: shelf:100/vm-100-disk-0.raw,ro=1\nide2: shelf:iso/b.iso,media=cdrom\n", NULL },
        { "hookscript: shelf:snippets/h\n", NULL },
        { "scsi0: near:100/gone.raw\n", "scsi0: no image" },
        { "scsi0: far:100/vm-100-disk-0.raw,cache=writeback\n", NULL },
        { "scsi0: /srv/a.raw\n", "scsi0: no file" },
        { "scsi0: /dev/disk/by-id/wwn-1\n", NULL },
        { "scsi0: /dev/sdb\n", "may be a different disk" },
        { "scsi0: /dev/sdb,shared=1\n", NULL },
        { CLOUDINIT, NULL },
        { CLOUDINIT "cicustom: user=local:snippets/u\n", "cicustom: no snippet" },
        { "ide0: isos:100/vm-100-cloudinit.raw,media=cdrom\n", "content type 'images'" },
        { "hookscript: local:snippets/h\n", "hookscript: no hook" },
        { "hookscript: mine:snippets/h\n", "hookscript: storage 'mine'" },
        { "net3: virtio,bridge=vmbr1\n", "net3: no vmbr1" },
        { "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,mtu=9000\n", "net0: narrow" },
        { "net0: e1000,bridge=vmbr0,mtu=9000\n", NULL },
        { "usb2: mapping=stick\n", "usb2: no stick" },
        { "serial1: /dev/ttyS0\n", "serial1: no port" },
        { "arch: aarch64\n", "arch: no arm" },
        { "cores: 3\nsockets: 2\n", "6 CPUs are more than the 4" },
        { "machine: pc-q35-7.2\n", NULL },
        { "machine: pc-q35-8.0\n", "machine version 8.0 is newer than QEMU 7.2" },
        { "ostype: win11\nmeta: creation-qemu=10.0.0\n", "machine version 10.0 is newer" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        assert_start(fixture->target, cases[i].config, cases[i].blocker, cases[i].warning);
    }
}

static void
test_replica_on_shared_storage(Fixture *fixture, gconstpointer data)
{
    g_autofree char *tag = guest_replica_tag("near:100/a.raw");
    g_autofree char *replicas = g_strdup_printf("{\"100\":{\"time\":5,\"has\":\"%s\"}}", tag);
    g_autoptr(GuestNode) node = guest_node_new("node3", fixture->storages, FACTS, replicas);

    assert_start(node, "scsi0: near:100/a.raw\n", "has only a replica", NULL);
    assert_start(node, "scsi0: near:100/b.raw\n", NULL, NULL);
}

static void
test_firmware(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNeeds) needs = needs_of("bios: ovmf\n");
    g_autoptr(GPtrArray) resources = guest_needs_resources(needs);

    g_assert_cmpuint(resources->len, ==, 1);
    g_assert_true(g_str_has_prefix(resources->pdata[0], "file /usr/share/OVMF/"));
    g_hash_table_insert(fixture->target->facts.missing, g_strdup(resources->pdata[0]),
                        g_strdup("no firmware"));
    assert_start(fixture->target, "bios: ovmf\n", "bios: no firmware", NULL);
}

static void
test_kvm(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNode) slow = guest_node_new("n", fixture->storages, "{\"kvm\":false}", NULL);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();

    g_ptr_array_add(nodes, slow);
    g_ptr_array_add(nodes, fixture->source);
    guest_nodes_compare(nodes);
    assert_start(slow, "", NULL, NULL);
    g_ptr_array_add(nodes, fixture->target);
    guest_nodes_compare(nodes);
    assert_start(slow, "", "KVM does not work on node 'n'", NULL);
    assert_start(slow, "kvm: 0\n", NULL, NULL);
    assert_start(fixture->source, "", NULL, NULL);
}

/* The VM is on node1. */
static void
assert_last_resort(const GPtrArray *nodes, const GuestNode *node, const char *config,
                   const char *blocker, const char *warning)
{
    g_autoptr(GuestNeeds) needs = needs_of(config);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, false);

    guest_obstacles_relax(obstacles, needs, "node1", nodes);
    assert_obstacle(obstacles, true, blocker);
    assert_obstacle(obstacles, false, warning);
}

static void
test_created_by_hook(Fixture *fixture, gconstpointer data)
{
    static const char *const created[] = {
        HOOK "net0: virtio,bridge=vmbr1\n",
        HOOK "usb0: mapping=stick\n",
        HOOK "scsi0: /dev/mapper/secret\n",
        HOOK "scsi0: /srv/a.raw,shared=1\n",
    };
    g_autoptr(GuestNode) third = guest_node_new("node3", fixture->storages, "{}", NULL);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    GuestNode *target = fixture->target;

    guest_node_lose_resource(target, "file /dev/mapper/secret", "no device");
    g_ptr_array_add(nodes, fixture->source);
    g_ptr_array_add(nodes, target);
    g_ptr_array_add(nodes, third);
    for (size_t i = 0; i < G_N_ELEMENTS(created); i++) {
        assert_last_resort(NULL, target, created[i], NULL, "unless the pre-start hook");
        assert_last_resort(nodes, target, created[i], NULL, "unless the pre-start hook");
        assert_last_resort(nodes, target, created[i] + strlen(HOOK), ": no ", NULL);
    }
    assert_start(target, HOOK "args: -kernel /srv/a.raw\n", NULL, "unless the pre-start hook");
    assert_last_resort(nodes, target, HOOK "scsi0: /srv/a.raw\n", "no file", NULL);
    assert_last_resort(nodes, target, HOOK "scsi0: near:100/gone.raw\n", "no image", NULL);
}

static void
test_emulation_as_last_resort(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNode) slow = guest_node_new("n", fixture->storages, "{\"kvm\":false}", NULL);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    g_autoptr(GuestNeeds) needs = needs_of("");
    GuestMigrationOptions options = { fixture->source, .running = true };

    g_ptr_array_add(nodes, slow);
    g_ptr_array_add(nodes, fixture->source);
    g_ptr_array_add(nodes, fixture->target);
    guest_nodes_compare(nodes);
    assert_last_resort(nodes, slow, "", "KVM does not work", NULL);
    assert_last_resort(nodes, slow, "net0: virtio,bridge=vmbr1\n", NULL, "runs with emulation");
    fixture->target->offline = true;
    assert_last_resort(nodes, slow, "", NULL, "runs with emulation");
    g_autoptr(GPtrArray) from_kvm = guest_needs_check_migration(needs, slow, &options);
    assert_obstacle(from_kvm, true, "KVM does not work");

    fixture->target->offline = false;
    fixture->source->facts.lacks_kvm = true;
    assert_last_resort(nodes, slow, "", NULL, "runs with emulation");
    g_autoptr(GPtrArray) emulated = guest_needs_check_migration(needs, slow, &options);
    assert_obstacle(emulated, true, NULL);
}

static void
test_peers(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func((GDestroyNotify)guest_node_free);
    static const struct {
        const char *name, *facts, *lost;
        guint peer;
    } cases[] = {
        { "node2", FACTS, NULL, 0 },
        { "node3", FACTS, NULL, 0 },
        { "node1", FACTS, NULL, 2 }, /* it alone has the storage "mine" */
        { "node4", FACTS, "far", 3 },
        { "node5", NULL, NULL, 4 },
        { "node6", "{\"missing\":{\"bridge a\":\"\"}}", NULL, 5 },
        { "node7", NULL, NULL, 4 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        GuestNode *node = guest_node_new(cases[i].name, fixture->storages, cases[i].facts, NULL);

        guest_node_lose_storage(node, cases[i].lost != NULL ? cases[i].lost : "", NULL, false,
                                false);
        g_ptr_array_add(nodes, node);
    }
    guest_nodes_compare(nodes);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_assert_cmpuint(((const GuestNode *)nodes->pdata[i])->peer, ==, cases[i].peer);
    }
}

/* It publishes no facts, and a replica without a list of volumes. */
static void
test_older_node(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNode) old =
        guest_node_new("n", fixture->storages, NULL, "{\"100\":{\"time\":5,\"max_loss\":60}}");
    g_autoptr(GuestNode) incomplete =
        guest_node_new("n", fixture->storages, NULL, "{\"100\":{\"why\":\"not yet\"}}");

    assert_start(old, "scsi0: " DISK "\nmachine: pc-q35-10.0\ncores: 64\nbios: ovmf\n", NULL, NULL);
    assert_start(old, "scsi0: tank:9/vm-9-disk-0.raw\n", "does not own it", NULL);
    assert_start(incomplete, "scsi0: " DISK "\n", "has no replica", NULL);
}

static void
test_outdated_replica(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNode) node = guest_node_new(
        "n", fixture->storages, NULL, "{\"100\":{\"time\":5,\"outdated\":\"the rollback\"}}");

    assert_start(node, "scsi0: " DISK "\n", NULL, "is older than the rollback");
    assert_start(node, "scsi0: far:100/vm-100-disk-0.raw\n", NULL, NULL);
}

static void
test_facts_limit(Fixture *fixture, gconstpointer data)
{
    GuestFacts facts = { .missing = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
    guint omitted = 0;

    for (int i = 0; i < 100; i++) {
        g_hash_table_insert(facts.missing, g_strdup_printf("iso local:iso/%d.iso", i),
                            (gpointer) "\"gone\"");
    }
    g_hash_table_insert(facts.missing, g_strdup("snippet local:snippets/u"),
                        (gpointer) "no snippet");
    g_autofree char *text = guest_facts_text(&facts, 1000, &omitted);
    g_autoptr(GuestNode) node = guest_node_new("n", fixture->storages, text, NULL);

    g_assert_cmpuint(strlen(text), <=, 1000);
    g_assert_cmpuint(omitted + g_hash_table_size(node->facts.missing), ==, 101);
    assert_start(node, CLOUDINIT "cicustom: user=local:snippets/u\n", "no snippet", NULL);
    g_hash_table_unref(facts.missing);
}

#define QCOW "local:100/vm-100-disk-0.qcow2"
#define SNAPSHOTTED "scsi0: " QCOW "\n[one]\nscsi0: " QCOW "\n"

static void
test_migration(Fixture *fixture, gconstpointer data)
{
    static const struct {
        const char *config, *blocker;
        bool stopped;
        const char *pairs, *warning;
    } cases[] = {
        { "scsi0: " QCOW "\n", NULL },
        { "scsi0: " QCOW "\n", NULL, true, "far" },
        { "scsi0: " QCOW "\n", "storage 'san': volumes of type 'iscsi' are made on", false, "san" },
        { "scsi0: " QCOW "\n", "storage 'dead' on node 'node2' is lost", false, "dead" },
        { "scsi0: " QCOW "\n", "'isos' does not support content type 'images'", false, "isos" },
        /* Snapshots go inside the image of a stopped VM, or in a stream. */
        { SNAPSHOTTED, "'" QCOW "': online storage migration not possible" },
        { SNAPSHOTTED, NULL, true },
        { SNAPSHOTTED, NULL, true, "other" },
        { SNAPSHOTTED, "'" QCOW "': its snapshots would stay here", true, "tank" },
        { "scsi0: " DISK "\n[one]\nscsi0: " DISK "\n", NULL },
        { "scsi1: local:100/vm-100-disk-1.raw\n" SNAPSHOTTED, NULL, true },
        { "[one]\nscsi0: local:100/vm-100-disk-1.raw\n", "disk-1.raw' of snapshot 'one'", true },
        { "scsi0: far:100/a.qcow2\n[one]\nscsi0: far:100/a.qcow2\n", NULL },
        { "scsi0: far:100/a.qcow2\n[one]\nscsi1: " QCOW "\n", "'" QCOW "' of snapshot 'one'" },
        { "unused0: " QCOW "\n[one]\nscsi1: " QCOW "\n[two]\nscsi1: " QCOW "\n",
          "'" QCOW "' of snapshot 'one'" },
        { "efidisk0: " QCOW "\n[one]\nefidisk0: " QCOW "\n", "'" QCOW "'" },
        /* Media and devices. */
        { "ide2: cdrom,media=cdrom\n", "can't migrate local cdrom drive 'ide2'" },
        { "ide2: none,media=cdrom\n[one]\nide2: cdrom,media=cdrom\n",
          "can't migrate local cdrom drive 'ide2' of snapshot 'one'" },
        { "ide2: local:iso/b.iso,media=cdrom\n", "'local:iso/b.iso': local cdrom image", true },
        { "[one]\nide2: local:iso/a.iso,media=cdrom\n",
          "can't migrate local disk 'local:iso/a.iso' of snapshot 'one': local cdrom image" },
        { "[one]\nide2: far:iso/a.iso,media=cdrom\n", NULL },
        { "ide2: dead:iso/a.iso,media=cdrom\n", "ide2: storage 'dead' on node 'node2' is lost" },
        { "hostpci0: 01:00\nusb0: host=1-2\nusb1: spice\nserial0: socket\n",
          "can't migrate VM which uses local devices: hostpci0, usb0" },
        { "usb0: mapping=other\n", "local devices: usb0" },
        { "usb0: mapping=other\n", NULL, true },
        { "scsi0: /srv/b.raw\n", "'/srv/b.raw': local file/device" },
        { "scsi0: /srv/b.raw,shared=1\n", NULL },
        { "scsi0: /srv/a.raw,shared=1\n", "scsi0: no file" },
        /* Every volume that the configuration names. */
        { "scsi0: local:101/vm-101-disk-0.raw\n", "not owned by VM 100" },
        { "[PENDING]\nscsi0: local:101/vm-101-disk-0.raw\n", "not owned by VM 100" },
        { "scsi0: near:101/vm-101-disk-0.raw\n", NULL },
        { "scsi0: local:9/base-9-disk-0.raw/100/vm-100-disk-0.qcow2\n", NULL },
        { "efidisk0: mine:100/vm-100-disk-0.raw\n", "efidisk0: storage 'mine' is not available" },
        { "tpmstate0: mine:100/vm-100-disk-0.raw\n", "tpmstate0: storage 'mine' is not available",
          true, NULL, "no swtpm" },
        { "unused0: mine:100/vm-100-disk-0.raw\n", "unused0: storage 'mine' is not available" },
        { "unused0: mine:100/vm-100-disk-0.raw\n", NULL, false, "local" },
        { "[one]\nvmstate: mine:100/vm-100-state-one.raw\n", "vmstate: storage 'mine'" },
        { "unused0: dead:100/vm-100-disk-0.raw\n", NULL },
        /* The host. */
        { "net0: virtio,bridge=vmbr1\n", "net0: no vmbr1" },
        { "net0: virtio,bridge=vmbr1\n", NULL, true, NULL, "cannot start on node 'node2': net0" },
        { "[PENDING]\nnet0: virtio,bridge=vmbr1\n", NULL },
        { HOOK "net0: virtio,bridge=vmbr1\n", "net0: no vmbr1" },
        { "scsi0: /srv/a.raw,shared=1\n", "scsi0: no file" },
        { HOOK "scsi0: /srv/a.raw,shared=1\n", NULL, false, NULL, "unless the pre-start hook" },
        { HOOK "args: -kernel /srv/a.raw\n", NULL, false, NULL, "unless the pre-start hook" },
        { "hookscript: local:snippets/h\n", "hookscript: no hook" },
        { CLOUDINIT "cicustom: user=local:snippets/u\n", "cicustom: no snippet" },
        { "ide0: far:100/vm-100-cloudinit.raw,media=cdrom\ncicustom: user=local:snippets/u\n",
          NULL },
    };

    if (fixture->target->replicas != NULL) {
        json_object_unref(g_steal_pointer(&fixture->target->replicas));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        GuestMigrationOptions options = { fixture->source, cases[i].pairs, !cases[i].stopped };
        g_autoptr(GuestNeeds) needs = needs_of(cases[i].config);
        g_autoptr(GPtrArray) found = guest_needs_check_migration(needs, fixture->target, &options);

        assert_obstacle(found, true, cases[i].blocker);
        assert_obstacle(found, false, cases[i].warning);
    }
}

/* As HA moves a stopped VM. Neither option has an effect on a running one. */
static void
test_forced_migration(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNeeds) needs = needs_of("usb0: host=1-2\nide2: local:iso/a.iso,media=cdrom\n");
    GuestMigrationOptions options = { fixture->source, .forced = true, .ejects_media = true };
    g_autoptr(GPtrArray) stopped = guest_needs_check_migration(needs, fixture->target, &options);

    options.running = true;
    g_autoptr(GPtrArray) running = guest_needs_check_migration(needs, fixture->target, &options);
    g_assert_cmpuint(stopped->len, ==, 0);
    g_assert_cmpuint(running->len, ==, 2);
}

static void
test_firewall(Fixture *fixture, gconstpointer data)
{
    static const char filtered[] = "net0: virtio,bridge=vmbr0,firewall=1\n";
    g_autoptr(GuestNeeds) needs = needs_of(filtered);
    GuestMigrationOptions options = { fixture->source, .running = true };

    guest_node_check_firewall(fixture->target, "off");
    assert_start(fixture->target, filtered, NULL, NULL);
    guest_node_check_firewall(fixture->target, NULL);
    assert_start(fixture->target, filtered, "cannot apply the firewall: quorate-netd is not", NULL);
    guest_node_check_firewall(fixture->target, "on it is stopped");
    assert_start(fixture->target, filtered,
                 "net0: node 'node2' cannot apply the firewall: it is stopped", NULL);
    assert_start(fixture->target, "net0: virtio,bridge=vmbr0\n", NULL, NULL);

    g_autoptr(GPtrArray) at_home = guest_needs_check_start(needs, fixture->target, true);
    g_autoptr(GPtrArray) live = guest_needs_check_migration(needs, fixture->target, &options);
    options.running = false;
    g_autoptr(GPtrArray) stopped = guest_needs_check_migration(needs, fixture->target, &options);
    assert_obstacle(at_home, true, NULL);
    assert_obstacle(live, true, "cannot apply the firewall");
    assert_obstacle(stopped, true, NULL);
    assert_obstacle(stopped, false, "cannot apply the firewall");
}

static void
test_exclusive(void)
{
    g_autoptr(GuestConfig) config = guest_config_parse(
        "hostpci0: 0A:00.1;0001:02:00\nhostpci1: mapping=gpu\n[PENDING]\nhugepages: any\n");
    g_autoptr(GuestNeeds) needs = guest_needs_new(config, 100);
    g_auto(GStrv) names = guest_needs_exclusive(needs);
    g_autofree char *text = g_strjoinv(", ", names);

    g_assert_cmpstr(text, ==,
                    "PCI device '0000:0a:00', PCI device '0001:02:00', PCI mapping 'gpu', "
                    "huge pages of 2 MiB");
}

static void
test_valid_pending_changes(void)
{
    static const char *const cases[] = {
        "cpu: host\nnuma: 1\nhotplug: memory\nmemory: 1033216\n",
        "arch: aarch64\nbios: ovmf\n",
        "machine: q35,viommu=intel\nostype: win11\nvga: qxl\n",
        "numa: 1\nmemory: 2048\nhugepages: 1024\nnuma0: cpus=0-1,memory=2048\n",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat(cases[i], "[PENDING]\ncores: 2\n", NULL);
        g_autoptr(GuestConfig) config = guest_config_parse(text);
        g_autoptr(GuestNeeds) needs = guest_needs_new(config, 100);

        g_assert_cmpstr(guest_needs_pending_error(needs), ==, NULL);
    }
}

static void
test_apart(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GuestNeeds) needs = needs_of("scsi0: near:100/vm-100-disk-0.raw\n");
    g_autoptr(GuestNeeds) elsewhere = needs_of("scsi0: far:100/vm-100-disk-0.raw\n");
    GuestMigrationOptions options = { .source = fixture->source, .forced = true };

    guest_node_set_apart(fixture->target, "near", "node3");
    g_autoptr(GPtrArray) allowed = guest_needs_check_migration(needs, fixture->target, &options);
    assert_obstacle(allowed, true, NULL);
    guest_node_set_apart(fixture->target, "near", "node1");
    g_autoptr(GPtrArray) held = guest_needs_check_migration(needs, fixture->target, &options);
    assert_obstacle(held, true, "pvesm set near --shared 0");
    g_autoptr(GPtrArray) other = guest_needs_check_migration(elsewhere, fixture->target, &options);
    assert_obstacle(other, true, NULL);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, func) g_test_add("/needs/" name, Fixture, NULL, set_up, func, tear_down)
    ADD("start", test_start);
    ADD("replica-on-shared-storage", test_replica_on_shared_storage);
    ADD("apart", test_apart);
    ADD("firmware", test_firmware);
    ADD("kvm", test_kvm);
    ADD("created-by-hook", test_created_by_hook);
    ADD("emulation-as-last-resort", test_emulation_as_last_resort);
    ADD("peers", test_peers);
    ADD("older-node", test_older_node);
    ADD("outdated-replica", test_outdated_replica);
    ADD("facts-limit", test_facts_limit);
    ADD("firewall", test_firewall);
    ADD("migration", test_migration);
    ADD("forced-migration", test_forced_migration);
    g_test_add_func("/needs/exclusive", test_exclusive);
    g_test_add_func("/needs/valid-pending-changes", test_valid_pending_changes);
    return g_test_run();
}
