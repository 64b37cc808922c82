#include <string.h>
#include "guest/core/ceph_keyring.h"
#include "guest/core/confine_args.h"
#include "guest/core/confine_rule.h"
#include "storage/core/qcow2_links.h"
#include "guest/core/snapshot.h"

static void
test_release_0_5(void)
{
    static const struct {
        const char *text, *datacenter;
        bool was_on, was_off;
    } cases[] = {
        { "", NULL, false, false },
        { "", "confine: 1\n", true, false },
        { "", "confine: off # for now\n", false, true },
        { "confine: 0\n", "confine: 1\n", false, false },
        { "confine: 1\n", "confine: 0\n", true, false },
        { "args: -S\n", "confine: 1\n", false, false },
        { "args: -S\nconfine: 1\n", "", true, false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].text);
        const GuestSection *section = guest_config_main(config);

        g_test_message("case %zu", i);
        g_assert_cmpint(guest_confine_was_on(section, cases[i].datacenter), ==, cases[i].was_on);
        g_assert_cmpint(guest_confine_was_off(section, cases[i].datacenter), ==, cases[i].was_off);
    }
}

static void
test_args(void)
{
    static const char *const served[] = {
        "",
        "-no-such-option",
        "-drive if=none,driver=raw,file.driver=blkdebug,file.image.driver=null-co",
        "-name 'no end",
        "-kernel /a/vmlinuz --initrd /a/initrd -append '-snapshot root=/dev/vda' -m 1G",
        "-boot reboot-timeout=-1 -global virtio-net-pci.romfile= -bios bios.bin",
        "-cpu host,+kvm_pv_unhalt,kvm=off -device pvpanic -device isa-applesmc,osk=a/b",
        "-fw_cfg name=opt/a,file=/etc/pve/a.ign -fw_cfg name=opt/b,string=/b",
        "-smbios type=1,serial=ds=nocloud;s=http://a/ -acpitable file=/srv/slic.bin",
        "-serial file:/run/a -qmp unix:/run/b,server,nowait -serial tcp::4444,server=on",
        "-chardev socket,host=127.0.0.1,server=on,wait=off,id=a,port=7100 -vnc 0.0.0.0:77",
        "-chardev file,id=a,path=/a,append=on -device loader,file=/b,addr=0x10",
        "-drive file=/a,format=qcow2,if=virtio -drive if=ide,file=/a.img -cdrom /a",
        "-drive if=none,id=empty -L /usr/share/seabios -object rng-random,filename=/dev/hwrng",
        "-netdev user,id=a,hostfwd=tcp::2222-:22",
        "-gdb tcp::1234 -serial udp:a:514 -vnc :77,websocket=off -trace enable=qmp*",
        "-netdev stream,id=a,server=off,addr.type=inet,addr.host=a,addr.port=999",
        "-netdev tap,id=a,ifname=a,script=no,downscript=no",
        "-device vfio-pci,sysfsdev=/sys/bus/mdev/devices/a -device usb-host,hostbus=1",
    };
    static const char *const refused[] = {
        "-drive if=none,driver=raw,file.driver=blkdebug,file.image.filename=a.raw",
        "-netdev tap,id=a,script=/bin/true,downscript=no",
        "-netdev tap,id=a,ifname=a",
        "-nic bridge,br=vmbr0",
        "-netdev user,id=a,hostfwd=tcp::22-:22",
        "-netdev user,id=a,smb=/srv",
        "-chardev socket,id=a,port=80,server=on",
        "-serial telnet:localhost:23,server",
        "-serial pty",
        "-serial mon:unix:/a,server",
        "-chardev socket,id=a,path=/a,reconnect=1",
        "-virtfs local,path=/srv,mount_tag=a",
        "-object input-linux,id=a,evdev=/dev/input/event1",
        "-object '{\"qom-type\":\"filter-dump\",\"file\":\"/a\"}'",
        "-device vhost-vsock-pci,guest-cid=3",
        "-audiodev pa,id=a",
        "-drive file=/a.qcow2",
        "-drive file=/a,format=vmdk",
        "-drive file=rbd:pool/a,format=raw",
        "-drive file=/a,format=raw,snapshot=on",
        "-kernel vmlinuz",
        "-vnc unix:/run/a",
        "--runas nobody",
        "-daemonize",
        "-netdev tap,id=a,ifname=a,script=no,downscript=no,vnet_hdr=off",
        "-netdev stream,id=a,server=on,addr.type=inet,addr.host=::,addr.port=999",
        "-chardev socket,id=a,port=telnet,server=on",
        "-gdb tcp::1000",
        "-serial udp:a:5000@:514",
        "-vnc :77,websocket=443",
        "-object filter-dump,id=a,netdev=a,file=a.pcap",
        "-trace enable=qmp*,file=a",
        "-serial file:/dev/stdout",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(served); i++) {
        g_autofree char *cause = confine_args_need_root(served[i]);

        g_test_message("%s", served[i]);
        g_assert_cmpstr(cause, ==, NULL);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_autofree char *cause = confine_args_need_root(refused[i]);

        g_test_message("%s", refused[i]);
        g_assert_nonnull(cause);
    }
}

static void
test_weakening(void)
{
    g_assert_true(guest_confine_may_weaken(NULL, "0"));
    g_assert_true(guest_confine_may_weaken(NULL, "off"));
    g_assert_true(guest_confine_may_weaken("1", "0"));
    g_assert_false(guest_confine_may_weaken("1", NULL));
    g_assert_false(guest_confine_may_weaken("0", "0"));
    g_assert_false(guest_confine_may_weaken("0", NULL));
    g_assert_false(guest_confine_may_weaken(NULL, "yes"));
}

static void
test_rollback_keeps_option(void)
{
    static const char *const texts[] = { "confine: 1\n[old]\nconfine: 0\n", "[old]\nconfine: 0\n",
                                         "confine: 1\n[old]\ncores: 2\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(texts[i]);
        g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *before = g_strdup(guest_get(guest_config_main(config), "confine"));

        guest_snapshot_restore(config, "old", NULL, &(GuestChange){ .vmid = 100, .freed = freed });
        g_assert_cmpstr(guest_get(guest_config_main(config), "confine"), ==, before);
    }
}

static void
test_qcow2_links(void)
{
    static const char extensions[] = "\xe2\x79\x2a\xca\0\0\0\3raw\0\0\0\0\0"
                                     "DATA\0\0\0\4data\0\0\0\0";
    uint8_t head[512] = { 'Q',      'F',         'I',         0xfb, [7] = 3, [14] = 1, [19] = 4,
                          [79] = 4, [103] = 104, [256] = 'b', 'a',  's',     'e' };
    g_auto(Qcow2Links) links = { 0 };

    memcpy(head + 104, extensions, sizeof extensions);
    g_assert_true(qcow2_links_parse(head, sizeof head, &links, NULL));
    g_assert_cmpstr(links.backing, ==, "base");
    g_assert_cmpstr(links.backing_format, ==, "raw");
    g_assert_cmpstr(links.data_file, ==, "data");
    g_assert_false(qcow2_links_parse(head, 258, &links, NULL));

    /* No offset or length leads out of the buffer. */
    for (size_t i = 0; i < 140; i++) {
        g_autofree uint8_t *damaged = g_memdup2(head, sizeof head);

        damaged[i] = 0xff;
        qcow2_links_clear(&links);
        if (qcow2_links_parse(damaged, sizeof head, &links, NULL) && links.backing != NULL) {
            g_assert_cmpuint(strlen(links.backing), <=, 4);
        }
    }
}

static void
test_ceph_keyrings(void)
{
    static const char *const cases[][2] = {
        { "[global]\nmon_host = a\n", "/etc/ceph/ceph.client.vms.keyring" },
        { "[global]\nkeyring = /a # old\n", "/a" },
        { "[client]\n\tkeyring = /priv/$cluster.$name.keyring\n[global]\nkeyring=/a\n",
          "/priv/ceph.client.vms.keyring" },
        { "[client.vms]\nkeyring = /own\n[client]\nkeyring = /a\n", "/own" },
        { "[global]\nkeyring = /a\n[mon]\nkeyring = /mon\n[client.admin]\nkeyring = /b\n", "/a" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *rest = NULL;
        g_auto(GStrv) paths = guest_ceph_conf_keyrings(cases[i][0], "vms", &rest);

        g_assert_cmpstr(paths[0], ==, cases[i][1]);
        g_assert_null(strstr(rest, "keyring"));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/confine/release-0.5", test_release_0_5);
    g_test_add_func("/confine/args", test_args);
    g_test_add_func("/confine/weakening", test_weakening);
    g_test_add_func("/confine/rollback-keeps-option", test_rollback_keeps_option);
    g_test_add_func("/confine/qcow2-links", test_qcow2_links);
    g_test_add_func("/confine/ceph-keyrings", test_ceph_keyrings);
    return g_test_run();
}
