#include <string.h>
#include "base/data_history.h"
#include "base/property_string.h"
#include "base/section_config.h"
#include "cfs/client/datacenter.h"
#include "cluster/corosync_conf.h"
#include "cluster/join_token.h"
#include "fuzz.h"
#include "guest/core/qemu_args.h"
#include "guest/core/shell_split.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/model/env.h"
#include "ha/core/model/status.h"
#include "ha/core/rules/rules.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/volume_id.h"

/* What administrators edit by hand and older versions left behind: configuration files and values.
 * What was read and written again reads and writes the same. */

static void
run_corosync_conf(const char *text, size_t length)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, &error);

    g_assert((conf == NULL) == (error != NULL));
    if (conf == NULL) {
        return;
    }
    g_autofree char *first = corosync_conf_text(conf);
    g_autoptr(CorosyncConf) again = corosync_conf_parse(first, &error);
    g_assert_no_error(error);
    g_autofree char *second = corosync_conf_text(again);
    g_assert_cmpstr(first, ==, second);
    (void)corosync_conf_check(conf, NULL, NULL);
    (void)corosync_conf_check_change(first, text, "node1", NULL, NULL);
    g_assert_cmpint(corosync_conf_token_ms(conf), >, 0);
    g_assert_cmpint(corosync_conf_sync_timeout_ms(conf), >=, 0);
}

static const char *const corosync_conf_seeds[] = {
    "totem {\n  version: 2\n  cluster_name: lab\n  config_version: 3\n  token: 1000\n"
    "  interface {\n    linknumber: 0\n    knet_link_priority: 5\n  }\n}\n"
    "nodelist {\n  node {\n    name: node1\n    nodeid: 1\n    ring0_addr: 10.0.0.1\n  }\n"
    "  node {\n    name: node2\n    nodeid: 2\n    quorum_votes: 2\n    ring0_addr: 10.0.0.2\n"
    "  }\n}\nquorum {\n  provider: corosync_votequorum\n  device {\n    model: net\n"
    "    sync_timeout: 30000\n    net {\n      host: 10.0.0.9\n    }\n  }\n}\n",
    "# comment\n\nlogging{\nto_syslog:yes\n}\n", NULL
};

static void
run_section_config(const char *text, size_t length)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autofree char *first = q_section_config_text(config);
    g_autoptr(QSectionConfig) again = q_section_config_parse(first);
    g_autofree char *second = q_section_config_text(again);

    g_assert_cmpstr(first, ==, second);
}

static const char *const section_config_seeds[] = {
    "dir: local\n\tpath /var/lib/vz\n\tcontent iso,backup\n\n# a comment\nnfs: nas\n\tserver a\n"
    "\texport /x\n\tshared\n\nzfspool: tank\n\tpool rpool/data\n",
    "vm: 100\n\tstate started\n\tmax_restart 2\n\nvm: 100\n\tstate x\n", NULL
};

static void
run_storage_cfg(const char *text, size_t length)
{
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autofree char *first = storage_config_text(config);
    g_autoptr(StorageConfig) again = storage_config_parse(first);
    g_autofree char *second = storage_config_text(again);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);

    g_assert_cmpstr(first, ==, second);
    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);
        g_assert_nonnull(section);
        storage_section_is_on(section, "node1");
        storage_section_is_shared(section);
        g_auto(GStrv) content = storage_section_content(section);
        g_autofree char *format = storage_section_format(section);
        g_autofree char *folder = storage_section_folder(section, "images");
    }
}

static void
run_volume(const char *text, size_t length)
{
    g_autoptr(VolumeId) id = volume_id_parse(text, NULL);
    g_auto(FileVolume) volume = { 0 };

    if (file_volume_parse(text, &volume, NULL)) {
        g_assert(volume.relative == NULL || strstr(volume.relative, "/../") == NULL);
        g_assert(volume.relative == NULL || !g_str_has_prefix(volume.relative, "../"));
    }
}

static const char *const volume_seeds[] = { "100/vm-100-disk-0.qcow2",
                                            "iso/debian.iso",
                                            "100/base-100-disk-0.raw/101/vm-101-disk-0.qcow2",
                                            "nas:backup/vzdump-qemu-100-2026.vma.zst",
                                            "a:b:c",
                                            NULL };

static void
run_guest_config(const char *text, size_t length)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autofree char *first = guest_config_text(config);
    g_autoptr(GuestConfig) again = guest_config_parse(first);
    g_autofree char *second = guest_config_text(again);

    g_assert_cmpstr(first, ==, second);
    GuestSection *section = guest_config_main(config);
    g_autofree char *name = guest_config_name(section, 100);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);
    guest_config_memory_mib(section);
    guest_config_cpus(section);
    guest_deletions(config);
    /* No volume is known: whatever has a disk is refused with a reason, the rest is built. */
    g_autoptr(GHashTable) none = g_hash_table_new(g_str_hash, g_str_equal);
    GuestHost host = { .node = "node1",
                       .run_dir = "/var/run/qemu-server",
                       .cpus = 4,
                       .newest_major = 7,
                       .newest_minor = 2,
                       .volumes = none,
                       .bridge_mtu = none };
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestCommand) command = guest_qemu_command(100, section, &host, &error);
    g_assert((command == NULL) == (error != NULL));
}

static const char *const guest_config_seeds[] = {
    "#a description%0Awith two lines\nname: db\nmemory: 512\ncores: 2\nsockets: 2\n"
    "cpu: host,flags=+aes;-pcid\nscsihw: virtio-scsi-single\n"
    "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=5,queues=2\nboot: order=net0\n"
    "serial0: socket\nvga: std,memory=32\nagent: 1,fstrim_cloned_disks=1\nbios: seabios\n"
    "smbios1: uuid=d730b3e6-4e87-45d9-af31-4e82bcd94d71,manufacturer=YWNtZQ==,base64=1\n"
    "args: -device 'x y' \"z\"\nide2: none,media=cdrom\nonboot: 1\nmeta: creation-qemu=7.2.0\n"
    "vmgenid: 6a0e879e-1a18-4277-808c-3d0cbac05fb2\nmachine: q35\nostype: l26\n"
    "unknown: kept\n\n[PENDING]\nmemory: 1024\ndelete: cores,!scsi1\n\n[snap]\nmemory: 256\n"
    "snaptime: 1\n",
    "scsi0: local:100/vm-100-disk-0.qcow2,size=4G,iothread=1,discard=on\nvirtio0: st:x\n", NULL
};

static void
run_property_string(const char *text, size_t length)
{
    static const QPropertyRow rows[] = {
        { .name = "file", .is_default = true, .required = true },
        { .name = "size", .type = Q_PROPERTY_SIZE },
        { .name = "on", .type = Q_PROPERTY_BOOL },
        { .name = "count", .type = Q_PROPERTY_INT, .min = 1, .max = 9 },
        { .name = "rate", .type = Q_PROPERTY_NUMBER },
        { .name = "mode", .words = "a b c" },
        { .name = "model" },
        { .name = "virtio", .alias = "mac", .keyed = "model" },
        { .name = "mac", .pattern = "[0-9A-F:]+" },
        { 0 },
    };
    g_autoptr(QPropertyString) strict =
        q_property_string_parse(rows, text, Q_PROPERTY_STRICT, NULL);
    g_autoptr(QPropertyString) lenient =
        q_property_string_parse(rows, text, Q_PROPERTY_LENIENT, NULL);

    g_assert(strict == NULL || lenient != NULL);
    if (strict != NULL) {
        g_autofree char *first = q_property_string_text(strict);
        g_autoptr(QPropertyString) again =
            q_property_string_parse(rows, first, Q_PROPERTY_STRICT, NULL);
        g_assert_nonnull(again);
        g_autofree char *second = q_property_string_text(again);
        g_assert_cmpstr(first, ==, second);
    }
    uint64_t bytes;
    if (q_parse_size(text, &bytes)) {
        g_autofree char *size = q_size_text(bytes);
        uint64_t same;
        g_assert_true(q_parse_size(size, &same));
        g_assert_cmpuint(same, ==, bytes);
    }
}

static const char *const property_string_seeds[] = {
    "st:9/disk.qcow2,size=4G,on=yes,count=3,mode=b", "x,virtio=AA:BB,rate=1.5",
    "file=a,size=18446744073709551615", "4G", NULL
};

static void
run_words(const char *text, size_t length)
{
    g_autoptr(GPtrArray) words = guest_shell_split(text, NULL);
    g_auto(GStrv) list = q_split_list(text);
    g_autofree char *encoded = guest_encode_text(text);
    g_autofree char *decoded = guest_decode_text(encoded);

    g_assert_true(!g_utf8_validate(text, -1, NULL) || strcmp(decoded, text) == 0);
}

static const char *const words_seeds[] = { "-device 'a b' \"c\\\"d\" e\\ f", "a,b;c d", "100% :\n",
                                           NULL };

static void
run_ha(const char *text, size_t length)
{
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    g_ptr_array_add(nodes, (char *)"node1");
    g_ptr_array_add(nodes, (char *)"node2");
    g_ptr_array_add(nodes, (char *)"node3");
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    ha_datacenter_free(datacenter_parse_ha(text, warnings));
    ha_fence_free(ha_fence_parse(text));
    ha_status_free(ha_status_parse(text, NULL));
    ha_lrm_status_free(ha_lrm_status_parse(text, NULL));
}

static const char *const ha_seeds[] = {
    "node-affinity: home\n\tresources vm:100,vm:101\n\tnodes node1:2,node2\n\tstrict 1\n\n"
    "resource-affinity: apart\n\tresources vm:100,vm:102\n\taffinity negative\n\n"
    "resource-affinity: together\n\tresources vm:100,vm:101\n\taffinity positive\n\tdisable\n",
    "ha: shutdown_policy=migrate,profile=steady\ncrs: ha=static,ha-rebalance-on-start=1\n",
    "device ipmi fence_ipmilan ip=10.0.0.5 username=a\nconnect ipmi node=node1 plug=1\n",
    "{\"master_node\":\"node1\",\"node_status\":{\"node1\":\"online\"},\"service_status\":{\"vm:"
    "100\":"
    "{\"node\":\"node1\",\"state\":\"started\",\"uid\":\"x\"}},\"timestamp\":5}",
    "{\"mode\":\"active\",\"results\":{\"u\":{\"exit_code\":0,\"sid\":\"vm:1\",\"state\":"
    "\"started\"}},"
    "\"state\":\"active\",\"timestamp\":1}",
    NULL
};

static void
run_data_history(const char *text, size_t length)
{
    g_autoptr(DataHistory) history = data_history_parse(text);
    g_autofree char *first = data_history_text(history);
    g_autoptr(DataHistory) again = data_history_parse(first);
    g_autofree char *second = data_history_text(again);
    g_autofree char *position = data_position_text(data_position_parse(text));

    g_assert_cmpstr(first, ==, second);
    g_assert_cmpint(data_position_order(data_position_parse(position), data_position_parse(text)),
                    ==, 0);
    for (guint i = 0; i < history->branches->len; i++) {
        DataPosition a = data_position_final(g_array_index(history->branches, DataBranch, i).id);
        DataPosition b = history->approved;

        g_assert_cmpint(data_rank(history, a, b), ==, -data_rank(history, b, a));
        g_assert_true((data_compare(history, a, b) == DATA_OLDER)
                      == (data_compare(history, b, a) == DATA_NEWER));
    }
}

static const char *const data_history_seeds[] = {
    "{\"branches\":[{\"id\":1},{\"id\":5,\"from\":\"1.2.0.p\"},{\"id\":7,\"from\":\"1.0.0.f\"},"
    "{\"id\":9,\"from\":\"7.1.3.m\",\"reserved\":true,\"migration\":\"x\"}],\"writer\":\"b\","
    "\"owner\":\"n1\",\"shutdown\":true,\"approved-node\":\"n2\",\"approved\":\"5.1.0.w\","
    "\"considered\":\"n2,n3\"}",
    "1798628693000.4294967295.7.m", NULL
};

static const FuzzTarget targets[] = {
    { "corosync-conf", run_corosync_conf, corosync_conf_seeds, NULL },
    { "section-config", run_section_config, section_config_seeds, NULL },
    { "storage-cfg", run_storage_cfg, section_config_seeds, NULL },
    { "volume", run_volume, volume_seeds, NULL },
    { "guest-config", run_guest_config, guest_config_seeds, NULL },
    { "property-string", run_property_string, property_string_seeds, NULL },
    { "words", run_words, words_seeds, NULL },
    { "ha", run_ha, ha_seeds, NULL },
    { "data-history", run_data_history, data_history_seeds, NULL },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
