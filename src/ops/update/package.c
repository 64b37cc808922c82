#include "ops/update/package.h"
#include <stdio.h>
#include <string.h>
#include "ops/update/package_store.h"
#include "sys/file.h"
#include "sys/space.h"
#include "sys/version.h"

#define ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define UNPACKED "unpacked"

/* Removes no package, and keeps changed configuration files. */
#define APT_GET                                                                                    \
    "apt-get -q -y --no-remove -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confdef "     \
    "-o Dpkg::Options::=--force-confold"

enum { TOOL_MS = 600000, EXIT_USAGE = 255 };

static const char *const in_english[] = { "LC_ALL=C.UTF-8", "LANGUAGE=", NULL };
static const QRunOptions tool_options = { .timeout_ms = TOOL_MS, .env = in_english };

/* ------------------------------------------------------------------ dpkg */

/* Returns: (transfer full): the output of @argv, without the final newline */
static char *
read_output(const char *const *argv, GError **error)
{
    g_autofree char *out = NULL;

    return q_run_ok(argv, &tool_options, &out, error) ? g_strstrip(g_utf8_make_valid(out, -1))
                                                      : NULL;
}

static char *
read_field(const char *deb, const char *name, GError **error)
{
    return read_output(ARGV("dpkg-deb", "--field", deb, name), error);
}

/* @is_complete: (out): dpkg has configured it. Returns: (transfer full): NULL if dpkg has none */
static char *
installed_version(bool *is_complete)
{
    g_autofree char *line = read_output(
        ARGV("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", "quorate"),
        NULL);
    const char *blank = line != NULL ? strchr(line, ' ') : NULL;

    *is_complete = blank != NULL && g_str_has_prefix(line, "installed ");
    return blank != NULL && !g_str_has_prefix(line, "config-files ") ? g_strdup(blank + 1) : NULL;
}

/* Returns: (transfer full): "0.5.0" for "0.5.2+local1", as --upgrade-from names releases */
static char *
release_of(const char *version)
{
    const char *epoch = strchr(version, ':');
    char *end = NULL;
    guint major = (guint)g_ascii_strtoull(epoch != NULL ? epoch + 1 : version, &end, 10);

    return g_strdup_printf("%u.%u.0", major,
                           *end == '.' ? (guint)g_ascii_strtoull(end + 1, NULL, 10) : 0);
}

bool
update_package_open(const char *file, UpdatePackage *package, GError **error)
{
    package->id = g_uuid_string_random();
    package->sha256 = package_store_import(package->id, file, error);
    if (package->sha256 == NULL) {
        return false;
    }
    g_autofree char *deb = package_store_path(package->id, PACKAGE_STORE_DEB);
    g_autofree char *name = read_field(deb, "Package", NULL);

    if (name == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a Debian package, or is damaged",
                           file);
    }
    if (strcmp(name, "quorate") != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is the package '%s', not 'quorate'", file,
                           name);
    }
    package->version = read_field(deb, "Version", error);
    return package->version != NULL;
}

void
update_package_clear(UpdatePackage *package)
{
    g_clear_pointer(&package->id, g_free);
    g_clear_pointer(&package->version, g_free);
    g_clear_pointer(&package->sha256, g_free);
}

/* ------------------------------------------------------------------ the checks */

typedef struct {
    const UpdatePackage *package;
    char *deb;
    char *installed;    /* without a package, the version of this program */
    bool is_current;    /* the package is installed */
    bool is_incomplete; /* dpkg has not finished with the installed version */
    bool needs_others;  /* apt would install or upgrade other packages with it */
    bool is_postponed;  /* the package's doctor does not run without those */
    JsonArray *notes;
} Check;

static Check
check_new(const UpdatePackage *package)
{
    bool is_complete = false;
    char *installed = installed_version(&is_complete);

    return (Check){ .package = package,
                    .deb = package_store_path(package->id, PACKAGE_STORE_DEB),
                    .installed = installed != NULL ? installed : g_strdup(q_version()),
                    .is_current = is_complete && g_strcmp0(installed, package->version) == 0,
                    .is_incomplete = installed != NULL && !is_complete,
                    .notes = json_array_new() };
}

static void
check_clear(Check *check)
{
    g_free(check->deb);
    g_free(check->installed);
    json_array_unref(check->notes);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Check, check_clear)

static bool
check_architecture(const Check *check, GError **error)
{
    g_autofree char *built = read_field(check->deb, "Architecture", error);
    g_autofree char *own =
        built != NULL ? read_output(ARGV("dpkg", "--print-architecture"), error) : NULL;

    return own != NULL
           && (strcmp(built, own) == 0 || strcmp(built, "all") == 0
               || q_set_error(error, Q_ERROR_INVALID, "the package is for %s, and the node is %s",
                              built, own));
}

static bool
check_version(const Check *check, GError **error)
{
    const char *version = check->package->version;
    int status = q_run(ARGV("dpkg", "--compare-versions", version, "ge", check->installed),
                       &tool_options, NULL, NULL, error);

    return status == 0
           || (status > 0
               && q_set_error(error, Q_ERROR_CONFLICT,
                              "version %s is older than the installed %s, and a rolling update "
                              "does not downgrade",
                              version, check->installed));
}

/* Returns: (transfer full): what @pattern matches in the lines of @text, on one line */
static char *
join_matches(const char *pattern, const char *text)
{
    g_autofree char *valid = g_utf8_make_valid(text, -1);
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    GString *all = g_string_new(NULL);

    for (g_regex_match(regex, valid, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *part = g_match_info_fetch(match, 0);

        g_string_append_printf(all, "%s%s", all->len > 0 ? "; " : "", part);
    }
    return g_string_free(all, FALSE);
}

/* apt does not unpack a version again whose installation has failed. */
static bool
is_retry(const Check *check)
{
    return check->is_incomplete && strcmp(check->installed, check->package->version) == 0;
}

/* A simulation by apt does not look at the journal of dpkg, and does not name a held package. */
static bool
check_dpkg(const Check *check, GError **error)
{
    g_autoptr(GPtrArray) journal = q_dir_names("/var/lib/dpkg/updates", "0*");
    g_autofree char *wanted =
        read_output(ARGV("dpkg-query", "-Wf", "${db:Status-Want}", "quorate"), NULL);

    if (g_strcmp0(wanted, "hold") == 0) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the package is held: run 'apt-mark unhold quorate' on that node");
    }
    return journal->len == 0 || is_retry(check)
           || q_set_error(
               error, Q_ERROR_CONFLICT,
               "dpkg is running or was interrupted: run 'dpkg --configure -a' on that node");
}

static bool
check_apt(Check *check, GError **error)
{
    g_autofree char *out = NULL, *messages = NULL;
    int status =
        q_run(ARGV("apt-get", "-q", "-y", "--simulate", "--no-remove", "install", check->deb),
              &tool_options, &out, &messages, error);

    if (status < 0) {
        return false;
    }
    if (status > 0) {
        g_autofree char *both = g_strconcat(out, "\n", messages, NULL);
        g_autofree char *why = join_matches("^E: \\K.*|(?:Depends|Breaks|Conflicts): .*", both);

        return q_set_error(error, Q_ERROR_CONFLICT,
                           "apt cannot install the package (%s). Check that it was built for this "
                           "Debian release, and run 'apt-get update'",
                           why);
    }
    g_autofree char *others = join_matches("^Inst \\K(?!quorate )\\S+", out);
    check->needs_others = *others != '\0';
    if (check->needs_others) {
        g_autofree char *note = g_strconcat("apt also installs or upgrades: ", others, NULL);

        json_array_add_string_element(check->notes, note);
    }
    return true;
}

/* Warnings become notes. The package's preinst refuses what "one-release" warns of. */
static bool
judge_findings(const Check *check, JsonArray *findings, GError **error)
{
    for (guint i = 0; findings != NULL && i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        const char *remedy = q_json_string(finding, "remedy", "");
        g_autofree char *text = g_strconcat(q_json_string(finding, "text", ""),
                                            *remedy != '\0' ? ". " : "", remedy, NULL);

        if (strcmp(q_json_string(finding, "severity", ""), "fault") == 0
            || strcmp(q_json_string(finding, "check", ""), "upgrade-one-release") == 0) {
            return q_set_error(error, Q_ERROR_CONFLICT, "the package's checks have failed: %s",
                               text);
        }
        json_array_add_string_element(check->notes, text);
    }
    return true;
}

static bool
run_doctor(Check *check, const char *pvecm, GError **error)
{
    g_autofree char *from = release_of(q_version()), *to = release_of(check->package->version);
    g_autofree char *out = NULL, *messages = NULL;
    int status = q_run(ARGV(pvecm, "doctor", "--upgrade-from", from, "--output-format", "json"),
                       &tool_options, &out, &messages, error);

    if (status < 0) {
        return q_prefix_error(error, "cannot run the package's checks: ");
    }
    g_autoptr(JsonObject) result = q_json_parse_object(out, -1, NULL);
    if (result != NULL && !judge_findings(check, q_json_array(result, "findings"), error)) {
        return false;
    }
    /* A release has no upgrade notes about itself, and may refuse its own number. */
    if (status == 0 || (status == EXIT_USAGE && strcmp(from, to) == 0)) {
        return true;
    }
    if (*out == '\0' && status != EXIT_USAGE && check->needs_others) {
        check->is_postponed = true;
        json_array_add_string_element(
            check->notes,
            "The package's checks need those packages, so they run in the node's turn.");
        return true;
    }
    g_autofree char *why = join_matches("\\S.*", *messages != '\0' ? messages : out);
    return q_set_error(
        error, Q_ERROR_CONFLICT,
        "the package's 'pvecm doctor --upgrade-from %s' has failed with status %d: %s", from,
        status, why);
}

/* Unpacking also finds a package whose end is missing. */
static bool
check_with_doctor(Check *check, GError **error)
{
    g_autofree char *tree = package_store_path(check->package->id, UNPACKED);
    g_autofree char *pvecm = g_build_filename(tree, "usr", "bin", "pvecm", NULL);

    package_store_remove(check->package->id, UNPACKED);
    bool has_passed =
        (q_space_run(ARGV("dpkg-deb", "--extract", check->deb, tree), &tool_options, tree, 0, error)
         || q_prefix_error(error, "cannot unpack the package: "))
        && run_doctor(check, pvecm, error);
    package_store_remove(check->package->id, UNPACKED);
    return has_passed;
}

static bool
run_checks(Check *check, GError **error)
{
    return package_store_verify(check->package->id, check->package->sha256, error)
           && check_architecture(check, error) && check_version(check, error)
           && check_dpkg(check, error) && check_apt(check, error)
           && check_with_doctor(check, error);
}

JsonObject *
update_package_check(const UpdatePackage *package, GError **error)
{
    g_auto(Check) check = check_new(package);

    if (!check.is_current && !run_checks(&check, error)) {
        return NULL;
    }
    JsonObject *result = q_json_with_string("installed", check.installed);
    json_object_set_int_member(result, "current", check.is_current);
    json_object_set_array_member(result, "notes", json_array_ref(check.notes));
    return result;
}

/* ------------------------------------------------------------------ installing */

/* The package lists are refreshed only if a download fails, so a node needs no mirror otherwise.
 * @action: apt's command and its arguments, for the shell */
static bool
run_apt(const Check *check, const char *action, const CommandWatch *watch, int64_t timeout_s,
        GError **error)
{
    g_autofree char *download =
        g_strdup_printf(APT_GET " --download-only %s || apt-get -q update; ", action);
    g_autofree char *command =
        g_strdup_printf("%s" APT_GET " %s", check->needs_others ? download : "", action);

    return update_command_run(watch, command, timeout_s, error);
}

static bool
install(Check *check, const CommandWatch *watch, int64_t timeout_s, GError **error)
{
    g_autofree char *deb = g_shell_quote(check->deb);
    g_autofree char *satisfy = g_strdup_printf("satisfy \"$(dpkg-deb --field %s Depends)\"", deb);
    g_autofree char *upgrade = g_strconcat("install ", deb, NULL);

    if (!run_checks(check, error)) {
        return false;
    }
    if (check->is_postponed) {
        if (!run_apt(check, satisfy, watch, timeout_s, error)) {
            return false;
        }
        check->needs_others = false;
        if (!check_with_doctor(check, error)) {
            return false;
        }
    }
    for (guint i = 0; i < json_array_get_length(check->notes); i++) {
        puts(json_array_get_string_element(check->notes, i));
    }
    /* apt completes what dpkg leaves. */
    g_autofree char *retry = g_strdup_printf(
        "dpkg --force-confdef --force-confold --install %s || " APT_GET " %s", deb, upgrade);
    if (is_retry(check) ? !update_command_run(watch, retry, timeout_s, error)
                        : !run_apt(check, upgrade, watch, timeout_s, error)) {
        return false;
    }
    bool is_complete = false;
    g_autofree char *version = installed_version(&is_complete);
    return version == NULL || (is_complete && strcmp(version, check->package->version) == 0)
           || q_set_error(error, Q_ERROR_IO, "apt has succeeded, but version %s is not installed",
                          check->package->version);
}

bool
update_package_install(const UpdatePackage *package, const CommandWatch *watch, int64_t timeout_s,
                       GError **error)
{
    if (!g_uuid_string_is_valid(package->id) || package->version == NULL
        || package->sha256 == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "the update's record of its package is damaged");
    }
    if (!update_command_await(watch, error)) {
        return false;
    }
    g_auto(Check) check = check_new(package);

    if (!check.is_current && !install(&check, watch, timeout_s, error)) {
        return false;
    }
    package_store_remove(package->id, NULL);
    return true;
}
