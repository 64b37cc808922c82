#include "import/report.h"

struct ImportReport {
    GString *sections[IMPORT_EFFECTS];
    GHashTable *subjects;
};

ImportReport *
import_report_new(void)
{
    ImportReport *report = g_new0(ImportReport, 1);

    for (int i = 0; i < IMPORT_EFFECTS; i++) {
        report->sections[i] = g_string_new(NULL);
    }
    report->subjects = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return report;
}

void
import_report_free(ImportReport *report)
{
    for (int i = 0; i < IMPORT_EFFECTS; i++) {
        g_string_free(report->sections[i], TRUE);
    }
    g_hash_table_unref(report->subjects);
    g_free(report);
}

void
import_report_add(ImportReport *report, ImportEffect effect, const char *subject,
                  const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    g_autofree char *line = g_strdup_printf("  %s: %s", subject, text);

    /* The source's text must not control the terminal, where it could hide a finding. */
    for (char *c = line; *c != '\0'; c++) {
        *c = g_ascii_iscntrl(*c) ? '?' : *c;
    }
    g_string_append_printf(report->sections[effect], "%s\n", line);
    g_hash_table_add(report->subjects, g_strdup(subject));
}

void
import_report_add_all(ImportReport *report, ImportEffect effect, const char *subject,
                      const GPtrArray *texts)
{
    for (guint i = 0; i < texts->len; i++) {
        import_report_add(report, effect, subject, "%s", (char *)texts->pdata[i]);
    }
}

bool
import_report_has(const ImportReport *report, const char *subject)
{
    return g_hash_table_contains(report->subjects, subject);
}

char *
import_report_text(const ImportReport *report)
{
    static const char *const titles[] = { "Stops working", "Changes", "Not checked",
                                          "Works unchanged" };
    GString *text = g_string_new(NULL);

    for (int i = 0; i < IMPORT_EFFECTS; i++) {
        const GString *lines = report->sections[i];

        g_string_append_printf(text, "%s:\n%s\n", titles[i],
                               lines->len > 0 ? lines->str : "  nothing\n");
    }
    return g_string_free(text, FALSE);
}
