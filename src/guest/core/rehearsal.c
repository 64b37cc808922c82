#include "guest/core/rehearsal.h"
#include <string.h>
#include "guest/core/drive.h"
#include "guest/core/shell_split.h"

/* Families of keys that reach the host or other volumes, and those that only concern the original.
 */
#define HOST_KEYS "affinity cicustom hookscript hostpci hugepages ivshmem parallel virtiofs"
#define ROLE_KEYS                                                                                  \
    "autostart freeze keephugepages onboot protection startup template unused vmstate "            \
    "vmstatestorage"

/* Options of QEMU that neither write to the host nor connect to anything. Each has one value. */
#define HARMLESS_ARGS "accel append boot cpu dtb fw_cfg global initrd kernel m rtc smbios smp"

static void
set_properties(GuestSection *section, const char *key, const QPropertyString *properties)
{
    g_autofree char *text = q_property_string_text(properties);

    guest_set(section, key, text);
}

static void
leave_out(GuestSection *section, const char *key, GPtrArray *notes)
{
    g_ptr_array_add(notes, g_strdup_printf("%s is left out", key));
    guest_set(section, key, NULL);
}

static bool
isolate_nic(GuestSection *section, const char *key, const char *bridge, GError **error)
{
    static const char *const dropped[] = { "tag", "trunks", "firewall", "rate", "mtu", "queues" };
    g_autoptr(QPropertyString) nic = guest_get_properties(section, key, error);

    if (nic == NULL) {
        return false;
    }
    if (bridge != NULL && strcmp(q_property_get(nic, "bridge", ""), bridge) == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "bridge '%s' is not isolated: the VM in the backup uses it for %s",
                           bridge, key);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(dropped); i++) {
        q_property_set(nic, dropped[i], NULL);
    }
    q_property_set(nic, "bridge", bridge);
    if (bridge == NULL) {
        q_property_set(nic, "link_down", "1");
    }
    set_properties(section, key, nic);
    return true;
}

/* A cloud-init drive is generated. Any other drive names a volume outside the backup. */
static void
isolate_drive(GuestSection *section, const char *key, GPtrArray *notes)
{
    g_autoptr(GuestDrive) drive = guest_drive_parse(key, guest_get(section, key), NULL);

    if (drive != NULL
        && (guest_drive_is_cloudinit(drive)
            || q_matches("[^:/]+:cloudinit", guest_drive_file(drive)))) {
        return;
    }
    if (drive != NULL && drive->cdrom) {
        guest_set(section, key, "none,media=cdrom");
    } else {
        leave_out(section, key, notes);
    }
}

static void
isolate_args(GuestSection *section, GPtrArray *notes)
{
    g_autoptr(GPtrArray) words = guest_shell_split(guest_get(section, "args"), NULL);
    g_autoptr(GString) kept = g_string_new(NULL);

    for (guint i = 0; words != NULL && i < words->len; i++) {
        const char *word = words->pdata[i];

        if (word[0] != '-') {
            continue;
        }
        if (i + 1 == words->len || !q_is_word_of(HARMLESS_ARGS, word + strspn(word, "-"))) {
            g_ptr_array_add(notes, g_strdup_printf("%s of args is left out", word));
            continue;
        }
        g_autofree char *value = g_shell_quote(words->pdata[++i]);
        g_string_append_printf(kept, "%s%s %s", kept->len > 0 ? " " : "", word, value);
    }
    guest_set(section, "args", kept->len > 0 ? kept->str : NULL);
}

static bool
uses_host(const GuestSection *section, const char *key, const char *family)
{
    g_autoptr(QPropertyString) device =
        q_is_word_of("usb rng", family) ? guest_get_properties(section, key, NULL) : NULL;

    if (strcmp(family, "usb") == 0) {
        return device == NULL
               || g_ascii_strcasecmp(q_property_get(device, "host", ""), "spice") != 0;
    }
    if (strcmp(family, "rng") == 0) {
        return device == NULL || strcmp(q_property_get(device, "source", ""), "/dev/hwrng") == 0;
    }
    return q_is_word_of(HOST_KEYS, family)
           || (strcmp(family, "serial") == 0 && strcmp(guest_get(section, key), "socket") != 0);
}

/* The guest may have an agent although its VM has no channel for it. */
static void
enable_agent(GuestSection *section)
{
    g_autoptr(QPropertyString) agent = guest_get_properties(section, "agent", NULL);

    if (agent == NULL) {
        guest_set(section, "agent", "1");
    } else {
        q_property_set(agent, "enabled", "1");
        set_properties(section, "agent", agent);
    }
}

bool
guest_rehearsal_isolate(GuestSection *section, const char *const *disks, const char *bridge,
                        GPtrArray *notes, GError **error)
{
    g_autoptr(GPtrArray) borrowed = guest_section_keys(section);

    g_ptr_array_add(borrowed, NULL);
    g_auto(GStrv) keys = g_strdupv((char **)borrowed->pdata);
    for (char **key = keys; *key != NULL; key++) {
        const GuestKey *row = guest_key_find(*key, NULL);

        if (row == NULL || g_strv_contains(disks, *key)) {
            continue;
        }
        if (q_is_word_of(ROLE_KEYS, row->name)) {
            guest_set(section, *key, NULL);
        } else if (uses_host(section, *key, row->name)) {
            leave_out(section, *key, notes);
        } else if (q_is_word_of("ide sata scsi virtio efidisk tpmstate", row->name)) {
            isolate_drive(section, *key, notes);
        } else if (strcmp(row->name, "args") == 0) {
            isolate_args(section, notes);
        } else if (strcmp(row->name, "net") == 0 && !isolate_nic(section, *key, bridge, error)) {
            return false;
        }
    }
    enable_agent(section);
    return true;
}
