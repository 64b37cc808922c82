#include <string.h>
#include "guest/core/line_faults.h"
#include "guest/core/references.h"
#include "guest/core/round_trip.h"

#define FIRST "memory: 64\nvirtio0: local:100/vm-100-disk-0.raw,size=1G\n"
#define VOLUME "local:100/vm-100-disk-1.raw"
#define SNAPSHOT "memory: 32\nsnaptime: 1\nvirtio0: " VOLUME "\n"

typedef enum { SOUND, SPARE, ATTACHED } Verdict;

/* clang-format off */
static const struct {
    const char *text; /* follows FIRST */
    Verdict verdict;
    int line;
} cases[] = {
    { "virtio1 " VOLUME ",size=1G\n",                            ATTACHED, 3 },
    { "virtio1 san:0.0.1.scsi-36001\n",                          ATTACHED, 3 },
    { "virtoi1: " VOLUME "\n",                                   ATTACHED, 3 },
    { "virtoi1: /dev/sdb\n",                                     ATTACHED, 3 },
    { "virtio99: " VOLUME "\n",                                  ATTACHED, 3 },
    { "virtio1; " VOLUME "\n",                                   ATTACHED, 3 },
    { "1: " VOLUME "\n",                                         ATTACHED, 3 },
    { "virtio1: " VOLUME ",size=big\n",                          ATTACHED, 3 },
    { "virtio1: " VOLUME ",cahce=none\n",                        ATTACHED, 3 },
    { "virtio1:\n",                                              ATTACHED, 3 },
    { "virtio0: " VOLUME "\n",                                   ATTACHED, 3 },
    { "name: web virtio1: " VOLUME "\n",                         ATTACHED, 3 },
    { "#virtio1: " VOLUME "\n",                                  ATTACHED, 3 },
    { "# efidisk0: " VOLUME "\n",                                ATTACHED, 3 },
    { ";virtio1: " VOLUME "\n",                                  ATTACHED, 3 },
    { "[\nvirtio1: " VOLUME "\n",                                ATTACHED, 4 },
    { "bios ovmf\nefidisk0: " VOLUME "\n",                       ATTACHED, 3 },
    { "bois: ovmf\nefidisk0: " VOLUME "\n",                      ATTACHED, 3 },
    { "bios ovmf\n",                                             SOUND },
    { "virti",                                                   ATTACHED, 3 },
    { "\n[one\n" SNAPSHOT,                                       SPARE,    7 },
    { "\none]\n" SNAPSHOT,                                       SPARE,    7 },
    { "\n(one)\n" SNAPSHOT,                                      SPARE,    7 },
    { "\n" SNAPSHOT,                                             SPARE,    6 },
    { "\n#[one]\n" SNAPSHOT,                                     SPARE,    7 },
    { "\n[one]\n" SNAPSHOT "\n[one]\nsnaptime: 2\n",             SPARE,    9 },
    { "\n[one]\nvirtio0 " VOLUME "\n",                           SPARE,    5 },
    { "unsued0: " VOLUME "\n",                                   SPARE,    3 },
    { "protectoin: 1\n",                                         SPARE,    3 },
    { "\n[one]\n" SNAPSHOT,                                      SOUND },
    { "cores two\nmemroy: 1\nscsihw virtio-scsi-pci\nnet0 virtio=BC:24:11:00:00:01\n", SOUND },
    { "ide2 local:iso/a.iso,media=cdrom\n#ide3: local:iso/a.iso,media=cdrom\n", SOUND },
    { "#virtio1: " VOLUME ",backup=0,size=1G\n",                 SOUND },
    { "#virtio0: " VOLUME "\n",                                  SOUND },
    { "#virtio1: " VOLUME "\nunused0: " VOLUME "\n",             SOUND },
    { "virtoi1: " VOLUME "\nvirtio1: " VOLUME "\n",              SOUND },
    { "virtio0: local:100/vm-100-disk-0.raw,cache=none\n",       SOUND },
    { "#scsi1: the data disk\n#scsi2%3A local%3Avm-100-disk-5\n", SOUND },
    { "args: -drive file=" VOLUME "\nname: web",                 SOUND },
};
/* clang-format on */

static Verdict
verdict_of(const GuestConfig *config)
{
    const GuestLineFault *fault = guest_config_fault(config);

    return fault == nullptr ? SOUND : fault->is_attached ? ATTACHED : SPARE;
}

static void
test_lines(gconstpointer line_end)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GString) text = g_string_new(FIRST);

        g_test_message("%s", cases[i].text);
        g_string_replace(g_string_append(text, cases[i].text), "\n", line_end, 0);
        g_autoptr(GuestConfig) config = guest_config_parse(text->str);
        g_assert_cmpint(verdict_of(config), ==, cases[i].verdict);
        if (guest_config_fault(config) != nullptr) {
            g_assert_cmpint(guest_config_fault(config)->line, ==, cases[i].line);
        }
        g_assert_cmpint(guest_config_memory_mib(guest_config_main(config)), ==, 64);
    }
}

/* A command that changes the VM neither drops such a line nor makes it harmless. */
static void
test_rewritten(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat(FIRST, cases[i].text, nullptr);
        g_autoptr(GuestConfig) config = guest_config_parse(text);

        g_test_message("%s", cases[i].text);
        guest_set(guest_config_main(config), "cores", "2");
        g_autofree char *written = guest_config_checked_text(config, nullptr);
        g_autoptr(GuestConfig) again = guest_config_parse(written);
        g_assert_nonnull(written);
        g_assert_cmpint(verdict_of(again), ==, cases[i].verdict);
        if (cases[i].verdict != SOUND) {
            g_assert_nonnull(strstr(written, "vm-100-disk-0"));
            g_assert_true(strstr(text, VOLUME) == nullptr || strstr(written, VOLUME) != nullptr);
        }
    }
}

static void
test_references(void)
{
    static const char *const lines[] = { "virtio1 " VOLUME ",size=1G\n", "virtoi1: " VOLUME "\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        g_autoptr(GPtrArray) references = guest_references(lines[i], nullptr);

        g_assert_cmpuint(references->len, ==, 1);
        g_assert_cmpstr(((const VolumeReference *)references->pdata[0])->volume, ==, VOLUME);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_set_nonfatal_assertions();
    g_test_add_data_func("/guest/line-faults/lines", "\n", test_lines);
    g_test_add_data_func("/guest/line-faults/lines-of-windows", " \r\n", test_lines);
    g_test_add_func("/guest/line-faults/rewritten", test_rewritten);
    g_test_add_func("/guest/line-faults/references", test_references);
    return g_test_run();
}
