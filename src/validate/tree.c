#include "validate/validate_priv.h"
#include <string.h>
#include "access/core/user_cfg.h"
#include "access/realms.h"
#include "base/sorted.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "cfs/client/snapshot.h"
#include "cluster/corosync_conf.h"
#include "guest/core/mapping.h"
#include "notify/core/config.h"
#include "storage/core/storage_cfg.h"
#include "sys/paths.h"

ConfigTree *
config_tree_new(void)
{
    ConfigTree *tree = g_new0(ConfigTree, 1);

    tree->files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    tree->encoding_faults = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    tree->unreadable = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    tree->valid_options = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return tree;
}

ConfigTree *
config_tree_copy(const ConfigTree *tree)
{
    ConfigTree *copy = config_tree_new();
    GHashTableIter iter;
    gpointer path, text;

    copy->node = g_strdup(tree->node);
    for (g_hash_table_iter_init(&iter, tree->files); g_hash_table_iter_next(&iter, &path, &text);) {
        config_tree_set(copy, path, text);
    }
    for (g_hash_table_iter_init(&iter, tree->encoding_faults);
         g_hash_table_iter_next(&iter, &path, &text);) {
        g_hash_table_insert(copy->encoding_faults, g_strdup(path), g_strdup(text));
    }
    return copy;
}

static void
clear_derived(ConfigTree *tree)
{
    g_clear_pointer(&tree->names, g_hash_table_unref);
    g_clear_pointer(&tree->firewall_files, fw_selection_free);
    g_clear_pointer(&tree->firewall, fw_inputs_free);
}

void
config_tree_free(ConfigTree *tree)
{
    clear_derived(tree);
    g_hash_table_unref(tree->files);
    g_hash_table_unref(tree->encoding_faults);
    g_hash_table_unref(tree->unreadable);
    g_hash_table_unref(tree->valid_options);
    g_free(tree->node);
    g_free(tree);
}

void
config_tree_set(ConfigTree *tree, const char *path, const char *text)
{
    clear_derived(tree);
    g_hash_table_remove(tree->encoding_faults, path);
    g_hash_table_remove(tree->unreadable, path);
    if (text != NULL) {
        g_hash_table_insert(tree->files, g_strdup(path), g_strdup(text));
    } else {
        g_hash_table_remove(tree->files, path);
    }
}

const char *
config_tree_get(const ConfigTree *tree, const char *path)
{
    return g_hash_table_lookup(tree->files, path);
}

GPtrArray *
config_tree_paths(const ConfigTree *tree)
{
    return q_sorted_keys(tree->files);
}

ConfigTree *
config_tree_read(CfsClient *cfs, GError **error)
{
    g_autoptr(GHashTable) files = cfs_snapshot(cfs, config_is_needed, error);
    GHashTableIter iter;
    gpointer path, content;

    if (files == NULL) {
        return NULL;
    }
    ConfigTree *tree = config_tree_new();
    tree->node = g_strdup(cfs_client_node(cfs));
    g_hash_table_iter_init(&iter, files);
    while (g_hash_table_iter_next(&iter, &path, &content)) {
        gsize size;
        const void *data = g_bytes_get_data(content, &size);
        g_autofree char *full = g_build_filename(Q_PVE_DIR, path, NULL);
        char *fault = q_text_encoding_fault(full, data, size);

        g_hash_table_insert(tree->files, g_strdup(path), q_text_from(data, size));
        if (fault != NULL) {
            g_hash_table_insert(tree->encoding_faults, g_strdup(path), fault);
        }
        if (fault != NULL && !q_text_is_readable(data, size)) {
            g_hash_table_add(tree->unreadable, g_strdup(path));
        }
    }
    return tree;
}

/* ------------------------------------------------------------------ what can be referred to */

static void
add_name(ConfigTree *tree, const char *kind, const char *name)
{
    g_hash_table_add(tree->names, g_strconcat(kind, " ", name, NULL));
}

/* @names: (transfer container) */
static void
add_names(ConfigTree *tree, const char *kind, GPtrArray *names)
{
    for (guint i = 0; i < names->len; i++) {
        add_name(tree, kind, names->pdata[i]);
    }
    g_ptr_array_unref(names);
}

static void
add_sections(ConfigTree *tree, const char *kind, const GPtrArray *sections)
{
    for (guint i = 0; i < sections->len; i++) {
        add_name(tree, kind, q_section_id(sections->pdata[i]));
    }
}

static void
add_section_file(ConfigTree *tree, const char *kind, const char *path)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(config_tree_get(tree, path));

    add_sections(tree, kind, q_section_config_sections(config));
}

static void
add_nodes_and_vms(ConfigTree *tree)
{
    const char *text = config_tree_get(tree, "corosync.conf");
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    g_autoptr(GArray) nodes = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    g_autoptr(GPtrArray) paths = config_tree_paths(tree);

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        add_name(tree, "node", g_array_index(nodes, CorosyncNode, i).name);
    }
    if (tree->node != NULL) {
        add_name(tree, "node", tree->node);
    }
    for (guint i = 0; i < paths->len; i++) {
        g_auto(GStrv) parts = g_strsplit(paths->pdata[i], "/", -1);

        if (g_strv_length(parts) != 4 || !config_is_needed(paths->pdata[i])) {
            continue;
        }
        parts[3][strlen(parts[3]) - strlen(".conf")] = '\0';
        add_name(tree, "VM", parts[3]);
        if (nodes == NULL && tree->node == NULL) {
            add_name(tree, "node", parts[1]);
        }
    }
}

static void
add_mappings(ConfigTree *tree, const char *type)
{
    g_autoptr(GPtrArray) mappings =
        guest_mapping_list(config_tree_get(tree, guest_mapping_kind(type)->file));
    g_autofree char *kind = g_strconcat(type, " mapping", NULL);

    for (guint i = 0; i < mappings->len; i++) {
        add_name(tree, kind, ((GuestMapping *)mappings->pdata[i])->id);
    }
}

static void
collect_names(ConfigTree *tree)
{
    g_autoptr(StorageConfig) storages = storage_config_parse(config_tree_get(tree, "storage.cfg"));
    g_autoptr(UserCfg) users = user_cfg_parse(config_tree_get(tree, "user.cfg"));
    g_autoptr(QSectionConfig) realms = realms_parse(config_tree_get(tree, REALMS_FILE));
    g_autoptr(NotifyConfig) notify =
        notify_config_parse(config_tree_get(tree, NOTIFY_CONFIG_FILE), NULL);
    g_autoptr(GPtrArray) targets = notify_config_sections(notify, NOTIFY_TARGET_TYPES);

    tree->names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    add_nodes_and_vms(tree);
    add_names(tree, "storage", storage_config_ids(storages));
    add_names(tree, "user", q_sorted_keys(users->users));
    add_names(tree, "API token", q_sorted_keys(users->tokens));
    add_names(tree, "group", q_sorted_keys(users->groups));
    add_names(tree, "pool", q_sorted_keys(users->pools));
    add_names(tree, "role", q_sorted_keys(users->roles));
    add_sections(tree, "realm", q_section_config_sections(realms));
    add_sections(tree, "notification target", targets);
    add_section_file(tree, "HA resource", "ha/resources.cfg");
    add_section_file(tree, "HA group", "ha/groups.cfg");
    add_section_file(tree, "CPU model", CPU_MODELS_FILE);
    add_mappings(tree, "dir");
    add_mappings(tree, "pci");
    add_mappings(tree, "usb");
}

bool
config_tree_has(ConfigTree *tree, const char *kind, const char *name)
{
    g_autofree char *key = g_strconcat(kind, " ", name, NULL);

    if (tree->names == NULL) {
        collect_names(tree);
    }
    /* D3: an unreadable file may define it. */
    return g_hash_table_contains(tree->names, key) || g_hash_table_size(tree->unreadable) > 0;
}
