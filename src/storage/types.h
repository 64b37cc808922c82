#pragma once

/** storage_type_is_supported: storage.cfg may also have types that cannot be used, such as "pbs".
 */
bool storage_type_is_supported(const char *type);
