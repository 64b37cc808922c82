#include "replication/replica/diverged.h"
#include "cfs/host/status.h"
#include "place.h"
#include "replication/replica/diverged_keep.h"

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

/* (transfer full): the published @key of the set, as text; "" if it has none */
static char *
published(const char *key)
{
    g_autoptr(JsonArray) records = diverged_list();
    g_autofree char *text = diverged_status_text(records);
    g_autoptr(JsonObject) status = q_json_parse_object(text, -1, NULL);
    JsonNode *value = json_object_get_member(q_json_object(status, NAME), key);

    return value != NULL ? q_json_text(value, Q_JSON_COMPACT) : g_strdup("");
}

static void
assert_published(const char *key, const char *wanted)
{
    g_autofree char *value = published(key);

    g_assert_cmpstr(value, ==, wanted);
}

static void
test_published(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *volid = place_disk(set, "files", "mine");
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_assert_true(diverged_keep(set, NULL, NAME, volid, NULL));
    g_assert_true(diverged_finish(set, NAME, NULL));
    g_assert_cmpint(place_sh("mkdir /var/lib/out && touch /var/lib/out/vm-100-disk-0.raw"), ==, 0);
    g_assert_false(diverged_export(set, NAME, "/var/lib/out", NULL));
    assert_published("exported", "");
    g_assert_true(diverged_export(set, NAME, "/var/lib/out/new", NULL));
    assert_published("exported", "1");

    g_ptr_array_add(volids, (char *)"files2:101/vm-101-disk-0.raw");
    diverged_note_shortage("101-0", volids);
    assert_published("blocks", "");
    g_ptr_array_add(volids, (char *)"files:101/vm-101-disk-1.raw");
    diverged_note_shortage("101-0", volids);
    g_ptr_array_set_size(volids, 0);
    diverged_note_shortage("102-0", volids);
    assert_published("blocks", "\"101-0\"");
    diverged_note_shortage("101-0", volids);
    assert_published("blocks", "");
    g_assert_cmpint(place_sh("cd /var/lib && rm -r out quorate/diverged files/images"), ==, 0);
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
    g_assert_cmpint(place_sh("umount /var/lib/files"), ==, 0);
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
    g_test_add_func("/diverged/published", test_published);
    g_test_add_func("/diverged/little-room", test_little_room);
    g_test_add_func("/diverged/same-second", test_same_second);
    g_test_add_func("/diverged/status-limit", test_status_limit);
    g_test_add_func("/diverged/files", test_files);
    g_test_add_func("/diverged/export-same-name", test_export_same_name);
    g_test_add_func("/diverged/btrfs", test_btrfs);
    return g_test_run();
}
