#pragma once
#include "access/core/vm_filter.h"
#include "api/method.h"

/*
 * Whatever names a VM obeys that VM's permissions. api_call() passes every request and every
 * response through here, so a method needs no check of its own to leave out other users' VMs.
 */

/** api_vm_filter: Returns: (transfer full) (nullable): nullptr if the caller sees every VM */
VmFilter *api_vm_filter(ApiCall *call);

/* The parts of a response. Each is replaced by what the caller may see of it. */
typedef struct {
    JsonNode **data;
    GBytes **text;
    char **caution;
    JsonArray **statements;
} ApiResponseParts;

/** api_hidden_vms_check_request: @arguments: name -> text
 *  Errors: Q_ERROR_DENIED if the request is about a hidden VM */
[[nodiscard]] bool api_hidden_vms_check_request(ApiCall *call, GHashTable *arguments,
                                                GError **error);

/** api_hidden_vms_remove: Errors: Q_ERROR_DENIED if the whole response is about hidden VMs; the
 *  data is nullptr then */
void api_hidden_vms_remove(ApiCall *call, GHashTable *arguments, ApiResponseParts parts,
                           GError **error);

/** api_hidden_vms_filter_error: @error (nullable) keeps only those hidden VMs that the request's
 *  @parameters (nullable) name. This applies to every method. */
void api_hidden_vms_filter_error(ApiCall *call, JsonObject *parameters, GError *error);

/**
 * api_hidden_vms_check_kept:
 * @before, @after: (nullable): the stored list of VMs in the option @key, and its replacement
 *
 * A client writes back the list that it has read, which lacks the hidden VMs.
 * Errors: Q_ERROR_DENIED if the change would remove one of those
 */
[[nodiscard]] bool api_hidden_vms_check_kept(ApiCall *call, const char *key, const char *before,
                                             const char *after, GError **error);
