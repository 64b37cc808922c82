#include "storage/core/prune.h"
#include <stdio.h>
#include <string.h>

enum { KEEP_MAX = 100000, CLOCK_SLACK_S = 60 };

bool
storage_prune_parse(const char *text, StoragePrune *prune, GError **error)
{
    const struct {
        const char *name;
        int *count;
    } words[] = { { "keep-last", &prune->last },       { "keep-hourly", &prune->hourly },
                  { "keep-daily", &prune->daily },     { "keep-weekly", &prune->weekly },
                  { "keep-monthly", &prune->monthly }, { "keep-yearly", &prune->yearly } };
    g_auto(GStrv) parts = g_strsplit(text, ",", -1);
    bool all = false, some = false;

    *prune = (StoragePrune){ 0 };
    for (int i = 0; parts[i] != NULL; i++) {
        char *value = strchr(parts[i], '=');
        guint64 count = 0;
        bool known = false;

        if (value == NULL
            || !g_ascii_string_to_unsigned(value + 1, 10, 0, KEEP_MAX, &count, NULL)) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s' is not WORD=NUMBER", parts[i]);
        }
        *value = '\0';
        for (size_t j = 0; j < G_N_ELEMENTS(words); j++) {
            if (strcmp(words[j].name, parts[i]) == 0) {
                *words[j].count = (int)count;
                known = true;
                some = some || count > 0;
            }
        }
        if (strcmp(parts[i], "keep-all") == 0) {
            all = known = count > 0;
            known = true;
        }
        if (!known) {
            return q_set_error(error, Q_ERROR_INVALID, "there is no option '%s'", parts[i]);
        }
    }
    return !(all && some)
           || q_set_error(error, Q_ERROR_INVALID, "keep-all cannot be combined with other options");
}

/* "vzdump-qemu-100-2026_02_27-21_07_30.vma.zst" */
static void
read_name(StorageBackup *backup)
{
    g_autoptr(GRegex) regex = g_regex_new(
        "/vzdump-(qemu|lxc)-(\\d+)-(\\d{4}_\\d\\d_\\d\\d-\\d\\d_\\d\\d_\\d\\d)\\.[^/]+$", 0, 0,
        NULL);
    g_autoptr(GMatchInfo) match = NULL;

    if (!g_regex_match(regex, backup->volid, 0, &match)) {
        return;
    }
    g_autofree char *type = g_match_info_fetch(match, 1), *vmid = g_match_info_fetch(match, 2);
    g_autofree char *made = g_match_info_fetch(match, 3);
    snprintf(backup->guest, sizeof backup->guest, "%s/%s", type, vmid);
    g_strlcpy(backup->made, made, sizeof backup->made);
}

static int
number(const char *digits)
{
    return (int)g_ascii_strtoll(digits, NULL, 10);
}

/* What two backups of one period have in common. */
static char *
period(const StorageBackup *backup, size_t letters)
{
    if (letters != 0) {
        return g_strndup(backup->made, letters);
    }
    g_autoptr(GDateTime) day = g_date_time_new_utc(number(backup->made), number(backup->made + 5),
                                                   number(backup->made + 8), 0, 0, 0);
    return day != NULL ? g_strdup_printf("%d-%d", g_date_time_get_week_numbering_year(day),
                                         g_date_time_get_week_of_year(day))
                       : g_strdup(backup->made);
}

static bool
compete(const StorageBackup *a, const StorageBackup *b)
{
    return strcmp(a->guest, b->guest) == 0 && storage_owner_equal(&a->owner, &b->owner);
}

/* @letters of "2026_02_27-21_07_30" name a period; 0: its ISO week. The older backups of a
 * period that this option keeps are covered by it: no later option may choose one. That matters for
 * a week that spans two months. */
static void
keep(GPtrArray *backups, const StorageBackup *first, int count, size_t letters)
{
    g_autoptr(GHashTable) covered = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) chosen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < backups->len; i++) {
        const StorageBackup *backup = backups->pdata[i];

        if (compete(backup, first) && g_strcmp0(backup->mark, "keep") == 0) {
            g_hash_table_add(covered, period(backup, letters));
        }
    }
    for (guint i = 0; i < backups->len && count > 0; i++) {
        StorageBackup *backup = backups->pdata[i];

        if (!compete(backup, first) || backup->mark != NULL) {
            continue;
        }
        g_autofree char *its = period(backup, letters);
        if (g_hash_table_contains(chosen, its)) {
            backup->mark = "remove";
        } else if (!g_hash_table_contains(covered, its)
                   && g_hash_table_size(chosen) < (guint)count) {
            backup->mark = "keep";
            g_hash_table_add(chosen, g_steal_pointer(&its));
        }
    }
}

static gint
newest_first(gconstpointer a, gconstpointer b)
{
    return strcmp((*(StorageBackup *const *)b)->made, (*(StorageBackup *const *)a)->made);
}

void
storage_prune(const StoragePrune *prune, GPtrArray *backups, GDateTime *now)
{
    static const char future[] = "future"; /* as "keep", but covers no period */
    const struct {
        int count;
        size_t letters;
    } options[] = { { prune->last, 19 },  { prune->hourly, 13 }, { prune->daily, 10 },
                    { prune->weekly, 0 }, { prune->monthly, 7 }, { prune->yearly, 4 } };
    int sum =
        prune->last + prune->hourly + prune->daily + prune->weekly + prune->monthly + prune->yearly;
    g_autoptr(GDateTime) soon = g_date_time_add_seconds(now, CLOCK_SLACK_S);
    g_autofree char *latest = g_date_time_format(soon, "%Y_%m_%d-%H_%M_%S");

    for (guint i = 0; i < backups->len; i++) {
        StorageBackup *backup = backups->pdata[i];

        read_name(backup);
        backup->mark = backup->guest[0] == '\0'           ? "renamed"
                       : backup->is_protected             ? "protected"
                       : sum == 0                         ? "keep"
                       : strcmp(backup->made, latest) > 0 ? future
                                                          : NULL;
    }
    g_ptr_array_sort(backups, newest_first);
    for (guint i = 0; i < backups->len; i++) {
        const StorageBackup *backup = backups->pdata[i];
        bool is_new = backup->mark == NULL; /* the first of its guest and owner */

        for (size_t j = 0; is_new && j < G_N_ELEMENTS(options); j++) {
            keep(backups, backup, options[j].count, options[j].letters);
        }
        for (guint k = i; is_new && k < backups->len; k++) { /* what is left of this guest */
            StorageBackup *other = backups->pdata[k];

            if (other->mark == NULL && compete(other, backup)) {
                other->mark = "remove";
            }
        }
    }
    for (guint i = 0; i < backups->len; i++) {
        StorageBackup *backup = backups->pdata[i];

        backup->mark = backup->mark == future ? "keep" : backup->mark;
    }
}
