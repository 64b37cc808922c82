#include "ops/shutdown/core/view.h"

ShutdownView *
shutdown_view_new(ShutdownRecord *record)
{
    ShutdownView *view = g_new0(ShutdownView, 1);

    view->node = "";
    view->online = g_ptr_array_new_with_free_func(g_free);
    view->boots = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    view->reports = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                          (GDestroyNotify)shutdown_report_free);
    view->record = record;
    view->off_s = record->off_s;
    return view;
}

void
shutdown_view_free(ShutdownView *view)
{
    g_ptr_array_unref(view->online);
    g_hash_table_unref(view->boots);
    g_hash_table_unref(view->reports);
    shutdown_record_free(view->record);
    g_free(view);
}

void
shutdown_view_add_online(ShutdownView *view, const char *node, const char *report)
{
    g_autoptr(ShutdownReport) parsed = shutdown_report_parse(report);
    /* Without quorum, the known boots may be out of date. */
    const char *boot = view->quorate ? shutdown_boot_of(view, node, NULL) : NULL;

    g_ptr_array_add(view->online, g_strdup(node));
    if (parsed != NULL && (boot == NULL || g_str_equal(boot, parsed->boot))) {
        g_hash_table_insert(view->reports, g_strdup(node), g_steal_pointer(&parsed));
    }
}

const ShutdownReport *
shutdown_report_of(const ShutdownView *view, const char *node)
{
    return g_hash_table_lookup(view->reports, node);
}

const char *
shutdown_boot_of(const ShutdownView *view, const char *node, const char *fallback)
{
    const char *boot = g_hash_table_lookup(view->boots, node);

    return boot != NULL ? boot : fallback;
}

bool
shutdown_is_online(const ShutdownView *view, const char *node)
{
    return g_ptr_array_find_with_equal_func(view->online, node, g_str_equal, NULL);
}

bool
shutdown_has_rebooted(const ShutdownView *view, const char *node)
{
    const ShutdownNode *entry = shutdown_record_node(view->record, node);

    return entry != NULL
           && !g_str_equal(entry->boot != NULL ? entry->boot : "",
                           shutdown_boot_of(view, node, ""));
}

/* The calling node may be lost before another one has seen its report. A reboot of any node may be
 * the power-on, so from then on only reports count. */
static bool
record_is_current(const ShutdownView *view)
{
    bool any = false;

    for (guint i = 0; i < view->online->len; i++) {
        if (shutdown_has_rebooted(view, view->online->pdata[i])) {
            return false;
        }
        any = any || shutdown_record_node(view->record, view->online->pdata[i]) != NULL;
    }
    return any && view->quorate && shutdown_record_is(view->record, SHUTDOWN_RECORD_STOPPING);
}

/* Each side of a partition may have its own request, so times are compared too. The clocks may have
 * been set back since a power-off, so one that the request knows of does not count. */
bool
shutdown_is_over(const ShutdownView *view, const ShutdownRequest *request)
{
    const ShutdownRecord *record = view->record;

    if (request == NULL) {
        return false;
    }
    bool is_recorded = record->request != NULL && g_str_equal(record->request->id, request->id);
    return (view->off_s > request->known_off_s && request->started_at_s <= view->off_s
            && view->off_s <= view->now_s)
           || (is_recorded
               && (shutdown_record_is(record, SHUTDOWN_RECORD_STARTING)
                   || shutdown_record_is(record, SHUTDOWN_RECORD_DONE)));
}

int64_t
shutdown_recorded_off_s(const ShutdownView *view)
{
    bool is_known =
        view->off_s >= view->record->request->started_at_s && view->off_s <= view->now_s;

    return is_known ? view->off_s : view->now_s;
}

bool
shutdown_replaces(const ShutdownView *view, const ShutdownRequest *request,
                  const ShutdownRequest *known)
{
    return known == NULL || request->deadline_s < known->deadline_s
           || shutdown_is_over(view, known);
}

static ShutdownRequest *
earlier(const ShutdownView *view, ShutdownRequest *request, ShutdownRequest *other)
{
    return other != NULL && other->deadline_s > view->now_s && !shutdown_is_over(view, other)
                   && (request == NULL || other->deadline_s < request->deadline_s)
               ? other
               : request;
}

static ShutdownRequest *
recorded_request(const ShutdownView *view)
{
    return record_is_current(view) ? earlier(view, NULL, view->record->request) : NULL;
}

/* Just after the power-on, the known boots of the other nodes are still the recorded ones. Only its
 * own boot tells a node then that the shutdown is over, so an unrecorded node needs a report. */
ShutdownRequest *
shutdown_in_progress(const ShutdownView *view)
{
    ShutdownRequest *request =
        shutdown_record_node(view->record, view->node) != NULL ? recorded_request(view) : NULL;

    for (guint i = 0; i < view->online->len; i++) {
        const ShutdownReport *report = shutdown_report_of(view, view->online->pdata[i]);

        if (shutdown_goes_down(report) && report->phase != SHUTDOWN_OFF) {
            request = earlier(view, request, report->request);
        }
    }
    return request;
}

ShutdownRequest *
shutdown_request_for(const ShutdownView *view, const char *new_id, const char *user, int64_t now_s,
                     int64_t timeout_s, int64_t wait_s)
{
    const ShutdownRequest *running = shutdown_in_progress(view);
    const char *id = running != NULL && *running->id != '\0' ? running->id : new_id;
    ShutdownRequest *request = shutdown_request_new(id, user, now_s, timeout_s, wait_s);

    request->known_off_s = view->off_s;
    return request;
}

bool
shutdown_allows_startup(const ShutdownView *view)
{
    return view->quorate && shutdown_in_progress(view) == NULL && recorded_request(view) == NULL;
}

/* ------------------------------------------------------------------ the record of a shutdown */

bool
shutdown_is_recorded(const ShutdownView *view, const ShutdownRequest *request)
{
    const ShutdownRecord *record = view->record;

    return g_str_equal(record->request != NULL ? record->request->id : "", request->id)
           || (shutdown_record_is(record, SHUTDOWN_RECORD_STOPPING)
               && shutdown_record_node(record, view->node) != NULL
               && !shutdown_has_rebooted(view, view->node));
}

/* The power fails again before the last shutdown's nodes and VMs are back. */
static void
inherit(ShutdownRecord *record, const ShutdownRecord *former)
{
    for (guint i = 0; i < former->vms->len; i++) {
        ShutdownVm *vm = former->vms->pdata[i];
        const ShutdownNode *entry = shutdown_record_node(former, vm->node);

        /* Of a closed record, only the VMs of the plain nodes have yet to start. */
        if (!shutdown_record_is_open(former) && (entry == NULL || !entry->is_plain)) {
            continue;
        }
        if (shutdown_vm_find(record->vms, vm->vmid) == NULL) {
            shutdown_vms_add(record->vms, vm);
        }
        if (entry != NULL && shutdown_record_node(record, vm->node) == NULL) {
            shutdown_record_add_node(record, entry->name, entry->boot, entry->is_plain)->stored =
                entry->stored != NULL ? json_object_ref(entry->stored) : NULL;
        }
    }
}

static const char *
ha_mode_to_restore(const ShutdownRecord *former, const ShutdownHaFacts *ha)
{
    if ((former->ha != NULL && shutdown_record_is_open(former)) || ha->is_for_shutdown) {
        return former->ha != NULL ? former->ha : SHUTDOWN_HA_ARMED;
    }
    if (ha->disarm_mode == NULL || ha->arming_is_queued) {
        return ha->has_resources ? SHUTDOWN_HA_ARMED : NULL;
    }
    return ha->is_disarmed ? NULL : ha->disarm_mode;
}

ShutdownRecord *
shutdown_record_begin(const ShutdownView *view, ShutdownRequest *request, const GPtrArray *vms,
                      GPtrArray *plain, const ShutdownHaFacts *ha)
{
    ShutdownRecord *record = shutdown_record_parse(NULL);

    record->state = SHUTDOWN_RECORD_STOPPING;
    record->request = shutdown_request_ref(request);
    record->off_s = view->off_s;
    record->ha = g_strdup(ha_mode_to_restore(view->record, ha));
    shutdown_vms_add_all(record->vms, vms);
    for (guint i = 0; i < view->online->len; i++) {
        const char *node = view->online->pdata[i];

        shutdown_record_add_node(record, node, shutdown_boot_of(view, node, ""),
                                 g_ptr_array_find_with_equal_func(plain, node, g_str_equal, NULL));
    }
    if (shutdown_record_is_open(view->record) || view->record->starter != NULL) {
        inherit(record, view->record);
    }
    return record;
}
