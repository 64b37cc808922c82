#include "cli/vzdump.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "api/backup/methods.h"
#include "backup/archive.h"
#include "base/property_string.h"
#include "cli/session.h"

static bool
is_set(JsonObject *raw, const char *name)
{
    bool value = false;

    return q_parse_bool(q_json_string(raw, name, "0"), &value) && value;
}

static void
make_absolute(JsonObject *raw, const char *name)
{
    g_autofree char *path = g_canonicalize_filename(q_json_string(raw, name, ""), NULL);

    json_object_set_string_member(raw, name, path);
}

static bool
prepare_vzdump(JsonObject *raw, GError **error)
{
    const char *directory = q_json_string(raw, "dumpdir", NULL);

    if (!is_set(raw, "stdout")) {
        if (directory != NULL && *directory != '\0') {
            make_absolute(raw, "dumpdir");
        }
        return true;
    }
    if (directory != NULL || strcmp(q_json_string(raw, "node", ""), cli_session()->node) != 0) {
        return q_error_blame(error, "stdout", "option conflicts with option '%s'",
                             directory != NULL ? "dumpdir" : "node");
    }
    if (isatty(STDOUT_FILENO)) {
        return q_error_blame(error, "stdout", "standard output is a terminal: redirect it");
    }
    g_autofree char *stream = backup_stream_path(STDOUT_FILENO);
    json_object_set_string_member(raw, "dumpdir", stream);
    return true;
}

static int
follow_vzdump(const CliCall *call, JsonNode *answer)
{
    CliCall follower = *call;

    if (strcmp(json_node_get_string(answer), "OK") == 0) {
        if (!is_set(call->given, "quiet") && !is_set(call->given, "stop")) {
            fprintf(stderr, "none of the selected VMs is on this node: nothing was backed up\n");
        }
        return 0;
    }
    follower.quiet = is_set(call->given, "stdout"); /* the log then goes to standard error */
    if (is_set(call->given, "quiet") && !follower.quiet
        && freopen("/dev/null", "w", stdout) == NULL) {
        return 1;
    }
    return cli_follow_task(&follower, answer);
}

bool
cli_resolve_archive(JsonObject *raw, GError **error)
{
    const char *archive = q_json_string(raw, "archive", "");

    if (strcmp(archive, "-") == 0) {
        g_autofree char *stream = backup_stream_path(STDIN_FILENO);

        json_object_set_string_member(raw, "archive", stream);
        return strcmp(q_json_string(raw, "node", cli_session()->node), cli_session()->node) == 0
               || q_error_blame(error, "archive", "another node cannot read standard input");
    }
    if (*archive != '\0' && !q_matches("[^/:]+:.*", archive)) {
        make_absolute(raw, "archive");
    }
    return true;
}

static const CliCommand vzdump_commands[] = {
    { "", &api_vzdump, CLI_WORDS("vmid..."), CLI_ON_THIS_NODE, .prepare = prepare_vzdump,
      .follow = follow_vzdump },
    { 0 },
};

const CliProgram cli_vzdump = {
    .name = "vzdump",
    .doc = "back up VMs",
    .commands = vzdump_commands,
};

static const CliCommand qmrestore_commands[] = {
    { "", &api_qmrestore, CLI_WORDS("archive", "vmid"), .prepare = cli_resolve_archive },
    { 0 },
};

const CliProgram cli_qmrestore = {
    .name = "qmrestore",
    .doc = "restore or verify a backup of a VM",
    .commands = qmrestore_commands,
};
