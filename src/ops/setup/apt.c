#include "ops/setup/apt.h"
#include <string.h>
#include <sys/stat.h>
#include "sys/file.h"
#include "sys/process.h"

#define ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define LIST "sources.list"
#define PARTS "sources.list.d"

enum { SOURCE_MAX_BYTES = 1024 * 1024, APT_MS = 900000 };

struct SetupApt {
    char *scratch, *config;
    GString *fetch_problems;
};

static bool
edit_file(const char *from, const char *to, const char *name, SetupSources *sources, GError **error)
{
    g_autofree char *path = g_build_filename(from, name, NULL);
    g_autofree char *text = q_file_read(path, SOURCE_MAX_BYTES, NULL, NULL);
    struct stat file;

    if (text == NULL || stat(path, &file) != 0) {
        return true;
    }
    g_autofree char *edited = setup_edit_sources(text, g_str_has_suffix(name, ".sources"), sources);
    if (to == NULL || (strcmp(from, to) == 0 && strcmp(edited, text) == 0)) {
        return true;
    }
    g_autofree char *target = g_build_filename(to, name, NULL);
    return q_file_write_atomic(target, edited, strlen(edited), file.st_mode & 0777, error);
}

bool
setup_apt_edit(const char *from, const char *to, SetupSources *sources, GError **error)
{
    g_autofree char *parts = g_build_filename(from, PARTS, NULL);
    g_autoptr(GPtrArray) names = q_dir_names(parts, "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *name = g_build_filename(PARTS, names->pdata[i], NULL);

        if ((g_str_has_suffix(name, ".list") || g_str_has_suffix(name, ".sources"))
            && !edit_file(from, to, name, sources, error)) {
            return false;
        }
    }
    return edit_file(from, to, LIST, sources, error);
}

/* Hooks would write outside of @scratch. Dates are not checked: the clock is set later. */
static bool
prepare_scratch(const char *scratch, const char *config, GError **error)
{
    g_autofree char *parts = g_build_filename(scratch, PARTS, NULL);
    g_autofree char *text =
        g_strdup_printf("#clear APT::Update;\nDir::Etc::SourceList \"%s/" LIST
                        "\";\nDir::Etc::SourceParts \"%s\";\n"
                        "Dir::State::Lists \"%s/lists\";\nDir::Cache \"%s\";\nDir::Log \"%s\";\n"
                        "Acquire { Languages \"none\"; Retries \"1\"; Check-Date \"false\"; };\n"
                        "Acquire::IndexTargets::deb-src::Sources::DefaultEnabled \"false\";\n",
                        scratch, parts, scratch, scratch, scratch);
    g_autofree char *lists = g_build_filename(scratch, "lists", "partial", NULL);

    return q_file_make_dir(parts, 0755, error) && q_file_make_dir(lists, 0755, error)
           && q_file_write_atomic(config, text, strlen(text), 0644, error);
}

/* Appends the first group of the first match of @pattern in apt's messages to @reasons. */
static bool
run_apt(const char *const *argv, const char *pattern, GString *reasons)
{
    const QRunOptions options = { .timeout_ms = APT_MS, .env = ARGV("LC_ALL=C") };
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autofree char *out = NULL, *messages = NULL;
    g_autoptr(GMatchInfo) match = NULL;
    g_autoptr(GError) error = NULL;
    int status = q_run(argv, &options, &out, &messages, &error);

    if (status < 0 || g_regex_match(regex, messages, 0, &match)) {
        g_autofree char *text =
            status < 0 ? g_strdup(error->message) : g_match_info_fetch(match, 1);

        g_string_append_printf(reasons, "%s%s", reasons->len > 0 ? "; " : "", text);
    }
    return status == 0;
}

SetupApt *
setup_apt_open(const char *from, const char *scratch, bool add_contrib, GError **error)
{
    g_autoptr(SetupApt) apt = g_new0(SetupApt, 1);

    *apt = (SetupApt){ g_strdup(scratch), g_build_filename(scratch, "apt.conf", NULL),
                       g_string_new(NULL) };
    if (!q_run_ok(ARGV("rm", "-rf", "--", scratch), NULL, NULL, error)
        || !prepare_scratch(scratch, apt->config, error)
        || !setup_apt_edit(from, scratch, &(SetupSources){ .add_contrib = add_contrib }, error)) {
        return NULL;
    }
    /* Its status says little: 0 for an unreachable mirror, 100 for an unrelated broken source. */
    run_apt(ARGV("apt-get", "-c", apt->config, "update", "-q"), "^(?:E: |W: (?=Failed))(.*)",
            apt->fetch_problems);
    return g_steal_pointer(&apt);
}

void
setup_apt_close(SetupApt *apt)
{
    q_run_ok(ARGV("rm", "-rf", "--", apt->scratch), NULL, NULL, NULL);
    g_string_free(apt->fetch_problems, TRUE);
    g_free(apt->scratch);
    g_free(apt->config);
    g_free(apt);
}

bool
setup_apt_has_failed(const SetupApt *apt)
{
    return apt->fetch_problems->len > 0;
}

char *
setup_apt_query(const SetupApt *apt, const char *verb, const char *package)
{
    const QRunOptions options = { .timeout_ms = APT_MS, .env = ARGV("LC_ALL=C") };
    const char *const *argv =
        ARGV("apt-cache", "-c", apt->config, "-o", "APT::Cache::AllVersions=false", verb, package);
    g_autofree char *messages = NULL;
    char *out = NULL;

    return q_run(argv, &options, &out, &messages, NULL) >= 0 ? out : g_strdup("");
}

bool
setup_apt_simulate(const SetupApt *apt, const char *const *packages, GError **error)
{
    g_autoptr(GString) reasons = g_string_new(apt->fetch_problems->str);
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    g_strv_builder_add_many(words, "apt-get", "-c", apt->config, "install", "--simulate",
                            "--no-remove", "--no-install-recommends", NULL);
    g_strv_builder_addv(words, (const char **)packages);
    g_auto(GStrv) argv = g_strv_builder_end(words);
    return run_apt((const char *const *)argv, "^E: (.*)", reasons)
           || q_set_error(error, Q_ERROR_IO, "%s", reasons->str);
}
