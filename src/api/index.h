#pragma once
#include "api/method.h"

/** api_children: Returns: (transfer full): [{KEY: "qemu"}, …]: the literal names one level below
 *  @path, as the table has them. For index methods. */
JsonNode *api_children(const char *path, const char *key);

/** api_child_variable: Returns: (transfer full) (nullable): "node" for "/nodes": what the rows of
 *  @path are told apart by, one level below. */
char *api_child_variable(const char *path);

/** api_index_run: of rows whose path only leads to others: the children, under the name of the
 * row's first column. */
JsonNode *api_index_run(ApiCall *call, const void *args, GError **error);

/* The fields that all such rows share. @COLUMNS: one of the two below, as a rule. */
#define API_INDEX(PATH, COLUMNS)                                                                   \
    .verb = API_GET, .path = (PATH), .returns = API_ROWS, .columns = (COLUMNS), .run = api_index_run
extern const ApiColumn api_index_names[], api_index_subdirs[];
