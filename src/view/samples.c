#include "view/view_priv.h"
#include <string.h>

static void
sample_clear(gpointer data)
{
    ViewSample *sample = data;

    g_free(sample->name);
    g_free(sample->tags);
    g_free(sample->lock);
}

void
view_sample_unref(gpointer sample)
{
    g_atomic_rc_box_release_full(sample, sample_clear);
}

static double
measured(const ViewGuestFacts *facts, int field)
{
    const ViewFigures *figures = facts->figures;

    if (strcmp(facts->status, "stopped") == 0) {
        return 0;
    }
    /* Just after a start, the newest line is still that of the stopped VM. */
    double value = strcmp(facts->status, "running") == 0 ? view_figure(figures, field) : -1;
    return value >= 0 && view_figure(figures, GUEST_CPU) >= 0
                   && strcmp(figures->fields[GUEST_STATUS], "running") == 0
               ? value
               : -1;
}

ViewSample *
view_sample_new(const ViewGuest *guest, const ViewGuestFacts *facts)
{
    ViewSample *sample = g_atomic_rc_box_new0(ViewSample);

    *sample = (ViewSample){
        .vmid = facts->vmid,
        .name = guest->name != NULL ? g_strdup(guest->name) : g_strdup_printf("VM %u", facts->vmid),
        .tags = g_strdup(guest->tags),
        .lock = g_strdup(guest->lock),
        .node = facts->node,
        .type = facts->type,
        .status = facts->status,
        .ha_state = facts->state,
        .pool = facts->pool,
        .halt = facts->halt,
        .template = guest->template,
        .onboot = guest->onboot,
        .is_exempt = guest->is_exempt,
        .needs_root = guest->needs_root,
        .values = { [VIEW_UPTIME] = measured(facts, GUEST_UPTIME),
                    [VIEW_CPU] = measured(facts, GUEST_CPU),
                    [VIEW_CPUS] = guest->cpus,
                    [VIEW_MEMORY_USED] = measured(facts, GUEST_MEM),
                    [VIEW_MEMORY] = (double)guest->memory_bytes,
                    [VIEW_DISK] = (double)guest->disk_bytes,
                    [VIEW_NET_IN] = measured(facts, GUEST_NETIN),
                    [VIEW_NET_OUT] = measured(facts, GUEST_NETOUT),
                    [VIEW_DISK_READ] = measured(facts, GUEST_DISKREAD),
                    [VIEW_DISK_WRITE] = measured(facts, GUEST_DISKWRITE) },
    };
    return sample;
}

static int
compare_vmids(gconstpointer a, gconstpointer b)
{
    uint32_t x = (*(ViewSample *const *)a)->vmid, y = (*(ViewSample *const *)b)->vmid;

    return x < y ? -1 : x > y;
}

GPtrArray *
view_samples(ClusterView *view)
{
    GPtrArray *samples = g_ptr_array_new_with_free_func(view_sample_unref);
    GHashTableIter iter;
    gpointer value;

    g_mutex_lock(&view->lock);
    g_hash_table_iter_init(&iter, view->rows);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const ViewRow *row = value;

        if (row->sample != NULL) {
            g_ptr_array_add(samples, g_atomic_rc_box_acquire(row->sample));
        }
    }
    g_mutex_unlock(&view->lock);
    g_ptr_array_sort(samples, compare_vmids);
    return samples;
}

JsonArray *
view_rows(ClusterView *view, const char *type)
{
    g_autoptr(GBytes) text = view_text(view, ACCESS_ROOT, type);
    g_autoptr(JsonNode) rows =
        q_json_parse(g_bytes_get_data(text, NULL), (gssize)g_bytes_get_size(text), NULL);

    return rows != NULL ? json_node_dup_array(rows) : json_array_new();
}

bool
view_is_ready(ClusterView *view)
{
    g_mutex_lock(&view->lock);
    bool ready = view->ready;
    g_mutex_unlock(&view->lock);
    return ready;
}

bool
view_ha_is_disarmed(ClusterView *view)
{
    g_mutex_lock(&view->lock);
    bool disarmed = view->ha_disarmed;
    g_mutex_unlock(&view->lock);
    return disarmed;
}
