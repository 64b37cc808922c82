#include <string.h>
#include "base/property_string.h"
#include "base/section_repeat.h"
#include "base/sorted.h"
#include "sdn/core/config_priv.h"

/* ------------------------------------------------------------------ building */

static void
item_free(gpointer data)
{
    SdnItem *item = data;

    g_free(item->id);
    g_free(item->type);
    g_free(item->subject);
    g_hash_table_unref(item->values);
    g_ptr_array_unref(item->children);
    g_free(item);
}

SdnConfig *
config_new(void)
{
    SdnConfig *config = g_new0(SdnConfig, 1);

    for (int kind = 0; kind < SDN_KINDS; kind++) {
        config->items[kind] = g_ptr_array_new_with_free_func(item_free);
        config->by_id[kind] = g_hash_table_new(g_str_hash, g_str_equal);
    }
    config->mtus = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    config->syntax = g_ptr_array_new_with_free_func(g_free);
    return config;
}

void
sdn_config_free(SdnConfig *config)
{
    if (config == NULL) {
        return;
    }
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_hash_table_unref(config->by_id[kind]);
        g_ptr_array_unref(config->items[kind]);
    }
    g_hash_table_unref(config->mtus);
    g_ptr_array_unref(config->syntax);
    g_free(config);
}

SdnItem *
config_add(SdnConfig *config, SdnKind kind, const char *type, const char *id)
{
    if (g_hash_table_contains(config->by_id[kind], id)) {
        return NULL;
    }
    SdnItem *item = g_new0(SdnItem, 1);
    item->kind = kind;
    item->id = g_strdup(id);
    item->type = g_strdup(type);
    item->subject = g_strconcat(sdn_schema(kind)->noun, " ", id, NULL);
    item->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    item->children = g_ptr_array_new();
    if (kind == SDN_SUBNET) {
        sdn_subnet_id_parse(id, &item->network);
    }
    g_ptr_array_add(config->items[kind], item);
    g_hash_table_insert(config->by_id[kind], item->id, item);
    return item;
}

static int
compare_items(gconstpointer a, gconstpointer b)
{
    return strcmp((*(SdnItem *const *)a)->id, (*(SdnItem *const *)b)->id);
}

static void
link_children(SdnConfig *config, SdnKind kind, SdnKind parent_kind)
{
    for (guint i = 0; i < config->items[kind]->len; i++) {
        SdnItem *item = config->items[kind]->pdata[i];

        item->parent =
            sdn_config_find(config, parent_kind, sdn_get(item, sdn_schema(parent_kind)->noun));
        if (item->parent != NULL) {
            g_ptr_array_add(item->parent->children, item);
        }
    }
}

void
config_finish(SdnConfig *config)
{
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_ptr_array_sort(config->items[kind], compare_items);
    }
    link_children(config, SDN_VNET, SDN_ZONE);
    link_children(config, SDN_SUBNET, SDN_VNET);
}

const SdnItem *
sdn_config_find(const SdnConfig *config, SdnKind kind, const char *id)
{
    return id != NULL ? g_hash_table_lookup(config->by_id[kind], id) : NULL;
}

/* ------------------------------------------------------------------ section files */

static char *
section_value(const QSection *section, const char *key)
{
    if (!q_section_key_repeats(key)) {
        return g_strdup(q_section_get(section, key, NULL));
    }
    g_auto(GStrv) lines = q_section_get_all(section, key);
    return g_strjoinv("\n", lines);
}

static void
add_file(SdnConfig *config, SdnKind kind, const QSectionConfig *file)
{
    const GPtrArray *sections = q_section_config_sections(file);
    const GPtrArray *warnings = q_section_config_warnings(file);

    for (guint i = 0; i < warnings->len; i++) {
        g_ptr_array_add(config->syntax,
                        g_strconcat(sdn_schema(kind)->path, ": ", warnings->pdata[i], NULL));
    }
    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];
        SdnItem *item = config_add(config, kind, q_section_type(section), q_section_id(section));
        g_autoptr(GPtrArray) keys = q_section_keys(section);

        for (guint k = 0; item != NULL && k < keys->len; k++) {
            if (sdn_get(item, keys->pdata[k]) == NULL) {
                g_hash_table_insert(item->values, g_strdup(keys->pdata[k]),
                                    section_value(section, keys->pdata[k]));
            }
        }
    }
}

SdnConfig *
sdn_config_from_files(QSectionConfig *const files[SDN_KINDS])
{
    SdnConfig *config = config_new();

    for (int kind = 0; kind < SDN_KINDS; kind++) {
        add_file(config, kind, files[kind]);
    }
    config_finish(config);
    return config;
}

SdnConfig *
sdn_config_from_texts(const char *const texts[SDN_KINDS])
{
    SdnConfig *config = config_new();

    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_autoptr(QSectionConfig) file = q_section_config_parse(texts[kind]);
        add_file(config, kind, file);
    }
    config_finish(config);
    return config;
}

void
sdn_section_set(QSection *section, const char *key, const char *value)
{
    if (!q_section_key_repeats(key)) {
        q_section_set(section, key, value);
        return;
    }
    g_auto(GStrv) lines = g_strsplit(value != NULL ? value : "", "\n", -1);
    q_section_set_all(section, key, (const char *const *)lines);
}

/* @present: (nullable): what @section holds */
static void
restore_values(const SdnItem *item, const SdnItem *present, QSection *section)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(item->values);

    if (present != NULL) {
        g_ptr_array_extend_and_steal(keys, q_sorted_keys(present->values));
    }
    for (guint i = 0; i < keys->len; i++) {
        if (present == NULL || !config_same_value(item, present, keys->pdata[i])) {
            sdn_section_set(section, keys->pdata[i], sdn_get(item, keys->pdata[i]));
        }
    }
}

void
sdn_config_restore(const SdnConfig *config, SdnKind kind, QSectionConfig *file)
{
    g_autoptr(SdnConfig) present = config_new();

    add_file(present, kind, file);
    for (guint i = 0; i < present->items[kind]->len; i++) {
        const SdnItem *old = present->items[kind]->pdata[i];
        const SdnItem *item = sdn_config_find(config, kind, old->id);

        if (item == NULL || strcmp(item->type, old->type) != 0) {
            q_section_config_remove(file, old->id);
        }
    }
    for (guint i = 0; i < config->items[kind]->len; i++) {
        const SdnItem *item = config->items[kind]->pdata[i];
        QSection *section = q_section_config_find(file, item->id);

        if (section != NULL) {
            restore_values(item, sdn_config_find(present, kind, item->id), section);
        } else if ((section = q_section_config_add(file, item->type, item->id, NULL)) != NULL) {
            restore_values(item, NULL, section);
        }
    }
}

/* ------------------------------------------------------------------ comparing */

static char *
canonical(const QKey *key, const char *value)
{
    bool on;
    gint64 number;

    if (key->kind == Q_KEY_BOOL && q_parse_bool(value, &on)) {
        return g_strdup(on ? "1" : "0");
    }
    if (key->kind == Q_KEY_INT
        && g_ascii_string_to_signed(value, 10, 0, G_MAXINT64, &number, NULL)) {
        return g_strdup_printf("%" G_GINT64_FORMAT, number);
    }
    if (key->kind != Q_KEY_SET) {
        return g_strdup(value);
    }
    g_auto(GStrv) nodes = q_split_list(value);
    g_autoptr(GHashTable) set = g_hash_table_new(g_str_hash, g_str_equal);
    for (char **node = nodes; *node != NULL; node++) {
        g_hash_table_add(set, *node);
    }
    g_autofree char **sorted = q_sorted_values(set);
    return g_strjoinv(",", sorted);
}

bool
config_same_value(const SdnItem *a, const SdnItem *b, const char *key)
{
    const char *left = sdn_get(a, key), *right = sdn_get(b, key);

    if (g_strcmp0(left, right) == 0) {
        return true;
    }
    const QKey *row = sdn_key(a->kind, key);
    if (left == NULL || right == NULL || row == NULL) {
        return false;
    }
    g_autofree char *one = canonical(row, left), *other = canonical(row, right);
    return strcmp(one, other) == 0;
}

static bool
same_item(const SdnItem *a, const SdnItem *b)
{
    if (b == NULL || strcmp(a->type, b->type) != 0
        || g_hash_table_size(a->values) != g_hash_table_size(b->values)) {
        return false;
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(a->values);
    for (guint i = 0; i < keys->len; i++) {
        if (!config_same_value(a, b, keys->pdata[i])) {
            return false;
        }
    }
    return true;
}

static bool
concerns(const SdnConfig *config, const SdnItem *item, const char *node)
{
    if (item->kind == SDN_ZONE) {
        return sdn_zone_is_on(item, node);
    }
    if (item->kind != SDN_CONTROLLER) {
        return item->parent != NULL && concerns(config, item->parent, node);
    }
    for (guint i = 0; i < config->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = config->items[SDN_ZONE]->pdata[i];

        if (g_strcmp0(sdn_get(zone, "controller"), item->id) == 0 && sdn_zone_is_on(zone, node)) {
            return true;
        }
    }
    return g_strcmp0(sdn_get(item, "node"), node) == 0;
}

/* @node: NULL: all objects count */
static bool
is_part_of(const SdnConfig *part, const SdnConfig *whole, const char *node)
{
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        for (guint i = 0; i < part->items[kind]->len; i++) {
            const SdnItem *item = part->items[kind]->pdata[i];

            if ((node == NULL || concerns(part, item, node))
                && !same_item(item, sdn_config_find(whole, kind, item->id))) {
                return false;
            }
        }
    }
    return true;
}

bool
sdn_config_equal_on(const SdnConfig *a, const SdnConfig *b, const char *node)
{
    return is_part_of(a, b, node) && is_part_of(b, a, node);
}

bool
sdn_config_equal(const SdnConfig *a, const SdnConfig *b)
{
    return sdn_config_equal_on(a, b, NULL);
}

/* ------------------------------------------------------------------ items */

const char *
sdn_get(const SdnItem *item, const char *key)
{
    return g_hash_table_lookup(item->values, key);
}

int64_t
sdn_get_int(const SdnItem *item, const char *key, int64_t fallback)
{
    const char *value = sdn_get(item, key);
    gint64 number;

    return value != NULL && g_ascii_string_to_signed(value, 10, 0, G_MAXINT64, &number, NULL)
               ? number
               : fallback;
}

bool
sdn_get_bool(const SdnItem *item, const char *key)
{
    const char *value = sdn_get(item, key);
    bool on = false;

    return value != NULL && q_parse_bool(value, &on) && on;
}

bool
sdn_get_ip(const SdnItem *item, const char *key, QIp *address)
{
    const char *value = sdn_get(item, key);

    return value != NULL && q_ip_parse(value, address);
}

GArray *
sdn_get_ips(const SdnItem *item, const char *key)
{
    const char *value = sdn_get(item, key);
    g_auto(GStrv) parts = q_split_list(value != NULL ? value : "");
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GArray *addresses = g_array_new(FALSE, FALSE, sizeof(QIp));

    for (char **part = parts; *part != NULL; part++) {
        QIp address;

        if (q_ip_parse(*part, &address) && g_hash_table_add(seen, g_strdup(Q_IP_TEXT(&address)))) {
            g_array_append_val(addresses, address);
        }
    }
    return addresses;
}

static int
compare_ranges(gconstpointer a, gconstpointer b)
{
    return memcmp(a, b, sizeof(SdnRange));
}

GArray *
sdn_get_ranges(const SdnItem *subnet)
{
    const char *value = sdn_get(subnet, "dhcp-range");
    g_auto(GStrv) lines = g_strsplit(value != NULL ? value : "", "\n", -1);
    GArray *ranges = g_array_new(FALSE, FALSE, sizeof(SdnRange));

    for (char **line = lines; *line != NULL; line++) {
        SdnRange range;

        if (sdn_range_parse(*line, &range)) {
            g_array_append_val(ranges, range);
        }
    }
    g_array_sort(ranges, compare_ranges);
    return ranges;
}

bool
sdn_lists(const SdnItem *item, const char *key, const char *element)
{
    const char *value = sdn_get(item, key);
    g_auto(GStrv) parts = value != NULL ? q_split_list(value) : NULL;

    return parts != NULL && g_strv_contains((const char *const *)parts, element);
}

bool
sdn_is(const SdnItem *item, const char *types)
{
    return q_is_word_of(types, item->type);
}

bool
sdn_zone_is_on(const SdnItem *zone, const char *node)
{
    return sdn_get(zone, "nodes") == NULL || sdn_lists(zone, "nodes", node);
}

bool
sdn_zone_has_ipam(const SdnItem *zone)
{
    return g_strcmp0(sdn_get(zone, "ipam"), "pve") == 0;
}

bool
sdn_zone_has_dhcp(const SdnItem *zone)
{
    return sdn_get(zone, "dhcp") != NULL && sdn_is(zone, "simple");
}

bool
sdn_vnet_check_tags(const SdnItem *vnet, GError **error)
{
    return sdn_get_bool(vnet, "vlanaware")
           || q_set_error(error, Q_ERROR_INVALID,
                          "vnet '%s' is not VLAN-aware: remove the NIC's tag and trunks, or set "
                          "vlanaware on the vnet",
                          vnet->id);
}

bool
sdn_subnet_gateway(const SdnItem *subnet, QIp *gateway)
{
    const SdnItem *zone = subnet->parent != NULL ? subnet->parent->parent : NULL;

    return zone != NULL && sdn_is(zone, "simple evpn") && sdn_get_ip(subnet, "gateway", gateway);
}

const SdnItem *
sdn_node_controller(const SdnConfig *config, const char *node)
{
    for (guint i = 0; i < config->items[SDN_CONTROLLER]->len; i++) {
        const SdnItem *controller = config->items[SDN_CONTROLLER]->pdata[i];

        if (sdn_is(controller, "bgp") && g_strcmp0(sdn_get(controller, "node"), node) == 0) {
            return controller;
        }
    }
    return NULL;
}
