#include "sim/fast/availability.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Time: one queue of events; what is meant for a process that stands still waits until it goes on.
 */

typedef struct Event Event;
struct Event {
    Event *next; /* in its slot */
    int64_t at_ms;
    uint64_t number_in_order;
    Host *host;
    int proc; /* -1: of the world itself */
    uint64_t life;
    FastFunc func;
    uint64_t number;
    gpointer data;
    GDestroyNotify free_data;
};

int64_t
fast_dice(Fast *fast, int64_t low, int64_t high)
{
    return q_random_between(&fast->random, low, high);
}

bool
fast_chance(Fast *fast, double probability)
{
    return probability > 0 && q_random_chance(&fast->random, probability);
}

typedef struct {
    gpointer data;
    GDestroyNotify free_data;
} Kept;

static void
kept_free(gpointer data)
{
    Kept *kept = data;

    kept->free_data(kept->data);
    g_free(kept);
}

gpointer
fast_keep(Fast *fast, gpointer data, GDestroyNotify free_data)
{
    Kept *kept = g_new(Kept, 1);

    *kept = (Kept){ data, free_data };
    g_ptr_array_add(fast->kept, kept);
    return data;
}

/*
 * Events wait in a wheel with a slot for each millisecond, in their order; those of its next turns
 * stand behind them.
 */
enum { SLOTS = 1 << 14 };

struct Slot {
    Event *first, *last;
};

static bool
is_before(const Event *a, const Event *b)
{
    return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : a->number_in_order < b->number_in_order;
}

static void
wheel_push(Slot *wheel, Event *event)
{
    Slot *slot = &wheel[event->at_ms % SLOTS];
    Event **at = &slot->first;

    if (slot->last != NULL && is_before(slot->last, event))
        at = &slot->last->next;
    while (*at != NULL && is_before(*at, event))
        at = &(*at)->next;
    event->next = *at;
    *at = event;
    if (event->next == NULL)
        slot->last = event;
}

/* The first one from @now_ms on and not after @until_ms; or NULL. */
static Event *
wheel_pop(Slot *wheel, int64_t now_ms, int64_t until_ms)
{
    for (; now_ms <= until_ms; now_ms++) {
        Slot *slot = &wheel[now_ms % SLOTS];
        Event *first = slot->first;
        if (first == NULL || first->at_ms > now_ms)
            continue;
        slot->first = first->next;
        if (slot->first == NULL)
            slot->last = NULL;
        return first;
    }
    return NULL;
}

static void
event_free(Event *event)
{
    if (event->free_data != NULL)
        event->free_data(event->data);
    g_free(event);
}

void
fast_at(Fast *fast, int64_t at_ms, Host *host, int proc, FastFunc func, uint64_t number,
        gpointer data, GDestroyNotify free_data)
{
    Event *event = g_new(Event, 1);

    *event = (Event){
        NULL,           MAX(at_ms, fast->now_ms),
        ++fast->events, host,
        proc,           proc >= 0 ? host->procs[proc].life : 0,
        func,           number,
        data,           free_data,
    };
    wheel_push(fast->wheel, event);
}

static void
deliver(Fast *fast, Event *event)
{
    Host *host = event->host;

    if (event->proc >= 0) {
        const Proc *proc = &host->procs[event->proc];
        if (!host->power || !proc->alive || proc->life != event->life) {
            event_free(event);
            return;
        }
        if (host->frozen > 0 || proc->stopped > 0) {
            g_ptr_array_add(host->deferred, event);
            return;
        }
    }
    event->func(fast, host, event->number, event->data);
    event_free(event);
}

void
fast_after_stall(Host *host, FastFunc func, uint64_t number, gpointer data,
                 GDestroyNotify free_data)
{
    Fast *fast = host->fast;

    Event *event = g_new(Event, 1);
    *event = (Event){ NULL,     fast->now_ms, ++fast->events,
                      host,     PROC_LRMD,    host->procs[PROC_LRMD].life,
                      func,     number,       data,
                      free_data };
    g_ptr_array_add(host->deferred, event);
}

/* Everything that waited comes in its order, before anything new. */
void
fast_resume(Host *host)
{
    GPtrArray *waited = host->deferred;

    host->deferred = g_ptr_array_new();
    for (guint i = 0; i < waited->len; i++) {
        Event *event = waited->pdata[i];
        event->at_ms = host->fast->now_ms;
        wheel_push(host->fast->wheel, event);
    }
    g_ptr_array_unref(waited);
}

void
fast_drop_deferred(Host *host)
{
    for (guint i = 0; i < host->deferred->len; i++)
        event_free(host->deferred->pdata[i]);
    g_ptr_array_set_size(host->deferred, 0);
}

void
fast_trace(Fast *fast, const char *by, const HaEvent *event)
{
    if (fast->tell != NULL)
        fast->tell((double)fast->now_ms / 1000, by, event, fast->tell_data);
}

void
fast_trace_manager(Host *host, ProcKind proc, const HaEvent *event)
{
    if (host->fast->tell == NULL)
        return;
    g_autofree char *by = g_strdup_printf("%s/%s", host->name, proc == PROC_CRMD ? "crm" : "lrm");
    fast_trace(host->fast, by, event);
}

void
fast_say(Fast *fast, Host *host, const char *format, ...)
{
    va_list arguments;

    if (fast->tell == NULL)
        return;
    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    g_autoptr(HaEvent) event = ha_event_new(HA_EVENT_REPORT, HA_F_TEXT, text, HA_F_END);
    fast_trace(fast, host != NULL ? host->name : "world", event);
}

/* ------------------------------------------------------------------ a history */

static void
tick(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    check_tick(fast);
    if (fast->copies != NULL)
        copies_tick(fast);
    if (fast->combined != NULL)
        combined_tick(fast);
    fast_at(fast, fast->now_ms + 200, NULL, -1, tick, 0, NULL, NULL);
}

static void
power_on(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    host_power_on(host);
}

static bool
first_files(Fast *fast, State *state, gpointer data)
{
    for (guint i = 0; i < fast->result->guests; i++) {
        const char *node = fast->hosts[fast_dice(fast, 0, fast->count - 1)]->name;
        state_add_config(fast, state, fault_guest(100 + i, node, true));
    }
    if (fast_dice(fast, 0, 3) == 0)
        state->world.rules_text = fast_keep(
            fast, g_strdup("node-affinity: home\n\tresources vm:100\n\tnodes node2:2,node1\n"),
            g_free);
    if (fast->options->combined_rules)
        state->world.rules_text = (char *)combined_draw(fast, fast_dice(fast, 0, G_MAXINT));
    if (fast->has_power)
        power_configure(fast, state);
    return true;
}

static guint
draw_hosts(Fast *fast)
{
    int64_t dice = fast_dice(fast, 0, 199);

    if (dice < 150)
        return (guint)fast_dice(fast, 3, 5);
    if (dice < 190)
        return (guint)fast_dice(fast, 6, 8);
    return (guint)(dice < 199 ? fast_dice(fast, 9, 16) : fast_dice(fast, 17, FAST_HOSTS));
}

/* What stays as it is through one history: size, profile, device, how busy the hosts are. */
static void
draw_world(Fast *fast)
{
    static const double swapped_out[] = { 0, 0, 0, 0.02, 0.1 };
    const FastOptions *options = fast->options;
    guint hosts = draw_hosts(fast), guests = (guint)fast_dice(fast, 3, 10);
    bool steady = fast_dice(fast, 0, 3) == 0, fine = fast_dice(fast, 0, 3) == 0;

    fast->count = options->hosts > 0 ? options->hosts : hosts;
    fast->result->hosts = fast->count;
    fast->result->guests = options->guests > 0 ? options->guests : guests;
    fast->profile = options->profile != NULL ? options->profile : steady ? "steady" : "fast";
    fast->has_power = fast_dice(fast, 0, 2) == 0;
    fast->swapped_out = swapped_out[fast_dice(fast, 0, G_N_ELEMENTS(swapped_out) - 1)];
    HaTimingFacts facts = { .nodes = (int)fast->count, .granularity_ms = -1, .standstill_ms = -1 };
    if (fine) { /* as the lab's device */
        facts.granularity_ms = 0;
        facts.standstill_ms = 200;
    }
    bool known = ha_timing(fast->profile, &facts, &fast->timing, NULL);
    g_assert(known);
    fast->first_timing = fast->timing;
}

void
fast_begin(Fast *fast, uint64_t seed)
{
    q_random_seed(&fast->random, seed);
    fast->wheel = g_new0(Slot, SLOTS);
    fast->kept = g_ptr_array_new_with_free_func(kept_free);
    fast->qemus = g_ptr_array_new();
    fast->alive = g_ptr_array_new();
    fast->runs = g_ptr_array_new();
    fast->leases = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    fast->truths = g_hash_table_new_full(check_hash, check_equal, NULL, g_free);
    fast->decided = g_hash_table_new(NULL, NULL);
    fast->granted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    fast->lost_since = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    fast->paces = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    fast->owed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    fast->frozen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    fast->ran_on = g_hash_table_new(g_str_hash, g_str_equal);
    fast->sick = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    fast->failures = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
}

/* In one history of six, some disks or the witness are slow throughout. */
static void
draw_delays(Fast *fast, guint seed)
{
    if (fault_mix(seed, 4, 4) % 6 != 0)
        return;
    fast->witness_ms = fast->witness ? fault_mix(seed, 5, 5) % 3000 : 0;
    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];

        if (fault_bit(fault_mix(seed, 6, 6), i))
            host->disk_ms = host->usual_disk_ms = fault_bit(seed, 1) ? 200 : 1500;
        fast->slowest_disk_ms = MAX(fast->slowest_disk_ms, host->disk_ms);
    }
}

static void
set_up(Fast *fast, uint64_t seed, const GArray *faults)
{
    fast_begin(fast, seed);
    draw_world(fast);
    fast->witness = fast->count % 2 == 0 && seed % 2 == 1; /* without one, two can lose none */
    for (guint i = 0; i < fast->count; i++)
        host_new(fast, i, NULL);
    draw_delays(fast, (guint)seed);
    fast->disk_dice = fault_mix((guint)seed, 1, 1) | 1;
    fast->drain_hangs = fault_mix((guint)seed, 2, 2) % 3 == 0 ? 1 : 0.15;
    copies_begin(fast, seed);
    cfs_begin(fast);
    cfs_edit(fast, first_files, NULL);
    for (guint i = 0; i < fast->count; i++)
        fast_at(fast, fast_dice(fast, 0, 500), fast->hosts[i], -1, power_on, 0, NULL, NULL);
    for (guint i = 0; i < faults->len; i++) {
        FaultPlan *plan = &g_array_index(faults, FaultPlan, i);
        fast_at(fast, plan->at_ms, fast->hosts[plan->host % fast->count], -1, fault_begin, 0, plan,
                NULL);
    }
}

static void
qemu_free(gpointer data)
{
    Qemu *qemu = data;

    g_free(qemu->sid);
    g_free(qemu->boot);
    g_free(qemu->start_id);
    g_free(qemu->gate);
    if (qemu->task != NULL)
        task_unref(qemu->task);
    g_free(qemu);
}

void
fast_end(Fast *fast)
{
    for (int i = 0; i < SLOTS; i++) {
        for (Event *event = fast->wheel[i].first, *next; event != NULL; event = next) {
            next = event->next;
            event_free(event);
        }
    }
    for (guint i = 0; i < fast->count; i++)
        host_free(fast->hosts[i]);
    for (guint i = 0; i < fast->qemus->len; i++)
        qemu_free(fast->qemus->pdata[i]);
    cfs_end(fast);
    g_ptr_array_unref(fast->qemus);
    g_ptr_array_unref(fast->alive);
    g_ptr_array_unref(fast->runs);
    g_free(fast->wheel);
    g_hash_table_unref(fast->leases);
    g_hash_table_unref(fast->truths);
    g_hash_table_unref(fast->granted);
    g_hash_table_unref(fast->decided);
    g_hash_table_unref(fast->lost_since);
    g_hash_table_unref(fast->owed);
    g_hash_table_unref(fast->frozen);
    g_hash_table_unref(fast->paces);
    g_hash_table_unref(fast->failures);
    g_hash_table_unref(fast->ran_on);
    g_hash_table_unref(fast->sick);
    g_ptr_array_unref(fast->kept);
}

void
fast_go_until(Fast *fast, int64_t until_ms)
{
    for (Event *event;
         !fast->over && (event = wheel_pop(fast->wheel, fast->now_ms, until_ms)) != NULL;) {
        fast->now_ms = event->at_ms;
        deliver(fast, event);
    }
}

void
fast_go(Fast *fast)
{
    fast_at(fast, 100, NULL, -1, tick, 0, NULL, NULL);
    fast_go_until(fast, fast->options->length_ms);
}

static void
write_event(double t, const char *by, const HaEvent *event, gpointer file)
{
    g_autofree char *line = ha_event_json(event, t, by);
    fprintf(file, "%s\n", line);
}

void
fast_run(uint64_t seed, const FastOptions *options, const GArray *faults, FastResult *result)
{
    Fast fast = { .options = options,
                  .result = result,
                  .tell = options->trace != NULL ? write_event : NULL,
                  .tell_data = options->trace };

    fast_result_begin(result);
    set_up(&fast, seed, faults);
    fast_go(&fast);
    if (options->checks_availability)
        availability_check(&fast, faults);
    fast_end(&fast);
}

void
fast_result_begin(FastResult *result)
{
    *result = (FastResult){ .failovers = g_array_new(FALSE, FALSE, sizeof(int64_t)) };
}

void
fast_result_clear(FastResult *result)
{
    g_clear_pointer(&result->violation, g_free);
    g_clear_pointer(&result->failovers, g_array_unref);
}

Host *
host_find(Fast *fast, const char *name)
{
    for (guint i = 0; i < fast->count; i++) {
        if (g_strcmp0(fast->hosts[i]->name, name) == 0)
            return fast->hosts[i];
    }
    return NULL;
}
