#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include "block/write_stamp.h"
#include "replication/replica/claim.h"
#include "replication/replica/store.h"
#include "place.h"

/* A complete copy of @volids, as a run leaves it. */
static Replica *
copy_of(StorageSet *set, const char *first, const char *second)
{
    Replica *replica = replica_record_new("100-0", 100);
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    g_autoptr(GError) error = NULL;

    g_ptr_array_add(volids, (gpointer)first);
    if (second != NULL) {
        g_ptr_array_add(volids, (gpointer)second);
    }
    replica_begin(replica, "node2", volids);
    replica_complete(replica, 1, "one", 1000);
    g_assert_true(replica_settle(replica, set, &error));
    g_assert_no_error(error);
    return replica;
}

static void
next_without_second(Replica *replica, StorageSet *set)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_ptr_array_add(volids, replica->now.volumes->pdata[0]);
    replica_begin(replica, "node2", volids);
    replica_complete(replica, 2, "two", 1010);
    g_assert_true(replica_settle(replica, set, NULL));
}

/* The copy of a disk goes when the guest has it no more, and not before. */
static void
test_shed(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *kept = place_disk(set, "files", "a"), *gone = place_disk(set, "files", "b");
    g_autoptr(Replica) replica = copy_of(set, kept, gone);
    g_autoptr(GPtrArray) named = g_ptr_array_new();
    g_autoptr(GError) error = NULL;

    g_ptr_array_add(named, kept);
    g_ptr_array_add(named, gone);
    next_without_second(replica, set);
    g_assert_true(replica_shed(replica, set, NULL, named, &error));
    g_assert_true(place_is_there(set, gone)); /* not copied any more, but still the guest's */
    g_ptr_array_remove_index(named, 1);
    g_assert_true(replica_shed(replica, set, NULL, named, &error));
    g_assert_no_error(error);
    g_assert_false(place_is_there(set, gone));
    g_assert_true(place_is_there(set, kept));
    g_assert_cmpint(replica->partial->len, ==, 0);
    g_assert_true(replica_remove(replica, set, NULL, &error));
    g_assert_false(place_is_there(set, kept));
}

/* A storage that all nodes share by now has the guest's own disk where a copy was. */
static void
test_shared(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *own = place_disk(set, "common", "a"), *other = place_disk(set, "common", "b");
    g_autoptr(Replica) replica = copy_of(set, own, other);
    g_autoptr(GPtrArray) named = g_ptr_array_new();

    next_without_second(replica, set);
    g_assert_true(replica_shed(replica, set, NULL, named, NULL));
    g_assert_true(replica_remove(replica, set, NULL, NULL));
    g_assert_true(place_is_there(set, own));
    g_assert_true(place_is_there(set, other));
}

/* An image that somebody has deleted holds up neither the others nor the next run. */
static void
test_lost_image(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *kept = place_disk(set, "files", "a"), *gone = place_disk(set, "files", "b");
    g_autofree char *changes = NULL;
    g_free(replica_image(set, gone, &changes, NULL, NULL));
    g_autoptr(Replica) replica = copy_of(set, kept, gone);
    g_autoptr(GPtrArray) both = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    bool there = true;

    g_ptr_array_add(both, kept);
    g_ptr_array_add(both, gone);
    replica_begin(replica, "node2", both);
    replica_complete(replica, 2, "two", 1010);
    g_assert_true(g_file_set_contents(changes, "", 0, NULL));
    g_assert_true(storage_free(set, NULL, gone, NULL));
    g_assert_true(replica_settle(replica, set, &error));
    g_assert_no_error(error);
    g_assert_true(replica_has(replica, kept));
    g_assert_false(replica_has(replica, gone));
    g_assert_true(replica_find(set, gone, &there, NULL));
    g_assert_false(there);
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

/* A file system was not mounted during a run: its images count again when they are back. */
static void
test_back(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *disk = place_disk(set, "files", "a"), *other = place_disk(set, "files", "b");
    g_autoptr(Replica) replica = copy_of(set, disk, other);

    g_assert_cmpint(place_sh("mv /var/lib/files/images /var/lib/away"), ==, 0);
    replica_lose(replica, disk);
    replica_lose(replica, other);
    g_assert_false(replica_look_again(replica, set));
    g_assert_cmpint(place_sh("mv /var/lib/away /var/lib/files/images"), ==, 0);
    place_put(set, other, "c"); /* this one is not as it was */
    g_assert_true(replica_look_again(replica, set));
    g_assert_true(replica_has(replica, disk));
    g_assert_false(replica_has(replica, other));
    g_assert_true(replica_is_partial(replica, other));
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

/* The node died while changes were put into place, and comes back without that file system: its old
 * image, when it is mounted, is none of the new generation. */
static void
test_mounted_late(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *disk = place_disk(set, "files", "a");
    g_autofree char *changes = NULL;
    g_free(replica_image(set, disk, &changes, NULL, NULL));
    g_autoptr(Replica) replica = copy_of(set, disk, NULL);
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_ptr_array_add(volids, disk);
    replica_begin(replica, "node2", volids);
    g_assert_true(g_file_set_contents(changes, "", 0, NULL));
    replica_complete(replica, 2, "two", 1010);
    g_assert_cmpint(place_sh("mv /var/lib/files/images /var/lib/away"), ==, 0);
    g_assert_true(replica_settle(replica, set, NULL));
    g_assert_cmpint(
        place_sh("rm -rf /var/lib/files/images && mv /var/lib/away /var/lib/files/images"), ==, 0);
    g_assert_false(replica_look_again(replica, set));
    g_assert_false(replica_has(replica, disk));
    unlink(changes); /* as the next run does */
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

static char *
doubt_of(const Replica *replica, StorageSet *set, const char *volid)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_ptr_array_add(volids, (gpointer)volid);
    return replica_doubt(replica, set, volids);
}

/* A run found nothing below the mount point and made the copy anew there; then the file system was
 * mounted, with the old one. */
static void
test_doubt(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *kept = place_disk(set, "common", "a"), *disk = place_disk(set, "files", "a");
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_assert_cmpint(place_sh("mv /var/lib/files/images /var/lib/away && sleep 0.02 && "
                             "cp -r /var/lib/away /var/lib/files/images"),
                    ==, 0);
    g_autoptr(Replica) replica = copy_of(set, kept, disk);
    g_autofree char *none = doubt_of(replica, set, disk);
    g_assert_null(none);
    g_assert_cmpint(place_sh("mv /var/lib/files/images /var/lib/new"), ==, 0);
    g_autofree char *gone = doubt_of(replica, set, disk);
    g_assert_nonnull(strstr(gone, "is its file system mounted?"));
    g_assert_cmpint(place_sh("mv /var/lib/away /var/lib/files/images"), ==, 0);
    g_autofree char *older = doubt_of(replica, set, disk);
    g_assert_nonnull(strstr(older, "pvesr accept-copy 100"));
    g_autofree char *other = doubt_of(replica, set, kept);
    g_assert_null(other);

    /* The same after a failover, when the guest's own disks are those: they only become newer. */
    replica_promote(replica);
    g_autofree char *own = doubt_of(replica, set, disk);
    g_assert_nonnull(own);
    place_put(set, disk, "written by the guest");
    g_autofree char *newer = doubt_of(replica, set, disk);
    g_assert_null(newer);

    g_ptr_array_add(volids, kept);
    g_ptr_array_add(volids, disk);
    replica_accept(replica, volids, 1000);
    replica_mark(replica, set);
    g_autofree char *accepted = doubt_of(replica, set, disk);
    g_assert_null(accepted);
    replica_yield(replica);
    replica_forget(100, "100-0");
    g_assert_cmpint(place_sh("rm -rf /var/lib/new /var/lib/*/images/100"), ==, 0);
}

/* Changes are put into the image for which they were made, and into no older one. */
static void
test_apply_to_older(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *disk = place_disk(set, "files", "a");
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_assert_cmpint(place_sh("mv /var/lib/files/images /var/lib/away && sleep 0.02 && "
                             "cp -r /var/lib/away /var/lib/files/images"),
                    ==, 0);
    g_autoptr(Replica) replica = copy_of(set, disk, NULL);
    g_ptr_array_add(volids, disk);
    replica_begin(replica, "node2", volids);
    replica_complete(replica, 2, "two", 1010);
    g_assert_cmpint(
        place_sh("rm -r /var/lib/files/images && mv /var/lib/away /var/lib/files/images"), ==, 0);
    g_assert_true(replica_settle(replica, set, NULL));
    g_autofree char *doubt = doubt_of(replica, set, disk);
    g_assert_nonnull(doubt);
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

/* What somebody has written to a copy is no base for the next changes. */
static void
test_touched(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *disk = place_disk(set, "files", "a");
    g_autofree char *path = storage_path(set, disk, NULL, NULL, NULL, NULL);
    g_autoptr(Replica) replica = copy_of(set, disk, NULL);
    g_autoptr(Replica) read = replica_read(100, "100-0");

    g_assert_true(replica_is_as_left(read, disk, path));
    g_usleep(20 * 1000); /* time stamps are coarse */
    place_put(set, disk, "b");
    g_assert_false(replica_is_as_left(read, disk, path));
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

typedef struct {
    bool is_slow;     /* its last write */
    int group_signal; /* for its process group; 0: only the process is killed */
    bool dies_in_write, is_edited_before, is_edited_after;
    bool gets_old_time_before, gets_old_time_after;
} Death;

static void
set_old_time(const char *image)
{
    const struct timespec times[] = { { 1000, 0 }, { 1000, 0 } };

    g_assert_cmpint(utimensat(AT_FDCWD, image, times, 0), ==, 0);
}

static void
write_and_die(const Replica *replica, StorageSet *set, const char *disk, const Death *death)
{
    g_autofree char *image = storage_path(set, disk, NULL, NULL, NULL, NULL);
    g_autofree char *path = replica_stamp_path(replica, disk);
    WriteStamp *stamp = write_stamp_new(path, image, NULL);

    g_usleep(20 * 1000);
    if (death->is_edited_before) {
        place_put(set, disk, "edit");
    }
    write_stamp_begin(stamp);
    g_usleep(death->is_slow ? 200 * 1000 : 0);
    int fd = open(image, O_WRONLY);
    g_assert_cmpint(write(fd, "own", 3), ==, 3);
    if (!death->dies_in_write) {
        write_stamp_end(stamp);
    }
    if (death->gets_old_time_before) {
        set_old_time(image);
        g_assert_false(write_stamp_shows_edit(stamp));
    }
    if (death->group_signal != 0) {
        kill(0, death->group_signal);
    }
    raise(SIGKILL);
}

/* The receiver of a session is killed. Only another program's write counts as an edit. */
static void
test_killed_session(gconstpointer data)
{
    const Death *death = data;
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *disk = place_disk(set, "files", "a");
    g_autofree char *path = storage_path(set, disk, NULL, NULL, NULL, NULL);
    g_autoptr(Replica) replica = copy_of(set, disk, NULL);
    bool is_edited = death->is_edited_before || death->is_edited_after;
    int status = 0;

    replica_begin_session(replica, "session");
    g_assert_true(replica_write(replica, NULL));
    if (fork() == 0) {
        setpgid(0, 0);
        write_and_die(replica, set, disk, death);
    }
    wait(&status);
    g_assert_cmpint(WTERMSIG(status), ==, death->group_signal != 0 ? death->group_signal : SIGKILL);
    g_autofree char *stamp = replica_stamp_path(replica, disk);
    q_file_unlock(q_file_lock(stamp, 30000, NULL)); /* the recorder of its exit has ended */
    g_usleep(40 * 1000);
    if (death->is_edited_after) {
        place_put(set, disk, "edit");
    }
    if (death->gets_old_time_after) {
        set_old_time(path);
    }
    g_assert_cmpint(replica_is_edited(replica, disk, path), ==, is_edited);
    g_assert_true(replica_close_dead_session(replica, set) && replica_write(replica, NULL));
    g_autoptr(Replica) read = replica_read(100, "100-0");
    g_assert_false(read->in_session);
    g_assert_cmpint(replica_is_edited(read, disk, path), ==, is_edited);
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

/* A smaller disk has the name of one that was deleted: its copy has its size. */
static void
test_smaller(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *disk = place_disk(set, "files", "a"), *changes = NULL;
    g_autofree char *path = replica_image(set, disk, &changes, NULL, NULL);
    g_autofree char *line =
        g_strdup_printf("qemu-img create -f qcow2 -F raw -b %s %s 512K", path, changes);
    g_autoptr(Replica) replica = copy_of(set, disk, NULL);
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    g_autoptr(GError) error = NULL;

    g_ptr_array_add(volids, disk);
    replica_begin(replica, "node2", volids);
    replica_complete(replica, 2, "two", 1010);
    g_assert_cmpint(place_sh(line), ==, 0);
    g_assert_true(replica_settle(replica, set, &error));
    g_assert_no_error(error);
    g_autoptr(StorageVolume) found = storage_volume_stat(set, disk, NULL);
    g_assert_cmpuint(found->size_bytes, ==, 512 << 10);
    g_assert_true(replica_remove(replica, set, NULL, NULL));
}

/* Disks of two volume groups may have one name. */
static void
test_changes_apart(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *first = NULL, *second = NULL;
    g_autofree char *one = replica_image(set, "group1:vm-100-disk-0", &first, NULL, NULL);
    g_autofree char *two = replica_image(set, "group2:vm-100-disk-0", &second, NULL, NULL);

    g_assert_cmpstr(one, ==, "/dev/one/vm-100-disk-0");
    g_assert_cmpstr(two, ==, "/dev/two/vm-100-disk-0");
    g_assert_cmpstr(first, !=, second);
}

#define RECORD "/var/lib/quorate/replica/100/100-0.json"

/* Neither record makes its volumes look complete or absent, and neither gets them deleted. */
static void
test_unusable_record(void)
{
    g_autoptr(StorageSet) set = place_storages();
    g_autofree char *volid = place_disk(set, "files", "a");
    g_autoptr(Replica) replica = copy_of(set, volid, NULL);
    g_autoptr(GError) error = NULL;

    g_assert_cmpint(place_sh("sed -i 's/\\(format-version. :\\) [0-9]*/\\1 99/' " RECORD), ==, 0);
    g_assert_null(replica_lock(100, 0, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
    g_assert_false(replica_write(replica, NULL));
    replica_forget(100, "100-0");
    g_assert_cmpint(place_sh("grep -q ': 99' " RECORD), ==, 0);
    g_assert_true(replica_is_unclaimed(100));

    g_assert_cmpint(place_sh("truncate -s 20 " RECORD), ==, 0);
    g_autoptr(Replica) damaged = replica_read(100, "100-0");
    g_assert_true(replica_is_unclaimed(100));
    g_assert_false(replica_has(damaged, volid));
    g_assert_true(replica_remove(damaged, set, NULL, NULL));
    g_assert_true(place_is_there(set, volid));
    g_assert_cmpint(place_sh("test -s /var/lib/quorate/damaged/replica-100-100-0.json"), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    g_test_add_func("/store/shed", test_shed);
    g_test_add_func("/store/shared", test_shared);
    g_test_add_func("/store/lost-image", test_lost_image);
    g_test_add_func("/store/back", test_back);
    g_test_add_func("/store/mounted-late", test_mounted_late);
    g_test_add_func("/store/doubt", test_doubt);
    g_test_add_func("/store/apply-to-older", test_apply_to_older);
    g_test_add_func("/store/touched", test_touched);
    g_test_add_data_func("/store/killed/idle", &(Death){ 0 }, test_killed_session);
    g_test_add_data_func("/store/killed/writing", &(Death){ .dies_in_write = true },
                         test_killed_session);
    g_test_add_data_func("/store/killed/edit-before", &(Death){ .is_edited_before = true },
                         test_killed_session);
    g_test_add_data_func("/store/killed/edit-after", &(Death){ .is_edited_after = true },
                         test_killed_session);
    g_test_add_data_func("/store/killed/time-restored-before",
                         &(Death){ .gets_old_time_before = true }, test_killed_session);
    g_test_add_data_func("/store/killed/old-file-restored-after",
                         &(Death){ .is_edited_after = true, .gets_old_time_after = true },
                         test_killed_session);
    g_test_add_data_func("/store/killed/writing-then-edit",
                         &(Death){ .dies_in_write = true, .is_edited_after = true },
                         test_killed_session);
    g_test_add_data_func("/store/killed/slow-write",
                         &(Death){ .is_slow = true, .dies_in_write = true }, test_killed_session);
    g_test_add_data_func(
        "/store/killed/group",
        &(Death){ .is_slow = true, .dies_in_write = true, .group_signal = SIGKILL },
        test_killed_session);
    g_test_add_data_func("/store/killed/terminated-then-edit",
                         &(Death){ .is_slow = true,
                                   .dies_in_write = true,
                                   .group_signal = SIGTERM,
                                   .is_edited_after = true },
                         test_killed_session);
    g_test_add_func("/store/smaller", test_smaller);
    g_test_add_func("/store/changes-apart", test_changes_apart);
    g_test_add_func("/store/unusable-record", test_unusable_record);
    return g_test_run();
}
