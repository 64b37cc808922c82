#include "guest/fault/table.h"

void
disk_probe_clear(DiskProbe *probe)
{
    g_clear_pointer(&probe->file, guest_file_free);
    g_clear_pointer(&probe->set, storage_set_free);
}

const GuestFile *
disk_probe_file(DiskProbe *probe)
{
    const GuestCall *call = probe->call;
    g_autoptr(GError) error = nullptr;

    if (probe->has_read_file || call->cfs == nullptr) {
        return probe->file;
    }
    probe->has_read_file = true;
    probe->file = guest_file_read(call->cfs, nullptr, call->vmid, nullptr);
    if (probe->file != nullptr) {
        return probe->file;
    }
    g_autofree char *node = guest_find_node(call->cfs, call->vmid, &error);
    if (node != nullptr) {
        probe->file = guest_file_read(call->cfs, node, call->vmid, nullptr);
    } else if (error == nullptr) {
        /* A migration can move the file between two directories of one search. */
        node = guest_find_node(call->cfs, call->vmid, &error);
        probe->is_gone = node == nullptr && error == nullptr;
    }
    return probe->file;
}

const GuestSection *
disk_probe_section(DiskProbe *probe)
{
    if (probe->section == nullptr && disk_probe_file(probe) != nullptr) {
        probe->section = guest_config_main(probe->file->config);
    }
    return probe->section;
}

StorageSet *
disk_probe_storages(DiskProbe *probe)
{
    if (!probe->has_read_set && probe->call->cfs != nullptr) {
        probe->has_read_set = true;
        probe->set = storage_set_read(probe->call->cfs, nullptr);
    }
    return probe->set;
}

bool
disk_probe_is_home(DiskProbe *probe)
{
    const GuestFile *file = disk_probe_file(probe);

    return file == nullptr || g_str_equal(file->node, cfs_client_node(probe->call->cfs));
}

bool
disk_is_deleted(StorageSet *set, const char *volume)
{
    g_autoptr(VolumeId) id = volume_id_parse(volume, nullptr);
    g_autoptr(GError) cause = nullptr;

    if (id == nullptr || storage_get(set, volume_id_storage(id), nullptr) == nullptr) {
        return false;
    }
    g_autoptr(StorageVolume) found = storage_volume_stat(set, volume, &cause);
    return g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND);
}
