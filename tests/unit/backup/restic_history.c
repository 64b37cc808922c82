#include "storage/restic/core/name.h"
#include "storage/restic/repository.h"

/*
 * For bench/backup.sh: gives a repository the files of earlier backups.
 *
 *   restic-history DIRECTORY REPOSITORY COUNT
 *
 * Each has a pack, an index, and the oldest snapshot dated 15 minutes earlier. The password is
 * "bench".
 */

static bool
add_backup(const ResticRepository *repository, ResticSnapshot *snapshot, GError **error)
{
    g_autoptr(ResticSealer) sealer = restic_sealer_new(&repository->key);
    g_autoptr(ResticPack) pack = restic_pack_new(RESTIC_DATA);
    g_autofree char *time = restic_time_text(snapshot->time_s -= 15 * 60);
    ResticId id = restic_id_of(&snapshot->time_s, sizeof snapshot->time_s);
    ResticBlob blob =
        restic_sealer_seal(sealer, restic_nonce(), &id, &snapshot->time_s, sizeof snapshot->time_s);
    ResticIndex index = {};
    size_t size = 0;

    restic_pack_add(pack, &blob);
    if (!restic_repository_save_pack(repository, pack, &id, &size, error)) {
        return false;
    }
    restic_index_add(&index, pack, &id);
    g_autofree char *json = restic_index_take(&index);
    json_object_set_string_member(snapshot->json, "time", time);
    return restic_repository_save(repository, "index", json, nullptr, error)
           && restic_repository_save_snapshot(repository, snapshot, error);
}

int
main(int argc, char **argv)
{
    g_assert_cmpint(argc, ==, 4);
    ResticStore store = { .location = argv[1],
                          .password = (char *)"bench",
                          .backend = restic_backend_dir(argv[1]) };
    g_autoptr(GError) error = nullptr;
    g_autoptr(ResticRepository) repository = restic_repository_open(&store, argv[2], &error);

    g_assert_no_error(error);
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(repository, &error);
    for (int i = 0; error == nullptr && i < g_ascii_strtoll(argv[3], nullptr, 10); i++) {
        add_backup(repository, snapshots->pdata[0], &error);
    }
    g_assert_no_error(error);
    return 0;
}
