#include "ops/ha/failback.h"
#include "ha/core/insight/failback.h"
#include "ha/crm_socket.h"

struct HaFailbacks {
    char *sid;
    HaWorld *world;
    HaTiming timing;
};

HaFailbacks *
ha_failbacks_new(const char *sid)
{
    HaFailbacks failbacks = { 0 };

    failbacks.world = crm_world_ask(&failbacks.timing, NULL);
    if (failbacks.world == NULL) {
        return NULL;
    }
    failbacks.sid = g_strdup(sid);
    return g_memdup2(&failbacks, sizeof failbacks);
}

void
ha_failbacks_free(HaFailbacks *failbacks)
{
    if (failbacks != NULL) {
        ha_world_free(failbacks->world);
        g_free(failbacks->sid);
        g_free(failbacks);
    }
}

static HaFailback *
predict(const HaFailbacks *failbacks, const char *target)
{
    return failbacks != NULL
               ? ha_failback_predict(failbacks->world, &failbacks->timing, failbacks->sid, target)
               : NULL;
}

char *
ha_failbacks_text(const HaFailbacks *failbacks, const char *target)
{
    g_autoptr(HaFailback) back = predict(failbacks, target);

    if (back == NULL) {
        return NULL;
    }
    if (back->separates) {
        return g_strdup_printf(
            "HA will then migrate %s to node '%s': rule '%s' prefers to keep its resources "
            "separate. To prevent that, disable the rule, or turn off failback for its resources",
            back->instead != NULL ? back->instead : failbacks->sid, back->node, back->rules[0]);
    }
    g_autofree char *rules = g_strjoinv("', '", back->rules);
    g_autofree char *via =
        back->via != NULL ? g_strdup_printf(" for %s, which it is kept together with", back->via)
                          : g_strdup("");
    bool several = back->rules[1] != NULL;
    return g_strdup_printf(
        "HA will migrate %s straight back to node '%s': %s '%s' %s that node%s. "
        "To keep it on '%s', turn off failback (ha-manager set %s --failback 0), put '%s' into "
        "maintenance "
        "(ha-manager crm-command node-maintenance enable %s), or change the priorities in the %s",
        failbacks->sid, back->node, several ? "rules" : "rule", rules,
        several ? "prefer" : "prefers", via, target, failbacks->sid, back->node, back->node,
        several ? "rules" : "rule");
}

void
ha_failbacks_put(const HaFailbacks *failbacks, const char *target, JsonObject *object)
{
    g_autoptr(HaFailback) back = predict(failbacks, target);

    if (back == NULL) {
        return;
    }
    JsonObject *member = json_object_new();
    json_object_set_string_member(member, "node", back->node);
    json_object_set_array_member(member, "rules", q_json_strv(back->rules));
    q_json_set_optional(member, "separates",
                        !back->separates        ? NULL
                        : back->instead != NULL ? back->instead
                                                : failbacks->sid);
    json_object_set_object_member(object, "failback", member);
}
