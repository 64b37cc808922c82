#include "monitor/doctor_media.h"
#include <string.h>
#include "storage/config/state.h"
#include "storage/config/state_medium.h"
#include "storage/core/type.h"
#include "storage/medium.h"

static void
describe(JsonObject *row, const char *kind, const char *node, const char *command)
{
    json_object_set_string_member(row, "kind", kind);
    q_json_set_optional(row, "node", node);
    q_json_set_optional(row, "command", command);
}

/* Only a person knows whether another medium is the right one, so that finding has no "command". */
static void
check_medium(Doctor *doctor, const char *id, const char *node, JsonObject *states)
{
    MediumVerdict verdict = storage_state_medium(states, id);
    g_autofree char *adopt = medium_adopt_command(verdict, id, node);

    if (verdict == MEDIUM_UNPROVEN) {
        g_autofree char *remedy =
            g_strdup_printf("If a file system belongs there, mount it. Otherwise run: %s", adopt);

        describe(finding_add(doctor, WARNING, "storage-unmarked", remedy,
                             "Storage '%s' on node '%s' is an empty directory and not a mount "
                             "point, so it has no mark yet",
                             id, node),
                 "storage-unmarked", node, nullptr);
    } else if (medium_verdict_refuses(verdict)) {
        g_autofree char *prefix = g_strdup_printf("storage '%s': ", id);
        const char *error = q_json_string(q_json_object(states, id), "error", adopt);
        g_autofree char *remedy =
            g_strdup(error + (g_str_has_prefix(error, prefix) ? strlen(prefix) : 0));

        remedy[0] = g_ascii_toupper(remedy[0]);
        describe(finding_add(doctor, FAULT, "storage", remedy,
                             "Storage '%s' is offline on node '%s': %s", id, node,
                             verdict == MEDIUM_OTHER ? "it has another medium there"
                                                     : "it is not mounted there"),
                 "storage-medium", node, nullptr);
    }
}

typedef struct {
    const char *one, *other; /* both NULL: there is no such pair */
} Pair;

static Pair
find_pair(const Doctor *doctor, const QSection *section, JsonObject *entry,
          bool (*holds)(JsonObject *entry, const char *node, const char *other))
{
    const GArray *nodes = doctor->cluster->nodes;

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
check_shared(Doctor *doctor, const QSection *section, const char *media)
{
    const char *id = q_section_id(section);
    g_autoptr(JsonObject) entry = storage_media_entry(media, id);
    bool is_shared = storage_section_is_shared(section);
    Pair same = find_pair(doctor, section, entry, storage_media_are_same);
    Pair apart = find_pair(doctor, section, entry, storage_media_differ);
    bool is_mixed = same.one != nullptr && apart.one != nullptr;
    g_autofree char *command = g_strdup_printf("pvesm set %s --shared %d", id, !is_shared);
    g_autofree char *remedy = g_strdup_printf("Correct the option: %s", command);
    g_auto(GStrv) contents = storage_section_content(section);
    bool has_images = g_strv_contains((const char *const *)contents, "images");

    if (is_mixed || storage_type_of(section)->always_shared) {
        g_clear_pointer(&command, g_free);
        g_free(remedy);
        remedy = g_strdup_printf("Mount the same share on all its nodes, or limit it to those that "
                                 "have the share: pvesm set %s --nodes NODES",
                                 id);
    }
    if (is_shared && apart.one != nullptr) {
        describe(finding_add(doctor, has_images ? FAULT : WARNING, "storage-not-shared", remedy,
                             "Storage '%s' is marked as shared, but nodes '%s' and '%s' each have "
                             "their own%s",
                             id, apart.one, apart.other,
                             has_images ? ", so its VMs cannot move between them" : ""),
                 "storage-not-shared", nullptr, command);
    } else if (!is_shared && same.one != nullptr) {
        describe(finding_add(doctor, WARNING, "storage-is-shared", remedy,
                             "Storage '%s' is not marked as shared, but nodes '%s' and '%s' have "
                             "the same one",
                             id, same.one, same.other),
                 "storage-is-shared", nullptr, command);
    }
}

void
doctor_check_media(Doctor *doctor)
{
    const MonitorCluster *cluster = doctor->cluster;
    g_autoptr(StorageSet) set = storage_set_read(cluster->cfs, nullptr);

    if (set == nullptr) {
        return;
    }
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autoptr(JsonObject) states =
            node->online ? storage_states_read(cluster->cfs, node->name) : nullptr;

        for (guint k = 0; k < ids->len; k++) {
            check_medium(doctor, ids->pdata[k], node->name, states);
        }
    }
    for (guint i = 0; storage_set_media(set) != nullptr && i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], nullptr);

        if (!storage_section_is_disabled(section)) {
            check_shared(doctor, section, storage_set_media(set));
        }
    }
}
