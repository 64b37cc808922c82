#include "guest/core/cpu_features.h"
#include <string.h>
#include "base/property_string.h"
#include "base/sorted.h"

/* QEMU sets these by topology or on request only, so `max` does not show whether they work. */
#define DERIVED "cmp-legacy ht invtsc kvm-hint-dedicated kvm-msi-ext-dest-id monitor topoext"

static void
add_word(GString *list, const char *word)
{
    g_string_append_printf(list, "%s%s", list->len > 0 ? " " : "", word);
}

/* (transfer container) */
static GList *
sorted_members(JsonObject *object)
{
    return object != NULL ? g_list_sort(json_object_get_members(object), (GCompareFunc)strcmp)
                          : NULL;
}

/* ------------------------------------------------------------------ offers */

GPtrArray *
guest_cpu_feature_names(JsonObject *properties)
{
    g_autoptr(GList) members = sorted_members(properties);
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

    for (GList *member = members; member != NULL; member = member->next) {
        JsonNode *value = json_object_get_member(properties, member->data);

        if (JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == G_TYPE_BOOLEAN
            && !q_is_word_of(DERIVED, member->data)) {
            g_ptr_array_add(names, g_strdup(member->data));
        }
    }
    return names;
}

JsonObject *
guest_cpu_offer_new(JsonObject *properties, JsonArray *definitions)
{
    g_autoptr(GPtrArray) names = guest_cpu_feature_names(properties);
    g_autoptr(GString) features = g_string_new(NULL);
    g_autoptr(GString) absent = g_string_new(NULL);
    JsonObject *offer = json_object_new();
    JsonObject *models = json_object_new();

    for (guint i = 0; i < names->len; i++) {
        add_word(q_json_bool(properties, names->pdata[i], false) ? features : absent,
                 names->pdata[i]);
    }
    for (guint i = 0; i < json_array_get_length(definitions); i++) {
        JsonObject *model = json_array_get_object_element(definitions, i);
        JsonArray *unavailable = q_json_array(model, "unavailable-features");
        g_autoptr(GString) list = g_string_new(NULL);

        for (guint k = 0; unavailable != NULL && k < json_array_get_length(unavailable); k++) {
            add_word(list, json_array_get_string_element(unavailable, k));
        }
        json_object_set_string_member(models, q_json_string(model, "name", ""), list->str);
    }
    json_object_set_string_member(offer, "features", features->str);
    json_object_set_string_member(offer, "absent", absent->str);
    json_object_set_object_member(offer, "models", models);
    return offer;
}

char *
guest_cpu_offer_models(JsonObject *offer)
{
    JsonObject *models = q_json_object(offer, "models");
    g_autoptr(GList) names = sorted_members(models);
    GString *list = g_string_new(NULL);

    for (GList *name = names; name != NULL; name = name->next) {
        if (*q_json_string(models, name->data, "") == '\0') {
            add_word(list, name->data);
        }
    }
    return g_string_free(list, FALSE);
}

/* ------------------------------------------------------------------ values of -cpu */

char *
guest_cpu_model_of(const char *cpu)
{
    return g_strndup(cpu, strcspn(cpu, ","));
}

bool
guest_cpu_is_passthrough(const char *cpu)
{
    g_autofree char *model = guest_cpu_model_of(cpu);

    return q_is_word_of("host max", model);
}

/* The name that QEMU reports for a feature with several spellings. @name is changed. */
static const char *
canonical_name(char *name)
{
    static const char *const aliases[][2] = {
        { "sse3", "pni" },      { "sse4-1", "sse4.1" },
        { "sse4-2", "sse4.2" }, { "pclmuldq", "pclmulqdq" },
        { "xd", "nx" },         { "ffxsr", "fxsr-opt" },
        { "i64", "lm" },
    };

    g_strdelimit(name, "_", '-');
    for (size_t i = 0; i < G_N_ELEMENTS(aliases); i++) {
        if (strcmp(name, aliases[i][0]) == 0) {
            return aliases[i][1];
        }
    }
    return name;
}

/* (transfer full): the features that @cpu names with @sign */
static char *
flags_of(const char *cpu, char sign)
{
    g_auto(GStrv) options = g_strsplit(cpu, ",", -1);
    GString *list = g_string_new(NULL);

    for (char **option = options; *option != NULL; option++) {
        if (**option == sign) {
            add_word(list, canonical_name(*option + 1));
        }
    }
    return g_string_free(list, FALSE);
}

char *
guest_cpu_disabled(const char *cpu)
{
    return flags_of(cpu, '-');
}

/* (transfer full) (nullable). @prefix: "vendor=" */
static char *
last_option(const char *cpu, const char *prefix)
{
    g_autofree char *wanted = g_strconcat(",", prefix, NULL);
    const char *found = g_strrstr(cpu, wanted);

    return found != NULL ? g_strndup(found + strlen(wanted), strcspn(found + strlen(wanted), ","))
                         : NULL;
}

char *
guest_cpu_lacking(const char *node, const char *needed, const char *offered, const char *ignored)
{
    g_auto(GStrv) names = g_strsplit(needed, " ", -1);
    g_autoptr(GHashTable) lacking = g_hash_table_new(g_str_hash, g_str_equal);

    for (char **name = names; *name != NULL; name++) {
        if (**name != '\0' && !q_is_word_of(offered, *name) && !q_is_word_of(ignored, *name)) {
            g_hash_table_add(lacking, *name);
        }
    }
    g_autoptr(GPtrArray) sorted = q_sorted_keys(lacking);
    if (sorted->len == 0) {
        return NULL;
    }
    GString *text = g_string_new(NULL);
    g_string_printf(text, "node '%s' lacks the CPU feature%s", node, sorted->len > 1 ? "s" : "");
    for (guint i = 0; i < sorted->len; i++) {
        g_string_append_printf(text, "%s %s", i > 0 ? "," : "", (const char *)sorted->pdata[i]);
    }
    return g_string_free(text, FALSE);
}

static bool
check_pins(JsonObject *offer, const char *node, const char *cpu, GError **error)
{
    g_autofree char *vendor = last_option(cpu, "vendor=");
    g_autofree char *bits = last_option(cpu, "host-phys-bits-limit=");
    const char *own_vendor = q_json_string(offer, "vendor", "");
    int64_t own_bits = q_json_int(offer, "address_bits", 0);

    if (!q_json_bool(offer, "kvm", false)) {
        return true;
    }
    if (vendor != NULL && guest_cpu_is_passthrough(cpu) && strcmp(vendor, own_vendor) != 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the VM has a host CPU of vendor %s, but node '%s' has %s", vendor, node,
                           own_vendor);
    }
    return bits == NULL || own_bits == 0 || own_bits >= g_ascii_strtoll(bits, NULL, 10)
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "the VM's CPU has %s address bits, but that of node '%s' has only %d",
                          bits, node, (int)own_bits);
}

bool
guest_cpu_check(JsonObject *offer, const char *node, const char *cpu, bool running, GError **error)
{
    const char *pins = strstr(cpu, GUEST_CPU_PINNED);
    JsonObject *models = q_json_object(offer, "models");
    g_autofree char *model = guest_cpu_model_of(cpu);
    const char *of_model = models != NULL ? q_json_string(models, model, NULL) : NULL;

    if (of_model == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "the QEMU of node '%s' lacks CPU model '%s'",
                           node, model);
    }
    if (!running && pins == NULL && strstr(cpu, ",enforce") == NULL) {
        return true;
    }
    if (pins != NULL && !check_pins(offer, node, cpu, error)) {
        return false;
    }
    /* A configured flag may be no feature at all, such as hv-tlbflush. A pinned one always is. */
    g_autofree char *enabled = flags_of(cpu, '+');
    g_autofree char *pinned = flags_of(pins != NULL ? pins : "", '+');
    g_auto(GStrv) names = g_strsplit(enabled, " ", -1);
    g_autoptr(GString) needed = g_string_new(guest_cpu_is_passthrough(cpu) ? "" : of_model);
    for (char **name = names; *name != NULL; name++) {
        if (q_is_word_of(q_json_string(offer, "absent", ""), *name)
            || (q_is_word_of(pinned, *name)
                && !q_is_word_of(q_json_string(offer, "features", ""), *name))) {
            add_word(needed, *name);
        }
    }
    g_autofree char *disabled = guest_cpu_disabled(cpu);
    g_autofree char *why = guest_cpu_lacking(node, needed->str, "", disabled);
    return why == NULL || q_set_error(error, Q_ERROR_UNSUPPORTED, "%s", why);
}

/* A node with a newer QEMU has turned off features that this one does not know and would refuse. */
static void
append_known_pins(JsonObject *offer, const char *pins, GString *text)
{
    g_auto(GStrv) options = g_strsplit(pins + 1, ",", -1);

    for (char **option = options; *option != NULL; option++) {
        const char *name = *option + 1;

        if (**option != '-' || q_is_word_of(q_json_string(offer, "features", ""), name)
            || q_is_word_of(q_json_string(offer, "absent", ""), name)
            || q_is_word_of(DERIVED, name)) {
            g_string_append_printf(text, ",%s", *option);
        }
    }
}

char *
guest_cpu_mask(JsonObject *offer, const char *cpu)
{
    const char *pins = strstr(cpu, GUEST_CPU_PINNED);

    if (pins == NULL || !guest_cpu_is_passthrough(cpu)) {
        return g_strdup(cpu);
    }
    g_autofree char *enabled = flags_of(pins, '+');
    g_autofree char *disabled = guest_cpu_disabled(cpu);
    g_auto(GStrv) features = g_strsplit(q_json_string(offer, "features", ""), " ", -1);
    GString *text = g_string_new_len(cpu, pins - cpu);

    append_known_pins(offer, pins, text);
    for (char **name = features; *name != NULL; name++) {
        if (!q_is_word_of(enabled, *name) && !q_is_word_of(disabled, *name)) {
            g_string_append_printf(text, ",-%s", *name);
        }
    }
    return g_string_free(text, FALSE);
}
