#pragma once
#include "api/method.h"

/* Backups of the configuration. All are for root@pam alone. */
extern const ApiMethod api_pvecm_backup, api_pvecm_fetch_backup, api_node_host_files,
    api_backup_config_now, api_backup_config_scheduled;
