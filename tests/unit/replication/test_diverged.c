#include "replication/replica/diverged.h"
#include "cfs/host/status.h"
#include "place.h"
#include "replication/replica/diverged_expiry.h"
#include "replication/replica/diverged_keep.h"
#include "sys/clock.h"

#define NAME "diverged-100-1772226450"

static void
assert_begins(const char *path, const char *text)
{
    char found[8] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    g_assert_cmpint(pread(fd, found, strlen(text), 0), ==, strlen(text));
    close(fd);
    g_assert_cmpstr(found, ==, text);
}

/* What this node alone had stays, whatever becomes of the copy that takes its place. */
static void
check_kept(const char *storage)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *volid = place_disk(set, storage, "mine");
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);
    g_autoptr(GError) error = NULL;

    g_assert_true(diverged_keep(set, NULL, NAME, volid, &error));
    g_assert_no_error(error);
    g_assert_false(place_is_there(set, volid));
    g_assert_true(diverged_go_on(set, NULL, NAME, volid, &error));
    g_assert_no_error(error);
    assert_begins(path, "mine"); /* only what differs has to come */
    place_put(set, volid, "copy");
    g_assert_true(storage_free(set, NULL, volid, &error)); /* the job is removed */

    g_autoptr(JsonArray) sets = diverged_list();
    g_assert_cmpint(json_array_get_length(sets), ==, 1);
    g_assert_true(diverged_export(set, NAME, "/var/lib/out", &error));
    g_assert_no_error(error);
    assert_begins("/var/lib/out/vm-100-disk-0.raw", "mine");
    g_assert_cmpint(place_sh("rm -r /var/lib/out /var/lib/quorate/diverged"), ==, 0);
}

static struct {
    bool is_last_copy, cannot_notify;
    int announcements;
} cluster;

static bool
may_expire(uint32_t vmid, gpointer data)
{
    g_assert_cmpuint(vmid, ==, 100);
    return !cluster.is_last_copy;
}

static bool
announce(const char *name, const char *why, gpointer data)
{
    cluster.announcements += !cluster.cannot_notify;
    return !cluster.cannot_notify;
}

static const DivergedExpiry expiry = { may_expire, announce, NULL };

static guint
ends_after(StorageSet *set, int looks)
{
    g_autofree char *command = g_strdup_printf("sed -i 's/\"looks\" *: *[0-9]*/\"looks\":%d/' "
                                               "/var/lib/quorate/diverged/" NAME ".json",
                                               looks);

    g_assert_cmpint(place_sh(command), ==, 0);
    g_autoptr(GPtrArray) ends = diverged_look(set, &expiry);
    return ends->len;
}

static int64_t
hours_left(void)
{
    g_autoptr(JsonObject) record = diverged_read(NAME, NULL);

    return (diverged_expires_s(record) - q_clock_wall_s() + 1800) / 3600;
}

/* The wall clock of a node may jump by years: only time that has passed counts. */
static void
test_kept_long_enough(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *volid = place_disk(set, "files", "mine");
    g_autoptr(GError) error = NULL;

    g_assert_true(diverged_keep(set, NULL, NAME, volid, &error));
    g_assert_no_error(error);
    g_assert_cmpint(place_sh("cd /var/lib/quorate/diverged && "
                             "sed -i 's/\"time\" *: *[0-9]*/\"time\":1/' " NAME ".json"),
                    ==, 0);
    for (int look = 0; look < 2; look++) {
        g_autoptr(GPtrArray) old = diverged_look(set, &expiry);
        g_assert_cmpuint(old->len, ==, 0);
    }
    g_assert_cmpint(hours_left(), ==, 168);
    g_assert_cmpuint(ends_after(set, 863), ==, 0);
    g_assert_cmpint(hours_left(), ==, 24);
    g_assert_cmpint(cluster.announcements, ==, 0);
    g_assert_cmpuint(ends_after(set, 864), ==, 0);
    g_assert_cmpuint(ends_after(set, 1007), ==, 0);
    g_assert_cmpint(cluster.announcements, ==, 1);
    g_autoptr(GPtrArray) old = diverged_look(set, &expiry);
    g_assert_cmpuint(old->len, ==, 1);
    g_assert_cmpstr(((DivergedEnd *)old->pdata[0])->name, ==, NAME);

    cluster.is_last_copy = true;
    g_assert_cmpuint(ends_after(set, 2000), ==, 0);
    cluster.is_last_copy = false;
    cluster.cannot_notify = true;
    g_assert_cmpuint(ends_after(set, 3000), ==, 0);
    g_assert_cmpuint(ends_after(set, 4000), ==, 0);
    cluster.cannot_notify = false;
    g_assert_cmpuint(ends_after(set, 5000), ==, 0);
    g_assert_cmpuint(ends_after(set, 5144), ==, 1);
    g_assert_cmpint(cluster.announcements, ==, 2);
    g_assert_cmpint(place_sh("rm -r /var/lib/quorate/diverged /var/lib/files/images"), ==, 0);
}

static void
test_little_room(void)
{
    g_assert_cmpint(place_sh("mount -t tmpfs -o size=10m tmpfs /var/lib/files"), ==, 0);
    g_autoptr(StorageSet) set = place_storages();
    g_autoptr(GPtrArray) volids = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;

    g_ptr_array_add(volids, place_disk(set, "files", "mine"));
    g_ptr_array_add(volids, place_disk(set, "files", "mine"));
    g_assert_cmpint(place_sh("cd /var/lib/files && for disk in images/100/*; do "
                             "head -c 1M /dev/urandom > $disk; done; fallocate -l 6M full"),
                    ==, 0);
    g_assert_false(diverged_check_room(set, volids, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
    g_ptr_array_set_size(volids, 1);
    g_assert_true(diverged_check_room(set, volids, NULL));

    g_assert_true(diverged_keep(set, NULL, NAME, volids->pdata[0], NULL));
    g_assert_cmpuint(ends_after(set, 0) + ends_after(set, 200), ==, 0);
    g_assert_cmpint(place_sh("fallocate -l 7M /var/lib/files/full"), ==, 0);
    g_assert_cmpuint(ends_after(set, 100), ==, 0);
    g_assert_cmpint(hours_left(), ==, 24);
    g_assert_cmpuint(ends_after(set, 243), ==, 0);
    g_assert_cmpuint(ends_after(set, 244), ==, 1);
    g_assert_cmpint(place_sh("rm -r /var/lib/quorate/diverged; umount /var/lib/files"), ==, 0);
}

static void
test_same_second(void)
{
    g_autoptr(StorageSet) set = place_storages();

    for (int i = 1; i <= 2; i++) {
        g_autofree char *volid = place_disk(set, "files", "mine");
        g_autofree char *name = diverged_name(100, 50);

        g_assert_false(diverged_set_position(name, data_position_final(i), i, NULL));
        g_assert_true(diverged_keep(set, NULL, name, volid, NULL));
        g_assert_true(diverged_set_position(name, data_position_final(i), i, NULL));
    }
    g_autoptr(JsonArray) records = diverged_list();
    g_autofree char *text = diverged_status_text(records);
    g_autoptr(JsonObject) status = q_json_parse_object(text, -1, NULL);
    JsonObject *second = q_json_object(status, "diverged-100-51");
    g_assert_cmpuint(json_object_get_size(status), ==, 2);
    g_assert_cmpint(data_position_parse(q_json_string(second, "position", NULL)).branch, ==, 2);
    g_assert_cmpint(q_json_int(second, "time", 0), ==, 2);
    g_assert_cmpint(place_sh("rm -r /var/lib/quorate/diverged /var/lib/files/images"), ==, 0);
}

static void
test_status_limit(void)
{
    g_autoptr(JsonArray) records = json_array_new();

    for (int i = 1; i <= 40000; i++) {
        g_autofree char *name = diverged_name(100, i);
        JsonObject *record = q_json_with_string("name", name);

        json_object_set_int_member(record, "time", i);
        json_array_add_object_element(records, record);
    }
    g_autofree char *text = diverged_status_text(records);
    g_assert_cmpuint(strlen(text), <=, CFS_STATUS_VALUE_MAX);
    g_assert_nonnull(strstr(text, "diverged-100-40000"));
}

static void
test_files(void)
{
    check_kept("files");
}

static void
test_export_same_name(void)
{
    g_autoptr(StorageSet) set =
        storage_set_parse("dir: one\n\tpath /var/lib/a\n\tcontent images\n\n"
                          "dir: two\n\tpath /var/lib/b\n\tcontent images\n",
                          "node1");
    g_autofree char *first = place_disk(set, "one", "one"), *second = place_disk(set, "two", "two");

    g_assert_true(diverged_keep(set, NULL, NAME, first, NULL));
    g_assert_true(diverged_keep(set, NULL, NAME, second, NULL));
    g_assert_true(diverged_export(set, NAME, "/var/lib/out", NULL));
    assert_begins("/var/lib/out/vm-100-disk-0.raw", "one");
    assert_begins("/var/lib/out/vm-100-diverged-1772226450-1.raw", "two");
    g_assert_cmpint(place_sh("rm -r /var/lib/out /var/lib/quorate/diverged"), ==, 0);
}

static void
test_btrfs(void)
{
    if (place_has_btrfs()) {
        check_kept("tree");
    } else {
        g_test_skip("no btrfs on this machine");
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    g_test_add_func("/diverged/kept-long-enough", test_kept_long_enough);
    g_test_add_func("/diverged/little-room", test_little_room);
    g_test_add_func("/diverged/same-second", test_same_second);
    g_test_add_func("/diverged/status-limit", test_status_limit);
    g_test_add_func("/diverged/files", test_files);
    g_test_add_func("/diverged/export-same-name", test_export_same_name);
    g_test_add_func("/diverged/btrfs", test_btrfs);
    return g_test_run();
}
