#include "api/sdn/objects.h"
#include <string.h>
#include "base/sorted.h"
#include "ops/sdn/apply.h"
#include "ops/sdn/check.h"
#include "sdn/core/validate.h"

static SdnKind
kind_of(const ApiCall *call)
{
    const char *path = call->method->path;

    return strstr(path, "/subnets") != NULL ? SDN_SUBNET
           : strstr(path, "/vnets") != NULL ? SDN_VNET
           : strstr(path, "/zones") != NULL ? SDN_ZONE
                                            : SDN_CONTROLLER;
}

/* A subnet is found only below its own vnet. */
static const SdnItem *
find_in(const SdnConfig *config, SdnKind kind, const char *id, const SdnObjectArgs *args)
{
    const SdnItem *item = sdn_config_find(config, kind, id);

    return item != NULL && (args->vnet == NULL || g_strcmp0(sdn_get(item, "vnet"), args->vnet) == 0)
               ? item
               : NULL;
}

static JsonNode *
not_found(SdnKind kind, const char *id, GError **error)
{
    q_set_error(error, Q_ERROR_NOT_FOUND, "sdn %s '%s' does not exist", sdn_schema(kind)->noun, id);
    return NULL;
}

/* ------------------------------------------------------------------ reading */

typedef struct {
    const SdnItem *running, *pending; /* one may be NULL */
} Versions;

static Versions
find_versions(const SdnStore *store, SdnKind kind, const char *id, const SdnObjectArgs *args)
{
    return (Versions){
        args->pending || args->running ? find_in(store->running, kind, id, args) : NULL,
        args->pending || !args->running ? find_in(store->pending, kind, id, args) : NULL,
    };
}

static const SdnItem *
newest(Versions versions)
{
    return versions.pending != NULL ? versions.pending : versions.running;
}

static JsonObject *
row_of(Versions versions, const SdnObjectArgs *args, const char *digest)
{
    JsonObject *row = args->pending ? sdn_item_pending_json(versions.running, versions.pending)
                                    : sdn_item_json(newest(versions));

    if (args->pending || !args->running) {
        json_object_set_string_member(row, "digest", digest);
    }
    return row;
}

static SdnStore *
open_for_reading(ApiCall *call, const SdnObjectArgs *args, GError **error)
{
    g_autoptr(SdnStore) store = sdn_api_store(call, error);

    if (store != NULL && store->running_error != NULL && args->running && !args->pending) {
        g_propagate_error(error, g_steal_pointer(&store->running_error));
        return NULL;
    }
    return g_steal_pointer(&store);
}

static bool
check_may_see(ApiCall *call, const SdnItem *item, GError **error)
{
    g_autofree char *path = sdn_api_path(item);

    return sdn_api_may_see(call, path) || api_denied(error, path, "SDN.Audit|SDN.Allocate");
}

JsonNode *
sdn_object_list(ApiCall *call, const void *data, GError **error)
{
    const SdnObjectArgs *args = data;
    SdnKind kind = kind_of(call);
    g_autoptr(SdnStore) store = open_for_reading(call, args, error);

    if (store == NULL) {
        return NULL;
    }
    if (args->vnet != NULL) {
        const SdnItem *vnet = sdn_config_find(store->pending, SDN_VNET, args->vnet);

        vnet = vnet != NULL ? vnet : sdn_api_find(store->running, SDN_VNET, args->vnet, error);
        if (vnet == NULL || !check_may_see(call, vnet, error)) {
            return NULL;
        }
    }
    g_autofree char *digest = sdn_store_digest(store, kind);
    g_autoptr(GPtrArray) ids = q_sorted_keys(store->pending->by_id[kind]);
    g_ptr_array_extend_and_steal(ids, q_sorted_keys(store->running->by_id[kind]));
    g_ptr_array_sort(ids, q_strcmp_ptr);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < ids->len; i++) {
        Versions versions = find_versions(store, kind, ids->pdata[i], args);
        const SdnItem *item = newest(versions);

        if (item != NULL && (i == 0 || strcmp(ids->pdata[i - 1], item->id) != 0)
            && (args->type == NULL || strcmp(args->type, item->type) == 0)
            && check_may_see(call, item, NULL)) {
            json_array_add_object_element(rows, row_of(versions, args, digest));
        }
    }
    for (guint i = 0; i < store->pending->syntax->len; i++) {
        if (g_str_has_prefix(store->pending->syntax->pdata[i], sdn_schema(kind)->path)) {
            api_warn(call, "%s", (char *)store->pending->syntax->pdata[i]);
        }
    }
    return q_json_node_array(rows);
}

JsonNode *
sdn_object_read(ApiCall *call, const void *data, GError **error)
{
    const SdnObjectArgs *args = data;
    SdnKind kind = kind_of(call);
    g_autoptr(SdnStore) store = open_for_reading(call, args, error);

    if (store == NULL) {
        return NULL;
    }
    Versions versions = find_versions(store, kind, args->id, args);
    g_autofree char *digest = sdn_store_digest(store, kind);
    if (newest(versions) == NULL) {
        return not_found(kind, args->id, error);
    }
    return check_may_see(call, newest(versions), error)
               ? q_json_node_object(row_of(versions, args, digest))
               : NULL;
}

/* ------------------------------------------------------------------ changing */

static bool
check_may_change(ApiCall *call, const SdnItem *item, GError **error)
{
    g_autofree char *path = sdn_api_path(item);

    return api_may(call, path, "SDN.Allocate") || api_denied(error, path, "SDN.Allocate");
}

/* The rows check the rights on zones and controllers. */
static const SdnItem *
find_for_change(ApiCall *call, const SdnStore *store, const SdnObjectArgs *args, GError **error)
{
    SdnKind kind = kind_of(call);
    const SdnItem *item = find_in(store->pending, kind, args->id, args);

    if (item == NULL) {
        not_found(kind, args->id, error);
        return NULL;
    }
    return (kind == SDN_ZONE || kind == SDN_CONTROLLER || check_may_change(call, item, error))
                   && sdn_lock_check(store, args->lock_token, error)
               ? item
               : NULL;
}

/* Faults that the files had before do not count, so that a broken file can be repaired. */
static bool
check_no_new_fault(const SdnConfig *before, const SdnConfig *after, SdnKind kind, GError **error)
{
    g_autoptr(GPtrArray) old = sdn_validate(before), faults = sdn_validate(after);
    g_autoptr(GHashTable) known = sdn_faults_texts(old);

    for (guint i = 0; i < faults->len; i++) {
        const SdnFault *fault = faults->pdata[i];

        if (fault->item == NULL || g_hash_table_contains(known, fault->text)) {
            continue;
        }
        if (fault->item->kind == kind) {
            return api_blame(error, fault->key, "%s", fault->text);
        }
        return q_set_error(error, Q_ERROR_INVALID, "%s", fault->text);
    }
    return true;
}

static bool
follow_ipam(SdnStore *store, const SdnConfig *after, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (sdn_store_ipam(store, error) == NULL) {
        return false;
    }
    return sdn_ipam_follow(store->ipam, after, store->running, &cause)
           || api_blame(error, "gateway", "%s", cause->message);
}

static JsonNode *
save(SdnStore *store, SdnKind kind, GError **error)
{
    g_autoptr(SdnConfig) after = sdn_config_from_files(store->sections);

    if (!check_no_new_fault(store->pending, after, kind, error)
        || (kind == SDN_SUBNET && !follow_ipam(store, after, error))) {
        return NULL;
    }
    g_autoptr(CfsTxn) txn = sdn_store_begin(store, error);
    if (txn != NULL && kind == SDN_VNET) {
        sdn_remove_vnet_rules(store->cfs, txn, store->pending, after, store->running);
    }
    return txn != NULL && sdn_store_write(store, kind, txn, error)
                   && cfs_txn_commit(store->cfs, g_steal_pointer(&txn), NULL, error)
               ? q_json_node_null()
               : NULL;
}

/* An empty value removes its key. */
static bool
set_value(SdnKind kind, QSection *section, const char *name, const char *value, GError **error)
{
    const QKey *key = sdn_key(kind, name);
    g_autofree char *text = g_strstrip(g_strdup(value));
    bool is_off = key->kind == Q_KEY_BOOL && strcmp(text, "0") == 0;

    if (key->unsupported != NULL) {
        sdn_section_set(section, name, NULL);
        return *text == '\0' || is_off
               || api_blame(error, name, "%s are not supported", key->unsupported);
    }
    g_autoptr(GError) cause = NULL;
    if (*text != '\0' && !q_key_check(key, text, &cause)) {
        return api_blame(error, name, "%s", cause->message);
    }
    sdn_section_set(section, name, text);
    return true;
}

static bool
set_values(SdnKind kind, QSection *section, const SdnObjectArgs *args, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(args->keys);
    g_autofree char *ranges = args->dhcp_range != NULL ? g_strjoinv("\n", args->dhcp_range) : NULL;

    if (args->zone != NULL && !set_value(kind, section, "zone", args->zone, error)) {
        return false;
    }
    for (guint i = 0; i < names->len; i++) {
        if (!set_value(kind, section, names->pdata[i],
                       g_hash_table_lookup(args->keys, names->pdata[i]), error)) {
            return false;
        }
    }
    return ranges == NULL || set_value(kind, section, "dhcp-range", ranges, error);
}

static void
generate_mac(QSection *zone)
{
    uint32_t high = g_random_int(), low = g_random_int();
    g_autofree char *mac =
        g_strdup_printf("02:%02X:%02X:%02X:%02X:%02X", high & 0xff, high >> 8 & 0xff, low & 0xff,
                        low >> 8 & 0xff, low >> 24);

    if (strcmp(q_section_type(zone), "evpn") == 0 && q_section_get(zone, "mac", NULL) == NULL) {
        q_section_set(zone, "mac", mac);
    }
}

/* (transfer full) */
static char *
new_id(ApiCall *call, const SdnStore *store, const SdnObjectArgs *args, GError **error)
{
    SdnKind kind = kind_of(call);
    QCidr network;

    if (kind != SDN_SUBNET) {
        g_autofree char *why = sdn_id_complaint(kind, args->id);
        return why == NULL || api_blame(error, sdn_schema(kind)->noun, "%s", why)
                   ? g_strdup(args->id)
                   : NULL;
    }
    const SdnItem *vnet = sdn_api_find(store->pending, SDN_VNET, args->vnet, error);
    if (vnet == NULL || !check_may_change(call, vnet, error)) {
        return NULL;
    }
    if (strchr(args->id, '/') == NULL || !q_cidr_parse(args->id, &network)) {
        api_blame(error, "subnet", "expected a network such as 10.0.0.0/24");
        return NULL;
    }
    const char *zone = vnet->parent != NULL ? vnet->parent->id : "";
    if (sdn_api_find(store->pending, SDN_ZONE, zone, error) == NULL) {
        return NULL;
    }
    return sdn_subnet_id(zone, &network);
}

JsonNode *
sdn_object_create(ApiCall *call, const void *data, GError **error)
{
    const SdnObjectArgs *args = data;
    SdnKind kind = kind_of(call);
    const SdnSchema *schema = sdn_schema(kind);
    g_autoptr(SdnStore) store = sdn_api_store(call, error);
    g_autofree char *id = store != NULL ? new_id(call, store, args, error) : NULL;

    if (id == NULL || !sdn_lock_check(store, args->lock_token, error)) {
        return NULL;
    }
    QSection *section = q_section_config_add(
        store->sections[kind], args->type != NULL ? args->type : schema->noun, id, NULL);
    if (section == NULL) {
        q_set_error(error, Q_ERROR_EXISTS, "sdn %s object ID '%s' already defined", schema->noun,
                    id);
        return NULL;
    }
    /* Until the deletion is applied, the name stands for a network that VMs may be on. */
    const SdnItem *deleted = kind == SDN_VNET ? sdn_config_find(store->running, kind, id) : NULL;
    if (deleted != NULL && !check_may_change(call, deleted, error)) {
        return NULL;
    }
    if (kind == SDN_SUBNET) {
        q_section_set(section, "vnet", args->vnet);
    }
    if (!set_values(kind, section, args, error)) {
        return NULL;
    }
    if (kind == SDN_ZONE) {
        generate_mac(section);
    }
    return save(store, kind, error);
}

static bool
delete_keys(ApiCall *call, const SdnItem *item, QSection *section, char **names, GError **error)
{
    for (char **name = names; name != NULL && *name != NULL; name++) {
        if (sdn_key(item->kind, *name) == NULL && sdn_get(item, *name) == NULL) {
            return api_blame(error, "delete", "unknown option '%s'", *name);
        }
        if (api_given(call, *name)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time", *name);
        }
        q_section_set(section, *name, NULL);
    }
    return true;
}

static bool
has_subnets(const SdnItem *zone)
{
    for (guint i = 0; i < zone->children->len; i++) {
        if (((SdnItem *)zone->children->pdata[i])->children->len > 0) {
            return true;
        }
    }
    return false;
}

static bool
check_move(ApiCall *call, const SdnItem *item, const QSection *section, GError **error)
{
    const char *key = item->kind == SDN_ZONE ? "ipam" : "zone";
    const char *before = sdn_get(item, key), *after = q_section_get(section, key, NULL);

    if (g_strcmp0(before, after) == 0) {
        return true;
    }
    if (item->kind == SDN_ZONE) {
        /* An imported zone with an external IPAM cannot work until this is changed. */
        return !has_subnets(item) || (before != NULL && !sdn_zone_has_ipam(item))
               || api_blame(error, key, "cannot change the IPAM of zone '%s': it has subnets",
                            item->id);
    }
    g_autofree char *path = g_strconcat("/sdn/zones/", after, NULL);
    if (after != NULL && !api_may(call, path, "SDN.Allocate")) {
        return api_denied(error, path, "SDN.Allocate");
    }
    return item->children->len == 0
           || api_blame(error, key, "cannot move vnet '%s' to another zone: it has subnets",
                        item->id);
}

JsonNode *
sdn_object_update(ApiCall *call, const void *data, GError **error)
{
    const SdnObjectArgs *args = data;
    g_autoptr(SdnStore) store = sdn_api_store(call, error);
    const SdnItem *item = store != NULL ? find_for_change(call, store, args, error) : NULL;

    if (item == NULL) {
        return NULL;
    }
    g_autofree char *digest = sdn_store_digest(store, item->kind);
    QSection *section = q_section_config_find(store->sections[item->kind], item->id);
    if (!api_check_digest(args->digest, digest, error)
        || !delete_keys(call, item, section, args->delete, error)
        || !set_values(item->kind, section, args, error)
        || (item->kind <= SDN_VNET && !check_move(call, item, section, error))) {
        return NULL;
    }
    return save(store, item->kind, error);
}

static bool
check_unused(SdnStore *store, const SdnItem *item, GError **error)
{
    const SdnItem *user = item->children->len > 0 ? item->children->pdata[0] : NULL;
    g_autoptr(GPtrArray) vnets = g_ptr_array_new();

    for (guint i = 0; item->kind == SDN_CONTROLLER && i < store->pending->items[SDN_ZONE]->len;
         i++) {
        const SdnItem *zone = store->pending->items[SDN_ZONE]->pdata[i];
        user = g_strcmp0(sdn_get(zone, "controller"), item->id) == 0 ? zone : user;
    }
    if (user != NULL) {
        return q_set_error(error, Q_ERROR_BUSY, "cannot delete %s '%s': it is used by %s '%s'",
                           sdn_schema(item->kind)->noun, item->id, sdn_schema(user->kind)->noun,
                           user->id);
    }
    if (item->kind == SDN_SUBNET) {
        return sdn_store_ipam(store, error) != NULL
               && sdn_check_subnet_unused(store->ipam, item, error);
    }
    if (item->kind == SDN_VNET) {
        g_ptr_array_add(vnets, (gpointer)item);
    }
    return sdn_check_sets_unused(store->cfs, vnets, error);
}

JsonNode *
sdn_object_delete(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(SdnStore) store = sdn_api_store(call, error);
    const SdnItem *item = store != NULL ? find_for_change(call, store, data, error) : NULL;

    if (item == NULL || !check_unused(store, item, error)) {
        return NULL;
    }
    q_section_config_remove(store->sections[item->kind], item->id);
    return save(store, item->kind, error);
}
