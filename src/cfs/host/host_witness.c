#include "cfs/host/host_priv.h"
#include <gio/gio.h>
#include <string.h>
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/realtime.h"
#include "witness/client.h"

/*
 * Asks the witness's register for the core (S3), in a thread: nothing here waits for it. Address
 * and certificates come from the committed tree; cfsd must not need its own mount for them.
 */
enum { STEP_S = 5 }; /* for each of connection, handshake and response */

typedef struct {
    uint64_t serial;
    char *id, *address, *fingerprint, *identity; /* address NULL: none is configured */
    JsonObject *question;
    /* answer */
    bool granted, others;
    uint64_t epoch;
    char *text;
    int took_ms; /* 0: no response */
} Asked;

static void
asked_free(gpointer data)
{
    Asked *asked = data;

    g_free(asked->id);
    g_free(asked->address);
    g_free(asked->fingerprint);
    g_free(asked->identity);
    json_object_unref(asked->question);
    g_free(asked->text);
    g_free(asked);
}

static char *
text_at(const Tree *tree, const char *path)
{
    const TreeEntry *entry = tree_lookup(tree, path);
    gsize length;

    if (entry == NULL || entry->data == NULL) {
        return NULL;
    }
    const char *data = g_bytes_get_data(entry->data, &length);
    return g_strndup(length > 0 ? data : "", length);
}

/* A witness that was set up by an earlier version knows each node by its own certificate. */
static char *
identity_of(const Tree *tree, const char *node)
{
    g_autofree char *shared = text_at(tree, WITNESS_MEMBER_FILE);
    g_autofree char *cert_path = g_strdup_printf("nodes/%s/pve-ssl.pem", node);
    g_autofree char *key_path = g_strdup_printf("nodes/%s/pve-ssl.key", node);
    g_autofree char *cert = text_at(tree, cert_path), *key = text_at(tree, key_path);

    if (shared != NULL) {
        return g_steal_pointer(&shared);
    }
    return cert != NULL && key != NULL ? g_strconcat(cert, "\n", key, NULL) : NULL;
}

static char *
members_text(const GArray *members)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < members->len; i++) {
        g_autofree char *id = witness_hex(g_array_index(members, uint64_t, i));
        g_string_append_printf(text, "%s%s", i > 0 ? "," : "", id);
    }
    return g_string_free(text, FALSE);
}

static JsonObject *
question_of(const ReplicaEffect *effect)
{
    JsonObject *question = json_object_new();
    g_autofree char *id = witness_hex(effect->witness.witness);
    g_autofree char *cluster = witness_hex(effect->witness.cluster);
    g_autofree char *plan = witness_hex(effect->witness.plan.plan);
    g_autofree char *members = members_text(effect->witness.members);

    json_object_set_string_member(question, "op", "try");
    json_object_set_string_member(question, "register", id);
    json_object_set_string_member(question, "cluster", cluster);
    json_object_set_int_member(question, "epoch", (gint64)effect->witness.plan.number);
    json_object_set_string_member(question, "plan", plan);
    json_object_set_int_member(question, "installed", (gint64)effect->witness.installed);
    json_object_set_int_member(question, "others", (gint64)effect->witness.others);
    json_object_set_string_member(question, "members", members);
    return question;
}

/* ------------------------------------------------------------------ in the thread */

static void
read_answer(Asked *asked, JsonObject *answer)
{
    const char *verdict = q_json_string(answer, "verdict", "");

    asked->epoch = (uint64_t)q_json_int(answer, "epoch", 0);
    asked->granted = strcmp(verdict, "granted") == 0;
    asked->others = strcmp(verdict, "others") == 0;
    if (asked->others) {
        asked->text = g_strdup_printf(
            "has granted quorum to other nodes (epoch %" G_GUINT64_FORMAT ")", asked->epoch);
    } else if (strcmp(verdict, "old") == 0) {
        asked->text = g_strdup("was restored from an old copy and has lost its grant of quorum to "
                               "other nodes: those nodes must be online too");
    } else if (!asked->granted && strcmp(verdict, "low") != 0) {
        asked->text = g_strdup("no longer serves this cluster: run 'pvecm qdevice setup'");
    }
}

static void
ask(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    Asked *asked = data;
    WitnessPeer peer = { asked->address, asked->fingerprint, asked->identity };
    g_autoptr(GError) error = NULL;

    q_realtime_thread(1); /* quorum waits for this call, also on a busy host */
    int64_t began_ms = q_clock_mono_ms();
    g_autoptr(JsonObject) answer = witness_call(&peer, asked->question, STEP_S, &error);
    q_realtime_thread_leave();
    if (answer != NULL) {
        asked->took_ms = (int)MAX(q_clock_mono_ms() - began_ms, 1);
        read_answer(asked, answer);
    } else {
        asked->text = g_strdup_printf("does not respond: %s", error->message);
    }
    g_task_return_boolean(task, TRUE);
}

/* ------------------------------------------------------------------ in the main loop */

static void
feed(CfsHost *host, const Asked *asked)
{
    cfs_host_feed(host, &(ReplicaInput){ .kind = REPLICA_WITNESS,
                                         .witness = {
                                             .serial = asked->serial,
                                             .granted = asked->granted,
                                             .others = asked->others,
                                             .epoch = asked->epoch,
                                             .text = asked->text != NULL ? asked->text : "",
                                         } });
}

static void
on_answered(GObject *source, GAsyncResult *result, gpointer data)
{
    CfsHost *host = data;
    const Asked *asked = g_task_get_task_data(G_TASK(result));

    if (g_cancellable_is_cancelled(g_task_get_cancellable(G_TASK(result)))) {
        return; /* the host is gone, or began anew */
    }
    if (g_strcmp0(asked->text, host->witness_said) != 0) {
        if (asked->text != NULL) {
            q_warn("the witness %s", asked->text);
        } else {
            q_notice("the witness responds (epoch %" G_GUINT64_FORMAT ")", asked->epoch);
        }
        g_free(host->witness_said);
        host->witness_said = g_strdup(asked->text);
    }
    host->witness_ms = asked->took_ms;
    feed(host, asked);
}

static gboolean
on_unconfigured(gpointer data)
{
    GTask *task = data;

    g_task_return_boolean(task, TRUE);
    return G_SOURCE_REMOVE;
}

/* The tree that names this register, and how to reach it. After a restart the last changes count as
 * not committed until there is an epoch, which may need this very file. */
static const Tree *
tree_naming(CfsHost *host, uint64_t id, WitnessConf *conf)
{
    const Tree *const trees[] = { replica_tree(host->replica),
                                  replica_accepted_tree(host->replica) };
    g_autofree char *name = witness_hex(id);

    for (size_t i = 0; i < G_N_ELEMENTS(trees); i++) {
        g_autofree char *text = text_at(trees[i], WITNESS_FILE);
        if (witness_conf_parse(text, conf) && strcmp(conf->id, name) == 0) {
            return trees[i];
        }
        witness_conf_clear(conf);
    }
    return NULL;
}

void
cfs_host_ask_witness(CfsHost *host, const ReplicaEffect *effect)
{
    Asked *asked = g_new0(Asked, 1);
    g_auto(WitnessConf) conf = { 0 };
    const Tree *tree = tree_naming(host, effect->witness.witness, &conf);

    if (host->witness_task == NULL) {
        host->witness_task = g_cancellable_new();
    }
    g_autoptr(GTask) task = g_task_new(NULL, host->witness_task, on_answered, host);
    g_task_set_check_cancellable(task, FALSE);
    g_task_set_task_data(task, asked, asked_free);
    asked->serial = effect->witness.serial;
    asked->question = question_of(effect);
    /* A grant to a replaced host would keep the other half from getting one. */
    asked->identity = tree != NULL && !host->is_replaced ? identity_of(tree, host->node) : NULL;
    if (asked->identity == NULL) {
        asked->text = g_strdup_printf("cannot be contacted: %s",
                                      host->is_replaced ? "another host has replaced this one"
                                      : tree == NULL    ? WITNESS_FILE " does not name it"
                                                        : "this node has no certificate");
        g_idle_add_full(G_PRIORITY_DEFAULT, on_unconfigured, g_object_ref(task), g_object_unref);
        return;
    }
    asked->address = g_strdup(conf.address);
    asked->fingerprint = g_strdup(conf.fingerprint);
    g_task_run_in_thread(task, ask);
}

void
cfs_host_drop_witness(CfsHost *host)
{
    if (host->witness_task != NULL) {
        g_cancellable_cancel(host->witness_task);
    }
    g_clear_object(&host->witness_task);
    g_clear_pointer(&host->witness_said, g_free);
}
