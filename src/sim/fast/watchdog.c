#include "sim/fast/fast_priv.h"
#include <string.h>

/* The device, quorate-watchdogd around the core's Watchdog, and lrmd's connection to it. */

static void
reset_host(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (host->power && host->boots == boots)
        host_power_off(host, "watchdog");
}

static void
device_due(Fast *fast, Host *host, uint64_t feeds, gpointer data)
{
    if (!host->device_armed || host->device_feeds != feeds)
        return;
    /* Until it stands still, up to R, it goes on as if nothing were. */
    fast_say(fast, host, "the watchdog fires");
    fast_at(fast, fast->now_ms + fast_dice(fast, 0, fast->timing.standstill_ms), host, -1,
            reset_host, host->boots, NULL, NULL);
}

static void
device_feed(Host *host)
{
    Fast *fast = host->fast;

    check_fed(host);
    host->device_armed = true;
    host->device_open = host->watchdog != NULL;
    host->device_held = host->device_open && watchdog_needs_holder(host->watchdog);
    host->device_feeds++;
    host->device_fires_ms =
        fast->now_ms + host->device_ms + fast_dice(fast, 0, fast->timing.granularity_ms);
    fast_at(fast, host->device_fires_ms, host, -1, device_due, host->device_feeds, NULL, NULL);
}

void
device_off(Host *host)
{
    host->device_armed = host->device_open = host->device_held = false;
    host->device_feeds++;
}

/* ------------------------------------------------------------------ watchdogd */

static void look(Fast *fast, Host *host, uint64_t due_ms, gpointer data);

static void
schedule_look(Host *host, int wait_ms)
{
    int64_t due_ms = host->fast->now_ms + wait_ms;

    if (due_ms < host->feed_check_ms) {
        host->feed_check_ms = due_ms;
        fast_at(host->fast, due_ms, host, PROC_WATCHDOGD, look, (uint64_t)due_ms, NULL, NULL);
    }
}

static void
look(Fast *fast, Host *host, uint64_t due_ms, gpointer data)
{
    if ((int64_t)due_ms != host->feed_check_ms)
        return;
    if (host->device_deaf == 0 && watchdog_may_feed(host->watchdog, host_now(host)))
        device_feed(host);
    host->feed_check_ms = INT64_MAX;
    schedule_look(host, watchdog_next_check_ms(host->watchdog, host_now(host)));
}

void
watchdogd_begin(Host *host)
{
    const HaTiming *timing = &host->fast->timing;

    if (!host->device_armed)
        host->device_ms = timing->device_ms;
    host->watchdog =
        watchdog_new(host->device_ms, timing->granularity_ms, host->deadlines, host->device_armed);
    host->feed_check_ms = INT64_MAX;
    schedule_look(host, 1);
    if (host->procs[PROC_LRMD].alive)
        client_ask(host);
}

typedef struct {
    HaGuardVerb verb;
    bool asks;
    HaGeneration generation;
    HaTime deadline;
    int device_ms;
    bool ok;
    bool armed;
} Message;

static bool
is_promise(const Message *message)
{
    return message->verb == HA_GUARD_PROMISE || message->verb == HA_GUARD_EXTEND;
}

static void
told(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (host->boots != boots || host->told_refusal == data)
        return;
    host->told_refusal = data;
    for (guint i = 0; i < fast->count; i++) {
        if (fast->hosts[i]->visible != NULL)
            host_reset_nodes(fast->hosts[i]);
    }
}

/* lrmd knows at once; the others look each second. */
static void
refuse(Host *host, const char *why)
{
    Fast *fast = host->fast;

    if (host->refusal == why)
        return;
    host->refusal = why;
    fast_at(fast, fast->now_ms + fast_dice(fast, 50, 1500), host, -1, told, host->boots,
            (gpointer)why, NULL);
}

static void
answered(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const Message *message = data;
    WatchdogClient *client = &host->client;

    client->known = true;
    client->asking = false;
    client->armed = message->armed;
    if (is_promise(message) && message->ok) {
        client->kept_of = message->generation;
        client->kept = message->deadline;
    }
    if (message->verb == HA_GUARD_ARM && !message->asks) {
        client->arming = false;
        client->refused = !message->ok;
        refuse(host, message->ok ? NULL : "no watchdog device");
    }
    if (is_promise(message) && !message->ok)
        client->denied = true;
    if (message->verb == HA_GUARD_CLOSE) {
        client->closing = false;
        client->closed = message->ok;
        client->closed_of = message->generation;
    }
    host_step_soon(host, PROC_LRMD);
}

/* Its file in /run is read by two: lrmd, all the time, and the next watchdogd. */
static void
save(Host *host)
{
    host->deadlines_saved = true;
    host->device_held |= host->device_open && watchdog_needs_holder(host->watchdog);
    host->file_owner = (HaGeneration){ 0, 0 };
    watchdog_deadline(host->watchdog, (HaGeneration){ 0, 0 }, &host->file_owner,
                      &host->file_deadline);
}

void
watchdogd_end(Host *host)
{
    if (host->deadlines_saved) {
        g_free(host->deadlines);
        host->deadlines = watchdog_text(host->watchdog);
    }
    host->deadlines_saved = false;
    g_clear_pointer(&host->watchdog, watchdog_free);
    /* Linux feeds the device when its last descriptor is closed. */
    if (host->power && host->device_open && !host->device_held && host->device_deaf == 0) {
        device_feed(host);
    }
    host->device_open = false;
}

static void
carry_out(Host *host, Message *message)
{
    Watchdog *watchdog = host->watchdog;
    bool device_too = false;

    switch (message->verb) {
    case HA_GUARD_ARM:
        message->ok =
            (host->device_armed || host->device_taken == 0) && watchdog_arm(watchdog, NULL);
        save(host);
        if (message->ok && !host->device_armed)
            device_feed(host);
        break;
    case HA_GUARD_PROMISE:
        message->ok = watchdog_promise(watchdog, message->generation, message->deadline,
                                       host_now(host), NULL);
        save(host);
        if (message->ok)
            check_promised(host, message->generation, message->deadline);
        if (message->ok && times_set_device(host, message->device_ms))
            device_feed(host);
        break;
    case HA_GUARD_EXTEND:
        message->ok = watchdog_promise(watchdog, message->generation, message->deadline,
                                       host_now(host), NULL);
        save(host);
        if (message->ok)
            check_extended(host, message->generation, message->deadline);
        break;
    case HA_GUARD_CLOSE:
        message->ok = watchdog_close(watchdog, message->generation, &device_too, NULL);
        save(host);
        if (message->ok)
            check_closed(host, message->generation);
        if (device_too)
            device_off(host);
        break;
    case HA_GUARD_END:
        break;
    }
    if (!is_promise(message) || !message->ok)
        fast_say(host->fast, host, "watchdogd: %s %s, device %s",
                 message->verb == HA_GUARD_ARM     ? "arm"
                 : message->verb == HA_GUARD_CLOSE ? "close"
                                                   : "promise",
                 message->ok ? "done" : "refused", host->device_armed ? "runs" : "is off");
}

static void
received(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Message *message = g_memdup2(data, sizeof *message);

    if (!message->asks)
        carry_out(host, message);
    schedule_look(host, watchdog_next_check_ms(host->watchdog, host_now(host)));
    message->armed = watchdog_armed(host->watchdog);
    host->client.back_ms = MAX(host->client.back_ms, fast->now_ms + fast_dice(fast, 0, 3));
    fast_at(fast, host->client.back_ms, host, PROC_LRMD, answered, 0, message, g_free);
}

static void
send(Host *host, const Message *message)
{
    Fast *fast = host->fast;

    if (!host->procs[PROC_WATCHDOGD].alive)
        return;
    host->client.there_ms = MAX(host->client.there_ms, fast->now_ms + fast_dice(fast, 0, 3));
    fast_at(fast, host->client.there_ms, host, PROC_WATCHDOGD, received, 0,
            g_memdup2(message, sizeof *message), g_free);
}

void
client_ask(Host *host)
{
    host->client.asking = true;
    send(host, &(Message){ .verb = HA_GUARD_ARM, .asks = true });
}

static HaOutcome
client_arm(Host *host)
{
    WatchdogClient *client = &host->client;

    if (client->known && client->armed)
        return HA_DONE;
    if (client->refused) {
        client->refused = false;
        return HA_REFUSED;
    }
    if (client->known && !client->arming) {
        client->arming = true;
        send(host, &(Message){ .verb = HA_GUARD_ARM });
    }
    return HA_PENDING;
}

static HaOutcome
client_close(Host *host, HaGeneration generation)
{
    WatchdogClient *client = &host->client;

    if (client->closed && ha_generation_compare(client->closed_of, generation) == 0) {
        client->closed = false;
        return HA_DONE;
    }
    if (client->known && !client->closing) {
        client->closing = true;
        client->closed = false;
        send(host, &(Message){ .verb = HA_GUARD_CLOSE, .generation = generation });
    }
    return HA_PENDING;
}

void
client_try_device(Host *host)
{
    enum { TRY_MS = 30000 };
    WatchdogClient *client = &host->client;
    int64_t now_ms = host->fast->now_ms;

    if (now_ms - client->asked_ms < TRY_MS) {
        client->tried = false; /* the manager is at it */
    } else if (client->tried) {
        client->tried = client_close(host, (HaGeneration){ 0, 0 }) == HA_PENDING;
    } else if (host->refusal != NULL && now_ms >= client->try_ms
               && client_arm(host) != HA_PENDING) {
        client->try_ms = now_ms + TRY_MS;
        client->tried = client->armed;
    }
}

static void
proven(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    host_step_soon(host, PROC_LRMD);
}

static HaOutcome
end_gate(Host *host, HaGeneration generation)
{
    g_autofree char *gate = ha_generation_text(generation);
    int64_t *proven_ms = g_hash_table_lookup(host->ending, gate);
    Fast *fast = host->fast;

    if (host->steps > 0 && proven_ms == NULL)
        return HA_PENDING;
    if (proven_ms == NULL) {
        proven_ms = g_new(int64_t, 1);
        *proven_ms = fast->now_ms + fast_dice(fast, 20, fast->timing.kill_ms / 2);
        g_hash_table_insert(host->ending, g_strdup(gate), proven_ms);
        g_hash_table_remove(host->gates, gate);
    }
    guest_kill_gate(host, gate);
    if (!suspend_prove_dead(host, NULL)
        || (host->unkillable != NULL && g_str_equal(host->unkillable->gate, gate)))
        return HA_REFUSED;
    if (fast->now_ms < *proven_ms) {
        fast_at(fast, *proven_ms, host, PROC_LRMD, proven, 0, NULL, NULL);
        return HA_PENDING;
    }
    return HA_DONE;
}

static HaOutcome
client_promise(Host *host, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    if (ha_generation_compare(host->client.kept_of, generation) == 0
        && host->client.kept.boot_ms >= deadline.boot_ms)
        return HA_DONE;
    if (host->client.denied) {
        host->client.denied = false;
        return HA_REFUSED;
    }
    send(host, &(Message){ .verb = verb,
                           .generation = generation,
                           .deadline = deadline,
                           .device_ms = host->device_wish_ms });
    return HA_PENDING;
}

HaOutcome
client_guard(Host *host, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    switch (verb) {
    case HA_GUARD_ARM:
        host->client.asked_ms = host->fast->now_ms;
        return client_arm(host);
    case HA_GUARD_PROMISE:
        check_acts(host, generation, "promises to be reset");
        return client_promise(host, verb, generation, deadline);
    case HA_GUARD_EXTEND:
        return client_promise(host, verb, generation, times_block_deadline(host, deadline));
    case HA_GUARD_END:
        return end_gate(host, generation);
    case HA_GUARD_CLOSE:
        return client_close(host, generation);
    }
    return HA_REFUSED;
}
