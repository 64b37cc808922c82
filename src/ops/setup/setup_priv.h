#pragma once
#include "cluster/join_token.h"
#include "ops/setup/command.h"
#include "sys/file.h"
#include "sys/paths.h"

#define SETUP_HOSTS "/etc/hosts"
#define SETUP_ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })
/* Exists from the change of quorate.conf until quorate-watchdogd has been restarted. */
#define SETUP_RESTART_MARK Q_RUN_DIR "/setup-restart-watchdogd"

/* One run of the command. */
typedef struct {
    Ops *ops;
    const SetupHost *host;
    gpointer data;        /* for @host */
    SetupOptions options; /* with the user's answers */
    JoinToken token;
    SetupFacts facts;
    SetupPlan *plan;
    bool apt_is_checked;
    char *storage_cfg; /* (nullable): of the cluster to be joined */
    /* What @options and @facts point to: */
    GPtrArray *strings;
    JsonObject *network;
    char **answered_disks;
} Setup;

/* ------------------------------------------------------------------ facts.c: changes nothing */

char *setup_keep(Setup *setup, char *text); /* takes @text (nullable) until the run ends */
bool setup_exists(const char *path);
/** setup_output: (transfer full): of a command in the C locale, whatever its status; or "" */
char *setup_output(const char *const *argv);
bool setup_succeeds(const char *const *argv);
bool setup_is_unaccepted_vm(void);
DiskPool setup_pool(const Setup *setup);

/** setup_gather: replaces the facts. Fails only if they cannot be read. */
bool setup_gather(Setup *setup, GError **error);

/* ------------------------------------------------------------------ system.c: kernel and apt */

bool setup_write_in_place(const char *path, const char *text, GError **error);
void setup_gather_system(Setup *setup);
bool setup_start_time(Setup *setup, GError **error);
bool setup_limit_arc(Setup *setup, GError **error);
bool setup_install_zfs(Setup *setup, GError **error);

/* ------------------------------------------------------------------ steps.c */

/** setup_join: @link1: (nullable). A dry run is silent. */
bool setup_join(Setup *setup, const char *link1, bool dry_run, GError **error);
bool setup_run_step(Setup *setup, SetupStep step, GError **error);

/* ------------------------------------------------------------------ questions.c */

/* Errors: Q_ERROR_INVALID at the end of the input */
bool setup_ask_options(Setup *setup, bool is_member, GError **error);
bool setup_ask_link(Setup *setup, GError **error); /* needs the facts */
bool setup_ask_yes(Setup *setup, const char *question, bool *yes, GError **error); /* (inout) */
