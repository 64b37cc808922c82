#pragma once
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>
#include "storage/volume/allocate.h"
#include "storage/volume/volume.h"

/* A node's folders and storages for one test program: in a mount namespace of its own, gone with
 * it. Storages: "files" and "common" (type dir, the latter shared), "tree" (btrfs, where there is
 * one), "group1" and "group2" (lvm, of which only names can be had). */

static inline int
place_sh(const char *line)
{
    const char *const argv[] = { "sh", "-c", line, NULL };
    int status = -1;

    g_assert_true(
        g_spawn_sync(NULL, (char **)argv, NULL,
                     G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL | G_SPAWN_STDERR_TO_DEV_NULL,
                     NULL, NULL, NULL, NULL, &status, NULL));
    return status;
}

static inline bool
place_make(void)
{
    return geteuid() == 0 && unshare(CLONE_NEWNS) == 0
           && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0
           && mount("tmpfs", "/run", "tmpfs", 0, NULL) == 0
           && mount("tmpfs", "/var/lib", "tmpfs", 0, NULL) == 0
           && place_sh("mkdir /run/lock /var/lib/files /var/lib/common /var/lib/tree") == 0;
}

/* Skips the whole program if place_make() fails. */
static inline void
place_require(void)
{
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        exit(77);
    }
}

static inline bool
place_has_btrfs(void)
{
    return place_sh("truncate -s 256M /var/lib/img && mkfs.btrfs -q /var/lib/img && "
                    "mount -o loop /var/lib/img /var/lib/tree")
           == 0;
}

static inline StorageSet *
place_storages(void)
{
    return storage_set_parse("dir: files\n\tpath /var/lib/files\n\tcontent images\n\n"
                             "dir: common\n\tpath /var/lib/common\n\tcontent images\n\tshared 1\n\n"
                             "btrfs: tree\n\tpath /var/lib/tree\n\tcontent images\n\n"
                             "lvm: group1\n\tvgname one\n\tcontent images\n\n"
                             "lvm: group2\n\tvgname two\n\tcontent images\n",
                             "node1");
}

static inline void
place_put(StorageSet *set, const char *volid, const char *text)
{
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    g_assert_cmpint(pwrite(fd, text, strlen(text), 0), ==, strlen(text));
    close(fd);
}

/* A new raw image that begins with @text. */
static inline char *
place_disk(StorageSet *set, const char *storage, const char *text)
{
    g_autoptr(GError) error = NULL;
    char *volid = storage_alloc(set, NULL, storage, 100, NULL, "raw", 1 << 20, &error);

    g_assert_no_error(error);
    place_put(set, volid, text);
    return volid;
}

static inline bool
place_is_there(StorageSet *set, const char *volid)
{
    g_autoptr(StorageVolume) found = storage_volume_stat(set, volid, NULL);

    return found != NULL;
}
