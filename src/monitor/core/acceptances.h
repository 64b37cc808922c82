#pragma once
#include "base/json.h"

/*
 * The findings that an administrator has accepted: ID -> {kind, facts, node, vmid, reason, user,
 * time, via}. Facts is the finding's digest (verdict.h), node and vmid are those of the finding,
 * and via is the node that took the request.
 *
 * A selector is the ID of a finding, or a kind, which stands for its present findings.
 */
#define ACCEPTANCES_PATH "priv/accepted-findings.json"

typedef struct {
    const char *reason, *user, *via;
    int64_t time_s;
} Acceptance;

/** acceptances_parse: (transfer full). @text: "" if there is no file. Errors: it is damaged */
JsonObject *acceptances_parse(const char *text, GError **error);

/** acceptances_apply: gives each of @findings its "id", and "accepted" if it is, and removes those
 *  that repeat another. @acceptances: (inout): an entry of 0.5.0 gets the "facts" of its finding,
 *  which keeps the entry's ID. @names: VM ID -> name */
void acceptances_apply(JsonObject *acceptances, JsonArray *findings, GHashTable *names);

/** acceptances_add: @findings: of verdict_judge(). An ID also replaces an earlier reason.
 *  Errors: Q_ERROR_NOT_FOUND; Q_ERROR_INVALID for a fact that is unknown */
bool acceptances_add(JsonObject *acceptances, JsonArray *findings, const char *selector,
                     const Acceptance *acceptance, GError **error);

/** acceptances_remove: Errors: Q_ERROR_NOT_FOUND */
bool acceptances_remove(JsonObject *acceptances, const char *selector, GError **error);

/** acceptances_unused: (transfer full): the sorted IDs that none of @findings has */
GPtrArray *acceptances_unused(JsonObject *acceptances, JsonArray *findings);
