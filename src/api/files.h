#pragma once
#include "api/method.h"
#include "guest/config/file.h"
#include "storage/storage.h"

/* (transfer full): storage.cfg, or the configuration of a VM on this node, through api_cfs(). */
StorageSet *api_read_storages(ApiCall *call, GError **error);
GuestFile *api_read_vm(ApiCall *call, uint32_t vmid, GError **error);
