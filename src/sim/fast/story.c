#include "sim/command.h"
#include "sim/fast/fast_priv.h"

/*
 * Scenarios: their commands are carried out on the simulated hosts, links, daemons and files.
 * What an administrator writes into the cluster filesystem waits until there is a majority.
 */

enum {
    FIRST_MS = 20000,
    BATCH_MS = 100000,
    QUIET_MS = 500000,
    AGAIN_MS = 1000,
    REBOOT_TRIES = 3600,
    HEAD_START_MS = 3000
};

typedef struct {
    Fast fast; /* first: events find it by this */
    const Story *story;
    GPtrArray *batches;
    guint next;
    int64_t last_ms;      /* when the last command came */
    bool cut[FAST_HOSTS]; /* off the network */
    GError *error;
} Telling;

static void
give_up(Fast *fast, char **words, const char *why)
{
    Telling *telling = (Telling *)fast;
    g_autofree char *line = g_strjoinv(" ", words);

    if (telling->error == NULL)
        q_set_error(&telling->error, Q_ERROR_INVALID, "command '%s' %s", line, why);
    fast->over = true;
}

/* ------------------------------------------------------------------ hosts */

static void
set_network(Fast *fast, Host *host, bool on)
{
    bool *cut = &((Telling *)fast)->cut[host->index];

    if (*cut != on)
        return;
    *cut = !on;
    for (guint i = 0; i < fast->count; i++) {
        net_link(fast, host->index, i, on ? -1 : 1);
        net_link(fast, i, host->index, on ? -1 : 1);
    }
    if (on)
        net_unstall(fast);
    net_form_soon(fast, on ? fast_dice(fast, 700, 1100) : fast->timing.membership_ms);
}

static void
resume_daemon(Fast *fast, Host *host, uint64_t proc, gpointer boots)
{
    if (host->power && host->boots == GPOINTER_TO_UINT(boots) && host->procs[proc].stopped > 0)
        proc_continue(host, (ProcKind)proc);
}

/* Of hosts that boot together the first becomes master, so that a scenario can aim at the master.
 */
static void
give_head_start(Fast *fast, Host *host)
{
    for (guint i = 0; i < host->index; i++) {
        if (fast->hosts[i]->power && fast->hosts[i]->powered_ms == fast->now_ms) {
            proc_stop(host, PROC_CRMD);
            fast_at(fast, fast->now_ms + HEAD_START_MS, host, -1, resume_daemon, PROC_CRMD,
                    GUINT_TO_POINTER(host->boots), NULL);
            return;
        }
    }
}

static void
set_power(Fast *fast, Host *host, bool on)
{
    bool was_on = host->power;

    host->unreadable = host->unreadable && was_on;
    if (on)
        host_switch_on(host);
    else if (host->power)
        host_power_off(host, "command");
    if (host->power && !was_on)
        give_head_start(fast, host);
    set_network(fast, host, on);
}

/* @number: how often it is still looked at. */
static void
back_on(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    if (!host->power)
        host_switch_on(host);
    else if (number > 0)
        fast_at(fast, fast->now_ms + AGAIN_MS, host, -1, back_on, number - 1, NULL, NULL);
}

static void
set_daemon(Host *host, ProcKind proc, bool up)
{
    host->kept_down[proc] = !up;
    if (up && host->power && !host->procs[proc].alive)
        proc_start(host, proc);
    else if (!up && proc == PROC_CRMD)
        proc_leave(host, proc);
    else if (!up)
        proc_kill(host, proc, 0);
}

static void
set_version(Fast *fast, Host *host, const char *version)
{
    g_free(host->node->version);
    host->node->version = g_strdup(version);
    for (guint i = 0; i < fast->count; i++) {
        if (fast->hosts[i]->visible != NULL)
            host_reset_nodes(fast->hosts[i]);
    }
}

/* Returns: false: it is none of these */
static bool
host_command(Fast *fast, Host *host, char **words)
{
    g_autofree char *line = g_strjoinv(" ", words);
    const char *verb = words[0], *what = words[2] != NULL ? words[2] : "";
    bool on = g_str_equal(what, "on");

    if (g_str_equal(verb, "power") && (on || g_str_equal(what, "off"))) {
        set_power(fast, host, on);
    } else if (g_str_equal(verb, "network") && (on || g_str_equal(what, "off"))) {
        set_network(fast, host, on);
    } else if (g_str_equal(verb, "reboot")) {
        host_shut_down(host, HA_SHUTDOWN_REBOOT);
        if (host->power)
            back_on(fast, host, REBOOT_TRIES, NULL);
    } else if (g_str_equal(verb, "shutdown")) {
        host_shut_down(host, HA_SHUTDOWN_POWEROFF);
    } else if (g_str_equal(verb, "restart-lrm")) {
        proc_leave(host, PROC_LRMD);
    } else if (g_str_equal(verb, "pve-manager-version") && words[2] != NULL && words[3] != NULL) {
        set_version(fast, host, words[3]);
    } else if (g_str_equal(verb, "cfs") && words[2] != NULL && words[3] != NULL) {
        host->unreadable = !g_str_equal(words[3], "work");
        host->news++;
    } else if (g_str_equal(verb, "crm")
               && (g_str_equal(what, "stop") || g_str_equal(what, "start"))) {
        set_daemon(host, PROC_CRMD, g_str_equal(what, "start"));
    } else {
        return false;
    }
    return true;
}

/* ------------------------------------------------------------------ files */

/* By hand is what it says: the guest is ended where it is, and started at its new place. */
static void
move_by_hand(Fast *fast, HaConfig *config, const char *from)
{
    Host *source = host_find(fast, from);
    Qemu *qemu = source != NULL ? guest_find(source, config->sid) : NULL;

    if (qemu == NULL)
        return;
    guest_die(qemu, true);
    g_clear_pointer(&config->run, ha_run_free);
}

static bool
edit_service(Fast *fast, State *state, char **words)
{
    HaConfig *config = state_config(fast, state, words[1]);

    if (config == NULL)
        return false;
    g_autofree char *node = g_strdup(config->node);
    if (g_str_equal(words[2], "delete"))
        config->unmanaged = true;
    else if (!command_changes(config, words))
        return false;
    if (g_strcmp0(node, config->node) != 0) {
        move_by_hand(fast, config, node);
        config->version++;
    }
    return true;
}

static bool
edit(Fast *fast, State *state, gpointer data)
{
    char **words = data;
    HaConfig *added = command_added(words);
    char *line = added == NULL ? command_queued(words) : NULL;

    if (line != NULL) {
        g_ptr_array_add(state_commands(state), line);
        return true;
    }
    if (added != NULL) {
        story_set_figures(((Telling *)fast)->story, added);
        state_add_config(fast, state, added);
    } else if (!g_str_equal(words[0], "service") || !edit_service(fast, state, words)) {
        give_up(fast, words, "is not known");
    }
    state->world.resources_version++;
    return true;
}

/* A guest that is to run at the place where this command has put it. */
static void
start_there(Fast *fast, char **words)
{
    bool moved = g_str_equal(words[2], "manual-migrate");
    Host *host = moved || command_adds_running(words) ? host_find(fast, words[3]) : NULL;

    if (host != NULL)
        guest_start_by_hand(host, words[1]);
}

static void
change_files(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    char **words = data;

    if (cfs_edit(fast, edit, words))
        start_there(fast, words);
    else
        fast_at(fast, fast->now_ms + AGAIN_MS, NULL, -1, change_files, 0, data, NULL);
}

/* ------------------------------------------------------------------ the calendar */

/* "skip-round crm|lrm [COUNT]": that daemon is paused on every host for so many rounds. */
static void
skip_rounds(Fast *fast, char **words)
{
    ProcKind proc = g_str_equal(words[1], "crm") ? PROC_CRMD : PROC_LRMD;
    int64_t rounds = words[2] != NULL ? g_ascii_strtoll(words[2], NULL, 10) : 1;

    for (guint i = 0; i < fast->count; i++) {
        proc_stop(fast->hosts[i], proc);
        fast_at(fast, fast->now_ms + rounds * fast->timing.round_ms, fast->hosts[i], -1,
                resume_daemon, proc, GUINT_TO_POINTER(fast->hosts[i]->boots), NULL);
    }
}

/* "power|network NODE off", and no command in the @rest of its batch names that node. */
static bool
is_lasting_loss(char **words, char **rest)
{
    if (g_strv_length(words) != 3 || !g_str_equal(words[2], "off")
        || (!g_str_equal(words[0], "power") && !g_str_equal(words[0], "network")))
        return false;
    for (; *rest != NULL; rest++) {
        g_auto(GStrv) later = g_strsplit(*rest, " ", -1);
        if (later[0] != NULL && g_strcmp0(later[1], words[1]) == 0)
            return false;
    }
    return true;
}

static void
lose_host(Fast *fast, Host *host, uint64_t number, gpointer words)
{
    host_command(fast, host, words);
}

/* Hosts that one batch takes away fail a membership change and a renewal apart, so that their
 * leases expire in the order of the commands and not by chance. @losses: (inout): how many there
 * were */
static void
carry_out(Fast *fast, char **batch, int64_t *wait_ms, int64_t *losses)
{
    char **words = fast_keep(fast, g_strsplit(batch[0], " ", -1), (GDestroyNotify)g_strfreev);
    g_autoptr(HaEvent) event = ha_event_new(HA_EVENT_COMMAND, HA_F_ARGV, words, HA_F_END);
    guint count = g_strv_length(words);

    fast_trace(fast, "cmdlist", event);
    Host *host = count > 1 ? host_find(fast, words[1]) : NULL;
    if (count == 2 && g_str_equal(words[0], "delay"))
        *wait_ms += g_ascii_strtoll(words[1], NULL, 10) * 1000;
    else if (count > 1 && g_str_equal(words[0], "skip-round"))
        skip_rounds(fast, words);
    else if (host != NULL && is_lasting_loss(words, batch + 1) && (*losses)++ > 0)
        fast_at(
            fast,
            fast->now_ms
                + ((*losses - 1) * (fast->timing.membership_ms + (fast->timing.renew_ms * 3 / 2))),
            host, -1, lose_host, 0, words, NULL);
    else if (host != NULL && host_command(fast, host, words))
        return;
    else if (count > 2)
        change_files(fast, NULL, 0, words);
    else
        give_up(fast, words, "is not known");
}

static void
next_batch(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Telling *telling = (Telling *)fast;
    char **batch =
        telling->next < telling->batches->len ? telling->batches->pdata[telling->next++] : NULL;
    int64_t wait_ms = BATCH_MS, losses = 0;

    if (batch == NULL && fast->now_ms - telling->last_ms > QUIET_MS) {
        g_autoptr(HaEvent) end = ha_event_new(HA_EVENT_SIM_END, HA_F_END);
        fast_trace(fast, "hardware", end);
        fast->over = true;
        return;
    }
    for (; batch != NULL && *batch != NULL && !fast->over; batch++) {
        telling->last_ms = fast->now_ms;
        carry_out(fast, batch, &wait_ms, &losses);
    }
    fast_at(fast, fast->now_ms + wait_ms, NULL, -1, next_batch, 0, NULL, NULL);
}

/* ------------------------------------------------------------------ setting up */

typedef struct {
    const Story *story;
    GPtrArray *services;
    HaStatus *status;
} Beginning;

static bool
first_files(Fast *fast, State *state, gpointer data)
{
    const Beginning *beginning = data;
    JsonObject *story = beginning->story->object;
    HaWorld *world = &state->world;

    for (guint i = 0; i < beginning->services->len; i++)
        state_add_config(fast, state, ha_config_copy(beginning->services->pdata[i]));
    state_set_status(state, beginning->status);
    world->rules_text = fast_keep(fast, g_strdup(q_json_string(story, "rules", "")), g_free);
    world->groups_text = fast_keep(fast, g_strdup(q_json_string(story, "groups", NULL)), g_free);
    world->datacenter =
        fast_keep(fast, story_datacenter(beginning->story), (GDestroyNotify)ha_datacenter_free);
    return true;
}

static void
add_hosts(Fast *fast, const Story *story, GPtrArray *nodes)
{
    for (guint i = 0; i < nodes->len; i++)
        host_new(fast, i, nodes->pdata[i]);
    g_ptr_array_set_free_func(nodes, NULL);
}

static void
first_power(Fast *fast, const Story *story)
{
    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];
        bool on = story_node_has(story, host->name, "power");
        set_power(fast, host, on);
        if (on && !story_node_has(story, host->name, "network"))
            set_network(fast, host, false);
    }
}

static void
play(Telling *telling, Beginning *beginning, GPtrArray *nodes)
{
    Fast *fast = &telling->fast;
    g_autoptr(HaEvent) start = ha_event_new(HA_EVENT_SIM_START, HA_F_END);

    fast_begin(fast, 1);
    add_hosts(fast, beginning->story, nodes);
    cfs_begin(fast);
    cfs_edit(fast, first_files, beginning);
    check_unquiet(fast, 1); /* what is to happen in time, the story says itself */
    fast_trace(fast, "hardware", start);
    first_power(fast, beginning->story);
    fast_at(fast, FIRST_MS, NULL, -1, next_batch, 0, NULL, NULL);
    fast_go(fast);
    fast_end(fast);
}

bool
fast_tell(const Story *story, StoryEvent tell, gpointer data, GError **error)
{
    static const FastOptions options = { .length_ms = G_MAXINT64 };
    g_autoptr(GPtrArray) nodes = story_nodes(story);
    g_autoptr(GPtrArray) batches = story_batches(story);
    g_autoptr(GPtrArray) services = story_services(story, error);
    JsonObject *status = q_json_object(story->object, "manager_status");
    g_autofree char *text = status != NULL ? q_json_object_text(status, Q_JSON_COMPACT) : NULL;
    HaTimingFacts facts = { .nodes = (int)nodes->len, .granularity_ms = -1, .standstill_ms = -1 };
    FastResult result;
    Telling telling = { .story = story, .batches = batches };

    telling.fast = (Fast){ .options = &options,
                           .result = &result,
                           .tell = tell,
                           .tell_data = data,
                           .profile = story->profile,
                           .count = nodes->len,
                           .orderly_shutdown = true,
                           .measures = true };
    if (services == NULL || !ha_timing(story->profile, &facts, &telling.fast.timing, error))
        return false;
    telling.fast.first_timing = telling.fast.timing;
    if (nodes->len == 0 || nodes->len > FAST_HOSTS)
        return q_set_error(error, Q_ERROR_INVALID, "a story has 1 to %d nodes, this one %u",
                           FAST_HOSTS, nodes->len);
    Beginning beginning = { story, services, ha_status_parse(text, error) };
    if (beginning.status == NULL)
        return false;
    fast_result_begin(&result);
    play(&telling, &beginning, nodes);
    if (telling.error != NULL)
        g_propagate_error(error, telling.error);
    else if (result.invariant != 0)
        q_set_error(error, Q_ERROR_INTERNAL, "at %.3f s, invariant %d: %s",
                    (double)result.at_ms / 1000, result.invariant, result.violation);
    bool told = telling.error == NULL && result.invariant == 0;
    fast_result_clear(&result);
    return told;
}
