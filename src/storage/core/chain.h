#pragma once
#include "base/json.h"
#include "storage/core/snapshot.h"

/* A chain: the snapshots of one volume on one node (StorageSnapshot), oldest first. Two nodes have
 * the same snapshot only if name and id are the same: names are given again. */

JsonArray *chain_json(GPtrArray *chain); /* (transfer full) */

/** chain_parse: @rows: (nullable): from another node. Errors: Q_ERROR_INVALID */
GPtrArray *chain_parse(JsonArray *rows, GError **error);

/** chain_name_is_valid: as part of a path or of a dataset's name, it means one snapshot. */
bool chain_name_is_valid(const char *name);

bool chain_has(GPtrArray *chain, const StorageSnapshot *snapshot);

/**
 * chain_base:
 *
 * Where sending begins: the newest snapshot that both have, before the first that @target lacks.
 * None can be put between others later. Points of replication and foreign snapshots may be missing.
 *
 * Returns: its place in @source; -1: everything has to go
 */
int chain_base(GPtrArray *source, GPtrArray *target);

/* The same two for content that is sent as blocks, where a twin counts too. */
bool chain_has_twin(GPtrArray *chain, const StorageSnapshot *snapshot);
int chain_twin_base(GPtrArray *source, GPtrArray *target);
