#include <inttypes.h>
#include "history/core/files.h"
#include "validate/origin.h"

#define VM "nodes/a/qemu-server/100.conf"
#define MOVED "nodes/b/qemu-server/100.conf"
#define RULE "[RULES]\nIN DROP -source dc/office\n"

typedef struct {
    const char *path, *text; /* revisions count from 1; a NULL text deletes the file */
} Write;

/* Returns: (transfer full): the revision of each problem of the file @path; 0: unknown */
static char *
revisions_of(const Write *writes, const char *path)
{
    g_autoptr(HistoryLog) log = history_log_new();
    g_autoptr(ConfigTree) tree = config_tree_new();
    g_autoptr(GArray) origins = g_array_new(FALSE, FALSE, sizeof(ConfigOrigin));
    GString *found = g_string_new(NULL);

    for (const Write *write = writes; write->path != NULL; write++) {
        g_autoptr(GBytes) content =
            write->text != NULL ? history_bytes(g_strdup(write->text)) : NULL;
        HistoryVersion *version =
            history_version_new(write->path, write - writes + 1, content, 0, "a");
        const HistoryVersion *last = history_log_at(log, version->key, UINT64_MAX);

        config_tree_set(tree, last != NULL ? last->path : write->path, NULL);
        config_tree_set(tree, write->path, write->text);
        version->is_creation = write != writes;
        history_log_observe(log, version);
    }
    g_autoptr(GPtrArray) problems = config_validate(tree, path);
    for (guint i = 0; i < problems->len; i++) {
        g_array_append_vals(origins, &(ConfigOrigin){ path, problems->pdata[i] }, 1);
    }
    config_find_origins(tree, log, origins, INT64_MAX);
    for (guint i = 0; i < origins->len; i++) {
        const HistoryVersion *cause = g_array_index(origins, ConfigOrigin, i).cause.after;

        g_string_append_printf(found, "%" PRIu64 " ", cause != NULL ? cause->revision : 0);
    }
    return g_strchomp(g_string_free(found, FALSE));
}

static void
test_origins(void)
{
    /* clang-format off */
    static const struct {
        const char *what, *path, *expected;
        Write writes[6];
    } cases[] = {
        { "a duplicate is reported at the older line", VM, "3",
          { { VM, "cores: 1\n" }, { VM, "memory: 64\n" }, { VM, "memory: 32\nmemory: 64\n" }, { VM, "memory: 32\nmemory: 96\n" } } },
        { "older than the history", VM, "0", { { VM, "cores: x\n" }, { VM, "cores: x\nname: a\n" } } },
        { "fixed, and made again", VM, "3", { { VM, "cores: x\n" }, { VM, "cores: 1\n" }, { VM, "cores: x\n" } } },
        { "a migration", MOVED, "2", { { VM, "cores: 1\n" }, { VM, "cores: x\n" }, { MOVED, "cores: x\n" } } },
        { "lost and restored", VM, "2", { { VM, "cores: 1\n" }, { VM, "cores: x\n" }, { VM, NULL }, { VM, "cores: x\n" } } },
        { "there from the start", VM, "2", { { "storage.cfg", "" }, { VM, "cores: x\n" }, { VM, "cores: x\nname: a\n" } } },
        { "two with one message", VM, "3 2",
          { { VM, "cores: 1\n" }, { VM, "password one\n" }, { VM, "password two\npassword one\n" } } },
        { "a removed storage", VM, "3",
          { { "storage.cfg", "dir: nas\n\tpath /s\n" }, { VM, "scsi0: nas:100/vm-100-disk-0.raw\n" }, { "storage.cfg", "" } } },
        { "a removed header", "firewall/cluster.fw", "2",
          { { "firewall/cluster.fw", "[RULES]\nIN DROP\n" }, { "firewall/cluster.fw", "IN DROP\n" } } },
        { "a removed alias", "firewall/cluster.fw", "3",
          { { "firewall/cluster.fw", "[ALIASES]\noffice 10.0.0.1\n" }, { "firewall/cluster.fw", "[ALIASES]\noffice 10.0.0.1\n" RULE },
            { "firewall/cluster.fw", RULE } } },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *found = revisions_of(cases[i].writes, cases[i].path);

        g_test_message("%s", cases[i].what);
        g_assert_cmpstr(found, ==, cases[i].expected);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/validate/origins", test_origins);
    return g_test_run();
}
