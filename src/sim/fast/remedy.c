#include <string.h>
#include "base/section_config.h"
#include "sim/fast/availability.h"

/* The commands that ha/core/insight/waits.c prints, as what they write to the cluster filesystem.
 */

static bool
queue_line(Fast *fast, State *state, gpointer line)
{
    fault_command(state, "%s", (char *)line);
    return true;
}

/* An administrator confirms only what is true (S34). */
static bool
confirm_off(Fast *fast, State *state, gpointer data)
{
    char **words = data;
    g_autofree char *sid = g_strconcat("vm:", words[2], NULL);
    HaConfig *config = state_config(fast, state, sid);

    if (config == NULL || config->run == NULL || !g_str_equal(config->run->node, words[4]))
        return false;
    for (guint i = 0; i < fast->count; i++) {
        if (g_str_equal(fast->hosts[i]->name, words[4]) && fast->hosts[i]->power)
            return false;
    }
    config->run->stated_dead = true;
    state_set_move(fast, state, config->sid, NULL);
    return true;
}

static bool
disable_rule(Fast *fast, State *state, gpointer data)
{
    char **words = data;
    g_autoptr(QSectionConfig) rules = q_section_config_parse(state->world.rules_text);
    QSection *rule = q_section_config_find(rules, words[4]);

    if (rule == NULL || !g_str_equal(q_section_type(rule), words[3]))
        return false;
    q_section_set(rule, "disable", "1");
    state->world.rules_text = fast_keep(fast, q_section_config_text(rules), g_free);
    state->world.rules_version++;
    return true;
}

bool
remedy_run(Fast *fast, const char *command)
{
    /* clang-format off */
    static const struct {
        const char *prefix, *line;
    } queued[] = {
        { "ha-manager recover ",                              "recover " },
        { "ha-manager accept-loss ",                          "accept-loss " },
        { "ha-manager crm-command arm-ha",                    "arm-ha" },
        { "ha-manager crm-command node-maintenance disable ", "disable-node-maintenance " },
    };
    /* clang-format on */
    g_auto(GStrv) words = g_strsplit(command, " ", -1);

    fast_say(fast, NULL, "the administrator runs: %s", command);
    check_disturbed(fast, FAST_HOSTS);
    for (size_t i = 0; i < G_N_ELEMENTS(queued); i++) {
        if (!g_str_has_prefix(command, queued[i].prefix))
            continue;
        g_autofree char *line =
            g_strconcat(queued[i].line, command + strlen(queued[i].prefix), NULL);
        return cfs_edit(fast, queue_line, line);
    }
    if (g_pattern_match_simple("qm recover * --node-is-off *", command))
        return cfs_edit(fast, confirm_off, words);
    return g_pattern_match_simple("ha-manager rules set * * --disable 1", command)
           && cfs_edit(fast, disable_rule, words);
}
