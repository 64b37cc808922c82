#include "firewall/daemon/lockout.h"
#include <ifaddrs.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include "firewall/core/verdict.h"
#include "firewall/daemon/status.h"
#include "firewall/facts.h"
#include "netd/firewall_revert.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

enum {
    HAND_EDIT_S = 120,
    SSH_PORT = 22,
    API_PORT = 8006,
    TOGETHER_MS = 1000, /* the timers of one API call run out within this time of each other */
    RETRY_MS = 1000,
    TIMER_MAX_MS = 3600 * 1000,
    SOCKETS_BYTES_MAX = 64 << 20,
    FILES = 2, /* cluster.fw and this node's host.fw */
};

typedef struct {
    FwPacket packet;
    char interface[16];
} Client;

typedef struct {
    FwLockout *lockout;
    bool known;
    char *in_force; /* (nullable): the text of the last check */

    /* A timer that is still to be committed */
    char *path;
    char *old_text; /* (nullable) */
    guint retry_source;
} File;

struct FwLockout {
    CfsClient *cfs;
    File files[FILES];
    GArray *locked_out; /* Client: they may have disconnected when the next edit comes */
    GPtrArray *timers;  /* NetdRevert, with deadline_ms on the monotonic clock */
    guint timer_source;
    char *undoing; /* (nullable): the paths in the update that is under way */
};

/* ------------------------------------------------------------------ clients */

/* "0100007F:0016": the address is printed as 32-bit words in the host's byte order. */
static bool
parse_endpoint(const char *text, QIp *address, uint16_t *port)
{
    size_t digits = strcspn(text, ":");
    struct sockaddr_in6 socket = { .sin6_family = AF_INET6 };
    uint32_t words[4] = { 0, 0, htonl(0xffff), 0 }; /* IPv4 as a mapped address */

    if ((digits != 8 && digits != 32) || text[digits] != ':') {
        return false;
    }
    for (size_t i = 0; i < digits / 8; i++) {
        g_autofree char *word = g_strndup(text + 8 * i, 8);
        words[4 - digits / 8 + i] = (uint32_t)g_ascii_strtoull(word, NULL, 16);
    }
    memcpy(&socket.sin6_addr, words, sizeof words);
    *address = fw_address_from_socket((struct sockaddr *)&socket);
    *port = (uint16_t)g_ascii_strtoull(text + digits + 1, NULL, 16);
    return true;
}

/* Returns: (nullable): the interface that has @address */
static const char *
interface_of(const struct ifaddrs *interfaces, const QIp *address)
{
    for (const struct ifaddrs *each = interfaces; each != NULL; each = each->ifa_next) {
        QIp own = fw_address_from_socket(each->ifa_addr);

        if (q_ip_compare(&own, address) == 0) {
            return each->ifa_name;
        }
    }
    return NULL;
}

/* @line: of /proc/net/tcp, "0: LOCAL REMOTE STATE …" */
static bool
parse_client(char *line, const struct ifaddrs *interfaces, Client *client)
{
    g_auto(GStrv) words = g_strsplit(g_strchug(line), " ", 5);
    FwPacket *packet = &client->packet;

    *client = (Client){ .packet.protocol = FW_PROTO_TCP };
    if (g_strv_length(words) < 4 || g_ascii_strtoull(words[3], NULL, 16) != TCP_ESTABLISHED
        || !parse_endpoint(words[1], &packet->dest, &packet->dport)
        || !parse_endpoint(words[2], &packet->source, &packet->sport)
        || (packet->dport != SSH_PORT && packet->dport != API_PORT)
        || fw_address_is_local(&packet->source)
        || interface_of(interfaces, &packet->source) != NULL) {
        return false;
    }
    const char *interface = interface_of(interfaces, &packet->dest);
    packet->family = packet->dest.family;
    g_strlcpy(client->interface, interface != NULL ? interface : "", sizeof client->interface);
    client->interface[strcspn(client->interface, ":")] = '\0'; /* the label of an address */
    return true;
}

static FwDecision
judge(const FwRuleset *ruleset, const Client *client)
{
    FwPacket packet = client->packet;

    packet.in_interface = client->interface;
    return fw_judge(ruleset->enabled ? ruleset->host_in : NULL, &packet);
}

/* Other nodes do not count: their requests pass whatever the rules are. */
static GArray *
read_clients(const FwRuleset *ruleset)
{
    static const char *const tables[] = { "/proc/net/tcp", "/proc/net/tcp6" };
    GArray *clients = g_array_new(FALSE, FALSE, sizeof(Client));
    struct ifaddrs *interfaces = NULL;

    getifaddrs(&interfaces);
    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++) {
        g_autofree char *text = q_file_read(tables[i], SOCKETS_BYTES_MAX, NULL, NULL);
        g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

        for (char **line = lines; *line != NULL; line++) {
            Client client;

            if (parse_client(*line, interfaces, &client)
                && strcmp(judge(ruleset, &client).origin, "builtin:cluster") != 0) {
                g_array_append_val(clients, client);
            }
        }
    }
    g_clear_pointer(&interfaces, freeifaddrs);
    return clients;
}

static bool
accepts_any(const FwRuleset *ruleset, const GArray *clients)
{
    for (guint i = 0; i < clients->len; i++) {
        if (judge(ruleset, &g_array_index(clients, Client, i)).verdict == FW_ACCEPT) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ edits by hand */

static bool
accepted_any_with(FwInputs *inputs, const char *path, const char *text, const GArray *clients)
{
    const FwSource *source = fw_inputs_source(inputs, path);
    FwSource kept = source != NULL ? *source : (FwSource){ 0 };
    g_autofree char *kept_text = g_strdup(kept.text), *kept_good = g_strdup(kept.good);

    fw_inputs_set_text(inputs, path, text);
    fw_inputs_set_good(inputs, path, text);
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    fw_inputs_set_text(inputs, path, kept_text);
    fw_inputs_set_good(inputs, path, kept_good);

    FwSource *restored = fw_inputs_source(inputs, path);
    if (restored != NULL) {
        restored->text_version = kept.text_version;
        restored->good_version = kept.good_version;
        restored->held_version = kept.held_version;
    }
    return accepts_any(ruleset, clients);
}

static void
forget_pending(File *file)
{
    g_clear_handle_id(&file->retry_source, g_source_remove);
    g_clear_pointer(&file->path, g_free);
    g_clear_pointer(&file->old_text, g_free);
}

static gboolean begin_timer(gpointer data);

static void
on_timer_begun(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    File *file = data;

    if (file->path == NULL) {
        return;
    }
    if (ok == NULL && error->code != Q_ERROR_CONFLICT) { /* else another node has begun one */
        g_clear_handle_id(&file->retry_source, g_source_remove);
        file->retry_source = g_timeout_add(RETRY_MS, begin_timer, file);
        return;
    }
    if (ok != NULL) {
        fw_status_announce(client,
                           "%s now refuses every client of node '%s' on ports 22 and 8006: the "
                           "edit is undone in %d s unless you run 'pve-firewall confirm'",
                           file->path, cfs_client_node(client), HAND_EDIT_S);
    }
    forget_pending(file);
}

static gboolean
begin_timer(gpointer data)
{
    File *file = data;
    CfsClient *cfs = file->lockout->cfs;
    CfsTxn *txn = cfs_txn_new();

    file->retry_source = 0;
    netd_revert_begin(txn, file->path, file->old_text, HAND_EDIT_S, cfs_client_node(cfs));
    cfs_client_send(cfs, "update", cfs_txn_arguments(txn), on_timer_begun, file);
    return G_SOURCE_REMOVE;
}

static void
on_cancelled(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    if (ok == NULL && error->code != Q_ERROR_CONFLICT) {
        q_warn("the corrected firewall file still needs 'pve-firewall confirm': %s",
               error->message);
    }
}

static void
cancel_timer(FwLockout *lockout, const NetdRevert *timer)
{
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autoptr(GError) error = NULL;

    if (netd_revert_cancel(lockout->cfs, txn, timer, &error)) {
        cfs_client_send(lockout->cfs, "update", cfs_txn_arguments(g_steal_pointer(&txn)),
                        on_cancelled, NULL);
    } else {
        on_cancelled(lockout->cfs, NULL, error, NULL);
    }
}

static const NetdRevert *
find_timer(const FwLockout *lockout, const char *path)
{
    for (guint i = 0; i < lockout->timers->len; i++) {
        const NetdRevert *timer = lockout->timers->pdata[i];

        if (strcmp(timer->path, path) == 0) {
            return timer;
        }
    }
    return NULL;
}

static void
check_edit(File *file, FwInputs *inputs, const FwRuleset *ruleset, const char *path,
           const char *old_text)
{
    FwLockout *lockout = file->lockout;
    const NetdRevert *timer = find_timer(lockout, path);
    bool approved = netd_firewall_is_approved(lockout->cfs, path, file->in_force);
    g_autoptr(GArray) clients =
        ruleset->enabled && !approved ? read_clients(ruleset) : g_array_new(0, 0, sizeof(Client));

    if (file->path != NULL || (timer != NULL && g_strcmp0(timer->node, inputs->node) == 0)) {
        g_array_append_vals(clients, lockout->locked_out->data, lockout->locked_out->len);
        if (approved || !ruleset->enabled || accepts_any(ruleset, clients)) {
            forget_pending(file);
            if (timer != NULL) {
                cancel_timer(lockout, timer);
            }
        }
    } else if (timer == NULL && clients->len > 0 && !accepts_any(ruleset, clients)
               && accepted_any_with(inputs, path, old_text, clients)) {
        g_array_unref(lockout->locked_out);
        lockout->locked_out = g_array_ref(clients);
        file->path = g_strdup(path);
        file->old_text = g_strdup(old_text);
        begin_timer(file);
    }
}

static void
check_file(File *file, FwInputs *inputs, const FwRuleset *ruleset, const char *path)
{
    const FwSource *source = fw_inputs_source(inputs, path);
    FwUsed used = source != NULL ? fw_ruleset_used(ruleset, path) : FW_USED_NOTHING;
    const char *in_force = used == FW_USED_TEXT || used == FW_USED_VALID_LINES ? source->text
                           : used == FW_USED_GOOD                              ? source->good
                                                                               : NULL;

    if (!file->known) {
        file->in_force = g_strdup(source != NULL ? source->good : NULL);
        file->known = true;
    }
    if (g_strcmp0(in_force, file->in_force) == 0) {
        return;
    }
    g_autofree char *old_text = file->in_force;
    file->in_force = g_strdup(in_force);
    if (used != FW_USED_GOOD && (source == NULL || source->held == NULL)) {
        check_edit(file, inputs, ruleset, path, old_text);
    }
}

void
fw_lockout_check(FwLockout *lockout, FwInputs *inputs, const FwRuleset *ruleset)
{
    g_autofree char *host = fw_host_path(inputs->node);

    check_file(&lockout->files[0], inputs, ruleset, FW_CLUSTER_PATH);
    check_file(&lockout->files[1], inputs, ruleset, host);
}

/* ------------------------------------------------------------------ timers */

static int64_t
next_deadline_ms(const FwLockout *lockout)
{
    int64_t next_ms = G_MAXINT64;

    for (guint i = 0; i < lockout->timers->len; i++) {
        next_ms = MIN(next_ms, ((const NetdRevert *)lockout->timers->pdata[i])->deadline_ms);
    }
    return next_ms;
}

static gboolean on_deadline(gpointer data);

static void
schedule(FwLockout *lockout, int64_t least_ms)
{
    g_clear_handle_id(&lockout->timer_source, g_source_remove);
    if (lockout->timers->len > 0 && lockout->undoing == NULL) {
        int64_t left_ms = next_deadline_ms(lockout) - q_clock_mono_ms();
        lockout->timer_source =
            g_timeout_add((guint)CLAMP(left_ms, least_ms, TIMER_MAX_MS), on_deadline, lockout);
    }
}

static void
on_undone(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    FwLockout *lockout = data;

    if (ok != NULL) {
        fw_status_announce(client, "the change of %s was not confirmed in time and is undone",
                           lockout->undoing);
    }
    g_clear_pointer(&lockout->undoing, g_free);
    schedule(lockout, RETRY_MS);
}

static gboolean
on_deadline(gpointer data)
{
    FwLockout *lockout = data;
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autoptr(GString) paths = g_string_new(NULL);
    int64_t now_ms = q_clock_mono_ms();
    bool ready = next_deadline_ms(lockout) <= now_ms;

    lockout->timer_source = 0;
    for (guint i = 0; ready && i < lockout->timers->len; i++) {
        const NetdRevert *timer = lockout->timers->pdata[i];

        if (timer->deadline_ms < now_ms + TOGETHER_MS) {
            ready = netd_revert_undo(lockout->cfs, txn, timer, NULL);
            g_string_append_printf(paths, "%s%s", paths->len > 0 ? ", " : "", timer->path);
        }
    }
    if (!ready) {
        schedule(lockout, paths->len > 0 ? RETRY_MS : 0);
        return G_SOURCE_REMOVE;
    }
    lockout->undoing = g_strdup(paths->str);
    cfs_client_send(lockout->cfs, "update", cfs_txn_arguments(g_steal_pointer(&txn)), on_undone,
                    lockout);
    return G_SOURCE_REMOVE;
}

bool
fw_lockout_read_timers(FwLockout *lockout, bool just_written, GError **error)
{
    GPtrArray *timers = netd_reverts_read(lockout->cfs, error);

    if (timers == NULL) {
        return false;
    }
    for (guint i = 0; i < timers->len; i++) {
        NetdRevert *timer = timers->pdata[i];
        const NetdRevert *known = find_timer(lockout, timer->path);
        int64_t whole_ms = (int64_t)timer->seconds * 1000;
        /* The nodes' clocks may differ, so the deadline counts only if its start was missed. */
        int64_t left_ms =
            just_written ? whole_ms : CLAMP(timer->deadline_ms - q_clock_wall_ms(), 0, whole_ms);

        timer->deadline_ms = known != NULL && known->version == timer->version
                                 ? known->deadline_ms
                                 : q_clock_mono_ms() + left_ms;
    }
    g_ptr_array_unref(lockout->timers);
    lockout->timers = timers;
    schedule(lockout, 0);
    return true;
}

int64_t
fw_lockout_revert_at_s(const FwLockout *lockout)
{
    return lockout->timers->len > 0
               ? (q_clock_wall_ms() + next_deadline_ms(lockout) - q_clock_mono_ms()) / 1000
               : 0;
}

FwLockout *
fw_lockout_new(CfsClient *cfs)
{
    FwLockout *lockout = g_new0(FwLockout, 1);

    lockout->cfs = cfs;
    lockout->locked_out = g_array_new(FALSE, FALSE, sizeof(Client));
    lockout->timers = g_ptr_array_new();
    for (int i = 0; i < FILES; i++) {
        lockout->files[i].lockout = lockout;
    }
    return lockout;
}

void
fw_lockout_free(FwLockout *lockout)
{
    for (int i = 0; i < FILES; i++) {
        forget_pending(&lockout->files[i]);
        g_free(lockout->files[i].in_force);
    }
    g_clear_handle_id(&lockout->timer_source, g_source_remove);
    g_array_unref(lockout->locked_out);
    g_ptr_array_unref(lockout->timers);
    g_free(lockout->undoing);
    g_free(lockout);
}
