#include <string.h>
#include "cluster/corosync_conf.h"
#include "ops/setup/setup_priv.h"

enum { ANSWER_MAX_BYTES = 4096 };

char *
setup_ask(Setup *setup, const char *question, const char *fallback, GError **error)
{
    char line[ANSWER_MAX_BYTES];

    printf("%s [%s]: ", question, fallback);
    fflush(stdout);
    if (fgets(line, sizeof line, stdin) == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "no answer; nothing was changed");
        return NULL;
    }
    return setup_keep(setup, g_utf8_make_valid(*g_strstrip(line) != '\0' ? line : fallback, -1));
}

bool
setup_ask_yes(Setup *setup, const char *question, bool *yes, GError **error)
{
    const char *answer;

    while ((answer = setup_ask(setup, question, *yes ? "yes" : "no", error)) != NULL) {
        g_autofree char *word = g_ascii_strdown(answer, -1);

        if (q_is_word_of("y yes n no", word)) {
            *yes = *word == 'y';
            return true;
        }
        printf("Answer yes or no.\n");
    }
    return false;
}

static bool
is_none(const char *answer)
{
    return q_matches("(?i)none|no|n", answer);
}

/* The token may come with the whole command that the first node has printed. */
static bool
ask_cluster(Setup *setup, GError **error)
{
    const char *question = "Name of a new cluster, or a token to join one";
    char *answer;

    while ((answer = setup_ask(setup, question, "home", error)) != NULL) {
        g_auto(GStrv) words = g_strsplit_set(answer, " '", -1);

        for (char **word = words; *word != NULL; word++) {
            if (strchr(*word, '#') != NULL) {
                setup->options.join = setup_keep(setup, g_strdup(*word));
                return true;
            }
        }
        if (corosync_cluster_name_ok(answer)) {
            setup->options.create = answer;
            return true;
        }
        printf("A name has at most 15 letters, digits and inner hyphens.\n");
    }
    return false;
}

static void
list_unused_disks(Setup *setup)
{
    g_autoptr(JsonObject) filter = q_json_with_string("type", "unused");
    g_autoptr(JsonNode) answer =
        setup->host->request(setup->data, "GET", "/nodes/localhost/disks/list", filter, NULL);
    JsonArray *rows = q_json_rows(answer);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *size = g_format_size((guint64)q_json_int(row, "size", 0));

        printf("unused disk: %s, %s, %s\n", q_json_string(row, "devpath", ""), size,
               q_json_string(row, "model", "unknown"));
    }
}

/* A disk is never the default: only one that the user has named is overwritten. */
static bool
ask_disks(Setup *setup, GError **error)
{
    list_unused_disks(setup);
    const char *answer =
        setup_ask(setup, "Disks for a ZFS pool, separated by commas", "none", error);
    if (answer != NULL && !is_none(answer)) {
        setup->options.zfs = setup->answered_disks = q_split_list(answer);
    }
    return answer != NULL;
}

bool
setup_ask_options(Setup *setup, bool is_member, GError **error)
{
    SetupOptions *options = &setup->options;

    if (!is_member && options->create == NULL && options->join == NULL
        && !ask_cluster(setup, error)) {
        return false;
    }
    if (options->zfs == NULL && !ask_disks(setup, error)) {
        return false;
    }
    return setup->host->is_given(setup->data, "accept-virtual") || !setup_is_unaccepted_vm()
           || setup_ask_yes(setup,
                            "This host is a virtual machine. HA is safe only if it is never "
                            "paused, saved or migrated. Allow HA here?",
                            &options->accept_virtual, error);
}

bool
setup_ask_link(Setup *setup, GError **error)
{
    SetupOptions *options = &setup->options;
    SetupFacts *facts = &setup->facts;

    if (options->create == NULL || options->link1 != NULL || facts->cluster != NULL
        || facts->link1.text == NULL) {
        return true;
    }
    options->link1 =
        setup_ask(setup, "Address for a second link, on a network that all nodes have, or none",
                  facts->link1.text, error);
    if (options->link1 == NULL) {
        return false;
    }
    if (is_none(options->link1) || q_matches("(?i)yes|y", options->link1)) {
        options->link1 =
            setup_keep(setup, g_strdup(is_none(options->link1) ? "none" : facts->link1.text));
    }
    return setup_gather(setup, error);
}
