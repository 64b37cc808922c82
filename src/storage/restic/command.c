#include "storage/restic/command.h"
#include <string.h>
#include <unistd.h>
#include "sys/file.h"

enum { REASON_LINES = 3, REASON_LINE_BYTES = 300, PID_MAX_BYTES = 32 };

static const char *const exclusive_commands[] = { "prune", "check", NULL };

bool
restic_command_check_installed(GError **error)
{
    g_autofree char *path = g_find_program_in_path("restic");

    return path != NULL
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "the program restic is missing on this node: install the package restic");
}

char **
restic_command_argv(const ResticStore *store, const char *const *words)
{
    g_autoptr(GStrvBuilder) argv = g_strv_builder_new();

    g_strv_builder_add_many(argv, "restic", "--no-cache", NULL);
    if (g_str_has_prefix(store->location, "s3:")) {
        g_strv_builder_add(argv, store->is_virtual_host ? "--option=s3.bucket-lookup=dns"
                                                        : "--option=s3.bucket-lookup=path");
    }
    g_strv_builder_addv(argv, (const char **)words);
    return g_strv_builder_end(argv);
}

/* restic 0.14 takes the credentials of a REST server only from the URL. */
static char *
address_of(const ResticStore *store, const char *repository)
{
    g_autofree char *address = g_build_path("/", store->location, repository, NULL);

    if (!g_str_has_prefix(address, "rest:") || store->user == NULL) {
        return g_steal_pointer(&address);
    }
    const char *host = strstr(address, "://") + strlen("://");
    g_autofree char *user = g_uri_escape_string(store->user, NULL, FALSE);
    g_autofree char *secret =
        g_uri_escape_string(store->secret != NULL ? store->secret : "", NULL, FALSE);
    return g_strdup_printf("%.*s%s:%s@%s", (int)(host - address), address, user, secret, host);
}

char **
restic_command_env(const ResticStore *store, const char *repository)
{
    /* An administrator's shell may have these set for another repository. */
    static const char *const cleared[] = {
        "RESTIC_REPOSITORY_FILE", "RESTIC_PASSWORD_FILE", "RESTIC_PASSWORD_COMMAND",
        "RESTIC_KEY_HINT",        "RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD",
        "AWS_SESSION_TOKEN",
    };
    g_autofree char *address = address_of(store, repository);
    char **env = g_environ_setenv(NULL, "RESTIC_REPOSITORY", address, TRUE);

    env = g_environ_setenv(env, "RESTIC_PASSWORD", store->password != NULL ? store->password : "",
                           TRUE);
    for (size_t i = 0; i < G_N_ELEMENTS(cleared); i++) {
        env = g_environ_setenv(env, cleared[i], "", TRUE);
    }
    if (g_str_has_prefix(store->location, "s3:")) {
        env = g_environ_setenv(env, "AWS_ACCESS_KEY_ID", store->user, TRUE);
        env = g_environ_setenv(env, "AWS_SECRET_ACCESS_KEY", store->secret, TRUE);
        env = g_environ_setenv(env, "AWS_DEFAULT_REGION", store->region, TRUE);
    }
    return env;
}

static bool
is_s3(const ResticStore *store)
{
    return g_str_has_prefix(store->location, "s3:");
}

/* restic has one set of S3 credentials for both repositories, so rclone reads the source. */
static char **
through_rclone(char **env, const ResticStore *source, const char *repository)
{
    const char *url = source->location + strlen("s3:");
    const char *scheme_end = strstr(url, "://");
    const char *bucket = strchr(scheme_end != NULL ? scheme_end + strlen("://") : url, '/');
    g_autofree char *endpoint =
        g_strdup_printf("%s%.*s", scheme_end != NULL ? "" : "https://", (int)(bucket - url), url);
    g_autofree char *path = g_build_path("/", bucket + 1, repository, NULL);
    g_autofree char *address = g_strconcat("rclone::s3:", path, NULL);
    const char *const variables[][2] = {
        { "RESTIC_FROM_REPOSITORY", address },
        { "RCLONE_CONFIG", "/dev/null" },
        { "AWS_CA_BUNDLE", "" }, /* restic ignores it, and rclone 1.60 fails with it */
        { "RCLONE_S3_PROVIDER", "Other" },
        { "RCLONE_S3_ENDPOINT", endpoint },
        { "RCLONE_S3_FORCE_PATH_STYLE", source->is_virtual_host ? "false" : "true" },
        { "RCLONE_S3_REGION", source->region },
        { "RCLONE_S3_ACCESS_KEY_ID", source->user },
        { "RCLONE_S3_SECRET_ACCESS_KEY", source->secret },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(variables); i++) {
        env = g_environ_setenv(env, variables[i][0], variables[i][1], TRUE);
    }
    return env;
}

char **
restic_command_copy_env(const ResticStore *source, const char *repository,
                        const ResticStore *target, GError **error)
{
    static const char *const cleared[] = { "RESTIC_FROM_REPOSITORY_FILE",
                                           "RESTIC_FROM_PASSWORD_FILE",
                                           "RESTIC_FROM_PASSWORD_COMMAND", "RESTIC_FROM_KEY_HINT" };
    g_auto(GStrv) env = restic_command_env(source, repository);
    g_autofree char *address = address_of(source, repository);
    g_autofree char *rclone = g_find_program_in_path("rclone");

    env = g_environ_setenv(env, "RESTIC_FROM_REPOSITORY", address, TRUE);
    env = g_environ_setenv(env, "RESTIC_FROM_PASSWORD", source->password, TRUE);
    for (size_t i = 0; i < G_N_ELEMENTS(cleared); i++) {
        env = g_environ_setenv(env, cleared[i], "", TRUE);
    }
    if (!is_s3(source) || !is_s3(target)
        || (strcmp(source->user, target->user) == 0 && strcmp(source->secret, target->secret) == 0
            && strcmp(source->region, target->region) == 0
            && source->is_virtual_host == target->is_virtual_host)) {
        return g_steal_pointer(&env);
    }
    if (rclone == NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "a copy between two S3 accounts or regions needs the package rclone");
        return NULL;
    }
    return through_rclone(g_steal_pointer(&env), source, repository);
}

/* The first lines name the cause; advice and stack traces follow. */
char *
restic_command_reason(const char *output)
{
    g_autofree char *valid = g_utf8_make_valid(output, -1);
    g_autoptr(GRegex) credentials = g_regex_new("://[^/@\\s]*@", 0, 0, NULL);
    g_autofree char *text = g_regex_replace_literal(credentials, valid, -1, 0, "://", 0, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    GString *reason = g_string_new(NULL);

    for (int i = 0, count = 0; lines[i] != NULL && count < REASON_LINES; i++) {
        g_autofree char *line =
            g_utf8_substring(lines[i], 0, MIN(g_utf8_strlen(lines[i], -1), REASON_LINE_BYTES));

        if (*g_strstrip(line) != '\0' && strstr(reason->str, line) == NULL) {
            g_string_append_printf(reason, "%s%s", count++ > 0 ? "; " : "", line);
        }
    }
    return g_string_free(reason, FALSE);
}

/* The file of a command that has failed stays until that command runs again. */
static char *
pid_file_of(const ResticStore *store, const char *repository, const char *command)
{
    g_autofree char *key = g_strjoin("\n", store->location, repository, command, NULL);
    g_autofree char *name = g_compute_checksum_for_string(G_CHECKSUM_SHA256, key, -1);

    return g_build_filename(store->started_pids, name, NULL);
}

bool
restic_command_was_started(const ResticStore *store, const char *repository, pid_t pid)
{
    for (const char *const *command = exclusive_commands; *command != NULL; command++) {
        g_autofree char *path = pid_file_of(store, repository, *command);
        g_autofree char *text = q_file_read(path, PID_MAX_BYTES, NULL, NULL);

        if (text != NULL && g_ascii_strtoll(text, NULL, 10) == pid) {
            return true;
        }
    }
    return false;
}

bool
restic_command_run(const ResticStore *store, const char *repository, const char *const *words,
                   const QRunOptions *options, GError **error)
{
    g_auto(GStrv) argv = restic_command_argv(store, words);
    g_auto(GStrv) env = restic_command_env(store, repository);
    QRunOptions run = options != NULL ? *options : (QRunOptions){ 0 };
    g_autofree char *pid_file = pid_file_of(store, repository, words[0]);
    g_autofree char *out = NULL, *err = NULL;

    for (const char *const *added = run.env; added != NULL && *added != NULL; added++) {
        g_auto(GStrv) pair = g_strsplit(*added, "=", 2);

        env = g_environ_setenv(env, pair[0], pair[1], FALSE);
    }
    run.env = (const char *const *)env;
    run.stall_ms = run.stall_ms != 0 ? run.stall_ms : RESTIC_STALL_MS;
    if (g_strv_contains(exclusive_commands, words[0])
        && q_file_make_dir(store->started_pids, 0700, NULL)) {
        run.pid_file = pid_file;
    }
    int status = restic_command_check_installed(error)
                     ? q_run((const char *const *)argv, &run, &out, &err, error)
                     : -1;
    if (status == 0 && run.pid_file != NULL) {
        unlink(pid_file);
    }
    if (status <= 0) {
        return status == 0;
    }
    g_autofree char *reason = restic_command_reason(err);
    q_set_error(error, Q_ERROR_IO, "restic %s failed with status %d: %s", words[0], status, reason);
    return q_error_set_quote(error, err);
}
