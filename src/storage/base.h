#pragma once
#include "storage/storage.h"

/** storage_open_base: (transfer full): the device of the LUN that the option `base` names */
char *storage_open_base(Storage *storage, GError **error);
