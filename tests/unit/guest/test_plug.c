#include <string.h>
#include "base/image_address.h"
#include "guest/core/plug.h"
#include "guest/core/schema.h"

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
try_build(const char *text, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    const GuestSection *section = guest_config_main(config);
    g_autoptr(GHashTable) volumes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_volume_free);
    g_autoptr(GHashTable) mtu = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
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
    return guest_qemu_command(100, section, &host, error);
}

static GuestCommand *
build(const char *text)
{
    g_autoptr(GError) error = NULL;
    GuestCommand *command = try_build(text, &error);

    g_assert_no_error(error);
    return command;
}

/* Returns: (transfer full): the first key in which they differ, or "" */
static char *
changed_key(const char *before, const char *after)
{
    g_autoptr(GuestConfig) old = guest_config_parse(before), new = guest_config_parse(after);
    const GuestSection *sections[] = { guest_config_main(old), guest_config_main(new) };

    for (size_t side = 0; side < G_N_ELEMENTS(sections); side++) {
        g_autoptr(GPtrArray) keys = guest_section_keys(sections[side]);

        for (guint i = 0; i < keys->len; i++) {
            const char *key = keys->pdata[i];

            if (g_strcmp0(guest_get(sections[0], key), guest_get(sections[1], key)) != 0
                && strcmp(key, "scsihw") != 0) {
                return g_strdup(key);
            }
        }
    }
    return g_strdup("");
}

/* "-object throttle-drive-scsi1 +; …" */
static char *
plan_text(const char *before, const char *after, const char *hotplug)
{
    static const char *const signs[] = {
        "-", "+", "limits", "port", "link", "rate", "free", "boot"
    };
    g_autoptr(GuestCommand) old = build(before);
    g_autoptr(GuestCommand) new = build(after);
    g_autofree char *why = NULL;
    g_autofree char *key = changed_key(before, after);
    g_autoptr(GPtrArray) steps = guest_plug_plan(old, new, key, hotplug, &why);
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
#define OTHER_CARD "net1: virtio=02:00:00:00:00:0a,bridge=vmbr0\n"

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
        { CARD "\n", CARD ",rate=5\n", "0", "rate net0" },
        { CARD "\n", CARD ",mtu=1500,queues=1\n", NULL, "" },
        { CARD "\n", CARD ",mtu=1400\n", NULL, "- net0, + net0" },
        { OTHER_CARD, "net1: virtio=02:00:00:00:00:0A,bridge=vmbr0\n", NULL, "" },
        { OTHER_CARD, "net1: virtio=02:00:00:00:00:0b,bridge=vmbr0\n", NULL, "- net1, + net1, port net1" },
        { OTHER_CARD, OTHER_CARD CARD "\n", NULL, "free net1, boot net1, + net0, + net0" },
        { OTHER_CARD CARD "\n", OTHER_CARD, NULL, "- net0, - net0, free net1, boot net1" },
        { OTHER_CARD "boot: order=net1\n", OTHER_CARD "boot: \n", NULL, "waits: net1" },
        { OTHER_CARD "boot: order=net1\n", OTHER_CARD "boot: legacy=cn\n", NULL, "waits: the boot order" },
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

/* ------------------------------------------------------------------ every row of guest_keys */

#define EQUIPPED                                                                                   \
    "ostype: l26\ncores: 4\nvcpus: 2\nnuma: 1\nmemory: 2048\n"                                     \
    "scsi0: a:100/vm-100-disk-0.raw\nscsi2: a:100/vm-100-disk-1.raw\n"                             \
    "virtio1: a:100/vm-100-disk-2.raw\nide1: none,media=cdrom\nusb1: 1-2\n"                        \
    "net1: virtio=02:00:00:00:00:01,bridge=vmbr0\nnet2: e1000=02:00:00:00:00:02\n"
#define ALL_HOTPLUG "network,disk,usb,cpu,memory"

enum { VALUES_OF_A_KIND = 3 };

/* An option is tried with its own words, and with those of these that it accepts. */
static const char *const samples[] = {
    "0",
    "1",
    "3",
    "1400",
    "3072",
    "socket",
    "scsi2",
    "virtio1",
    "/dev/parport0",
    "2026-02-27",
    "02:00:00:00:00:0c",
    "q35",
    "n",
    "net2;scsi0",
    "scsi0;net2;net1",
    "1-3",
    "01:00.0",
    "host",
    "11111111-2222-3333-4444-555555555555",
    "a:100/vm-100-disk-9.raw",
    "cpus=0-3,memory=2048",
    "size=1",
    "virtio=02:00:00:00:00:09,bridge=vmbr1",
    "intel-hda",
    "device=AC97,driver=none",
    "/dev/urandom",
    NULL,
};

typedef struct {
    const char *text;
    GuestCommand *command;
    const GuestKey *row;
    const char *key;
    int plans; /* of this row */
} Trial;

/* The test's own idea of what may be removed or added for a key. */
static bool
may_touch(const char *key, const char *id)
{
    return g_str_has_suffix(id, key)
           || (g_str_has_prefix(key, "scsi") && g_ascii_isdigit(key[strlen("scsi")])
               && q_matches("(iothread-)?virtioscsi\\d+|scsihw\\d|pci\\.[34]", id))
           || (q_matches("virtio\\d+", key) && strcmp(id, "pci.3") == 0)
           || (g_str_has_prefix(key, "usb") && strcmp(id, "xhci") == 0)
           || (strcmp(key, "vcpus") == 0 && g_str_has_prefix(id, "cpu"))
           || (strcmp(key, "memory") == 0 && strstr(id, "dimm") != NULL);
}

/* @value: NULL deletes the key. @property: (nullable): the only one that changes.
 * Returns: whether the value is valid */
static bool
try_value(Trial *trial, const char *value, const char *property)
{
    g_autofree char *checked =
        value != NULL ? guest_key_check(trial->row, value, Q_PROPERTY_STRICT, NULL) : NULL;
    g_autoptr(GuestConfig) config = guest_config_parse(trial->text);
    g_autofree char *why = NULL;

    if (value != NULL && checked == NULL) {
        return false;
    }
    guest_set(guest_config_main(config), trial->key, checked);
    g_autofree char *text = guest_config_text(config);
    g_autoptr(GuestCommand) after = try_build(text, NULL);
    g_autoptr(GPtrArray) steps =
        after != NULL ? guest_plug_plan(trial->command, after, trial->key, ALL_HOTPLUG, &why)
                      : NULL;

    trial->plans += after != NULL && value != NULL;
    for (guint i = 0; steps != NULL && i < steps->len; i++) {
        const GuestPlugStep *step = steps->pdata[i];
        bool renumbers =
            step->kind == GUEST_PLUG_FREE_BOOT_INDEX || step->kind == GUEST_PLUG_BOOT_INDEX;
        bool is_needless = step->kind == GUEST_PLUG_REMOVE && property != NULL
                           && q_matches("net\\d+|(scsi|virtio)\\d+", step->id)
                           && !q_is_word_of("model macaddr mtu queues bridge", property);

        if ((!renumbers && !may_touch(trial->key, step->id)) || is_needless) {
            g_error("'%s: %s' touches %s of this VM:\n%s", trial->key, value != NULL ? value : "",
                    step->id, trial->text);
        }
    }
    return true;
}

static bool
try_word(Trial *trial, const char *present, const QPropertyRow *property, const char *word)
{
    if (property == NULL) {
        return try_value(trial, word, NULL);
    }
    g_autoptr(QPropertyString) string =
        present != NULL
            ? q_property_string_parse(trial->row->properties, present, Q_PROPERTY_LENIENT, NULL)
            : q_property_string_new(trial->row->properties);
    q_property_set(string, property->name, word);
    g_autofree char *value = q_property_string_text(string);
    return try_value(trial, value, present != NULL ? property->name : NULL);
}

/* @property: NULL: the whole value */
static void
try_words(Trial *trial, const char *present, const QPropertyRow *property)
{
    const char *own = property != NULL ? property->words : trial->row->words;
    g_auto(GStrv) words = g_strsplit(own != NULL ? own : "", " ", -1);
    bool tries_all = property == NULL || trial->row->properties == guest_boot_rows;
    int valid = 0;

    for (char **word = words; *word != NULL; word++) {
        try_word(trial, present, property, *word);
    }
    for (size_t i = 0; samples[i] != NULL && (tries_all || valid < VALUES_OF_A_KIND); i++) {
        valid += try_word(trial, present, property, samples[i]);
    }
    try_word(trial, present, property, NULL);
}

static void
try_row(Trial *trial)
{
    g_autoptr(GuestConfig) config = guest_config_parse(trial->text);
    const GuestKey *row = trial->row;

    for (int n = 0; n < CLAMP(row->count, 1, 2); n++) {
        g_autofree char *key =
            row->count > 0 ? g_strdup_printf("%s%d", row->name, n) : g_strdup(row->name);
        const char *present = guest_get(guest_config_main(config), key);

        trial->key = key;
        try_words(trial, present, NULL);
        /* The properties of a new disk concern no device that is plugged in. */
        bool is_new_disk = present == NULL && guest_key_is_disk(row);
        for (const QPropertyRow *property = is_new_disk ? NULL : row->properties;
             property != NULL && property->name != NULL; property++) {
            if (property->alias == NULL && property->type != Q_PROPERTY_OLD) {
                try_words(trial, present, property);
            }
        }
    }
}

static void
test_every_option(void)
{
    static const char *const vms[] = {
        EQUIPPED "hotplug: cpu,memory\nscsihw: virtio-scsi-single\nboot: order=scsi0;net1;net2\n",
        EQUIPPED "hotplug: cpu\nmachine: q35\nbootdisk: scsi0\n",
    };

    for (const GuestKey *row = guest_keys; row->name != NULL; row++) {
        Trial trial = { .row = row };

        for (size_t i = 0; i < G_N_ELEMENTS(vms) && row->apply == GUEST_APPLY_PENDING; i++) {
            g_autoptr(GuestCommand) command = build(vms[i]);

            trial.text = vms[i];
            trial.command = command;
            try_row(&trial);
        }
        /* These need more of the host than try_build() has, or are refused by a start. */
        if (row->apply == GUEST_APPLY_PENDING && trial.plans == 0
            && !q_is_word_of("amd-sev intel-tdx tpmstate virtiofs", row->name)) {
            g_test_fail_printf("no sample is a usable value of '%s'", row->name);
        }
    }
}

static void
test_kept_mtu(void)
{
    /* clang-format off */
    static const struct { const char *after; int told, bridge; bool keeps; } cases[] = {
        { "virtio=02:00:00:00:00:01,bridge=a,rate=1",   9000, 1500, true },
        { "virtio=02:00:00:00:00:01,bridge=a,mtu=1",    0,    9000, true },
        { "virtio=02:00:00:00:00:01,bridge=b",          0,    9000, true },
        { "virtio=02:00:00:00:00:01,bridge=b",          1450, 1500, true },
        { "virtio=02:00:00:00:00:01,bridge=b",          0,    1450, false },
        { "virtio=02:00:00:00:00:01,bridge=b",          9000, 1500, false },
        { "virtio=02:00:00:00:00:01,bridge=a,mtu=9000", 0,    9000, false },
        { "virtio=02:00:00:00:00:01,bridge=b,queues=2", 0,    9000, false },
        { "virtio=02:00:00:00:00:02,bridge=b",          0,    9000, false },
    };
    /* clang-format on */
    g_autoptr(QPropertyString) before = q_property_string_parse(
        guest_net_rows, "virtio=02:00:00:00:00:01,bridge=a", Q_PROPERTY_STRICT, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(QPropertyString) after =
            q_property_string_parse(guest_net_rows, cases[i].after, Q_PROPERTY_STRICT, NULL);

        g_test_message("%s, told %d", cases[i].after, cases[i].told);
        g_assert_cmpint(guest_plug_keeps_mtu(before, after, cases[i].told, cases[i].bridge), ==,
                        cases[i].keeps);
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
    g_test_add_func("/guest/plug/every-option", test_every_option);
    g_test_add_func("/guest/plug/kept-mtu", test_kept_mtu);
    g_test_add_func("/guest/plug/arguments", test_arguments);
    g_test_add_func("/guest/plug/device-types", test_device_types);
    return g_test_run();
}
