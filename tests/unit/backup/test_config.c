#include <string.h>
#include "backup/options.h"
#include "backup/vm_config.h"

/* Options of vzdump, and a VM's configuration in an archive. */

static void
test_defaults(void)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GHashTable) defaults = backup_options_parse_defaults(
        "# remark\ndumpdir: /mnt/d\nmaxfiles: 3\nmode: fast\nbwlimit: 10\ncolour: red\nall: 1\n",
        warnings);
    g_autoptr(GHashTable) given = backup_options_new();
    g_autoptr(GHashTable) plain = backup_options_merge(given, defaults, NULL);

    g_assert_cmpuint(warnings->len, ==, 3);
    g_assert_null(backup_option(plain, "storage"));
    g_assert_cmpstr(backup_option(plain, "prune-backups"), ==, "keep-last=3");
    g_assert_cmpstr(backup_option(plain, "mode"), ==, "snapshot");
    g_assert_cmpint(backup_option_int(plain, "bwlimit"), ==, 10);

    backup_options_set(given, "storage", "nas");
    g_autoptr(GHashTable) stored = backup_options_merge(given, defaults, "keep-daily=7");
    g_assert_null(backup_option(stored, "dumpdir"));
    g_assert_cmpstr(backup_option(stored, "prune-backups"), ==, "keep-daily=7");

    backup_options_set(given, "maxfiles", "1");
    g_autoptr(GHashTable) asked = backup_options_merge(given, defaults, "keep-daily=7");
    g_assert_cmpstr(backup_option(asked, "prune-backups"), ==, "keep-last=1");
}

static void
test_refused_values(void)
{
    static const char *const cases[][2] = {
        { "zstd", "-1" },
        { "ionice", "9" },
        { "vmid", "100,x" },
        { "mailto", "-oQ/tmp" },
        { "fleecing", "colour=1" },
        { "prune-backups", "keep-all=1,keep-last=1" },
        { "dumpdir", "relative" },
        { "notes-template", "a\nb" },
        { "notes-template", "{{secret}}" },
        { "notes-template", "\\t" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s: %s", cases[i][0], cases[i][1]);
        g_assert_false(backup_option_check(backup_option_find(cases[i][0]), cases[i][1], NULL));
    }
}

static void
test_notes(void)
{
    BackupNotesValues values = { "prod", "{{node}}\\n", "node1", "100" };
    g_autofree char *notes =
        backup_notes_expand("{{guestname}}\\n{{{vmid}}} \\\\n {x}", &values, NULL);

    g_assert_cmpstr(notes, ==, "{{node}}\\n\n{100} \\n {x}");
    g_autofree char *spaced = backup_notes_expand("{{ vmid }} on {{node }}", &values, NULL);
    g_assert_cmpstr(spaced, ==, "100 on node1");
    g_assert_null(backup_notes_expand("{{ vm id }}", &values, NULL));
}

static void
test_stored_text(void)
{
    static const char text[] = "#a%3A b\nlock: backup\nparent: one\nefidisk0: s:1/vm-1-disk-2.raw\n"
                               "ide2: s:iso/a.iso,media=cdrom\nsata0: /dev/sdb\n"
                               "scsi0: st:vm-1-disk-0\nscsi1: st:vm-1-disk-1,backup=0\n"
                               "unused0: st:vm-1-disk-3\n\n[one]\nvirtio0: x,y=z\n";
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GPtrArray) volumes = backup_volumes(guest_config_main(config));
    g_autofree char *stored = backup_config_text(guest_config_main(config), volumes);

    g_assert_cmpstr(stored, ==,
                    "#a%3A b\nefidisk0: s:1/vm-1-disk-2.raw\nide2: s:iso/a.iso,media=cdrom\n"
                    "sata0: /dev/sdb\nscsi0: st:vm-1-disk-0\nscsi1: st:vm-1-disk-1,backup=0\n"
                    "#qmdump#map:sata0:drive-sata0::raw:\n#qmdump#map:scsi0:drive-scsi0:st:raw:\n");
    g_assert_true(backup_check_drives(text, guest_config_main(config), NULL));
    g_assert_false(backup_check_drives("virtio0: x,y=z\n", guest_config_main(config), NULL));

    /* A mistyped value yields a backup that can be restored, or none. */
    g_autoptr(GuestConfig) mistyped =
        guest_config_parse("vga: non\nefidisk0: s:vm-1-disk-2\nbios: ovf\n");
    g_autoptr(GPtrArray) efi = backup_volumes(guest_config_main(mistyped));
    g_autofree char *with_invalid = backup_config_text(guest_config_main(mistyped), efi);
    g_assert_cmpstr(with_invalid, ==,
                    "efidisk0: s:vm-1-disk-2\ninvalid-bios: ovf\ninvalid-vga: non\n"
                    "#qmdump#map:efidisk0:drive-efidisk0:s:raw:\n");
    static const char drive[] = "scsi0: st:vm-1-disk-0,cache=nne\n";
    g_autoptr(GuestConfig) with_drive = guest_config_parse(drive);
    g_assert_false(backup_check_drives(drive, guest_config_main(with_drive), NULL));
}

static void
test_refused_maps(void)
{
#define DISK "scsi0: st:vm-1-disk-0\n"
#define MAP "#qmdump#map:scsi0:drive-scsi0:st:raw:\n"
    static const char *const cases[][2] = {
        { DISK, "has no map line" },
        { MAP, "no valid disk" },
        { "scsi0: none,media=cdrom\n" MAP, "no valid disk" },
        { "[snap]\n" DISK MAP, "no valid disk" },
        { DISK MAP MAP, "twice" },
        { DISK MAP "#qmdump#map:scsi1:drive-scsi0:st:raw:\n", "twice" },
        { DISK MAP "#qmdump#map:scsi1:drive-scsi1:st:raw:\n", "no device" },
        { DISK "#qmdump#map:scsi0:drive-scsi0:../x:raw:\n", "invalid map line" },
        { DISK "#qmdump#map:scsi0:drive-scsi0:st:raw,x=/y:\n", "invalid map line" },
        { DISK "#qmdump#map:args:drive-scsi0:st:raw:\n", "invalid map line" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(VmaHeader) header = vma_header_new((uint8_t[VMA_UUID_BYTES]){ 0 }, 0);
        g_autoptr(GError) error = NULL;

        g_test_message("%s", cases[i][0]);
        vma_header_add_file(header, BACKUP_CONFIG_NAME, cases[i][0], strlen(cases[i][0]), NULL);
        vma_header_add_device(header, 1, "drive-scsi0", 512, NULL);
        g_assert_null(restore_config_read(header, &error));
        g_assert_nonnull(strstr(error->message, cases[i][1]));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/backup/defaults", test_defaults);
    g_test_add_func("/backup/refused-values", test_refused_values);
    g_test_add_func("/backup/notes", test_notes);
    g_test_add_func("/backup/stored-text", test_stored_text);
    g_test_add_func("/backup/refused-maps", test_refused_maps);
    return g_test_run();
}
