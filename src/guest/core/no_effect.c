#include "guest/core/no_effect.h"
#include <string.h>
#include "guest/core/drive.h"
#include "guest/core/machine.h"
#include "guest/core/schema.h"

#define NO_SPICE "SPICE is not supported"
#define OFF "0|off|no|false"

typedef struct {
    const GuestSection *section;
    const QPropertyString *options; /* (nullable): of the key that is checked */
} Context;

static bool
is_set_to(const Context *context, const char *key, const char *words)
{
    const char *value = guest_get(context->section, key);

    return value != NULL && q_is_word_of(words, value);
}

/* Conditions under which an option works. */

static bool
has_uefi(const Context *context)
{
    return guest_has_uefi(context->section);
}

static bool
has_numa(const Context *context)
{
    return is_set_to(context, "numa", "1");
}

static bool
has_huge_pages(const Context *context)
{
    return guest_get(context->section, "hugepages") != NULL;
}

static bool
has_own_controller(const Context *context)
{
    return is_set_to(context, "scsihw", "virtio-scsi-single");
}

static bool
has_virtio_scsi(const Context *context)
{
    return is_set_to(context, "scsihw", "virtio-scsi-single virtio-scsi-pci");
}

static bool
has_legacy_boot(const Context *context)
{
    const char *boot = guest_get(context->section, "boot");

    return boot == NULL || strstr(boot, "order=") == NULL;
}

static bool
has_cloudinit_drive(const Context *context)
{
    return guest_has_cloudinit_drive(context->section);
}

static bool
is_virtio_nic(const Context *context)
{
    return strcmp(q_property_get(context->options, "model", ""), "virtio") == 0;
}

static bool
is_bridged(const Context *context)
{
    return q_property_get(context->options, "bridge", NULL) != NULL;
}

static bool
is_direct(const Context *context)
{
    return q_is_word_of("none directsync", q_property_get(context->options, "cache", "none"));
}

static bool
is_not_an_image(const Context *context)
{
    return !q_matches(".*(\\.(raw|qcow2|vmdk|img|iso)|-disk-\\d+)",
                      q_property_get(context->options, "file", ""));
}

static bool
is_intel_iommu(const Context *context)
{
    return strcmp(q_property_get(context->options, "viommu", ""), "intel") == 0;
}

typedef struct {
    const char *keys;   /* names of keys or families, between blanks */
    const char *option; /* (nullable): within the property string */
    const char *value;  /* (nullable): a pattern; NULL is anything except "off" */
    bool (*works)(const Context *context); /* (nullable): NULL is never */
    const char *why;
    bool prevents_start;
} Rule;

#define DISKS "ide sata scsi virtio"
#define CLOUDINIT "cicustom cipassword citype ciuser ipconfig nameserver searchdomain sshkeys"

/* clang-format off */
static const Rule rules[] = {
    { "autostart",          NULL,             NULL,        NULL,                "use onboot, or HA to restart the VM" },
    { "spice_enhancements", NULL,             NULL,        NULL,                NO_SPICE },
    { "audio",              "driver",         "spice|",    NULL,                NO_SPICE ", so the sound card is silent" },
    { "usb",                "host",           "(?i)spice", NULL,                NO_SPICE },
    { "vga",                "type",           "virtio-gl", NULL,                "OpenGL is not supported, so the VM gets the card virtio" },
    { "bootdisk",           NULL,             NULL,        has_legacy_boot,     "boot has an order" },
    { "efidisk",            NULL,             NULL,        has_uefi,            "it needs bios=ovmf" },
    { "keephugepages",      NULL,             NULL,        has_huge_pages,      "it needs hugepages" },
    { "numa",               "cpus",           ".+",        has_numa,            "it needs numa=1" },
    { "machine",            "aw-bits",        NULL,        is_intel_iommu,      "it needs viommu=intel" },
    { "cpu",                "reported-model", NULL,        NULL,                "only a custom CPU model has one" },
    { "scsi",               "iothread",       NULL,        has_own_controller,  "it needs scsihw=virtio-scsi-single" },
    { "scsi",               "queues",         NULL,        has_virtio_scsi,     "it needs a VirtIO SCSI controller" },
    { "scsi",               "scsiblock",      NULL,        is_not_an_image,     "the volume is not a SCSI device" },
    { DISKS,                "aio",            "native",    is_direct,           "native needs cache=none or directsync" },
    { DISKS,                "file",           "cdrom",     NULL,                "the host's CD drive is not passed through" },
    { "net",                "mtu",            NULL,        is_virtio_nic,       "only a VirtIO NIC has this option" },
    { "net",                "queues",         NULL,        is_virtio_nic,       "only a VirtIO NIC has this option" },
    { "net",                "firewall",       NULL,        is_bridged,          "the NIC has no bridge" },
    { "net",                "rate",           NULL,        is_bridged,          "the NIC has no bridge" },
    { "net",                "tag",            NULL,        is_bridged,          "the NIC has no bridge" },
    { "net",                "trunks",         NULL,        is_bridged,          "the NIC has no bridge" },
    { CLOUDINIT,            NULL,             ".+",        has_cloudinit_drive, "the VM has no cloud-init drive yet" },
    { "amd-sev intel-tdx",  NULL,             ".+",        NULL,                "confidential VMs are not supported", true },
    { "hostpci",            "mdev",           NULL,        NULL,                "mediated devices are not supported", true },
    { "hostpci",            "legacy-igd",     NULL,        NULL,                "it is not supported", true },
};
/* clang-format on */

static bool
applies(const Rule *rule, const Context *context, const char *value)
{
    if (rule->option != NULL) {
        if (context->options == NULL) {
            return false;
        }
        value = q_property_get(context->options, rule->option, "");
    }
    bool is_used = rule->value != NULL ? q_matches(rule->value, value) : !q_matches(OFF "|", value);
    return is_used && (rule->works == NULL || !rule->works(context));
}

static void
check_key(const GuestSection *section, const char *name, GPtrArray *messages)
{
    const GuestKey *key = guest_key_find(name, NULL);

    if (key == NULL) {
        g_ptr_array_add(messages,
                        g_strdup_printf("%s: has no effect: the option is unknown", name));
        return;
    }
    g_autoptr(QPropertyString) options =
        key->properties != NULL ? guest_get_properties(section, name, NULL) : NULL;
    Context context = { section, options };
    for (const Rule *rule = rules; rule < rules + G_N_ELEMENTS(rules); rule++) {
        if (!q_is_word_of(rule->keys, key->name)
            || !applies(rule, &context, guest_get(section, name))) {
            continue;
        }
        bool names_option = rule->option != NULL && !q_is_word_of("cpus file host", rule->option);
        g_ptr_array_add(
            messages, g_strdup_printf("%s: %s%s%s: %s", name, names_option ? rule->option : "",
                                      names_option ? " " : "",
                                      rule->prevents_start ? "prevents the start" : "has no effect",
                                      rule->why));
    }
}

GPtrArray *
guest_no_effect(const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    GPtrArray *messages = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < keys->len; i++) {
        check_key(section, keys->pdata[i], messages);
    }
    return messages;
}
