#include <string.h>
#include "base/datacenter_cfg.h"
#include "cfs/core/replica_priv.h"

/*
 * S59: after a time without a majority, this voter counts L again from its next OPEN. Nodes that
 * return a little later than the first majority then still hold their leases, and resume their
 * suspended VMs. For the time of the option `ha: grace`, it also agrees to the lapse of no lease of
 * a node that has been missing since.
 *
 * One node cannot tell an outage from its own absence. So each member of a view reports for how
 * long it was without a majority, and the shortest time counts. The reports also carry a running
 * wait to the nodes that join.
 */

enum {
    DEFAULT_GRACE_S = 60,
    GRACE_MAX_S = 3600,
    RESTART_MS = 5000, /* a restart of cfsd that interrupts the majority this long is an outage */
    WITNESS_LOST_MS = 2000, /* so is a witness that still fails after this long */
};

static char *
text_of(const Tree *tree, const char *path)
{
    const TreeEntry *file = tree_lookup(tree, path);
    gsize size = 0;
    const char *data =
        file != NULL && file->data != NULL ? g_bytes_get_data(file->data, &size) : NULL;

    return g_strndup(data != NULL ? data : "", size);
}

static int64_t
configured_ms(const Replica *r)
{
    g_autofree char *text = text_of(r->accepted->tree, DATACENTER_FILE);
    g_autoptr(QPropertyString) ha = datacenter_parts(text, "ha");

    return q_property_int(ha, "grace", DEFAULT_GRACE_S) * 1000;
}

/* ------------------------------------------------------------------ the wait for missing nodes */

static int64_t
wait_left_ms(const Replica *r, const Clocks *now)
{
    const GraceWait *wait = &r->grace.own.wait;

    if (wait->n_nodes == 0 || now->mono_ms - wait->began_ms >= GRACE_MAX_S * 1000L)
        return 0;
    g_autofree char *ended = text_of(r->accepted->tree, REPLICA_GRACE_ENDED_FILE);
    if (g_ascii_strtoull(ended, NULL, 16) == wait->id)
        return 0;
    return MAX(wait->began_ms + configured_ms(r) - now->mono_ms, 0);
}

static bool
contains(const uint32_t *nodes, size_t n, uint32_t node_id)
{
    for (size_t i = 0; i < n; i++) {
        if (nodes[i] == node_id)
            return true;
    }
    return false;
}

static bool
is_awaited(const Replica *r, const char *name, LeaseState state, uint32_t holder)
{
    const GraceWait *wait = &r->grace.own.wait;

    return state == LEASE_HELD && contains(wait->nodes, wait->n_nodes, holder)
           && g_str_has_prefix(name, "ha_agent_");
}

int64_t
grace_left_ms(const Replica *r, const char *name, const LeaseRecord *lease, const Clocks *now)
{
    return is_awaited(r, name, lease->state, lease->node_id) ? wait_left_ms(r, now) : 0;
}

static void
begin_wait(Replica *r)
{
    const Config *config = r->plan->config;
    GraceWait *wait = &r->grace.own.wait;

    *wait = (GraceWait){ .id = r->plan->epoch.plan, .began_ms = r->now.mono_ms };
    for (size_t i = 0; i < config->n; i++)
        wait->nodes[wait->n_nodes++] = config->voters[i].node_id;
}

/* A node that has returned is waited for no more, but needs time to take its lease. */
static void
drop_returned(Replica *r)
{
    GraceWait *wait = &r->grace.own.wait;
    size_t n = wait_left_ms(r, &r->now) > 0 ? wait->n_nodes : 0;

    wait->n_nodes = 0;
    for (size_t i = 0; i < n; i++) {
        if (replica_member(r, wait->nodes[i]) != NULL)
            lease_restart_clocks(r, wait->nodes[i], 0);
        else
            wait->nodes[wait->n_nodes++] = wait->nodes[i];
    }
}

/* ------------------------------------------------------------------ time without a majority */

static bool
is_present(const ConfigVoter *voter, gconstpointer replica)
{
    return replica_member(replica, voter->node_id) != NULL;
}

/* Renewals arrive every r for as long as a majority exists, so K without one shows that there was
 * none, even if Corosync never installed a smaller view. That needs a holder that is still there.
 * Returns: for how long none has arrived; 0: less than K */
static int64_t
silence_ms(const Replica *r, const uint32_t *members, size_t n)
{
    int64_t last_ms = r->grace.view_ms, hold_ms = INT64_MAX;
    GHashTableIter iter;
    gpointer name, value;

    g_hash_table_iter_init(&iter, r->clocks); /* a maximum and a minimum: in any order */
    while (g_hash_table_iter_next(&iter, &name, &value)) {
        const LeaseClock *clock = value;
        LeaseRecord lease;

        if (clock->renewed_mono_ms <= r->grace.opened_ms || !g_str_has_prefix(name, "ha_"))
            continue;
        last_ms = MAX(last_ms, clock->renewed_mono_ms);
        if (record_lease(r->accepted->records, name, &lease) && lease.state == LEASE_HELD
            && contains(members, n, lease.node_id))
            hold_ms = MIN(hold_ms, lease.hold_ms);
    }
    return r->now.mono_ms - last_ms >= hold_ms ? r->now.mono_ms - last_ms : 0;
}

void
grace_leave_view(Replica *r, const uint32_t *members, size_t n)
{
    Grace *grace = &r->grace;
    const Config *config = replica_config(r);
    bool had_majority = grace->view_opened
                        || (config != NULL && config_weigh(config, is_present, r) == CONFIG_MORE);

    grace->own.lost_ms +=
        had_majority ? silence_ms(r, members, n) : MAX(r->now.mono_ms - grace->view_ms, 1);
    grace->view_ms = r->now.mono_ms;
    grace->view_opened = false;
    g_array_set_size(grace->reports, 0);
}

/* Half of the votes and the witness are a majority, however slowly the witness responds. */
void
grace_witness_failed(Replica *r)
{
    Grace *grace = &r->grace;

    if (r->plan != NULL || r->now.mono_ms - grace->view_ms < WITNESS_LOST_MS
        || grace->own.lost_ms >= RESTART_MS)
        return;
    grace->own.lost_ms = RESTART_MS;
    grace_send_report(r);
}

/* ------------------------------------------------------------------ reports */

/* The report follows a HEARD without entries. */
void
grace_send_report(Replica *r)
{
    const GraceReport *own = &r->grace.own;

    if (r->members->len < 2)
        return;
    GByteArray *message = replica_message(r, MESSAGE_HEARD, false);
    q_put_u64(message, r->database);
    q_put_var(message, 0);
    q_put_var(message, 0);
    q_put_var(message, own->epoch);
    q_put_var(message, (uint64_t)own->lost_ms);
    q_put_u64(message, own->wait.id);
    q_put_var(message, (uint64_t)(r->now.mono_ms - own->wait.began_ms));
    q_put_var(message, own->wait.n_nodes);
    for (size_t i = 0; i < own->wait.n_nodes; i++)
        q_put_var(message, own->wait.nodes[i]);
    cluster_version_put_report(r, message);
    replica_multicast(r, message);
}

void
grace_read_report(Replica *r, uint32_t node_id, QReader *reader)
{
    GArray *reports = r->grace.reports;
    GraceReport report = { .node_id = node_id, .epoch = q_get_var(reader) };

    report.lost_ms = (int64_t)q_get_var_max(reader, INT64_MAX / 2);
    report.wait.id = q_get_u64(reader);
    report.wait.began_ms = r->now.mono_ms - (int64_t)q_get_var_max(reader, INT64_MAX / 2);
    report.wait.n_nodes = q_get_var_max(reader, CONFIG_VOTERS_MAX);
    for (size_t i = 0; i < report.wait.n_nodes && !reader->failed; i++)
        report.wait.nodes[i] = (uint32_t)q_get_var_max(reader, UINT32_MAX);
    if (reader->failed || node_id == r->node_id)
        return;
    for (guint i = reports->len; i > 0; i--) {
        if (g_array_index(reports, GraceReport, i - 1).node_id == node_id)
            g_array_remove_index(reports, i - 1);
    }
    g_array_append_val(reports, report);
}

/* What the members of the plan know together. */
typedef struct {
    int64_t lost_ms;    /* the shortest; INT64_MAX: every process is new, and cannot know */
    bool has_restarted; /* one of them is new */
    GraceReport newest;
} Knowledge;

static void
add_report(Knowledge *known, const GraceReport *report)
{
    if (report->epoch == 0)
        known->has_restarted = true;
    else
        known->lost_ms = MIN(known->lost_ms, report->lost_ms);
    if (report->epoch > known->newest.epoch)
        known->newest = *report;
}

static Knowledge
gather_reports(const Replica *r)
{
    Knowledge known = { .lost_ms = INT64_MAX };

    add_report(&known, &r->grace.own);
    for (guint i = 0; i < r->grace.reports->len; i++) {
        const GraceReport *report = &g_array_index(r->grace.reports, GraceReport, i);
        const Member *member = replica_member(r, report->node_id);

        if (member != NULL && member->in_plan)
            add_report(&known, report);
    }
    return known;
}

/* ------------------------------------------------------------------ an epoch opens */

static bool
are_all_present(const Replica *r)
{
    const Config *config = r->plan->config;

    for (size_t i = 0; i < config->n; i++) {
        if (!is_present(&config->voters[i], r))
            return false;
    }
    return true;
}

/* No renewal counts while half of the votes wait for the witness, which may have hidden a short
 * outage. The other half gets L - K to return, as after any expiry of its lease. */
static void
allow_for_witness(Replica *r)
{
    const Config *config = r->plan->config;

    for (size_t i = 0; i < config->n; i++) {
        g_autofree char *name = g_strdup_printf("ha_agent_%s_lock", config->voters[i].node);
        LeaseRecord lease;

        if (record_lease(r->accepted->records, name, &lease) && lease.state == LEASE_HELD)
            lease_restart_clocks(r, lease.node_id, lease.hold_ms);
    }
}

void
grace_open(Replica *r)
{
    Grace *grace = &r->grace;
    Knowledge known = gather_reports(r);
    bool was_lost = known.lost_ms == INT64_MAX ? !are_all_present(r) : known.lost_ms > 0;

    grace->own.wait = known.newest.wait;
    if (was_lost) {
        lease_restart_clocks(r, 0, 0);
        grace->restarted = r->now;
        grace->has_restarted = true;
        if (!known.has_restarted || known.lost_ms >= RESTART_MS)
            begin_wait(r);
    } else if (r->plan->half != NULL && !grace->view_opened) {
        allow_for_witness(r);
    }
    drop_returned(r);
    grace->own.epoch = r->plan->epoch.number;
    grace->own.lost_ms = 0;
    grace->opened_ms = r->now.mono_ms;
    grace->view_opened = true;
}

ReplicaGrace
replica_grace(const Replica *r, const Clocks *now)
{
    ReplicaGrace grace = { .nodes = g_ptr_array_new() };
    int64_t left_ms = wait_left_ms(r, now);

    if (!r->grace.has_restarted && left_ms == 0)
        return grace;
    g_autoptr(GPtrArray) names = replica_lease_names(r);
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        LeaseView lease;

        /* A lease without a holder keeps its last L, whatever the settings are now (S61). */
        if (!g_str_has_prefix(name, "ha_") || !replica_lease(r, name, now, &lease)
            || lease.state != LEASE_HELD)
            continue;
        grace.is_recent = grace.is_recent
                          || (r->grace.has_restarted
                              && clocks_elapsed_voter(&r->grace.restarted, now) < lease.lapse_ms);
        if (left_ms > 0 && is_awaited(r, name, lease.state, lease.node_id)) {
            g_ptr_array_add(grace.nodes, (gpointer)lease.node);
            grace.id = r->grace.own.wait.id;
            grace.left_ms = MAX(grace.left_ms, lease.left_ms);
        }
    }
    return grace;
}
