#include "guest/core/rehearsal.h"

#define MAC "BC:24:11:00:00:01"

static const char *const disks[] = { "scsi0", NULL };

static void
test_isolated(void)
{
    /* clang-format off */
    static const struct { const char *key, *before, *after; } cases[] = {
        { "scsi0",      "nas:100/vm-100-disk-0.raw",                   "nas:100/vm-100-disk-0.raw" },
        { "scsi1",      "nas:100/vm-100-disk-1.raw,backup=0",          NULL },
        { "virtio0",    "/dev/sdb",                                    NULL },
        { "efidisk0",   "nas:100/vm-100-disk-2.raw",                   NULL },
        { "tpmstate0",  "nas:100/vm-100-disk-3.raw",                   NULL },
        { "unused0",    "nas:100/vm-100-disk-4.raw",                   NULL },
        { "ide2",       "nas:iso/a.iso,media=cdrom",                   "none,media=cdrom" },
        { "ide2",       "cdrom,media=cdrom",                           "none,media=cdrom" },
        { "ide0",       "nas:100/vm-100-cloudinit.raw,media=cdrom",    "nas:100/vm-100-cloudinit.raw,media=cdrom" },
        { "net0",       "virtio=" MAC ",bridge=vmbr0,tag=5,firewall=1", "virtio=" MAC ",link_down=1" },
        { "hostpci0",   "01:00",                                       NULL },
        { "usb0",       "host=1234:5678",                              NULL },
        { "usb0",       "mapping=key",                                 NULL },
        { "usb0",       "spice",                                       "spice" },
        { "serial0",    "/dev/ttyS0",                                  NULL },
        { "serial0",    "socket",                                      "socket" },
        { "virtiofs0",  "share",                                       NULL },
        { "ivshmem",    "size=1,name=common",                          NULL },
        { "hookscript", "local:snippets/hook",                         NULL },
        { "onboot",     "1",                                           NULL },
        { "protection", "1",                                           NULL },
        { "template",   "1",                                           NULL },
        { "agent",      "0,fstrim_cloned_disks=1",                     "1,fstrim_cloned_disks=1" },
        { "args",       "-drive file=/data -append \"a -b\" -usb",     "-append 'a -b'" },
        { "args",       "-netdev tap,id=x -hda /data",                 NULL },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s: %s", cases[i].key, cases[i].before);
        g_autoptr(GuestConfig) config = guest_config_parse(NULL);
        g_autoptr(GPtrArray) notes = g_ptr_array_new_with_free_func(g_free);
        GuestSection *section = guest_config_main(config);

        guest_set(section, cases[i].key, cases[i].before);
        g_assert_true(guest_rehearsal_isolate(section, disks, NULL, notes, NULL));
        g_assert_cmpstr(guest_get(section, cases[i].key), ==, cases[i].after);
        g_assert_nonnull(guest_get(section, "agent"));
    }
}

static void
test_bridge(void)
{
    g_autoptr(GuestConfig) config = guest_config_parse("net0: virtio=" MAC ",bridge=vmbr0,tag=5\n");
    g_autoptr(GPtrArray) notes = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;
    GuestSection *section = guest_config_main(config);

    g_assert_false(guest_rehearsal_isolate(section, disks, "vmbr0", notes, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_assert_true(guest_rehearsal_isolate(section, disks, "drill", notes, NULL));
    g_assert_cmpstr(guest_get(section, "net0"), ==, "virtio=" MAC ",bridge=drill");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/rehearsal/isolated", test_isolated);
    g_test_add_func("/guest/rehearsal/bridge", test_bridge);
    return g_test_run();
}
