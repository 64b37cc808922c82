#include <string.h>
#include "base/image_address.h"
#include "guest/core/plug.h"

/* One change of a running guest in each case, and what QEMU is told, or why it must wait. */

static char *
address_with_secret(void)
{
    g_autofree char *secret = q_image_address_secret_id("chap");
    JsonObject *node = q_json_with_string("driver", "iscsi");

    json_object_set_string_member(node, "password-secret", secret);
    return q_image_address_new(node);
}

static GuestCommand *
build(const char *text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    const GuestSection *section = guest_config_main(config);
    g_autoptr(GHashTable) volumes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_volume_free);
    g_autoptr(GHashTable) mtu = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < drives->len; i++) {
        GuestVolume *volume = g_new0(GuestVolume, 1);
        volume->path = g_str_has_prefix(guest_drive_file(drives->pdata[i]), "chap:")
                           ? address_with_secret()
                           : g_strdup_printf("/disks/%s", ((GuestDrive *)drives->pdata[i])->id);
        volume->format = g_strdup("raw");
        g_hash_table_insert(volumes, g_strdup(((GuestDrive *)drives->pdata[i])->id), volume);
    }
    GuestHost host = { .node = "node1",
                       .run_dir = "/run",
                       .cpus = 8,
                       .kvm = strstr(text, "kvm: 0") == NULL,
                       .newest_major = 7,
                       .newest_minor = 2,
                       .volumes = volumes,
                       .bridge_mtu = mtu };
    GuestCommand *command = guest_qemu_command(100, section, &host, &error);
    g_assert_no_error(error);
    return command;
}

/* "-object throttle-drive-scsi1 +; …" */
static char *
plan_text(const char *before, const char *after, const char *hotplug)
{
    static const char *const signs[] = { "-", "+", "limits", "port", "link" };
    g_autoptr(GuestCommand) old = build(before);
    g_autoptr(GuestCommand) new = build(after);
    g_autofree char *why = NULL;
    g_autoptr(GPtrArray) steps = guest_plug_plan(old, new, hotplug, &why);
    GString *text = g_string_new(NULL);

    if (steps == NULL) {
        g_string_append_printf(text, "waits: %s", why);
    }
    for (guint i = 0; steps != NULL && i < steps->len; i++) {
        const GuestPlugStep *step = steps->pdata[i];
        g_string_append_printf(text, "%s%s %s", i > 0 ? ", " : "", signs[step->kind], step->id);
    }
    return g_string_free(text, FALSE);
}

#define DISK "scsihw: virtio-scsi-pci\nscsi0: a:100/vm-100-disk-0.raw\n"
#define CARD "net0: virtio=02:00:00:00:00:01,bridge=vmbr0"

static void
test_plans(void)
{
    /* clang-format off */
    static const struct { const char *before, *after, *hotplug, *plan; } cases[] = {
        { DISK, DISK, NULL, "" },
        { DISK, DISK "onboot: 1\n", NULL, "" },
        { DISK, DISK "scsi1: a:100/vm-100-disk-1.raw\n", NULL,
          "+ throttle-drive-scsi1, + drive-scsi1, + scsi1" },
        { DISK, DISK "scsi1: chap:lun1\n", NULL,
          "+ throttle-drive-scsi1, + secret-drive-scsi1, + drive-scsi1, + scsi1" },
        { DISK "scsi1: a:100/vm-100-disk-1.raw\n", DISK, NULL,
          "- scsi1, - drive-scsi1, - throttle-drive-scsi1" },
        { "", DISK, NULL, "+ scsihw0, + throttle-drive-scsi0, + drive-scsi0, + scsi0" },
        { DISK, DISK "scsi1: a:100/vm-100-disk-1.raw\n", "network", "waits: throttle-drive-scsi1" },
        { DISK, "scsihw: virtio-scsi-pci\nscsi0: a:100/vm-100-disk-0.raw,mbps=5\n", "0",
          "limits throttle-drive-scsi0" },
        { DISK, "scsihw: virtio-scsi-pci\nscsi0: a:100/vm-100-disk-0.raw,cache=writeback\n", NULL,
          "waits: drive-scsi0" },
        { DISK, DISK "ide0: a:100/vm-100-disk-1.raw\n", NULL, "waits: throttle-drive-ide0" },
        { "", CARD "\n", NULL, "+ net0, + net0" },
        { CARD "\n", CARD ",tag=5\n", NULL, "port net0" },
        { CARD "\n", CARD ",link_down=1\n", "0", "link net0" },
        { CARD "\n", "net0: e1000=02:00:00:00:00:01,bridge=vmbr0\n", NULL,
          "- net0, + net0" },
        { CARD ",link_down=1\n", "", NULL, "- net0, - net0" },
        { "", CARD ",link_down=1\n", NULL, "+ net0, + net0, link net0" },
        { CARD ",link_down=1\n", "net0: e1000=02:00:00:00:00:01,bridge=vmbr0,link_down=1\n", NULL,
          "- net0, + net0, link net0" },
        { CARD "\n", "net0: virtio=02:00:00:00:00:01\n", NULL,
          "- net0, - net0, + net0, + net0" },
        { "cores: 1\n", "cores: 2\n", NULL, "waits: QEMU's -smp" },
        { "cores: 4\nvcpus: 2\nhotplug: cpu\n", "cores: 4\nvcpus: 3\nhotplug: cpu\n", "cpu", "+ cpu3" },
        { "cores: 4\nvcpus: 3\nhotplug: cpu\n", "cores: 4\nvcpus: 2\nhotplug: cpu\n", "cpu", "- cpu3" },
        { "cores: 4\nvcpus: 3\nhotplug: cpu\nkvm: 0\n", "cores: 4\nvcpus: 2\nhotplug: cpu\nkvm: 0\n", "cpu",
          "waits: cpu3" },
        { "", "tablet: 0\n", NULL, "- tablet" },
        { "ostype: l26\n", "ostype: l26\nusb0: 1-2\n", NULL, "+ xhci, + usb0" },
        { "ostype: l26\nusb0: 1-2\n", "ostype: l26\n", NULL, "- usb0, - xhci" },
        { "ostype: l26\n", "ostype: l26\nusb0: 1-2\n", "disk", "waits: xhci" },
        { "", "balloon: 0\n", NULL, "waits: balloon0" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *plan = plan_text(cases[i].before, cases[i].after, cases[i].hotplug);

        g_test_message("%s -> %s", cases[i].before, cases[i].after);
        g_assert_cmpstr(plan, ==, cases[i].plan);
    }
}

static void
test_arguments(void)
{
    GuestPlugStep device = { .option = "-device", .value = (char *)"a-card,id=net0,mac=x,,y,flag" };
    GuestPlugStep backend = { .option = "-netdev",
                              .value = (char *)"tap,id=net0,script=no,vhost=on,queues=4" };
    g_autoptr(JsonObject) card = guest_plug_arguments(&device);
    g_autoptr(JsonObject) tap = guest_plug_arguments(&backend);
    g_autofree char *first = q_json_object_text(card, Q_JSON_COMPACT);
    g_autofree char *second = q_json_object_text(tap, Q_JSON_COMPACT);

    g_assert_cmpstr(first, ==,
                    "{\"driver\":\"a-card\",\"flag\":\"on\",\"id\":\"net0\",\"mac\":\"x,y\"}");
    g_assert_cmpstr(
        second, ==,
        "{\"id\":\"net0\",\"queues\":4,\"script\":\"no\",\"type\":\"tap\",\"vhost\":true}");
}

static void
test_device_types(void)
{
    GuestPlugStep step = { .option = "-device",
                           .value = (char *)"scsi-hd,id=scsi1,scsi-id=1,serial=42,addr=0x12,"
                                            "write-cache=on,share-rw=on,wwn=0x10,bootindex=-1" };
    g_autoptr(JsonObject) device = guest_plug_arguments(&step);
    g_autoptr(JsonNode) properties = q_json_parse(
        "[{\"name\":\"scsi-id\",\"type\":\"uint32\"}, {\"name\":\"serial\",\"type\":\"str\"},"
        " {\"name\":\"addr\",\"type\":\"int32\"}, {\"name\":\"share-rw\",\"type\":\"bool\"},"
        " {\"name\":\"write-cache\",\"type\":\"OnOffAuto\"}, "
        "{\"name\":\"lun\",\"type\":\"uint32\"},"
        " {\"name\":\"wwn\",\"type\":\"uint64\"}, {\"name\":\"bootindex\",\"type\":\"int32\"}]",
        -1, NULL);

    guest_plug_type_device(device, json_node_get_array(properties));
    g_autofree char *text = q_json_object_text(device, Q_JSON_COMPACT);
    g_assert_cmpstr(text, ==,
                    "{\"addr\":\"0x12\",\"bootindex\":-1,\"driver\":\"scsi-hd\",\"id\":\"scsi1\","
                    "\"scsi-id\":1,\"serial\":\"42\",\"share-rw\":true,\"write-cache\":\"on\","
                    "\"wwn\":16}");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/plug/plans", test_plans);
    g_test_add_func("/guest/plug/arguments", test_arguments);
    g_test_add_func("/guest/plug/device-types", test_device_types);
    return g_test_run();
}
