#include "firewall/load.h"
#include <string.h>
#include "base/text_lines.h"
#include "cfs/client/text.h"
#include "firewall/core/names.h"
#include "firewall/load_flows.h"
#include "firewall/load_sdn.h"
#include "guest/core/config.h"
#include "sys/file.h"
#include "witness/client.h"

#define HELD_SUFFIX ".held"

enum { FILE_BYTES_MAX = 16 << 20, NICS_MAX = 32 };

typedef enum { PART_TEXT, PART_GOOD, PART_HELD } Part;

char *
fw_held_path(const char *path)
{
    g_autofree char *good = fw_good_path(path);

    return g_strconcat(good, HELD_SUFFIX, NULL);
}

char *
fw_held_text(const char *text, const char *reason)
{
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);

    return g_strconcat(digest, "\n", reason, NULL);
}

/* @text: (out): NULL if there is no such file. One in another encoding has invalid lines, so its
 * last good version applies. */
static bool
read_optional(CfsClient *cfs, const char *path, char **text, uint64_t *version, GError **error)
{
    g_autoptr(GError) cause = NULL;
    size_t length = 0;
    g_autofree char *data = cfs_read(cfs, path, version, &length, &cause);

    cfs_text_warn(path, data, length);
    *text = data != NULL ? q_text_from(data, length) : NULL;
    if (data == NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_prefixed_error(error, g_steal_pointer(&cause), "cannot read %s: ", path);
        return false;
    }
    *version = data != NULL ? *version : CFS_ABSENT;
    return true;
}

/* Returns: (element-type CfsEntry): empty if there is no such directory */
static GPtrArray *
list_optional(CfsClient *cfs, const char *path, GError **error)
{
    g_autoptr(GError) cause = NULL;
    GPtrArray *entries = cfs_list(cfs, path, &cause);

    if (entries == NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_prefixed_error(error, g_steal_pointer(&cause), "cannot list %s: ", path);
        return NULL;
    }
    return entries != NULL ? entries : g_ptr_array_new();
}

/* ------------------------------------------------------------------ firewall files */

/* The reason in @marker (nullable), if that is about the present text of @source. */
static const char *
held_reason(const FwSource *source, const char *marker)
{
    if (marker == NULL || source == NULL || source->text == NULL) {
        return NULL;
    }
    g_autofree char *head = fw_held_text(source->text, "");
    return g_str_has_prefix(marker, head) ? marker + strlen(head) : NULL;
}

static bool
load_part(FwInputs *inputs, CfsClient *cfs, const char *path, Part part, bool *changed,
          GError **error)
{
    g_autofree char *stored = part == PART_TEXT   ? g_strdup(path)
                              : part == PART_GOOD ? fw_good_path(path)
                                                  : fw_held_path(path);
    g_autofree char *text = NULL;
    uint64_t version;

    if (!read_optional(cfs, stored, &text, &version, error)) {
        return false;
    }
    if (part == PART_HELD) {
        *changed |=
            fw_inputs_set_held(inputs, path, held_reason(fw_inputs_source(inputs, path), text));
    } else {
        *changed |=
            (part == PART_TEXT ? fw_inputs_set_text : fw_inputs_set_good)(inputs, path, text);
    }
    FwSource *source = fw_inputs_source(inputs, path);
    if (source != NULL) {
        *(part == PART_TEXT   ? &source->text_version
          : part == PART_GOOD ? &source->good_version
                              : &source->held_version) = version;
    }
    return true;
}

/* One update can change all three parts, so none of them is read alone. */
static bool
load_file(FwInputs *inputs, CfsClient *cfs, const char *path, bool *changed, GError **error)
{
    return load_part(inputs, cfs, path, PART_TEXT, changed, error)
           && load_part(inputs, cfs, path, PART_GOOD, changed, error)
           && load_part(inputs, cfs, path, PART_HELD, changed, error);
}

bool
fw_load_file(FwInputs *inputs, CfsClient *cfs, const char *path, GError **error)
{
    return load_file(inputs, cfs, path, &(bool){ false }, error);
}

/* Returns: (transfer full) (nullable): the firewall file that @stored is a part of */
static char *
source_path(const char *stored, Part *part)
{
    if (fw_path_parse(stored, NULL, NULL)) {
        *part = PART_TEXT;
        return g_strdup(stored);
    }
    *part = g_str_has_suffix(stored, HELD_SUFFIX) ? PART_HELD : PART_GOOD;
    g_autofree char *good =
        g_strndup(stored, strlen(stored) - (*part == PART_HELD ? strlen(HELD_SUFFIX) : 0));
    return fw_good_path_source(good);
}

/* @versions: path of a firewall file -> uint64_t for each Part */
static bool
list_versions(CfsClient *cfs, const char *directory, GHashTable *versions, GError **error)
{
    g_autoptr(GPtrArray) entries = list_optional(cfs, directory, error);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        g_autofree char *stored = g_strconcat(directory, "/", entry->name, NULL);
        Part part;
        g_autofree char *path = entry->is_dir ? NULL : source_path(stored, &part);

        if (path == NULL) {
            continue;
        }
        if (!g_hash_table_contains(versions, path)) {
            g_hash_table_insert(versions, g_strdup(path), g_new0(uint64_t, PART_HELD + 1));
        }
        ((uint64_t *)g_hash_table_lookup(versions, path))[part] = entry->version;
    }
    return entries != NULL;
}

static GHashTable *
all_versions(const FwInputs *inputs, CfsClient *cfs, GError **error)
{
    g_autoptr(GHashTable) versions = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GPtrArray) nodes = list_optional(cfs, "nodes", error);
    g_autoptr(GList) known = g_hash_table_get_keys(inputs->sources);

    for (const GList *path = known; path != NULL; path = path->next) {
        g_hash_table_insert(versions, g_strdup(path->data), g_new0(uint64_t, PART_HELD + 1));
    }
    bool ok = nodes != NULL && list_versions(cfs, "firewall", versions, error)
              && list_versions(cfs, FW_GOOD_DIR, versions, error)
              && list_versions(cfs, "sdn/firewall", versions, error);
    for (guint i = 0; ok && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        g_autofree char *directory = g_strconcat("nodes/", node->name, NULL);

        ok = !node->is_dir || list_versions(cfs, directory, versions, error);
    }
    return ok ? g_steal_pointer(&versions) : NULL;
}

static bool
load_files(FwInputs *inputs, CfsClient *cfs, bool *changed, GError **error)
{
    g_autoptr(GHashTable) versions = all_versions(inputs, cfs, error);
    GHashTableIter each;
    gpointer path, value;

    if (versions == NULL) {
        return false;
    }
    g_hash_table_iter_init(&each, versions);
    while (g_hash_table_iter_next(&each, &path, &value)) {
        const FwSource *source = fw_inputs_source(inputs, path);
        const uint64_t *now = value;
        const uint64_t before[] = { source ? source->text_version : 0,
                                    source ? source->good_version : 0,
                                    source ? source->held_version : 0 };

        for (Part part = PART_TEXT; part <= PART_HELD; part++) {
            bool stale = now[part] != before[part] || (part == PART_HELD && now[part] != 0);
            if (stale && !load_part(inputs, cfs, path, part, changed, error)) {
                return false;
            }
        }
    }
    return true;
}

bool
fw_load_files(FwInputs *inputs, CfsClient *cfs, GError **error)
{
    return load_files(inputs, cfs, &(bool){ false }, error);
}

/* ------------------------------------------------------------------ NICs */

static void
parse_mac(const char *text, uint8_t mac[6])
{
    for (size_t i = 0; strlen(text) == 17 && i < 6; i++) {
        mac[i] = (uint8_t)g_ascii_strtoull(text + 3 * i, NULL, 16);
    }
}

void
fw_load_guest_nics(FwInputs *inputs, uint32_t vmid, const char *config_text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(config_text);

    fw_inputs_remove_nics(inputs, vmid);
    for (int index = 0; index < NICS_MAX; index++) {
        char key[16];
        g_snprintf(key, sizeof key, "net%d", index);
        g_autoptr(QPropertyString) net = guest_get_properties(guest_config_main(config), key, NULL);
        FwNicConfig nic = { .vmid = vmid, .index = index };

        if (net == NULL || q_property_get(net, "bridge", NULL) == NULL) {
            continue;
        }
        g_strlcpy(nic.bridge, q_property_get(net, "bridge", ""), sizeof nic.bridge);
        parse_mac(q_property_get(net, "macaddr", ""), nic.mac);
        nic.firewall = q_property_bool(net, "firewall", false);
        fw_inputs_set_nic(inputs, &nic);
    }
}

/* Returns: the VMID of the file name "VMID.conf", or 0 */
static uint32_t
config_vmid(const char *name)
{
    g_autofree char *number = g_strndup(name, strcspn(name, "."));
    int64_t vmid;

    return strcmp(name + strlen(number), ".conf") == 0 && fw_number_parse(number, G_MAXINT32, &vmid)
               ? (uint32_t)vmid
               : 0;
}

/* @found: (out) */
static bool
load_config(FwInputs *inputs, CfsClient *cfs, const char *node, uint32_t vmid, bool *found,
            GError **error)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/qemu-server/%u.conf", node, vmid);
    g_autofree char *text = NULL;
    uint64_t version;

    if (!read_optional(cfs, path, &text, &version, error)) {
        return false;
    }
    fw_load_guest_nics(inputs, vmid, text);
    *found = text != NULL;
    return true;
}

bool
fw_load_guest(FwInputs *inputs, CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) nodes = list_optional(cfs, "nodes", error);
    bool found = false;

    for (guint i = 0; nodes != NULL && !found && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        if (node->is_dir && !load_config(inputs, cfs, node->name, vmid, &found, error)) {
            return false;
        }
    }
    return nodes != NULL
           && (found || q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u does not exist", vmid));
}

static bool
load_local_guests(FwInputs *inputs, CfsClient *cfs, GError **error)
{
    g_autofree char *directory = g_strdup_printf("nodes/%s/qemu-server", inputs->node);
    g_autoptr(GPtrArray) entries = list_optional(cfs, directory, error);

    if (entries == NULL) {
        return false;
    }
    fw_inputs_remove_nics(inputs, 0);
    for (guint i = 0; i < entries->len; i++) {
        uint32_t vmid = config_vmid(((const CfsEntry *)entries->pdata[i])->name);
        if (vmid != 0 && !load_config(inputs, cfs, inputs->node, vmid, &(bool){ false }, error)) {
            return false;
        }
    }
    return true;
}

static bool
reload_local_guest(FwInputs *inputs, CfsClient *cfs, uint32_t vmid, bool *changed, GError **error)
{
    g_autoptr(GArray) before = g_array_copy(inputs->nics);

    if (!load_config(inputs, cfs, inputs->node, vmid, &(bool){ false }, error)) {
        return false;
    }
    *changed |= before->len != inputs->nics->len;
    for (guint i = 0; !*changed && i < before->len; i++) {
        const FwNicConfig *a = &g_array_index(before, FwNicConfig, i);
        const FwNicConfig *b = &g_array_index(inputs->nics, FwNicConfig, i);

        *changed = a->index != b->index || a->firewall != b->firewall
                   || memcmp(a->mac, b->mac, sizeof a->mac) != 0;
    }
    return true;
}

/* ------------------------------------------------------------------ everything */

static FwInputs *
inputs_new(const char *node)
{
    g_autofree char *protocols = q_file_read("/etc/protocols", FILE_BYTES_MAX, NULL, NULL);
    g_autofree char *services = q_file_read("/etc/services", FILE_BYTES_MAX, NULL, NULL);

    return fw_inputs_new(node, protocols, services);
}

static bool
load_probes(FwInputs *inputs, CfsClient *cfs, bool *changed, GError **error)
{
    g_autoptr(FlowSources) sources = flow_sources_new(inputs->node);

    if (!fw_flow_sources_read_probes(sources, cfs, error)) {
        return false;
    }
    g_autoptr(GPtrArray) flows = flows_required(sources, inputs->node);
    *changed |= flows_replace(inputs->flows, FLOW_KIND(FLOW_PROBE), flows);
    return true;
}

FwInputs *
fw_load_base(CfsClient *cfs, GError **error)
{
    g_autoptr(FwInputs) inputs = inputs_new(cfs_client_node(cfs));

    return fw_load_facts(inputs, cfs, error) && fw_load_sdn(inputs, cfs, error)
                   && load_probes(inputs, cfs, &(bool){ false }, error)
               ? g_steal_pointer(&inputs)
               : NULL;
}

FwInputs *
fw_load(CfsClient *cfs, GError **error)
{
    g_autoptr(FwInputs) inputs = fw_load_base(cfs, error);

    return inputs != NULL && fw_load_files(inputs, cfs, error)
                   && load_local_guests(inputs, cfs, error)
               ? g_steal_pointer(&inputs)
               : NULL;
}

const char *const fw_load_prefixes[] = {
    "firewall",   "nodes",           "sdn", "corosync.conf", "datacenter.cfg",
    WITNESS_FILE, FW_RESOURCES_PATH, NULL,
};

static bool
holds_firewall_files(const char *path)
{
    return q_is_word_of("firewall " FW_GOOD_DIR " nodes sdn sdn/firewall", path)
           || (g_str_has_prefix(path, "nodes/") && strchr(path + strlen("nodes/"), '/') == NULL);
}

bool
fw_load_path(FwInputs *inputs, CfsClient *cfs, const char *path, bool *changed, GError **error)
{
    g_autofree char *guests = g_strdup_printf("nodes/%s/qemu-server/", inputs->node);
    Part part;
    g_autofree char *source = source_path(path, &part);

    if (source != NULL) {
        return load_file(inputs, cfs, source, changed, error);
    }
    if (g_str_has_prefix(path, guests)) {
        uint32_t vmid = config_vmid(path + strlen(guests));
        return vmid == 0 || reload_local_guest(inputs, cfs, vmid, changed, error);
    }
    if (q_is_word_of("corosync.conf datacenter.cfg " WITNESS_FILE, path)) {
        *changed = true;
        return fw_load_facts(inputs, cfs, error);
    }
    if (strcmp(path, FW_RESOURCES_PATH) == 0) {
        return load_probes(inputs, cfs, changed, error);
    }
    if (fw_load_sdn_reads(path)) {
        *changed = true;
        if (!fw_load_sdn(inputs, cfs, error)) {
            return false;
        }
    }
    if (holds_firewall_files(path) && !load_files(inputs, cfs, changed, error)) {
        return false;
    }
    if (g_str_has_prefix(guests, path) && guests[strlen(path)] == '/') {
        *changed = true;
        return load_local_guests(inputs, cfs, error);
    }
    return true;
}

/* ------------------------------------------------------------------ a directory */

/* A draft is judged as if its vnets were running. */
static void
add_draft(FwInputs *inputs, const char *path, const char *text)
{
    g_autofree char *owner = NULL;
    FwFileKind kind = FW_FILE_CLUSTER;

    fw_path_parse(path, &kind, &owner);
    fw_inputs_set_text(inputs, path, text);
    if (kind == FW_FILE_VNET && !g_hash_table_contains(inputs->vnets, owner)) {
        fw_inputs_add_vnet(inputs, owner);
    }
}

/* Reads the files of @top/@below, and those below it in directories that can hold any. */
static bool
load_tree(FwInputs *inputs, const char *top, const char *below, GError **error)
{
    g_autofree char *directory = g_build_filename(top, below, NULL);
    g_autoptr(GError) cause = NULL;
    g_autoptr(GDir) entries = g_dir_open(directory, 0, &cause);
    bool of_guests = g_str_has_suffix(below, "qemu-server");

    if (entries == NULL) {
        return (*below != '\0'
                && (cause->code == G_FILE_ERROR_NOENT || cause->code == G_FILE_ERROR_NOTDIR))
               || q_wrap_error(error, cause, Q_ERROR_IO, "%s", cause->message);
    }
    for (const char *name; (name = g_dir_read_name(entries)) != NULL;) {
        g_autofree char *path = g_build_filename(below, name, NULL);
        g_autofree char *file = g_build_filename(top, path, NULL);
        uint32_t vmid = of_guests ? config_vmid(name) : 0;
        size_t length = 0;

        if (vmid == 0 && !fw_path_parse(path, NULL, NULL)) {
            bool enter = q_matches("firewall|sdn(/firewall)?|nodes(/[^/]+(/qemu-server)?)?", path)
                         || (strcmp(path, "qemu-server") == 0);
            if (enter && !load_tree(inputs, top, path, error)) {
                return false;
            }
            continue;
        }
        g_autofree char *data = q_file_read(file, FILE_BYTES_MAX, &length, error);
        if (data == NULL) {
            return false;
        }
        g_autofree char *text = q_text_from(data, length);
        if (vmid != 0) {
            fw_load_guest_nics(inputs, vmid, text);
        } else {
            add_draft(inputs, path, text);
        }
    }
    return true;
}

FwInputs *
fw_load_directory(CfsClient *cfs, const char *directory, GError **error)
{
    g_autofree char *host = g_strndup(g_get_host_name(), strcspn(g_get_host_name(), "."));
    g_autoptr(FwInputs) inputs = cfs != NULL ? fw_load_base(cfs, error) : inputs_new(host);

    return inputs != NULL && (cfs != NULL || fw_load_facts(inputs, NULL, error))
                   && load_tree(inputs, directory, "", error)
               ? g_steal_pointer(&inputs)
               : NULL;
}
