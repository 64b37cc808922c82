#include "api/files.h"

StorageSet *
api_read_storages(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL ? storage_set_read(cfs, error) : NULL;
}

GuestFile *
api_read_vm(ApiCall *call, uint32_t vmid, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL ? guest_file_read(cfs, NULL, vmid, error) : NULL;
}
