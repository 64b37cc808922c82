#pragma once
#include "api/method.h"
#include "guest/core/config.h"

/* Warnings about what a job, mostly a synchronous one, cannot do. They never fail the call. */

/** api_sync_caution_job: after the job @id was created, or was made synchronous. */
void api_sync_caution_job(ApiCall *call, const char *id);

/** api_sync_caution_disks: after the keys of @changed were set in the configuration of @vmid. */
void api_sync_caution_disks(ApiCall *call, uint32_t vmid, const GuestConfig *config,
                            GHashTable *changed);
