#include "ha/keeper.h"
#include <string.h>
#include "cfs/client/generation_json.h"
#include "ha/world/mirror.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    RENEW_GAP_MS = 100, /* a hurried manager does not flood the group */
    RENEWALS_MAX = 16,  /* under way; more would only wait behind these */
    ASK_AGAIN_MIN_MS = 20,
    ASK_AGAIN_MS = 100,     /* how long it may still live is not known */
    ASK_AGAIN_MAX_MS = 500, /* the holder may have released it, or its node come back */
    RELEASE_AGAIN_MS = 500,
};

typedef enum {
    KEEPER_IDLE,
    KEEPER_TAKING,
    KEEPER_HELD,
    KEEPER_OVER, /* the generation is over for us, whatever others know */
    KEEPER_RELEASING,
} KeeperState;

struct HaKeeper {
    CfsClient *client;
    char *name;
    char *process;
    HaKeeperNews news;
    gpointer data;
    KeeperState state;
    HaGeneration generation;
    HaGeneration released; /* the last one given back */
    HaGeneration expired;  /* the last one of another node whose expiry was logged */
    bool any_heard;
    HaTime heard;          /* s */
    HaTime last_sent;      /* renewal, or take of another's lease */
    int renewals;          /* under way */
    bool fresh;            /* taken, and not told yet */
    bool hurry;            /* the holder is known to be off */
    bool refused;          /* the last take was, and it is not told yet */
    int hold_ms, lapse_ms; /* in force, or of the grant asked for */
    int64_t left_ms;
    int64_t ask_again_ms; /* boot clock: not before; 0: nobody was refused yet */
    GMainContext *context;
    GSource *timer;
    guint life; /* counts grants: answers to renewals of earlier ones say nothing */
};

typedef struct {
    HaKeeper *keeper;
    HaTime sent;
    guint life;
} Renewal;

HaTime
ha_now(void)
{
    return (HaTime){ q_clock_boot_ms(), q_clock_raw_ms() };
}

static void
say_why(const HaKeeper *keeper, const char *why)
{
    q_debug("lease %s: %s", keeper->name, why);
}

static void
stop_timer(HaKeeper *keeper)
{
    if (keeper->timer != NULL) {
        g_source_destroy(keeper->timer);
        g_clear_pointer(&keeper->timer, g_source_unref);
    }
}

static void
start_timer(HaKeeper *keeper, guint ms, GSourceFunc due)
{
    stop_timer(keeper);
    keeper->timer = g_timeout_source_new(ms);
    g_source_set_callback(keeper->timer, due, keeper, NULL);
    g_source_attach(keeper->timer, keeper->context);
}

static void ask_again_in(HaKeeper *keeper, int64_t ms);

/* One that the manager was never told of is not given back by it: it is asked for again. */
static void
end_generation(HaKeeper *keeper, const char *why)
{
    say_why(keeper, why);
    keeper->state = keeper->fresh ? KEEPER_IDLE : KEEPER_OVER;
    keeper->life++;
    if (keeper->state == KEEPER_IDLE) {
        ask_again_in(keeper, ASK_AGAIN_MS);
    }
}

/* Certainly not ours any more, rather than not known now. */
static bool
is_definite(const GError *error)
{
    return g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)
           || g_error_matches(error, Q_ERROR, Q_ERROR_DENIED)
           || g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

/* ------------------------------------------------------------------ renewing */

static void
on_renewed(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    g_autofree Renewal *renewal = data;
    HaKeeper *keeper = renewal->keeper;
    HaTime now = ha_now(); /* S20: before the answer is believed */

    if (renewal->life != keeper->life || keeper->state != KEEPER_HELD) {
        return;
    }
    keeper->renewals--;
    if (keeper->any_heard && ha_elapsed_ms(keeper->heard, now) >= keeper->hold_ms) {
        end_generation(keeper, "no majority confirmed a renewal in time");
    } else if (ok != NULL) {
        if (!keeper->any_heard || renewal->sent.boot_ms > keeper->heard.boot_ms) {
            keeper->heard = renewal->sent;
            keeper->any_heard = true;
        }
    } else if (is_definite(error)) {
        end_generation(keeper, error->message);
    } else {
        q_debug("renewal of %s: %s", keeper->name, error->message);
    }
    keeper->news(keeper->data);
}

static void
renew(HaKeeper *keeper)
{
    HaTime now = ha_now(); /* S19: read before it is handed over */

    if (keeper->renewals >= RENEWALS_MAX || ha_elapsed_ms(keeper->last_sent, now) < RENEW_GAP_MS) {
        return;
    }
    JsonObject *arguments = json_object_new();
    Renewal *renewal = g_new0(Renewal, 1);
    *renewal = (Renewal){ keeper, now, keeper->life };
    json_object_set_string_member(arguments, "name", keeper->name);
    cfs_generation_to_json(arguments, "generation", keeper->generation);
    json_object_set_int_member(arguments, "sent_ms", now.boot_ms);
    keeper->last_sent = now;
    keeper->renewals++;
    cfs_client_send(keeper->client, "lease.renew", arguments, on_renewed, renewal);
}

/* ------------------------------------------------------------------ taking */

static gboolean
on_ask_again(gpointer data)
{
    HaKeeper *keeper = data;

    stop_timer(keeper);
    keeper->news(keeper->data);
    return G_SOURCE_REMOVE;
}

static void
ask_again_in(HaKeeper *keeper, int64_t ms)
{
    ms = CLAMP(ms, ASK_AGAIN_MIN_MS, ASK_AGAIN_MAX_MS);
    keeper->ask_again_ms = q_clock_boot_ms() + ms;
    start_timer(keeper, (guint)ms + 1, on_ask_again);
}

static void
refuse_for(HaKeeper *keeper, int64_t left_ms)
{
    keeper->left_ms = left_ms;
    keeper->state = KEEPER_IDLE;
    keeper->refused = true;
    ask_again_in(keeper, left_ms > 0 ? left_ms + ASK_AGAIN_MIN_MS : ASK_AGAIN_MS);
    keeper->news(keeper->data);
}

static void
on_taken(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    HaKeeper *keeper = data;

    if (keeper->state != KEEPER_TAKING) {
        return;
    }
    keeper->hurry = false;
    if (ok == NULL) {
        say_why(keeper, error->message);
        refuse_for(keeper, -1);
        return;
    }
    keeper->state = KEEPER_HELD;
    keeper->generation = cfs_generation_from_json(ok, "generation");
    keeper->life++;
    keeper->any_heard = false;
    keeper->renewals = 0;
    keeper->last_sent = (HaTime){ 0, 0 };
    keeper->fresh = true;
    keeper->news(keeper->data);
}

/* Another's, and alive as far as this node has heard: asking the others for a vote would be noise.
 */
static bool
is_anothers(CfsClient *client, JsonObject *lease)
{
    const char *state = q_json_string(lease, "state", "");

    /* Fenced: nobody's, until the master gives it back. */
    if (strcmp(state, "fenced") == 0) {
        return true;
    }
    return strcmp(state, "held") == 0 && q_json_int(lease, "left_ms", 0) > 0
           && (strcmp(q_json_string(lease, "node", ""), cfs_client_node(client)) != 0
               || strcmp(q_json_string(lease, "boot", ""), cfs_client_boot(client)) != 0);
}

static void
log_expiry(HaKeeper *keeper, JsonObject *lease)
{
    HaGeneration generation = cfs_generation_from_json(lease, "generation");
    const char *holder = q_json_string(lease, "node", "");

    if (strcmp(q_json_string(lease, "state", ""), "lapsed") == 0
        && strcmp(holder, cfs_client_node(keeper->client)) != 0
        && ha_generation_compare(generation, keeper->expired) != 0) {
        keeper->expired = generation;
        q_info("lease %s has expired: %s has not renewed it", keeper->name, holder);
    }
}

static void
on_looked(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    HaKeeper *keeper = data;

    if (keeper->state != KEEPER_TAKING) {
        return;
    }
    bool fenced = ok != NULL && strcmp(q_json_string(ok, "state", ""), "fenced") == 0;
    if (ok == NULL || fenced || (is_anothers(client, ok) && !keeper->hurry)) {
        say_why(keeper, ok == NULL ? error->message : "another node holds it");
        refuse_for(keeper, ok != NULL ? q_json_int(ok, "left_ms", -1) : -1);
        return;
    }
    log_expiry(keeper, ok);
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "name", keeper->name);
    q_json_set_optional(arguments, "process", keeper->process);
    json_object_set_int_member(arguments, "hold_ms", keeper->hold_ms);
    json_object_set_int_member(arguments, "lapse_ms", keeper->lapse_ms);
    cfs_client_send(client, "lease.take", arguments, on_taken, keeper);
}

static HaOutcome
take(HaKeeper *keeper, const HaTiming *timing, HaLease *lease)
{
    bool due = keeper->ask_again_ms != 0 && q_clock_boot_ms() >= keeper->ask_again_ms;

    /* After a refusal it is asked again when that makes sense, in haste or not. */
    if (keeper->refused || (!due && (keeper->ask_again_ms != 0 || !lease->renew))) {
        keeper->refused = false;
        lease->left_ms = keeper->left_ms;
        return HA_REFUSED;
    }
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "name", keeper->name);
    keeper->state = KEEPER_TAKING;
    keeper->hold_ms = timing->local_end_ms;
    keeper->lapse_ms = timing->lapse_ms;
    cfs_client_send(keeper->client, "lease.get", arguments, on_looked, keeper);
    return HA_PENDING;
}

/* ------------------------------------------------------------------ what managers call */

static HaOutcome
tell(HaKeeper *keeper, HaLease *lease)
{
    lease->generation = keeper->generation;
    lease->heard = keeper->heard;
    lease->fresh = keeper->fresh;
    lease->left_ms = -1;
    keeper->fresh = false;
    return HA_DONE;
}

HaOutcome
ha_keeper_hold(HaKeeper *keeper, const HaTiming *timing, HaLease *lease)
{
    if (keeper->state == KEEPER_HELD && keeper->any_heard
        && ha_elapsed_ms(keeper->heard, ha_now()) >= timing->local_end_ms) {
        end_generation(keeper, "no majority confirmed a renewal in time");
    }
    if (keeper->state == KEEPER_OVER) {
        return HA_REFUSED;
    }
    if (keeper->state == KEEPER_IDLE) {
        return take(keeper, timing, lease);
    }
    if (keeper->state != KEEPER_HELD) {
        return HA_PENDING;
    }
    keeper->hold_ms = timing->local_end_ms;
    if (lease->renew || !keeper->any_heard) {
        renew(keeper);
    }
    return keeper->any_heard ? tell(keeper, lease) : HA_PENDING;
}

HaOutcome
ha_keeper_fence(HaKeeper *keeper, const HaTiming *timing, HaLease *lease)
{
    if (keeper->state == KEEPER_IDLE) {
        return take(keeper, timing, lease);
    }
    return keeper->state == KEEPER_HELD ? tell(keeper, lease) : HA_PENDING;
}

bool
ha_keeper_heard(const HaKeeper *keeper, HaGeneration *generation, HaTime *heard)
{
    *generation = keeper->generation;
    *heard = keeper->heard;
    return keeper->state == KEEPER_HELD && keeper->any_heard;
}

static void
on_times_changed(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    if (ok == NULL) {
        say_why(data, error->message);
    }
}

void
ha_keeper_change_times(HaKeeper *keeper, const HaLeaseTimes *times)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "name", keeper->name);
    cfs_generation_to_json(arguments, "generation", keeper->generation);
    json_object_set_int_member(arguments, "hold_ms", times->hold_ms);
    json_object_set_int_member(arguments, "fires_ms", times->fires_ms);
    json_object_set_int_member(arguments, "lapse_ms", times->lapse_ms);
    json_object_set_int_member(arguments, "serial", times->serial);
    cfs_client_send(keeper->client, "lease.times", arguments, on_times_changed, keeper);
}

void
ha_keeper_hurry(HaKeeper *keeper)
{
    if (keeper->state == KEEPER_IDLE && !keeper->hurry) {
        keeper->hurry = true;
        keeper->refused = false;
        keeper->ask_again_ms = 1; /* long past */
    }
}

void
ha_keeper_forget(HaKeeper *keeper)
{
    if (keeper->state == KEEPER_HELD) {
        keeper->state = KEEPER_IDLE;
        keeper->life++;
        keeper->ask_again_ms = 0;
    }
}

void
ha_keeper_drop(HaKeeper *keeper)
{
    stop_timer(keeper);
    keeper->state = KEEPER_IDLE;
    keeper->life++;
    keeper->refused = false;
    ask_again_in(keeper, ASK_AGAIN_MIN_MS);
}

static void send_release(HaKeeper *keeper);

static gboolean
on_release_again(gpointer data)
{
    HaKeeper *keeper = data;

    stop_timer(keeper);
    send_release(keeper);
    return G_SOURCE_REMOVE;
}

static void
on_released(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    HaKeeper *keeper = data;

    if (ok == NULL && !is_definite(error)) {
        /* Not known, or nothing may change now: asked until it is known. Renewing or taking it
         * meanwhile would be wrong either way. */
        say_why(keeper, error->message);
        start_timer(keeper, RELEASE_AGAIN_MS, on_release_again);
        return;
    }
    keeper->state = KEEPER_IDLE;
    keeper->life++;
    keeper->released = keeper->generation;
    keeper->ask_again_ms = 0;
    keeper->refused = false;
    keeper->news(keeper->data);
}

static void
send_release(HaKeeper *keeper)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "name", keeper->name);
    cfs_generation_to_json(arguments, "generation", keeper->generation);
    cfs_client_send(keeper->client, "lease.release", arguments, on_released, keeper);
}

HaOutcome
ha_keeper_release(HaKeeper *keeper, HaGeneration generation)
{
    if (keeper->state == KEEPER_RELEASING) {
        return HA_PENDING;
    }
    if (ha_generation_none(generation)
        || ha_generation_compare(keeper->released, generation) == 0) {
        return HA_DONE;
    }
    stop_timer(keeper);
    keeper->state = KEEPER_RELEASING;
    keeper->generation = generation; /* also one of a manager before us */
    keeper->life++;                  /* answers to renewals count no more */
    send_release(keeper);
    return HA_PENDING;
}

void
ha_keeper_adopt(HaKeeper *keeper, HaGeneration generation, HaTime heard)
{
    keeper->state = KEEPER_HELD;
    keeper->generation = generation;
    keeper->heard = heard;
    keeper->any_heard = true;
    keeper->fresh = false;
    keeper->life++;
}

bool
ha_keeper_idle(const HaKeeper *keeper)
{
    return keeper->state == KEEPER_IDLE;
}

HaKeeper *
ha_keeper_new(CfsClient *client, const char *name, const char *process, HaKeeperNews news,
              gpointer data)
{
    HaKeeper *keeper = g_new0(HaKeeper, 1);

    keeper->client = client;
    keeper->context = g_main_context_ref_thread_default();
    keeper->name = g_strdup(name);
    keeper->process = g_strdup(process);
    keeper->news = news;
    keeper->data = data;
    keeper->left_ms = -1;
    return keeper;
}

void
ha_keeper_free(HaKeeper *keeper)
{
    if (keeper == NULL) {
        return;
    }
    stop_timer(keeper);
    g_main_context_unref(keeper->context);
    g_free(keeper->name);
    g_free(keeper->process);
    g_free(keeper);
}
