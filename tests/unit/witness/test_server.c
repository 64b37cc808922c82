#include <elf.h>
#include <gio/gio.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include "cluster/pki.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/process.h"
#include "witness/client.h"

/* The program itself, asked over TLS. */

enum { WAIT_S = 30 };

static const char *program;

typedef struct {
    char *folder, *port, *address, *fingerprint, *secret;
    GSocket *reserved;
    GSubprocess *daemon;
    char *identity; /* of a member, once it is enrolled */
} Fixture;

static void
enter_host(gpointer folder)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (chdir(folder) != 0)
        _exit(1);
}

/* Its lines go to standard error, as to a journal, and not into this machine's logs. */
static GSubprocess *
spawn(const Fixture *fixture, const char *first, const char *second, const char *third)
{
    g_autoptr(GSubprocessLauncher) launcher =
        g_subprocess_launcher_new(G_SUBPROCESS_FLAGS_STDOUT_PIPE);
    g_autoptr(GError) error = NULL;
    struct stat st;

    g_assert_no_errno(fstat(STDERR_FILENO, &st));
    g_autofree char *stream = g_strdup_printf("%lu:%lu", (gulong)st.st_dev, (gulong)st.st_ino);
    g_subprocess_launcher_setenv(launcher, "JOURNAL_STREAM", stream, TRUE);
    g_subprocess_launcher_set_child_setup(launcher, enter_host, fixture->folder, NULL);
    GSubprocess *child =
        g_subprocess_launcher_spawn(launcher, &error, program, "--state", "state", "--port",
                                    fixture->port, first, second, third, NULL);
    g_assert_no_error(error);
    return child;
}

static void
take_token(Fixture *fixture, bool force)
{
    g_autoptr(GSubprocess) child = spawn(fixture, "setup", "127.0.0.1", force ? "--force" : NULL);
    g_autofree char *token = NULL;

    g_assert_true(g_subprocess_communicate_utf8(child, NULL, NULL, &token, NULL, NULL));
    g_auto(GStrv) parts = g_strsplit(g_strchomp(token), "#", -1);
    g_assert_cmpuint(g_strv_length(parts), ==, 3);
    g_assert_cmpstr(parts[0], ==, fixture->address);
    g_free(fixture->fingerprint);
    g_free(fixture->secret);
    fixture->fingerprint = g_strdup(parts[1]);
    fixture->secret = g_strdup(parts[2]);
}

/* @from: an address of the loopback */
static GSocketConnection *
connect_to(const Fixture *fixture, const char *from)
{
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_autoptr(GSocketAddress) local = g_inet_socket_address_new_from_string(from, 0);

    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_local_address(client, local);
    g_socket_client_set_timeout(client, WAIT_S);
    return g_socket_client_connect_to_host(client, fixture->address, 0, NULL, NULL);
}

static void
start(Fixture *fixture)
{
    int64_t end_ms = q_clock_mono_ms() + WAIT_S * 1000;
    g_autoptr(GSocketConnection) connection = NULL;

    fixture->daemon = spawn(fixture, NULL, NULL, NULL);
    while ((connection = connect_to(fixture, "127.0.0.1")) == NULL) {
        g_assert_cmpint(q_clock_mono_ms(), <, end_ms);
        g_usleep(10 * 1000);
    }
}

/* A socket that is bound and does not listen keeps other tests from the port, but not the daemon.
 */
static void
reserve_port(Fixture *fixture)
{
    g_autoptr(GSocketAddress) any = g_inet_socket_address_new_from_string("0.0.0.0", 0);

    fixture->reserved = g_socket_new(G_SOCKET_FAMILY_IPV4, G_SOCKET_TYPE_STREAM, 0, NULL);
    g_assert_true(g_socket_bind(fixture->reserved, any, TRUE, NULL));
    g_autoptr(GSocketAddress) got = g_socket_get_local_address(fixture->reserved, NULL);
    fixture->port =
        g_strdup_printf("%u", g_inet_socket_address_get_port(G_INET_SOCKET_ADDRESS(got)));
    fixture->address = g_strconcat("127.0.0.1:", fixture->port, NULL);
}

static void
set_up(Fixture *fixture, gconstpointer data)
{
    fixture->folder = g_dir_make_tmp("quorate-witness-XXXXXX", NULL);
    reserve_port(fixture);
    take_token(fixture, false);
    start(fixture);
}

static void
tear_down(Fixture *fixture, gconstpointer data)
{
    g_subprocess_send_signal(fixture->daemon, SIGTERM);
    g_assert_true(g_subprocess_wait_check(fixture->daemon, NULL, NULL));
    q_run_ok((const char *[]){ "rm", "-r", fixture->folder, NULL }, NULL, NULL, NULL);
    g_object_unref(fixture->daemon);
    g_object_unref(fixture->reserved);
    g_free(fixture->folder);
    g_free(fixture->port);
    g_free(fixture->address);
    g_free(fixture->fingerprint);
    g_free(fixture->secret);
    g_free(fixture->identity);
}

/* Certificate and key, and the CA that signed them, all made at @now_s. */
static char *
identity_new(int64_t now_s, char **ca, char **cert, char **key)
{
    const PkiSubject subject = { .node = "member" };
    g_autofree char *ca_key = pki_key_new(PKI_NODE_BITS, NULL);

    *ca = pki_ca_new(ca_key, now_s, NULL);
    *key = pki_key_new(PKI_NODE_BITS, NULL);
    *cert = pki_cert_new(*ca, ca_key, *key, &subject, now_s, NULL);
    return g_strconcat(*cert, *key, NULL);
}

static JsonObject *
ask(const Fixture *fixture, const char *identity, JsonObject *question, GError **error)
{
    WitnessPeer peer = { fixture->address, fixture->fingerprint, identity };

    return witness_call(&peer, question, WAIT_S, error);
}

static void
enrol(Fixture *fixture, const char *ca, const char *cert, const char *key)
{
    g_autoptr(JsonObject) question = json_object_new();
    g_autoptr(GError) error = NULL;

    json_object_set_string_member(question, "op", "enrol");
    json_object_set_string_member(question, "secret", fixture->secret);
    json_object_set_string_member(question, "register", "7");
    json_object_set_string_member(question, "cluster", "5");
    json_object_set_string_member(question, "ca", ca);
    json_object_set_string_member(question, "cert", cert);
    json_object_set_string_member(question, "key", key);
    g_autoptr(JsonObject) answer = ask(fixture, NULL, question, &error);
    g_assert_no_error(error);
    g_free(fixture->fingerprint);
    fixture->fingerprint = pki_fingerprint(cert, NULL);
}

/* Its clock may be years off, after a power cut and without a network: members stay members. */
static void
test_dates(Fixture *fixture, gconstpointer data)
{
    int64_t made_s = q_clock_wall_s() + *(const int *)data * (int64_t)PKI_DAY_S;
    g_autofree char *ca = NULL, *cert = NULL, *key = NULL;
    g_autofree char *identity = identity_new(made_s, &ca, &cert, &key);
    g_autofree char *other_ca = NULL, *other_cert = NULL, *other_key = NULL;
    g_autofree char *stranger = identity_new(made_s, &other_ca, &other_cert, &other_key);
    g_autoptr(JsonObject) question = json_object_new();
    g_autoptr(GError) error = NULL;

    enrol(fixture, ca, cert, key);
    json_object_set_string_member(question, "op", "status");
    g_autoptr(JsonObject) answer = ask(fixture, identity, question, &error);
    g_assert_no_error(error);
    g_assert_true(q_json_bool(answer, "enrolled", false));
    g_assert_null(ask(fixture, stranger, question, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_DENIED);
}

/* Set up once more while it runs: after 'pvecm qdevice remove', or taken from its cluster by force.
 */
static void
test_again(Fixture *fixture, gconstpointer data)
{
    bool force = *(const int *)data != 0;
    g_autofree char *ca = NULL, *cert = NULL, *key = NULL;
    g_autofree char *identity = identity_new(q_clock_wall_s(), &ca, &cert, &key);
    g_autoptr(JsonObject) question = json_object_new();
    g_autoptr(GError) error = NULL;

    enrol(fixture, ca, cert, key);
    json_object_set_string_member(question, "op", force ? "status" : "retire");
    g_autoptr(JsonObject) answer = ask(fixture, identity, question, &error);
    g_assert_no_error(error);
    take_token(fixture, force);
    enrol(fixture, ca, cert, key);
}

static void
set_up_enrolled(Fixture *fixture, gconstpointer data)
{
    g_autofree char *ca = NULL, *cert = NULL, *key = NULL;

    set_up(fixture, data);
    fixture->identity = identity_new(q_clock_wall_s(), &ca, &cert, &key);
    enrol(fixture, ca, cert, key);
}

/* (transfer full): the verdict, or the code of the error */
static char *
try_as(const Fixture *fixture, const char *identity, int epoch, const char *members)
{
    g_autofree char *text = g_strdup_printf("{\"op\":\"try\",\"register\":\"7\",\"cluster\":\"5\","
                                            "\"epoch\":%d,\"plan\":\"9\",\"members\":\"%s\"}",
                                            epoch, members);
    g_autoptr(JsonObject) question = q_json_parse_object(text, -1, NULL);
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) answer = ask(fixture, identity, question, &error);

    return g_strdup(answer != NULL ? q_json_string(answer, "verdict", "")
                                   : q_error_code_name(error->code));
}

/* Its word is a member's to ask for, and it keeps it through a crash. */
static void
test_word(Fixture *fixture, gconstpointer data)
{
    g_autofree char *nobody = try_as(fixture, NULL, 3, "b");
    g_autofree char *first = try_as(fixture, fixture->identity, 3, "a");

    g_subprocess_force_exit(fixture->daemon);
    g_subprocess_wait(fixture->daemon, NULL, NULL);
    g_object_unref(fixture->daemon);
    start(fixture);
    g_autofree char *second = try_as(fixture, fixture->identity, 4, "b");
    g_autofree char *again = try_as(fixture, fixture->identity, 3, "a");
    g_assert_cmpstr(nobody, ==, "DENIED");
    g_assert_cmpstr(first, ==, "granted");
    g_assert_cmpstr(second, ==, "others");
    g_assert_cmpstr(again, ==, "granted");
}

/* Far more connections than it keeps, silent or stuck in their first record. A member is answered
 * all the same, and one that came before them all is not pushed out. */
static void
test_flood(Fixture *fixture, gconstpointer data)
{
    static const char begun[] = "\x16\x03\x01\x02\x00\x01";
    g_autoptr(GPtrArray) flood = g_ptr_array_new_with_free_func(g_object_unref);
    g_autoptr(GSocketConnection) early = connect_to(fixture, "127.0.0.1");
    int64_t since_ms = q_clock_mono_ms();

    for (int i = 0; i < 400; i++) {
        GSocketConnection *one = connect_to(fixture, "127.0.0.2");
        g_ptr_array_add(flood, one);
        if (i % 2 == 0)
            g_socket_send(g_socket_connection_get_socket(one), begun, sizeof begun - 1, NULL, NULL);
    }
    g_autofree char *verdict = try_as(fixture, fixture->identity, 3, "a");
    g_assert_cmpstr(verdict, ==, "granted");
    GSocket *first = g_socket_connection_get_socket(flood->pdata[0]);
    g_assert_true(
        g_socket_condition_timed_wait(first, G_IO_IN, WAIT_S * G_USEC_PER_SEC, NULL, NULL));
    bool cut = g_socket_condition_check(g_socket_connection_get_socket(early), G_IO_IN) != 0;
    g_assert_true(!cut || q_clock_mono_ms() - since_ms > 8000); /* then its own time was over */
}

static void
test_dynamic(void)
{
    size_t size;
    g_autofree char *file = q_file_read(program, G_MAXINT, &size, NULL);
    const Elf64_Ehdr *header = (const Elf64_Ehdr *)file;
    const Elf64_Phdr *parts = (const Elf64_Phdr *)(file + header->e_phoff);

    bool has_loader = false;
    for (int i = 0; i < header->e_phnum; i++)
        has_loader = has_loader || parts[i].p_type == PT_INTERP;
    g_assert_true(has_loader);
    g_assert_nonnull(memmem(file, size, "libgnutls.so", strlen("libgnutls.so")));
}

int
main(int argc, char **argv)
{
    static const int days[] = { 0, 3000, -4000 }, forced[] = { 0, 1 };

    g_test_init(&argc, &argv, NULL);
    g_assert_cmpint(argc, ==, 2);
    g_autofree char *path = g_canonicalize_filename(argv[1], NULL);
    program = path;
    g_test_add_func("/witness/server/dynamic", test_dynamic);
    g_test_add("/witness/server/word", Fixture, NULL, set_up_enrolled, test_word, tear_down);
    g_test_add("/witness/server/flood", Fixture, NULL, set_up_enrolled, test_flood, tear_down);
    g_test_add("/witness/server/now", Fixture, &days[0], set_up, test_dates, tear_down);
    g_test_add("/witness/server/clock-behind", Fixture, &days[1], set_up, test_dates, tear_down);
    g_test_add("/witness/server/clock-ahead", Fixture, &days[2], set_up, test_dates, tear_down);
    g_test_add("/witness/server/again", Fixture, &forced[0], set_up, test_again, tear_down);
    g_test_add("/witness/server/by-force", Fixture, &forced[1], set_up, test_again, tear_down);
    return g_test_run();
}
