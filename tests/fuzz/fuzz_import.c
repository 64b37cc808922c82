/* Files that come from other systems, and our own records that no other program here covers. */
#include <string.h>
#include "backup/options.h"
#include "base/disk_history.h"
#include "cfs/client/datacenter.h"
#include "fuzz.h"
#include "guest/core/ovf.h"
#include "import/check.h"
#include "import/files.h"
#include "replication/core/calendar.h"
#include "replication/core/replica.h"
#include "stats/timeline.h"

/* No manifest names a file outside its own directory. */
static void
run_ovf(const char *text, size_t length)
{
    g_autoptr(OvfMachine) machine = ovf_parse(text, NULL);

    for (guint i = 0; machine != NULL && i < machine->disks->len; i++) {
        const OvfDisk *disk = machine->disks->pdata[i];
        g_auto(GStrv) names = g_strsplit(disk->file, "/", -1);

        g_assert_false(g_path_is_absolute(disk->file));
        g_assert_false(g_strv_contains((const char *const *)names, ".."));
    }
}

static void
grow_ovf(GPtrArray *seeds)
{
    g_autofree char *path =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/golden/ovf/appliance.ovf", NULL);
    char *text;
    gsize length;

    g_assert_true(g_file_get_contents(path, &text, &length, NULL));
    g_ptr_array_add(seeds, g_bytes_new_take(text, length));
}

/* The text is these files, separated by "%". */
static const char *const import_paths[] = {
    "nodes/n1/qemu-server/100.conf",
    "nodes/n1/lxc/101.conf",
    "storage.cfg",
    "user.cfg",
    "domains.cfg",
    "priv/tfa.cfg",
    "jobs.cfg",
    "replication.cfg",
    "ha/resources.cfg",
    "ha/groups.cfg",
    "firewall/cluster.fw",
    "sdn/zones.cfg",
    "notifications.cfg",
    "datacenter.cfg",
};

static const char *const import_seeds[] = {
    "scsi0: local-lvm:vm-100-disk-0,size=8G\nnet0: virtio=02:00:00:00:00:01,bridge=vmbr0\n"
    "cpu: custom-x\nhostpci0: mapping=nic\n%rootfs: nas:101/vm-101-disk-0.raw\n"
    "%lvmthin: local-lvm\n\tvgname pve\n\tthinpool data\n\nnfs: nas\n\tserver h\n\texport /e\n\n"
    "rbd: ceph\n\tmonhost 10.0.0.1\n\tpool p\n"
    "%user:a@pve:1:0::::::\nuser:root@pam:1:0:::::x:\nacl:1:/:a@pve:Administrator:\n"
    "%ldap: corp\n\tserver1 h\n\tbase_dn dc=x\n\tuser_attr uid\n\ttfa type=oath\n"
    "%{\"users\":{\"root@pam\":{\"totp\":[{\"id\":\"a\",\"entry\":\"otpauth://totp/x?secret=AAAA\"}"
    "],\"yubico\":[{\"id\":\"b\",\"entry\":\"c\"}]}}}"
    "%vzdump: daily\n\tschedule 02:30\n\tvmid 100,101\n\tstorage nas\n%local: 100-0\n\ttarget n2\n"
    "%vm: 100\n\tgroup g\n\nct: 101\n%group: g\n\tnodes n1:2,n2\n"
    "%[OPTIONS]\nenable: 1\n[RULES]\nIN SSH(ACCEPT) -source +x\n%simple: z\n\tipam pve\n"
    "%sendmail: m\n\tmailto-user root@pam\n%ha: shutdown_policy=migrate\n",
    NULL,
};

static void
run_import(const char *text, size_t length)
{
    g_auto(GStrv) parts = g_strsplit(text, "%", G_N_ELEMENTS(import_paths));
    g_autoptr(ImportSource) source = import_source_new();
    g_autoptr(ImportReport) report = import_report_new();

    for (size_t i = 0; parts[i] != NULL; i++) {
        import_source_set(source, import_paths[i], parts[i]);
    }
    import_files_select(source, report);
    import_check(source, "n1", report);
    import_files_report_rest(source, report);
    g_free(import_report_text(report));
}

static void
run_options(const char *text, size_t length)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    json_object_unref(datacenter_parse(text));
    g_hash_table_unref(backup_options_parse_defaults(text, warnings));
}

/* A job's next run is in the future. */
static void
run_calendar(const char *text, size_t length)
{
    g_autoptr(Calendar) calendar = calendar_parse(text, NULL);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    const int64_t now_s = 1800000000;

    if (calendar != NULL) {
        int64_t next_s = calendar_next(calendar, now_s, zone);

        g_assert_true(next_s <= 0 || next_s > now_s);
    }
}

/* What we write can be read again. */
static void
run_records(const char *text, size_t length)
{
    g_autoptr(Replica) replica = replica_parse(text, NULL);
    g_autoptr(DiskHistory) history = disk_history_parse(text, NULL);
    StatsTimeline timeline = stats_timeline_parse(text);

    if (replica != NULL) {
        g_autofree char *written = replica_text(replica);
        g_autoptr(Replica) again = replica_parse(written, NULL);

        g_assert_nonnull(again);
    }
    if (history != NULL) {
        g_autofree char *written = disk_history_text(history);
        g_autoptr(DiskHistory) again = disk_history_parse(written, NULL);

        g_assert_nonnull(again);
    }
    stats_timeline_advance(&timeline, 1800000000, 100);
}

static void
grow_records(GPtrArray *seeds)
{
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);
    g_autoptr(GPtrArray) volumes = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(DiskHistory) history = disk_history_parse(NULL, NULL);

    g_ptr_array_add(volumes, g_strdup("zfs:vm-100-disk-0"));
    replica_begin(replica, "n1", volumes);
    replica_complete(replica, 1, "id", 1800000000);
    disk_history_add(history, DISK_EVENT_ROLLBACK, "before", "n1", 1800000000000);

    char *texts[] = { replica_text(replica), disk_history_text(history),
                      stats_timeline_text(&(StatsTimeline){ 60, 1700000000, 50 }) };
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_ptr_array_add(seeds, g_bytes_new_take(texts[i], strlen(texts[i])));
    }
}

static const char *const options_seeds[] = {
    "#text\nmigration: secure,network=10.0.0.0/24\nha: shutdown_policy=migrate\nmax_workers: 4\n"
    "bwlimit: default=5\ntag-style: color-map=a:ffffff\nnext-id: lower=100,upper=200\n",
    "mode: snapshot\nprune-backups: keep-last=3\nbwlimit: 100\nmailto: a@b\nperformance: "
    "max-workers=2\n",
    NULL,
};

static const char *const calendar_seeds[] = {
    "mon..fri,sun 8..17/2:0/15:30", "2027-*-1,15 02:30 UTC", "*/5", "quarterly", NULL,
};

static const FuzzTarget targets[] = {
    { "ovf", run_ovf, NULL, grow_ovf },
    { "import", run_import, import_seeds },
    { "options", run_options, options_seeds },
    { "calendar", run_calendar, calendar_seeds },
    { "records", run_records, NULL, grow_records },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
