#include "firewall/daemon/transaction.h"
#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <malloc.h>
#include <nftables/libnftables.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/fd.h"

enum {
    ERROR_BYTES = 600,
    LARGE_BYTES = 32 * 1024, /* of commands */
    HEAP_STEP_BYTES = 16 << 20,
    BACKGROUND_MAX_S = 300,
    FIRST_FD = 3,
};

struct FwTransaction {
    pid_t pid; /* 0: it has exited */
    int fd;    /* the child writes its error here */
    guint source;
    void (*done)(const GError *error, gpointer data);
    gpointer data;
};

/* @message: (out): of ERROR_BYTES */
static bool
run_commands(struct nft_ctx *nft, const char *commands, bool dry, char *message)
{
    nft_ctx_set_dry_run(nft, dry);
    nft_ctx_buffer_output(nft);
    nft_ctx_buffer_error(nft);
    bool done = nft_run_cmd_from_buffer(nft, commands) == 0;
    g_strlcpy(message, done ? "" : nft_ctx_get_error_buffer(nft), ERROR_BYTES);
    return done;
}

static bool
run_here(const char *commands, bool dry, char *message)
{
    struct nft_ctx *nft = nft_ctx_new(NFT_CTX_DEFAULT);
    bool done = run_commands(nft, commands, dry, message);

    nft_ctx_free(nft);
    return done;
}

static bool
fail(char *message, GError **error)
{
    message[strcspn(message, "^")] = '\0'; /* from there on it only points into the command */
    return q_set_error(error, Q_ERROR_IO, "cannot load the rules into nftables: %s",
                       g_strstrip(g_strdelimit(message, "\n\t", ' ')));
}

/* ------------------------------------------------------------------ child processes */

/* Returns in both processes; `pid` is 0 in the child. */
static bool
fork_child(FwTransaction *child, GError **error)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        return q_set_error_errno(error, errno, "cannot load the rules into nftables");
    }
    child->pid = fork();
    if (child->pid < 0) {
        q_set_error_errno(error, errno, "cannot load the rules into nftables");
        close(ends[0]);
        close(ends[1]);
        return false;
    }
    child->fd = ends[child->pid == 0];
    close(ends[child->pid != 0]);
    if (child->pid == 0) {
        /* It must not overwrite the rules of a restarted daemon, nor keep a client connected. */
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        child->fd = dup2(child->fd, FIRST_FD);
        close_range(FIRST_FD + 1, ~0U, 0);
        mallopt(M_TOP_PAD, HEAP_STEP_BYTES);
    }
    return true;
}

[[noreturn]] static void
run_and_exit(const FwTransaction *child, const char *commands, bool dry)
{
    char message[ERROR_BYTES];
    bool done = run_commands(nft_ctx_new(NFT_CTX_DEFAULT), commands, dry, message);

    q_write_all(child->fd, message, strlen(message));
    _exit(!done);
}

static bool
await_child(FwTransaction *child, GError **error)
{
    char message[ERROR_BYTES] = "the transaction was killed";
    int status = -1;

    while (waitpid(child->pid, &status, 0) < 0 && errno == EINTR) {
    }
    ssize_t length = read(child->fd, message, ERROR_BYTES - 1);
    if (length > 0) {
        message[length] = '\0';
    }
    close(child->fd);
    child->pid = 0;
    return status == 0 || fail(message, error);
}

bool
fw_transaction_is_large(const char *commands)
{
    return strnlen(commands, LARGE_BYTES) == LARGE_BYTES;
}

/* libnftables needs tens of MiB for a large transaction, which therefore gets a process of its own.
 * For a small one, the fork would take longer than the work. */
bool
fw_transaction_run(const char *commands, bool dry, GError **error)
{
    char message[ERROR_BYTES] = "";
    FwTransaction child = { 0 };

    if (!fw_transaction_is_large(commands)) {
        return run_here(commands, dry, message) || fail(message, error);
    }
    if (!fork_child(&child, error)) {
        return false;
    }
    if (child.pid == 0) {
        run_and_exit(&child, commands, dry);
    }
    return await_child(&child, error);
}

static gboolean
on_child_exit(int fd, GIOCondition condition, gpointer data)
{
    FwTransaction *transaction = data;
    g_autoptr(GError) error = NULL;

    g_clear_handle_id(&transaction->source, g_source_remove);
    await_child(transaction, &error);
    transaction->done(error, transaction->data);
    return G_SOURCE_REMOVE;
}

FwTransaction *
fw_transaction_start(char *(*make)(gpointer data), void (*done)(const GError *error, gpointer data),
                     gpointer data, GError **error)
{
    FwTransaction child = { .done = done, .data = data };

    if (!fork_child(&child, error)) {
        return NULL;
    }
    if (child.pid == 0) {
        alarm(BACKGROUND_MAX_S);
        run_and_exit(&child, make(data), false);
    }
    FwTransaction *transaction = g_memdup2(&child, sizeof child);
    transaction->source = g_unix_fd_add(child.fd, G_IO_IN | G_IO_HUP, on_child_exit, transaction);
    return transaction;
}

void
fw_transaction_free(FwTransaction *transaction)
{
    if (transaction != NULL && transaction->pid != 0) {
        g_clear_handle_id(&transaction->source, g_source_remove);
        kill(transaction->pid, SIGKILL);
        await_child(transaction, NULL);
    }
    g_free(transaction);
}
