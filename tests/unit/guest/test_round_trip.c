#include "guest/core/round_trip.h"
#include <string.h>

#define ZERO_WIDTH_SPACE "\xe2\x80\x8b"

static void
test_changed_values_are_refused(void)
{
    static const struct {
        const char *key, *value, *cause;
    } cases[] = {
        { "ide2", "none,media=cdrom,serial=a\naffinity: 0", "line break" },
        { "ciuser", "a\n[PENDING]\nargs: -x", "line break" },
        { "unused0", "st:2" ZERO_WIDTH_SPACE "00/vm-200-disk-0.raw", "U+200B" },
        { "scsi0", "st:\xef\xbb\xbfvm-200-disk-0", "U+FEFF" },
        { "scsi0", "st:vm-100-disk-0,\xc2\xa0serial=a", "U+00A0" },
        { "ide0", "vm-100-cloudinit", "different value" }, /* read as local:vm-100-cloudinit */
        { "cores", "two", "different value" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        for (int place = 0; place < 3; place++) {
            g_autoptr(GuestConfig) config = guest_config_parse("memory: 32\n[old]\nmemory: 16\n");
            GuestSection *sections[] = { guest_config_main(config), guest_config_pending(config),
                                         guest_config_snapshot(config, "old") };
            g_autoptr(GError) error = NULL;

            g_test_message("case %zu, section %d", i, place);
            guest_set(sections[place], cases[i].key, cases[i].value);
            g_autofree char *text = guest_config_checked_text(config, &error);
            g_assert_null(text);
            g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        }
        g_autoptr(GError) error = NULL;
        g_assert_false(guest_value_round_trips(cases[i].key, cases[i].value, &error));
        g_assert_nonnull(strstr(error->message, cases[i].cause));
    }
}

static void
test_names_are_checked(void)
{
    g_autoptr(GuestConfig) snapshot = guest_config_parse(NULL);
    g_autoptr(GuestConfig) deletion = guest_config_parse(NULL);

    guest_config_add_snapshot(snapshot, "pending");
    g_assert_null(guest_config_checked_text(snapshot, NULL));
    g_hash_table_insert(guest_deletions(deletion), g_strdup("net0,scsi0"), NULL);
    g_assert_null(guest_config_checked_text(deletion, NULL));
}

static void
test_descriptions_hold_any_text(void)
{
    g_assert_true(guest_value_round_trips("description", "a\nargs: x\r\n" ZERO_WIDTH_SPACE, NULL));
    g_assert_true(guest_value_round_trips("description", "ends with a line break\n", NULL));
    g_assert_true(guest_value_round_trips("description", "", NULL));
    g_assert_true(guest_value_round_trips("ciuser", "\"quoted\"", NULL));
}

static void
test_odd_lines_do_not_block(void)
{
    static const char *const files[] = {
        "no colon\nUPPER: 1\ncores: two\n",
        "name: a\xe2\x80\x8bz\r\nciuser: \xe4\n",
        "cdrom: foo.iso\nsmp: 2\ncores: 3\n[:3]\nwhat: ever\n",
        "unused0: st:vm-100-disk-0\nscsi0: st:vm-100-disk-0\n[special:cloudinit]\nname: a\n",
        "ciuser: \"\"a\"\"\nsearchdomain: \" b \"\n",
        "tags: \"\"\n[PENDING]\n#\ndelete: !!x, y\n",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(files[i]);
        g_autoptr(GError) error = NULL;

        g_test_message("file %zu", i);
        guest_set(guest_config_main(config), "onboot", "1");
        g_autofree char *text = guest_config_checked_text(config, &error);
        g_assert_no_error(error);
        g_assert_nonnull(strstr(text, "onboot: 1\n"));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/round-trip/changed-values", test_changed_values_are_refused);
    g_test_add_func("/round-trip/names", test_names_are_checked);
    g_test_add_func("/round-trip/descriptions", test_descriptions_hold_any_text);
    g_test_add_func("/round-trip/odd-lines", test_odd_lines_do_not_block);
    return g_test_run();
}
