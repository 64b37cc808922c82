/* D9: a section with a faulty line is not half applied, and the doctor names that line. */
#include <string.h>
#include "backup/job_fault.h"
#include "base/datacenter_cfg.h"
#include "base/datacenter_good.h"
#include "base/section_fault.h"
#include "base/spelling.h"
#include "ha/core/rules/rules.h"
#include "ha/world/world_priv.h"
#include "replication/core/job.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/storage_fault.h"
#include "validate/validate.h"

#define STORAGE "storage.cfg", "dir: nas\n\tpath /mnt/nas\n"
#define REPLICATION "replication.cfg", "local: 100-0\n\ttarget a\n"
#define BACKUP "jobs.cfg", "vzdump: daily\n\tschedule daily\n\tall 1\n"
#define RESOURCE "ha/resources.cfg", "vm: 100\n"
#define RULE "ha/rules.cfg", "node-affinity: home\n\tresources vm:100\n\tnodes a\n"

/* clang-format off */
static const struct {
    const char *path, *head, *rest;
    int line; /* that makes the object inactive; 0: it stays active */
} cases[] = {
    { STORAGE, "\tshard 1\n", 3 },
    { STORAGE, "\tdisabel\n", 3 },
    { STORAGE, "\tis_mountpiont yes\n", 3 },
    { STORAGE, "\tis_mountpoint yse\n", 3 },
    { STORAGE, "\tshared 0\n\tshared 1\n", 4 },
    { STORAGE, "\t=1\n", 3 },
    { STORAGE, "contnet images\n\tshared 1\n", 3 },
    { STORAGE, "\tmaxfiles 3\n\tsparse 1\n\tcoment old\n\t#shared 1\n\tbwlimit fast\n\tShared: yes\n\tshared 1\n" },
    { REPLICATION, "\tdisabel\n", 3 },
    { REPLICATION, "\tsnyc 1\n", 3 },
    { REPLICATION, "\tremove_job 0\n", 3 },
    { REPLICATION, "\ttarget b\n", 3 },
    { REPLICATION, "\tratte 5\n\tschedul */5\n\tsource a\n" },
    { BACKUP, "\tenabeld 0\n", 4 },
    { BACKUP, "\tstorge nas\n", 4 },
    { BACKUP, "\tnotification-policy always\n\texclude-path /a\n\texclude-path /b\n\tcompres zstd\n" },
    { RESOURCE, "\tstat stopped\n", 2 },
    { RESOURCE, "\tfailback off.\n", 2 },
    { RESOURCE, "\tmax-loss 0s\n", 2 },
    { RESOURCE, "\tauto-rebalance 0\n\tmax_restrat 2\n\tcomment web\n" },
    { RULE, "\tafinity negative\n", 4 },
    { RULE, "\t#affinity negative\n", 4 },
    { RULE, "\tdisabel\n", 4 },
    { RULE, "\taffinity positive\n\torder 1\n\t#strict 1\n" },
};
/* clang-format on */

static bool
is_active(const char *path, const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    if (g_str_equal(path, "storage.cfg")) {
        g_autoptr(StorageConfig) storages = storage_config_parse(text);
        return !storage_section_is_disabled(storage_config_find(storages, "nas", nullptr));
    }
    if (g_str_equal(path, "replication.cfg")) {
        g_autoptr(GPtrArray) jobs = replication_jobs(config, nullptr);
        const ReplicationJob *job = replication_jobs_find(jobs, "100-0");
        return !job->disabled || job->remove_job != nullptr;
    }
    if (g_str_equal(path, "jobs.cfg")) {
        g_autoptr(GHashTable) options =
            backup_job_run_options(q_section_config_find(config, "daily"), nullptr);
        return options != nullptr;
    }
    if (g_str_equal(path, "ha/resources.cfg")) {
        g_autoptr(GHashTable) configs = world_configs_new();
        world_read_resources(text, configs, nullptr);
        return ((const HaConfig *)g_hash_table_lookup(configs, "vm:100"))->state
               != HA_REQUEST_IGNORED;
    }
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, nullptr);
    g_assert_cmpint(ha_rules_are_incomplete(text), ==, rules->len == 0);
    return rules->len > 0;
}

static bool
is_reported(const char *path, const char *text, int line)
{
    g_autoptr(ConfigTree) tree = config_tree_new();
    bool is_found = false;

    config_tree_set(tree, path, text);
    g_autoptr(GPtrArray) problems = config_validate(tree, path);
    for (guint i = 0; i < problems->len; i++) {
        const ConfigProblem *problem = problems->pdata[i];

        is_found = is_found || (problem->line == line && problem->kind == CONFIG_INVALID);
    }
    return is_found;
}

static void
test_sections(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat(cases[i].head, cases[i].rest, nullptr);
        g_autoptr(QSectionConfig) config = q_section_config_parse(text);

        g_test_message("%s", text);
        g_assert_cmpint(is_active(cases[i].path, text), ==, cases[i].line == 0);
        g_assert_true(cases[i].line == 0 || is_reported(cases[i].path, text, cases[i].line));

        /* A command that adds and removes another section must not hide the fault. */
        q_section_config_add(config, "other", "added", nullptr);
        g_autofree char *longer = q_section_config_text(config);
        g_autoptr(QSectionConfig) again = q_section_config_parse(longer);
        q_section_config_remove(again, "added");
        g_autofree char *rewritten = q_section_config_text(again);
        g_assert_cmpint(is_active(cases[i].path, rewritten), ==, cases[i].line == 0);
    }
}

static void
test_retention(void)
{
    static const char *const doubted[] = {
        "\tprune-backup keep-last=9\n",
        "\t# prune-backups keep-last=9\n",
        "\tprune-backups keep-last=1\n\tprune-backups keep-last=9\n",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(doubted); i++) {
        g_autofree char *storage = g_strconcat("dir: nas\n\tpath /a\n", doubted[i], nullptr);
        g_autofree char *job = g_strconcat("vzdump: daily\n\tall 1\n", doubted[i], nullptr);
        g_autoptr(StorageConfig) storages = storage_config_parse(storage);
        g_autoptr(QSectionConfig) jobs = q_section_config_parse(job);
        const QSection *nas = storage_config_find(storages, "nas", nullptr);
        g_autoptr(GHashTable) options =
            backup_job_run_options(q_section_config_find(jobs, "daily"), nullptr);

        g_test_message("%s", doubted[i]);
        g_assert_false(storage_section_is_disabled(nas));
        g_assert_cmpstr(q_section_get(nas, "prune-backups", ""), ==, "keep-all=1");
        g_assert_cmpstr(g_hash_table_lookup(options, "remove"), ==, "0");
    }
    g_autoptr(QSectionConfig) jobs =
        q_section_config_parse("vzdump: a\n\t# remove this in May\n\t#prune-backups "
                               "keep-last=1\n\tprune-backups keep-last=2\n");
    g_assert_cmpint(backup_job_doubted_retention(q_section_config_find(jobs, "a")), ==, 0);
}

/* Every user of a storage sees its fault. */
static void
test_message(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("cifs: nas\n\tserver a\n\tpasword s3cret\n");
    const QSection *nas = q_section_config_find(config, "nas");
    g_autofree char *fault = storage_fault_find(nas);
    g_autofree char *tolerated = q_section_fault(nas, &(QSectionKeys){ "server", "", "password" });
    g_autofree char *far = q_nearest_word("share shared", "shape-of");

    g_assert_cmpstr(fault, ==, "line 3: 'pasword' is not a key (did you mean 'password'?)");
    g_assert_null(tolerated);
    g_assert_null(far);
}

static void
test_last_good_options(void)
{
    static const struct {
        const char *text, *in_force;
    } edits[] = {
        { "ha: tolerence=30", "tolerance=20" },
        { "ha tolerance=30", "tolerance=20" },
        { "ah: tolerance=30", "tolerance=20" },
        { "ha: tolerance=30,shutdown_policy=migrat", "tolerance=20" },
        { "ha: tolerance=30\ncrs: ha=statc", "tolerance=30" },
        { "keybaord: de", nullptr },
    };
    g_autofree char *kept = g_strdup("ha: tolerance=20\n");

    for (size_t i = 0; i < G_N_ELEMENTS(edits); i++) {
        g_autofree char *previous = kept;

        kept = datacenter_keep_good(edits[i].text, previous);
        g_autofree char *value = datacenter_value(kept, "ha");
        g_assert_cmpstr(value, ==, edits[i].in_force);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_set_nonfatal_assertions();
    g_test_add_func("/validate/inactive/sections", test_sections);
    g_test_add_func("/validate/inactive/retention", test_retention);
    g_test_add_func("/validate/inactive/last-good-options", test_last_good_options);
    g_test_add_func("/validate/inactive/message", test_message);
    return g_test_run();
}
