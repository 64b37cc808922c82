#include "ops/setup/apt.h"
#include "sys/process.h"

#define PACKAGE "quorate-test-module"

/* An archive that has PACKAGE in contrib, and sources that name only main. */
static const char archive[] =
    "cd \"$0\"; echo \"deb [trusted=yes arch=all] copy:$0/debian stable main\" > sources.list\n"
    "mkdir -p debian/dists/stable; cd debian/dists/stable\n"
    "mkdir -p main/binary-all contrib/binary-all; : > main/binary-all/Packages\n"
    "printf 'Package: " PACKAGE "\nVersion: 1\nArchitecture: all\nFilename: a.deb\nSize: 1\n' "
    "> contrib/binary-all/Packages\n";

static void
shell(const char *script, const char *dir)
{
    g_assert_true(
        q_run_ok((const char *const[]){ "sh", "-ec", script, dir, NULL }, NULL, NULL, NULL));
}

static void
check(const char *dir, bool add_contrib, const char *pattern)
{
    g_autofree char *scratch = g_build_filename(dir, "scratch", NULL);
    g_autoptr(GError) error = NULL;
    const char *const packages[] = { PACKAGE, NULL };
    SetupApt *apt = setup_apt_open(dir, scratch, add_contrib, NULL);
    const char *result = setup_apt_simulate(apt, packages, &error) ? "ok" : error->message;
    g_autofree char *record = setup_apt_query(apt, "show", PACKAGE);
    g_autofree char *versions = setup_apt_query(apt, "madison", PACKAGE);

    g_assert_cmpint(g_str_has_prefix(record, "Package: " PACKAGE), ==, error == NULL);
    g_assert_cmpint(g_str_has_suffix(versions, " Packages\n"), ==, error == NULL);
    setup_apt_close(apt);
    if (!g_pattern_match_simple(pattern, result)) {
        g_test_fail_printf("expected '%s', got '%s'", pattern, result);
    }
    shell("cd \"$0\"; test ! -e scratch; grep -q 'main$' sources.list", dir);
}

static void
test_check(void)
{
    g_autofree char *apt = g_find_program_in_path("apt-get");

    if (apt == NULL) {
        g_test_skip("there is no apt-get");
        return;
    }
    g_autofree char *dir = g_dir_make_tmp("setup-apt-XXXXXX", NULL);
    shell(archive, dir);
    check(dir, true, "ok");
    check(dir, false, "Unable to locate package " PACKAGE);
    shell("rm -r \"$0/debian\"", dir);
    check(dir, true, "Failed to fetch*" PACKAGE);
    g_assert_true(setup_apt_edit(dir, dir, &(SetupSources){ .add_contrib = true }, NULL));
    shell("grep -q 'main contrib$' \"$0/sources.list\"; rm -r \"$0\"", dir);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/setup/apt/check", test_check);
    return g_test_run();
}
