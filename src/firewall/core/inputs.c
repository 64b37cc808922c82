#include "firewall/core/inputs.h"
#include <string.h>
#include "base/text_lines.h"
#include "firewall/core/file.h"
#include "firewall/core/names.h"

enum { VNET_NAME_MAX = 15 }; /* as for any interface */

enum { VMID_MIN = 100, VMID_MAX = 999999999, OWNER_MAX = 63 };

/* A path is BEFORE OWNER AFTER; that of the good version is FW_GOOD_DIR "/" GOOD OWNER ".fw". */
/* clang-format off */
static const struct {
    const char *before, *after, *good;
} layouts[] = {
    [FW_FILE_CLUSTER] = { "firewall/",     ".fw",      "" },
    [FW_FILE_HOST]    = { "nodes/",        "/host.fw", "host." },
    [FW_FILE_GUEST]   = { "firewall/",     ".fw",      "" },
    [FW_FILE_VNET]    = { "sdn/firewall/", ".fw",      "vnet." },
};
/* clang-format on */

static char *
path_of(FwFileKind kind, const char *owner)
{
    return g_strconcat(layouts[kind].before, owner, layouts[kind].after, NULL);
}

char *
fw_host_path(const char *node)
{
    return path_of(FW_FILE_HOST, node);
}

char *
fw_guest_path(uint32_t vmid)
{
    return g_strdup_printf("firewall/%u.fw", vmid);
}

char *
fw_vnet_path(const char *vnet)
{
    return path_of(FW_FILE_VNET, vnet);
}

static bool
is_owner(FwFileKind kind, const char *name)
{
    size_t length = strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_");
    int64_t vmid;

    switch (kind) {
    case FW_FILE_CLUSTER:
        return strcmp(name, "cluster") == 0;
    case FW_FILE_GUEST:
        return name[0] != '0' && fw_number_parse(name, VMID_MAX, &vmid) && vmid >= VMID_MIN;
    case FW_FILE_VNET:
        return fw_name_is_valid(name, VNET_NAME_MAX);
    default:
        return length > 0 && length <= OWNER_MAX && name[length] == '\0';
    }
}

/* Returns: (transfer full) (nullable): the owner between @before and @after */
static char *
owner_in(const char *path, FwFileKind kind, const char *before, const char *after)
{
    if (!g_str_has_prefix(path, before) || !g_str_has_suffix(path + strlen(before), after)) {
        return NULL;
    }
    g_autofree char *owner =
        g_strndup(path + strlen(before), strlen(path) - strlen(before) - strlen(after));
    return is_owner(kind, owner) ? g_steal_pointer(&owner) : NULL;
}

bool
fw_path_parse(const char *path, FwFileKind *kind, char **owner)
{
    for (FwFileKind each = FW_FILE_CLUSTER; each <= FW_FILE_VNET; each++) {
        g_autofree char *found = owner_in(path, each, layouts[each].before, layouts[each].after);

        if (found == NULL) {
            continue;
        }
        if (kind != NULL) {
            *kind = each;
        }
        if (owner != NULL) {
            *owner = g_steal_pointer(&found);
        }
        return true;
    }
    return false;
}

char *
fw_good_path(const char *path)
{
    g_autofree char *owner = NULL;
    FwFileKind kind = FW_FILE_CLUSTER;
    bool known = fw_path_parse(path, &kind, &owner);

    g_assert(known);
    return g_strconcat(FW_GOOD_DIR "/", layouts[kind].good, owner, ".fw", NULL);
}

char *
fw_good_path_source(const char *good_path)
{
    for (FwFileKind kind = FW_FILE_CLUSTER; kind <= FW_FILE_VNET; kind++) {
        g_autofree char *before = g_strconcat(FW_GOOD_DIR "/", layouts[kind].good, NULL);
        g_autofree char *owner = owner_in(good_path, kind, before, ".fw");

        if (owner != NULL) {
            return path_of(kind, owner);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ inputs */

static void
source_free(gpointer data)
{
    FwSource *source = data;

    fw_file_unref(source->parsed_text);
    fw_file_unref(source->parsed_good);
    g_free(source->path);
    g_free(source->text);
    g_free(source->good);
    g_free(source->held);
    g_free(source);
}

static void
vnet_free(gpointer vnet)
{
    g_array_unref(((FwVnetConfig *)vnet)->snat);
    g_free(vnet);
}

FwInputs *
fw_inputs_new(const char *node, const char *protocols, const char *services)
{
    FwInputs *inputs = g_new0(FwInputs, 1);

    inputs->node = g_strdup(node);
    inputs->interfaces = fw_prefixes_new();
    inputs->flows = flows_new();
    inputs->alt_names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    inputs->vnets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, vnet_free);
    inputs->sdn_sets =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_array_unref);
    inputs->sdn_addresses = g_array_new(FALSE, FALSE, sizeof(FwSdnAddress));
    inputs->nics = g_array_new(FALSE, FALSE, sizeof(FwNicConfig));
    inputs->sources = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, source_free);
    inputs->names = fw_names_new(protocols, services);
    return inputs;
}

void
fw_inputs_free(FwInputs *inputs)
{
    if (inputs == NULL) {
        return;
    }
    g_free(inputs->node);
    g_array_unref(inputs->interfaces);
    g_ptr_array_unref(inputs->flows);
    g_hash_table_unref(inputs->alt_names);
    g_hash_table_unref(inputs->vnets);
    g_clear_pointer(&inputs->running, g_hash_table_unref);
    g_hash_table_unref(inputs->sdn_sets);
    g_array_unref(inputs->sdn_addresses);
    g_array_unref(inputs->nics);
    g_hash_table_unref(inputs->sources);
    fw_names_free(inputs->names);
    g_free(inputs);
}

FwSource *
fw_inputs_source(const FwInputs *inputs, const char *path)
{
    return g_hash_table_lookup(inputs->sources, path);
}

static FwSource *
ensure_source(FwInputs *inputs, const char *path)
{
    FwSource *source = fw_inputs_source(inputs, path);

    if (source == NULL) {
        source = g_new0(FwSource, 1);
        source->path = g_strdup(path);
        bool known = fw_path_parse(path, &source->kind, NULL);
        g_assert(known);
        g_hash_table_insert(inputs->sources, source->path, source);
    }
    return source;
}

static bool
set_member(FwInputs *inputs, FwSource *source, char **member, FwFile **parsed, const char *value)
{
    bool changed = g_strcmp0(*member, value) != 0;

    if (changed) {
        g_free(*member);
        *member = g_strdup(value);
        if (parsed != NULL) {
            g_clear_pointer(parsed, fw_file_unref);
        }
    }
    if (source->text == NULL && source->good == NULL && source->held == NULL) {
        g_hash_table_remove(inputs->sources, source->path);
    }
    return changed;
}

bool
fw_inputs_set_text(FwInputs *inputs, const char *path, const char *text)
{
    FwSource *source = ensure_source(inputs, path);

    return set_member(inputs, source, &source->text, &source->parsed_text, text);
}

bool
fw_inputs_set_good(FwInputs *inputs, const char *path, const char *text)
{
    FwSource *source = ensure_source(inputs, path);

    return set_member(inputs, source, &source->good, &source->parsed_good, text);
}

bool
fw_inputs_set_held(FwInputs *inputs, const char *path, const char *reason)
{
    FwSource *source = ensure_source(inputs, path);

    return set_member(inputs, source, &source->held, NULL, reason);
}

bool
fw_text_is_blank(const char *text)
{
    text = text != NULL ? q_text_skip_mark(text) : "";
    return text[strspn(text, " \t\r\n")] == '\0';
}

/* The NICs are sorted by VMID and index. Returns: the position at which this one is or belongs */
static guint
nic_position(const GArray *nics, uint32_t vmid, int index)
{
    guint low = 0, high = nics->len;

    while (low < high) {
        guint middle = low + (high - low) / 2;
        const FwNicConfig *nic = &g_array_index(nics, FwNicConfig, middle);

        if (nic->vmid < vmid || (nic->vmid == vmid && nic->index < index)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const FwNicConfig *
fw_inputs_nic(const FwInputs *inputs, uint32_t vmid, int index)
{
    guint at = nic_position(inputs->nics, vmid, index);
    const FwNicConfig *nic =
        at < inputs->nics->len ? &g_array_index(inputs->nics, FwNicConfig, at) : NULL;

    return nic != NULL && nic->vmid == vmid && nic->index == index ? nic : NULL;
}

guint
fw_inputs_count_filtered(const FwInputs *inputs, uint32_t vmid)
{
    guint end = nic_position(inputs->nics, vmid, G_MAXINT), count = 0;

    for (guint at = nic_position(inputs->nics, vmid, 0); at < end; at++) {
        count += g_array_index(inputs->nics, FwNicConfig, at).firewall;
    }
    return count;
}

void
fw_inputs_set_nic(FwInputs *inputs, const FwNicConfig *nic)
{
    guint at = nic_position(inputs->nics, nic->vmid, nic->index);

    if (fw_inputs_nic(inputs, nic->vmid, nic->index) != NULL) {
        g_array_index(inputs->nics, FwNicConfig, at) = *nic;
    } else {
        g_array_insert_vals(inputs->nics, at, nic, 1);
    }
}

void
fw_inputs_remove_nics(FwInputs *inputs, uint32_t vmid)
{
    guint first = nic_position(inputs->nics, vmid, 0);
    guint end = vmid != 0 ? nic_position(inputs->nics, vmid, G_MAXINT) : inputs->nics->len;

    if (end > first) {
        g_array_remove_range(inputs->nics, first, end - first);
    }
}

FwVnetConfig *
fw_inputs_add_vnet(FwInputs *inputs, const char *name)
{
    FwVnetConfig *vnet = g_new0(FwVnetConfig, 1);

    vnet->snat = fw_prefixes_new();
    g_hash_table_insert(inputs->vnets, g_strdup(name), vnet);
    return vnet;
}

const char *
fw_inputs_interface(const FwInputs *inputs, const char *name)
{
    const char *real = g_hash_table_lookup(inputs->alt_names, name);

    return real != NULL ? real : name;
}

QCidr
fw_inputs_connected_network(const FwInputs *inputs)
{
    QCidr best = q_cidr_of(&inputs->address);
    bool found = false;

    for (guint i = 0; i < inputs->interfaces->len; i++) {
        const QCidr *network = &g_array_index(inputs->interfaces, QCidr, i);

        /* A lone address, such as a /32 on the loopback, is not a network. */
        if (q_cidr_contains(network, &inputs->address)
            && network->length < q_ip_bits(&network->address)
            && (!found || network->length > best.length)) {
            best = q_cidr_network(network);
            found = true;
        }
    }
    return best;
}
