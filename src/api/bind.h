#pragma once
#include "api/param.h"
#include "api/value.h"

/*
 * From raw parameters (text, numbers, JSON; from a path, a query, a body or a command line) to the
 * struct that a method's run gets. Every bad parameter is named in the error.
 */
typedef struct {
    const ApiParam *params;
    void *data;        /* the struct */
    GHashTable *given; /* set of names that were there */
    GHashTable *texts; /* name → text of each scalar, defaults too: for permissions and ids */
} ApiArgs;

/**
 * api_bind:
 * @params: (nullable): ends with { 0 }
 * @raw: (nullable): members are strings, numbers, booleans, or arrays of them; null is absent
 * @node: this node's name, for "localhost"
 *
 * Returns: (transfer full): NULL with Q_ERROR_INVALID that blames each bad parameter
 */
ApiArgs *api_bind(const ApiParam *params, JsonObject *raw, ApiOrigin origin, const char *node,
                  GError **error);

/** api_bind_partly: the same, but never NULL: what is good is in it even if @error is set; enough
 *  to judge who may, not to run. */
ApiArgs *api_bind_partly(const ApiParam *params, JsonObject *raw, ApiOrigin origin,
                         const char *node, GError **error);
void api_args_free(ApiArgs *args);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ApiArgs, api_args_free)
