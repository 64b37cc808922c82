#include <string.h>
#include "cfs/core/replica_priv.h"

/*
 * Adoption (S6): a database without our tables, such as one of Proxmox VE, whose corosync.conf
 * names several nodes. It never founds a cluster alone. Each node derives the same first
 * configuration from that file: the cluster id from the cluster's name, and the database id of each
 * voter from its node id. Epochs then form as always, by a majority, and the newest tree wins.
 */

static uint64_t
adopted_database(uint64_t cluster, uint32_t node_id)
{
    return cluster + node_id;
}

/* The voter that this node is in a first configuration of adopted databases, or NULL. */
static const ConfigVoter *
own_voter(const Replica *r, const Config *config)
{
    size_t length = strcspn(r->node, ".");

    for (size_t i = 0; i < config->n; i++) {
        const ConfigVoter *voter = &config->voters[i];

        if (voter->node_id == r->node_id
            && voter->database == adopted_database(config->cluster, r->node_id)
            && strcspn(voter->node, ".") == length
            && g_ascii_strncasecmp(voter->node, r->node, length) == 0)
            return voter;
    }
    return NULL;
}

static Config *
first_config(GBytes *corosync_conf, const GArray *voters)
{
    g_autofree char *name = config_cluster_name(corosync_conf);
    Config *config = config_new();

    config->number = 1;
    /* Neither it nor a database id derived from it can be 0. */
    config->cluster = config->lineage = digest_bytes(name, strlen(name)).a >> 1 | 1;
    config->n = voters->len;
    config->voters = g_memdup2(voters->data, voters->len * sizeof(ConfigVoter));
    for (size_t i = 0; i < config->n; i++)
        config->voters[i].database = adopted_database(config->cluster, config->voters[i].node_id);
    return config;
}

bool
adopt_database(Replica *r, uint64_t version)
{
    const TreeEntry *conf = tree_lookup(r->accepted->tree, "corosync.conf");
    g_autoptr(GArray) voters = g_array_new(FALSE, TRUE, sizeof(ConfigVoter));

    if (conf == NULL || conf->data == NULL)
        return false;
    if (!config_wanted(conf->data, voters))
        return true; /* it may name any number of nodes: only follow others */
    if (voters->len < 2)
        return false;
    g_autoptr(Config) config = first_config(conf->data, voters);
    g_autoptr(GBytes) value = config_encode(config);

    if (own_voter(r, config) != NULL)
        r->database = adopted_database(config->cluster, r->node_id);
    records_set(r->accepted->records, "config", value);
    r->accepted->sequence = version;
    r->accepted->history = state_digest(r->accepted);
    r->whole = r->keep_aside = true; /* another node's tree may replace this one */
    return true;
}

uint64_t
adopt_cluster_of(const Replica *r)
{
    return r->database - r->node_id;
}

/* Whether every node of @config is here and none has ever installed an epoch. */
static bool
nobody_has_begun(const Replica *r, const Config *config)
{
    for (size_t i = 0; i < config->n; i++) {
        const Member *member = replica_member(r, config->voters[i].node_id);

        if (member == NULL ? config->voters[i].weight > 0
                           : !member->has_state || member->installed.number > 0)
            return false;
    }
    return true;
}

/* An empty database may be a reinstalled voter that has forgotten what it acknowledged. Only the
 * states of all voters prove that there was nothing to forget. */
bool
adopt_take_vote(Replica *r)
{
    if (r->config != NULL || r->plan != NULL || r->promised.number > 0)
        return false;
    for (guint i = 0; i < r->members->len; i++) {
        const Config *config = g_array_index(r->members, Member, i).config;
        const ConfigVoter *voter = config != NULL ? own_voter(r, config) : NULL;

        if (voter != NULL && nobody_has_begun(r, config)) {
            bool is_new = r->database != voter->database;

            r->database = voter->database;
            r->tip_dirty = r->tip_dirty || is_new;
            return is_new;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ why there is no quorum */

char *
adopt_waits_for(const Replica *r)
{
    g_autoptr(GString) missing = g_string_new(NULL);

    if (r->installed.number > 0 || r->plan != NULL)
        return NULL;
    if (r->config == NULL && tree_lookup(r->accepted->tree, "corosync.conf") != NULL)
        return g_strdup(
            "the adopted database has no valid node list in corosync.conf, and no other "
            "node has formed the cluster");
    for (size_t i = 0; r->config != NULL && i < r->config->n; i++) {
        if (replica_member(r, r->config->voters[i].node_id) == NULL)
            g_string_append_printf(missing, "%s%s", missing->len > 0 ? ", " : "",
                                   r->config->voters[i].node);
    }
    if (missing->len == 0)
        return NULL;
    return g_strdup_printf("an adopted database forms a cluster once a majority of the nodes has "
                           "it or all nodes run: start quorate-cfsd on %s, or use 'pvecm recover "
                           "--lost' for nodes that are gone for good",
                           missing->str);
}

static bool
has_epoch(const Replica *r, uint32_t node_id)
{
    const Member *member = replica_member(r, node_id);

    return member != NULL && member->in_plan && member->is_installed;
}

/* Version 0.1.0 made each adopted database the only voter of a cluster of its own. Such a cluster
 * has quorum only while a majority of the nodes in corosync.conf follows it. */
char *
adopt_split_refusal(Replica *r)
{
    uint64_t total = 0, listed = 0, following = 0;

    if (r->alone || r->config == NULL || r->config->ended->len > 0)
        return NULL; /* after a forced recovery the file still names the lost nodes */
    const GArray *wanted = voters_wanted(r);
    for (guint i = 0; i < wanted->len; i++) {
        const ConfigVoter *voter = &g_array_index(wanted, ConfigVoter, i);

        total += voter->weight;
        listed += config_has_node(r->config, voter->node_id) ? voter->weight : 0;
        following += has_epoch(r, voter->node_id) ? voter->weight : 0;
    }
    if (total == 0 || 2 * listed > total || 2 * following > total)
        return NULL;
    return g_strdup(
        "most nodes in corosync.conf do not share this node's database. If each node "
        "adopted its own config.db, choose one node's /etc/pve, and on every other "
        "node stop quorate-cfsd, move /var/lib/pve-cluster/config.db* away and start it "
        "(see 'Merge nodes' in the upgrade notes). For nodes "
        "that are gone for good, use 'pvecm recover --lost'");
}
