#include <string.h>
#include "monitor/checks/table.h"
#include "storage/config/state.h"
#include "storage/config/state_medium.h"
#include "storage/core/type.h"
#include "storage/medium.h"

static void
check_storage(Survey *survey, const char *id, const char *node, JsonObject *states)
{
    MediumVerdict verdict = storage_state_medium(states, id);
    JsonObject *state = q_json_object(states, id);
    g_autoptr(GError) why = nullptr;

    if (medium_verdict_refuses(verdict)) {
        g_autofree char *prefix = g_strdup_printf("storage '%s': ", id);
        g_autofree char *adopt = medium_adopt_command(verdict, id, node);
        const char *error = q_json_string(state, "error", adopt);
        g_autofree char *remedy =
            g_strdup(error + (g_str_has_prefix(error, prefix) ? strlen(prefix) : 0));

        remedy[0] = g_ascii_toupper(remedy[0]);
        FOUND(survey, FINDING_STORAGE_MEDIUM, .storage = id, .node = node,
              .cause = medium_verdict_name(verdict), .remedy = remedy);
    } else if (!storage_state_check(states, node, id, &why)) {
        FOUND(survey, FINDING_STORAGE_OFFLINE, .storage = id, .node = node,
              .explanation = why->message);
    } else if (g_str_equal(q_json_string(state, "state", ""), "unknown")) {
        survey_unknown(survey, "storage/%s/%s", node, id); /* its monitor has just restarted */
    }
    if (verdict == MEDIUM_UNPROVEN) {
        FOUND(survey, FINDING_STORAGE_UNMARKED, .storage = id, .node = node);
    }
}

void
check_storages(Survey *survey)
{
    MONITOR_EACH_NODE (survey->cluster, node) {
        g_autoptr(JsonObject) states =
            node->online ? storage_states_read(survey->cfs, node->name) : nullptr;
        g_autoptr(GList) ids = states != nullptr ? json_object_get_members(states) : nullptr;

        if (states == nullptr) {
            survey_unknown(survey, "storage/%s/", node->name);
        }
        for (const GList *id = ids; id != nullptr; id = id->next) {
            check_storage(survey, id->data, node->name, states);
        }
    }
}

typedef struct {
    const char *one, *other; /* both NULL: there is no such pair */
} Pair;

static Pair
find_pair(const Survey *survey, const QSection *section, JsonObject *entry,
          bool (*holds)(JsonObject *entry, const char *node, const char *other))
{
    const GArray *nodes = survey->cluster->nodes;

    for (guint i = 0; i < nodes->len; i++) {
        for (guint k = i + 1; k < nodes->len; k++) {
            Pair pair = { g_array_index(nodes, MonitorNode, i).name,
                          g_array_index(nodes, MonitorNode, k).name };

            if (holds(entry, pair.one, pair.other) && storage_section_is_on(section, pair.one)
                && storage_section_is_on(section, pair.other)) {
                return pair;
            }
        }
    }
    return (Pair){};
}

static void
check_shared(Survey *survey, const QSection *section, const char *media)
{
    const char *id = q_section_id(section);
    g_autoptr(JsonObject) entry = storage_media_entry(media, id);
    bool is_shared = storage_section_is_shared(section);
    Pair same = find_pair(survey, section, entry, storage_media_are_same);
    Pair apart = find_pair(survey, section, entry, storage_media_differ);
    /* The option helps only if all nodes have the same storage, or none has. */
    const char *cause =
        (same.one && apart.one) || storage_type_of(section)->always_shared ? "mixed" : "option";
    g_auto(GStrv) contents = storage_section_content(section);
    bool has_images = g_strv_contains((const char *const *)contents, "images");

    if (is_shared && apart.one != nullptr) {
        FOUND(survey, has_images ? FINDING_IMAGES_NOT_SHARED : FINDING_STORAGE_NOT_SHARED,
              .storage = id, .name = apart.one, .subject = apart.other, .cause = cause);
    } else if (!is_shared && same.one != nullptr) {
        FOUND(survey, FINDING_STORAGE_IS_SHARED, .storage = id, .name = same.one,
              .subject = same.other, .cause = cause);
    }
}

void
check_media(Survey *survey)
{
    g_autoptr(StorageSet) set = storage_set_read(survey->cfs, nullptr);

    if (set == nullptr) {
        return;
    }
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    for (guint i = 0; storage_set_media(set) != nullptr && i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], nullptr);

        if (!storage_section_is_disabled(section)) {
            check_shared(survey, section, storage_set_media(set));
        }
    }
}
