#include "base/datacenter_good.h"
#include <string.h>
#include "base/datacenter_cfg.h"
#include "base/spelling.h"
#include "base/text_lines.h"

/* @line sets no known option. */
static bool
may_mean(const char *line, const char *name)
{
    g_autofree char *word = g_strndup(line, strcspn(line, ":;= \t"));
    g_autofree char *meant = q_nearest_word(name, word);
    const QPropertyRow *row = datacenter_properties(name);

    for (; meant == nullptr && row != nullptr && row->name != nullptr; row++) {
        g_autofree char *part = g_strconcat(row->name, "=", nullptr);

        if (strstr(line, part) != nullptr) {
            return true;
        }
    }
    return meant != nullptr;
}

static bool
has_lost_line(const char *text, const char *name)
{
    g_auto(GStrv) lines = q_text_lines(text);

    for (char **line = lines; *line != nullptr; line++) {
        g_autofree char *key = g_strdup(g_strchug(*line));
        bool is_option = datacenter_split_line(key) != nullptr && datacenter_option(key) != nullptr;

        if (**line != '#' && !is_option && may_mean(*line, name)) {
            return true;
        }
    }
    return false;
}

/* (transfer full) (nullable): the value of @name, unless it is unset or has a mistake */
static char *
good_value(const char *text, const char *name)
{
    g_autofree char *written = q_text_option(text, name);
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *value = datacenter_effective(name, written, problems);

    return problems->len == 0 ? g_steal_pointer(&value) : nullptr;
}

char *
datacenter_keep_good(const char *text, const char *previous)
{
    static const char *const names[] = { "ha", "crs", "fencing" };
    GString *kept = g_string_new(text);

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *written = q_text_option(text, names[i]);
        g_autofree char *now = good_value(text, names[i]);
        g_autofree char *before = good_value(previous, names[i]);
        bool is_faulty = written != nullptr ? now == nullptr : has_lost_line(text, names[i]);

        if (is_faulty && before != nullptr) {
            g_string_append_printf(kept, "\n%s: %s\n", names[i], before);
        }
    }
    return g_string_free(kept, FALSE);
}
