#include "guest/qemu/corrupt.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "base/property_string.h"
#include "sys/file.h"
#include "sys/paths.h"

#define IMAGE_NODE "format-" /* and the drive, with a suffix such as "-1a2b" after a move */
#define PROBE_BITMAP "corruption-probe"
#define OUTPUT_FILE Q_GUEST_RUN_DIR "/%u.log"

enum { OUTPUT_BYTES_MAX = 1 << 20, PROBE_GRANULARITY = 1 << 30 };

static const char mark[] = "Marking image as corrupt";

/* QEMU's output lasts longer than its event, which a restarted daemon has missed. */
bool
corrupt_is_logged(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(OUTPUT_FILE, vmid);
    size_t length = 0;
    g_autofree char *output = q_file_read(path, OUTPUT_BYTES_MAX, &length, NULL);

    return output == NULL ? g_file_test(path, G_FILE_TEST_EXISTS)
                          : memmem(output, length, mark, strlen(mark)) != NULL;
}

/* A mark that begins in lower case stays readable, and no longer counts. */
void
corrupt_forget(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(OUTPUT_FILE, vmid);
    size_t length = 0;
    g_autofree char *output = q_file_read(path, OUTPUT_BYTES_MAX, &length, NULL);
    int fd = output != NULL ? open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW) : -1;
    char *found;

    if (fd < 0) {
        return;
    }
    while ((found = memmem(output, length, mark, strlen(mark))) != NULL) {
        *found = g_ascii_tolower(*found);
        if (pwrite(fd, found, 1, found - output) != 1) {
            break;
        }
    }
    close(fd);
}

static JsonObject *
probe_arguments(const char *node)
{
    JsonObject *arguments = q_json_with_string("node", node);

    json_object_set_string_member(arguments, "name", PROBE_BITMAP);
    return arguments;
}

/* A corrupt node has no length, so it takes no dirty bitmap. The attempt touches no storage. */
static bool
probe_node(Qmp *qmp, const char *node, bool *is_corrupt, GError **error)
{
    JsonObject *arguments = probe_arguments(node);
    g_autoptr(GError) cause = NULL;

    json_object_set_int_member(arguments, "granularity", PROBE_GRANULARITY);
    qmp_do(qmp, "block-dirty-bitmap-remove", probe_arguments(node), QMP_COMMAND_MS, NULL);
    if (qmp_do(qmp, "block-dirty-bitmap-add", arguments, QMP_COMMAND_MS, &cause)) {
        return qmp_do(qmp, "block-dirty-bitmap-remove", probe_arguments(node), QMP_COMMAND_MS,
                      error);
    }
    *is_corrupt = strstr(q_error_quote(cause), "could not get length") != NULL;
    return *is_corrupt || q_propagate_error(error, &cause);
}

bool
corrupt_find_drive(Qmp *qmp, char **drive, GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_boolean_member(arguments, "query-nodes", TRUE);
    g_autoptr(JsonNode) answer =
        qmp_command(qmp, "query-blockstats", arguments, QMP_COMMAND_MS, error);
    JsonArray *rows = q_json_rows(answer);

    *drive = NULL;
    for (guint i = 0; rows != NULL && *drive == NULL && i < json_array_get_length(rows); i++) {
        const char *node = q_json_string(json_array_get_object_element(rows, i), "node-name", "");
        bool is_corrupt = false;

        if (g_str_has_prefix(node, IMAGE_NODE) && !probe_node(qmp, node, &is_corrupt, error)) {
            return false;
        }
        if (is_corrupt) {
            const char *name = node + strlen(IMAGE_NODE);

            *drive = g_strndup(name, strcspn(name, "-"));
        }
    }
    return answer != NULL;
}

static bool
describes_disks(const char *command, JsonObject *arguments)
{
    if (g_str_equal(command, "human-monitor-command")) {
        return q_matches("\\s*i(nfo)?\\s+block(\\s.*)?",
                         q_json_string(arguments, "command-line", ""));
    }
    return q_is_word_of("query-block query-named-block-nodes", command);
}

static bool
check_disks(Qmp *qmp, uint32_t vmid, GError **error)
{
    g_autofree char *drive = NULL;

    return corrupt_find_drive(qmp, &drive, error)
           && (drive == NULL
               || q_set_error(error, Q_ERROR_IO, "VM %u: QEMU has marked the disk %s as corrupt",
                              vmid, drive));
}

bool
corrupt_check_command(Qmp *qmp, uint32_t vmid, const char *command, JsonObject *arguments,
                      GError **error)
{
    return !describes_disks(command, arguments) || !corrupt_is_logged(vmid)
           || check_disks(qmp, vmid, error);
}
