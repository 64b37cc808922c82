#pragma once
#include "base/section_config.h"

/* A storage whose section has a faulty line stays defined, and is inactive like a disabled one. */

/* The key under which storage_config_find() gives the storage its fault. No file can set it. */
#define STORAGE_FAULT_KEY "fault"

/** storage_fault_find: @written: a section of the file. Returns: (transfer full) (nullable): as
 *  q_section_fault(), also for an invalid value */
char *storage_fault_find(const QSection *written);

/** storage_retention_is_doubted: the line of its retention is faulty, or commented out. */
bool storage_retention_is_doubted(const QSection *written);
