#pragma once
#include "api/method.h"

/* The configuration history: /cluster/revisions. */
extern const ApiMethod api_revisions_list, api_revisions_diff, api_revisions_revert;
extern const ApiMethod *const api_revisions_methods[];
extern const ApiMethod api_revisions_erase;

/** api_revisions_since: (transfer full): the rows of api_revisions_list. @vmid: 0: all
 *  @is_cut: (out): changes of that period have expired */
JsonArray *api_revisions_since(ApiCall *call, int64_t since_s, uint32_t vmid, bool *is_cut,
                               GError **error);

/** api_parse_time: @text: of the parameter @name: an age, a local date and time, or "@EPOCH" */
[[nodiscard]] bool api_parse_time(const char *name, const char *text, int64_t *time_s,
                                  GError **error);
