#include <string.h>
#include "cfs/core/replica_priv.h"

/*
 * S59: after a time without a majority, this voter counts L again from its next OPEN. Nodes that
 * return a little later than the first majority then still hold their leases, and resume their
 * suspended VMs. Until all voters are back, or for the time of the option `ha: grace`, it also
 * agrees to the lapse of no node's lease.
 */

enum { DEFAULT_GRACE_S = 60, GRACE_MAX_S = 3600 };

/* The rest of datacenter.cfg is unknown to this layer, and may be invalid. */
static int64_t
configured_ms(const Replica *r)
{
    const TreeEntry *file = tree_lookup(r->accepted->tree, "datacenter.cfg");
    gsize size = 0;
    const char *data =
        file != NULL && file->data != NULL ? g_bytes_get_data(file->data, &size) : NULL;
    g_autofree char *text = g_strndup(data != NULL ? data : "", size);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    guint64 grace_s = DEFAULT_GRACE_S;

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = g_strsplit_set(*line, ":, \t\r", -1);

        for (char **word = words; g_strcmp0(words[0], "ha") == 0 && *word != NULL; word++) {
            if (g_str_has_prefix(*word, "grace="))
                g_ascii_string_to_unsigned(*word + strlen("grace="), 10, 0, GRACE_MAX_S, &grace_s,
                                           NULL);
        }
    }
    return (int64_t)grace_s * 1000;
}

static bool
is_present(const ConfigVoter *voter, gconstpointer replica)
{
    return replica_member(replica, voter->node_id) != NULL;
}

static bool
is_ha_lease(const char *name)
{
    return g_str_has_prefix(name, "ha_");
}

void
grace_leave_view(Replica *r)
{
    const Config *config = replica_config(r);

    if (r->in_view && !r->grace.view_opened && config != NULL
        && config_weigh(config, is_present, r) != CONFIG_MORE)
        r->grace.is_due = true;
    r->grace.view_opened = false;
}

/* Renewals arrive every r for as long as a majority exists, so K without one shows that there was
 * none, even if Corosync never installed a smaller view. */
void
grace_note_renewal(Replica *r, const char *name, const LeaseClock *clock)
{
    if (replica_is_ready(r) && is_ha_lease(name)) {
        r->grace.renewed = r->now;
        r->grace.hold_ms = clock->hold.hold_ms;
    }
}

static bool
are_all_present(const Replica *r)
{
    const Config *config = replica_config(r);

    for (size_t i = 0; config != NULL && i < config->n; i++) {
        if (!is_present(&config->voters[i], r))
            return false;
    }
    return true;
}

static int64_t
wait_left_ms(const Grace *grace, const Clocks *now)
{
    return grace->wait_ms > 0 ? MAX(grace->wait_ms - clocks_elapsed_voter(&grace->began, now), 0)
                              : 0;
}

int64_t
grace_left_ms(const Replica *r, const char *name, const Clocks *now)
{
    return g_str_has_prefix(name, "ha_agent_") ? wait_left_ms(&r->grace, now) : 0;
}

void
grace_open(Replica *r)
{
    Grace *grace = &r->grace;
    bool was_silent =
        grace->hold_ms > 0 && clocks_elapsed_voter(&grace->renewed, &r->now) >= grace->hold_ms;
    /* A new process cannot know whether there was a majority before it. */
    bool may_have_missed = !grace->has_opened && !are_all_present(r);

    if (grace->is_due || was_silent || may_have_missed) {
        lease_restart_clocks(r);
        grace->began = r->now;
        grace->has_begun = true;
        grace->wait_ms = configured_ms(r);
    } else if (wait_left_ms(grace, &r->now) > 0) {
        lease_restart_clocks(r); /* a node that has just returned needs time to take its lease */
    }
    if (are_all_present(r))
        grace->wait_ms = 0;
    grace->is_due = false;
    grace->hold_ms = 0;
    grace->has_opened = grace->view_opened = true;
    g_assert(grace->wait_ms == 0 || grace->has_begun);
}

bool
replica_in_grace(const Replica *r, const Clocks *now)
{
    if (!r->grace.has_begun)
        return false;
    int64_t elapsed_ms = clocks_elapsed_voter(&r->grace.began, now);
    g_autoptr(GPtrArray) names = replica_lease_names(r);
    for (guint i = 0; i < names->len; i++) {
        LeaseView lease;
        /* A lease without a holder keeps its last L, whatever the settings are now (S61). */
        if (is_ha_lease(names->pdata[i]) && replica_lease(r, names->pdata[i], now, &lease)
            && lease.state == LEASE_HELD
            && (elapsed_ms < lease.lapse_ms || grace_left_ms(r, names->pdata[i], now) > 0))
            return true;
    }
    return false;
}
