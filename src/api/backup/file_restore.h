#pragma once
#include "api/method.h"

/* Single files of a backup: /nodes/{node}/storage/{storage}/file-restore. The two commands take
 * their path percent-encoded, because it need not be UTF-8. */
extern const ApiMethod api_pvesm_file_list, api_pvesm_file_download;
extern const ApiMethod *const api_file_restore_methods[];
