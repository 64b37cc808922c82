#pragma once
#include "base/json.h"

/*
 * A shared record is a JSON object that the daemons store in /etc/pve. It is never newer than its
 * reader, because quorate-cfsd refuses a database of a later cluster version.
 */

/**
 * shared_record_parse:
 * @text: (nullable): NULL if the file is missing. An empty file is damaged.
 * @required: a member that every release writes
 * @is_damaged: (out)
 *
 * Returns: (transfer full): never NULL; without members if the record is missing or damaged
 */
JsonObject *shared_record_parse(const char *text, const char *required, bool *is_damaged);
