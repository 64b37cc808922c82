#include "witness/desk.h"
#include <string.h>
#include <sys/stat.h>
#include "sys/clock.h"
#include "sys/log.h"
#include "witness/client.h"
#include "witness/store.h"

struct WitnessDesk {
    char *folder;
    WitnessStore *store;
    WitnessTls *tls;
    struct stat loaded; /* of the file that holds our certificate */
};

/* ------------------------------------------------------------------ what is on the disk */

static bool
load_tls(WitnessDesk *desk, GError **error)
{
    g_autofree char *cert = witness_store_cert(desk->store);
    g_autofree char *key = witness_store_key(desk->store);
    g_autofree char *ca =
        witness_store_register(desk->store) != NULL ? witness_store_ca(desk->store) : NULL;
    WitnessTls *tls = witness_tls_new(cert, key, ca, error);

    if (tls == NULL)
        return false;
    witness_tls_free(desk->tls);
    desk->tls = tls;
    stat(cert, &desk->loaded);
    return true;
}

/* 'setup' writes below us while we run. */
static bool
reopen(WitnessDesk *desk, GError **error)
{
    WitnessStore *store = witness_store_open(desk->folder, error);

    if (store == NULL)
        return false;
    witness_store_free(desk->store);
    desk->store = store;
    return load_tls(desk, error);
}

WitnessDesk *
witness_desk_open(const char *folder, GError **error)
{
    WitnessDesk *desk = g_new0(WitnessDesk, 1);

    desk->folder = g_strdup(folder);
    if (reopen(desk, error))
        return desk;
    witness_desk_free(desk);
    return NULL;
}

void
witness_desk_free(WitnessDesk *desk)
{
    if (desk == NULL)
        return;
    witness_store_free(desk->store);
    witness_tls_free(desk->tls);
    g_free(desk->folder);
    g_free(desk);
}

gnutls_session_t
witness_desk_accept(WitnessDesk *desk, int fd)
{
    g_autofree char *cert = witness_store_cert(desk->store);
    g_autoptr(GError) error = NULL;
    struct stat now;

    /* Who has the token of a new 'setup' expects the certificate that it made. */
    if (stat(cert, &now) == 0
        && (now.st_ino != desk->loaded.st_ino || now.st_mtime != desk->loaded.st_mtime)
        && !reopen(desk, &error))
        q_warn("continuing with the previous setup: %s", error->message);
    return witness_tls_accept(desk->tls, fd);
}

/* ------------------------------------------------------------------ members of a question */

static const char *
text_of(JsonObject *question, const char *name)
{
    return q_json_string(question, name, "");
}

static uint64_t
number_of(JsonObject *question, const char *name)
{
    return (uint64_t)q_json_int(question, name, 0);
}

/* Ids travel as hexadecimal digits; 0 is none. */
static uint64_t
id_of(JsonObject *question, const char *name)
{
    guint64 id = 0;

    g_ascii_string_to_unsigned(text_of(question, name), 16, 0, G_MAXUINT64, &id, NULL);
    return id;
}

/* ------------------------------------------------------------------ answers */

static JsonObject *
answer_status(const WitnessDesk *desk)
{
    const WitnessRegister *reg = witness_store_register(desk->store);
    JsonObject *answer = json_object_new();

    json_object_set_boolean_member(answer, "enrolled", reg != NULL);
    if (reg == NULL)
        return answer;
    g_autofree char *id = witness_hex(reg->id), *cluster = witness_hex(reg->cluster);
    g_autofree char *members = witness_members_text(reg->members);
    json_object_set_string_member(answer, "register", id);
    json_object_set_string_member(answer, "cluster", cluster);
    json_object_set_int_member(answer, "epoch", (int64_t)reg->epoch);
    json_object_set_string_member(answer, "members", members);
    json_object_set_boolean_member(answer, "retired", reg->retired);
    return answer;
}

static JsonObject *
answer_try(WitnessDesk *desk, JsonObject *question, GError **error)
{
    static const char *const words[] = { "granted", "low", "others", "old", "foreign" };
    g_autoptr(GArray) members = witness_members_parse(text_of(question, "members"));
    WitnessWish wish = { .id = id_of(question, "register"),
                         .cluster = id_of(question, "cluster"),
                         .epoch = number_of(question, "epoch"),
                         .plan = id_of(question, "plan"),
                         .installed = number_of(question, "installed"),
                         .others = number_of(question, "others"),
                         .members = members };
    WitnessVerdict verdict;

    if (members == NULL || wish.plan == 0) {
        q_set_error(error, Q_ERROR_INVALID, "try: epoch, plan or members are missing or malformed");
        return NULL;
    }
    if (!witness_store_try(desk->store, &wish, &verdict, error))
        return NULL;
    const WitnessRegister *reg = witness_store_register(desk->store);
    uint64_t held = reg != NULL ? reg->epoch : 0;
    q_info("asked for epoch %" G_GUINT64_FORMAT ": %s; holds %" G_GUINT64_FORMAT, wish.epoch,
           words[verdict], held);
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "verdict", words[verdict]);
    json_object_set_int_member(answer, "epoch", verdict != WITNESS_FOREIGN ? (int64_t)held : 0);
    return answer;
}

static JsonObject *
answer_enrol(WitnessDesk *desk, JsonObject *question, GError **error)
{
    if (!reopen(desk, error)
        || !witness_store_enrol(desk->store, text_of(question, "secret"),
                                id_of(question, "register"), id_of(question, "cluster"),
                                text_of(question, "ca"), text_of(question, "cert"),
                                text_of(question, "key"), q_clock_wall_s(), error)
        || !load_tls(desk, error))
        return NULL;
    q_notice("serves cluster %s from now on", text_of(question, "cluster"));
    return answer_status(desk);
}

static JsonObject *
answer_trust(WitnessDesk *desk, JsonObject *question, GError **error)
{
    bool only = q_json_bool(question, "only", false);

    if (!witness_store_trust(desk->store, text_of(question, "ca"), only, error)
        || !load_tls(desk, error))
        return NULL;
    q_notice("accepts %s certificate of the cluster", only ? "only the new" : "a new");
    return answer_status(desk);
}

static JsonObject *
answer_question(WitnessDesk *desk, gnutls_session_t session, JsonObject *question, GError **error)
{
    const char *op = text_of(question, "op");

    if (strcmp(op, "enrol") == 0)
        return answer_enrol(desk, question, error);
    if (!witness_tls_is_member(desk->tls, session)) {
        q_set_error(error, Q_ERROR_DENIED,
                    "no certificate of the cluster that this witness serves");
        return NULL;
    }
    if (strcmp(op, "try") == 0)
        return answer_try(desk, question, error);
    if (strcmp(op, "status") == 0)
        return answer_status(desk);
    if (strcmp(op, "trust") == 0)
        return answer_trust(desk, question, error);
    if (strcmp(op, "retire") == 0)
        return witness_store_retire(desk->store, error) ? answer_status(desk) : NULL;
    q_set_error(error, Q_ERROR_INVALID, "op '%s': expected enrol, try, status, trust or retire",
                op);
    return NULL;
}

static JsonObject *
failure(const GError *error)
{
    const char *code = g_error_matches(error, Q_ERROR, Q_ERROR_DENIED)   ? "DENIED"
                       : g_error_matches(error, Q_ERROR, Q_ERROR_EXISTS) ? "EXISTS"
                       : g_error_matches(error, Q_ERROR, Q_ERROR_IO)     ? "IO"
                                                                         : "INVALID";
    g_autofree char *message = g_utf8_make_valid(error->message, -1); /* it may name a path */

    JsonObject *answer = json_object_new(), *details = json_object_new();
    json_object_set_string_member(details, "code", code);
    json_object_set_string_member(details, "message", message);
    json_object_set_object_member(answer, "error", details);
    return answer;
}

char *
witness_desk_answer(WitnessDesk *desk, gnutls_session_t session, const char *line, size_t length)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) question = q_json_parse_object(line, (gssize)length, NULL);
    g_autoptr(JsonObject) answer = NULL;

    if (question != NULL)
        answer = answer_question(desk, session, question, &error);
    else
        q_set_error(&error, Q_ERROR_INVALID, "expected a JSON object in one line");
    if (error != NULL)
        answer = failure(error);
    g_autofree char *text = q_json_object_text(answer, Q_JSON_COMPACT);
    return g_strconcat(text, "\n", NULL);
}
