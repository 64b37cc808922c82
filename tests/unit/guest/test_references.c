#include "guest/core/references.h"
#include "guest/core/volumes.h"

static void
test_references(void)
{
    static const char *const cases[][2] = {
        { "#scsi0: a:vm-1-disk-0\nname: a:b\nscsihw: lsi\nide2: none,media=cdrom", "" },
        { "scsi0: a:vm-1-disk-0,size=1G,cache=bogus", "scsi0=a:vm-1-disk-0;" },
        { "  virtio1 :size=1G,volume=/dev/sda \r", "virtio1=/dev/sda;" },
        { "ide2: a:iso/x=1.iso,media=cdrom", "ide2=a:iso/x=1.iso;" },
        { "[PENDING]\nsata0: a:b\n[one]\nvmstate: a:c", "sata0 (pending)=a:b;snapshot one=a:c;" },
        { "[special:cloudinit]\nide2: a:b", "" },
        { "scsi0: a:9/base-9-disk-0.raw/1/vm-1-disk-0.qcow2",
          "scsi0=a:9/base-9-disk-0.raw/1/vm-1-disk-0.qcow2;the base of "
          "scsi0=a:9/base-9-disk-0.raw;" },
        { "unused0: a:base-9-disk-0/vm-1-disk-0",
          "unused0=a:base-9-disk-0/vm-1-disk-0;the base of unused0=a:base-9-disk-0;" },
        { "scsi0: a:9/base-9-disk-0.raw", "scsi0=a:9/base-9-disk-0.raw;" },
        { "args: -drive file=/a.img,if=ide -hdb '/b.img'", "args=/a.img;args=/b.img;" },
        { "SCSI0: a:b\nsata1 = a:c,size=1G\nide0=/dev/sda", "scsi0=a:b;sata1=a:c;ide0=/dev/sda;" },
        { "scsi0: \"a:b\"\nscsi1: \"a:c,size=1G\"", "scsi0=a:b;scsi1=a:c;" },
        { "scsi0: a:b,size=1G # root", "scsi0=a:b;" },
        { "scsi0: a:b # root, fast", "scsi0=a:b;scsi0=a:b # root;" },
        { "mp0: a:subvol-1-disk-0,mp=/srv", "mp0=a:subvol-1-disk-0;" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) references = guest_references(cases[i][0], NULL);
        g_autoptr(GString) found = g_string_new(NULL);

        for (guint k = 0; k < references->len; k++) {
            const VolumeReference *reference = references->pdata[k];
            g_autofree char *place = volume_reference_describe(reference);

            g_string_append_printf(found, "%s=%s;", place, reference->volume);
        }
        g_assert_cmpstr(found->str, ==, cases[i][1]);
    }
}

static void
test_destroyed(void)
{
    bool destroyed = false;

    g_ptr_array_unref(guest_references("lock: destroyed\n", &destroyed));
    g_assert_true(destroyed);
    g_ptr_array_unref(guest_references("#lock: destroyed\n[one]\nlock: destroyed\n", &destroyed));
    g_assert_false(destroyed);
}

/* Only the volume's own name counts, not a part of its ID. */
static void
test_names(void)
{
    g_assert_true(guest_volume_is_cloudinit("a:100/vm-100-cloudinit.qcow2"));
    g_assert_true(guest_volume_is_cloudinit("a:vm-100-cloudinit"));
    g_assert_false(guest_volume_is_cloudinit("my-cloudinit:vm-100-disk-0"));
    g_assert_false(guest_volume_is_cloudinit("a:vm-100-cloudinit-data"));
    g_assert_false(guest_volume_is_cloudinit("a:iso/vm-100-cloudinit.iso"));
    g_assert_true(guest_volume_is_internal("a:100/vm-100-state-one.raw"));
    g_assert_false(guest_volume_is_internal("solid-state-1:vm-100-disk-0"));
    g_assert_true(guest_volume_is_owned("a:9/base-9-disk-0.raw/100/vm-100-disk-0.qcow2", 100));
    g_assert_false(guest_volume_is_owned("a:iso/vm-100-tools.iso", 100));
    g_assert_false(guest_volume_is_owned("a:200/vm-100-disk-0.raw", 100));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/references/found", test_references);
    g_test_add_func("/references/destroyed", test_destroyed);
    g_test_add_func("/references/names", test_names);
    return g_test_run();
}
