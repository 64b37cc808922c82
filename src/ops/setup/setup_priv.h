#pragma once
#include "cluster/join_token.h"
#include "ops/setup/command.h"
#include "setup/watchdogs.h"
#include "sys/file.h"
#include "sys/paths.h"

#define SETUP_HOSTS "/etc/hosts"
#define SETUP_APT_DIR "/etc/apt"
#define SETUP_ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })
/* Exists from the change of quorate.conf until quorate-watchdogd has been restarted. */
#define SETUP_RESTART_MARK Q_RUN_DIR "/setup-restart-watchdogd"

/* What apt is to install for OpenZFS. It is chosen once, because that needs fresh package lists. */
typedef struct {
    GPtrArray *headers, *module, *tools; /* arguments of apt-get; NULL: not chosen yet */
    const char *all;                     /* the same in one line */
    bool is_backport;
    const char *unsupported_kernel, *missing_headers, *apt_problem; /* as in SetupFacts */
} SetupZfsPackages;

/* One run of the command. */
typedef struct {
    Ops *ops;
    const SetupHost *host;
    gpointer data;        /* for @host */
    SetupOptions options; /* with the user's answers */
    JoinToken token;
    SetupFacts facts;
    SetupPlan *plan;
    SetupZfsPackages zfs;
    GArray *watchdogs; /* SetupWatchdog; NULL: not examined yet */
    char *storage_cfg; /* (nullable): of the cluster to be joined */
    /* What @options and @facts point to: */
    GPtrArray *strings;
    JsonObject *network;
    char **answered_disks;
} Setup;

/* ------------------------------------------------------------------ facts.c */

char *setup_keep(Setup *setup, char *text); /* takes @text (nullable) until the run ends */
const char *setup_keep_error(Setup *setup, const GError *error); /* (nullable): as one line */
bool setup_exists(const char *path);
/** setup_output: (transfer full): of a command in the C locale, whatever its status; or "" */
char *setup_output(const char *const *argv);
bool setup_succeeds(const char *const *argv);
bool setup_is_unaccepted_vm(void);
DiskPool setup_pool(const Setup *setup);

/** setup_gather: replaces the facts. Fails only if they cannot be read. */
bool setup_gather(Setup *setup, GError **error);

/* ------------------------------------------------------------------ system.c: apt and time */

bool setup_write_in_place(const char *path, const char *text, GError **error);
bool setup_prints(const char *const *argv, const char *text);
/* These write the command's output to setup.log. The second only warns of a failure. */
bool setup_run_logged(Setup *setup, const char *const *argv, GError **error);
void setup_try_logged(Setup *setup, const char *const *argv);
bool setup_lacks_mirror(void);
bool setup_prepare_apt(Setup *setup, bool add_contrib, GError **error);
bool setup_apt_install(Setup *setup, const char *const *packages, GError **error);
void setup_gather_system(Setup *setup);
bool setup_start_time(Setup *setup, GError **error);

/* ------------------------------------------------------------------ zfs.c */

void setup_gather_zfs(Setup *setup);
void setup_zfs_packages_clear(SetupZfsPackages *zfs);
bool setup_limit_arc(Setup *setup, GError **error);
bool setup_install_zfs(Setup *setup, GError **error);

/* ------------------------------------------------------------------ watchdog.c */

/** setup_gather_watchdog: its first call arms and disarms each idle device, except in a dry run. */
void setup_gather_watchdog(Setup *setup);
void setup_log_watchdogs(const Setup *setup); /* those that have passed */
bool setup_enable_softdog(Setup *setup, GError **error);
bool setup_select_watchdog(Setup *setup, GError **error);
bool setup_accept_virtual(Setup *setup, GError **error);

/* ------------------------------------------------------------------ nics.c */

void setup_gather_nics(Setup *setup);
bool setup_pin_nics(Setup *setup, GError **error);

/* ------------------------------------------------------------------ admin.c */

/** setup_find_admin: (nullable): root@pam if it has a password, else another administrator */
const char *setup_find_admin(Setup *setup);
void setup_create_admin(Setup *setup); /* asks for a name and a password; warns of a failure */

/* ------------------------------------------------------------------ steps.c */

/** setup_request: calls a method, and waits for its task.
 *  @pairs: (nullable): names and values; a NULL value is left out */
bool setup_request(Setup *setup, const char *verb, const char *path, const char *const *pairs,
                   GError **error);

/** setup_join: @link1: (nullable). A dry run is silent. */
bool setup_join(Setup *setup, const char *link1, bool dry_run, GError **error);
bool setup_run_step(Setup *setup, SetupStep step, GError **error);

/* ------------------------------------------------------------------ questions.c */

/* Errors: Q_ERROR_INVALID at the end of the input */
/** setup_ask: (transfer none): the answer, or @fallback for an empty one */
char *setup_ask(Setup *setup, const char *question, const char *fallback, GError **error);
bool setup_ask_options(Setup *setup, bool is_member, GError **error);
bool setup_ask_link(Setup *setup, GError **error); /* needs the facts */
bool setup_ask_yes(Setup *setup, const char *question, bool *yes, GError **error); /* (inout) */
