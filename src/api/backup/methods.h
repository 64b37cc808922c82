#pragma once
#include "api/method.h"

/* Backups: /nodes/{node}/vzdump, /cluster/backup and /cluster/backup-info. */
extern const ApiMethod api_vzdump;
extern const ApiMethod api_qmrestore_continue;
extern const ApiMethod api_qmrestore; /* the command; the API restores by POST /nodes/{node}/qemu */
extern const ApiMethod *const api_vzdump_methods[];
extern const ApiMethod *const api_backup_job_methods[];
extern const ApiMethod *const api_backup_info_methods[];
