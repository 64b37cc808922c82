#pragma once
#include <stdint.h>

/** q_memory_available_bytes: the memory that this host can give to VMs without swapping. Linux
 *  counts ZFS's cache (ARC) as used, although ZFS releases it on demand; here it is available.
 *  @meminfo: (nullable): the text of /proc/meminfo */
int64_t q_memory_available_bytes(const char *meminfo);

/** q_memory_available_from: the same from given texts. @arcstats: (nullable): the text of
 *  /proc/spl/kstat/zfs/arcstats */
int64_t q_memory_available_from(const char *meminfo, const char *arcstats);

/** q_meminfo_bytes: the value of @key, such as "MemTotal:", in @meminfo (nullable); 0 without one
 */
int64_t q_meminfo_bytes(const char *meminfo, const char *key);
