#include "cli/pveversion.h"
#include <stdio.h>
#include <sys/utsname.h>
#include "api/version.h"
#include "base/property_string.h"
#include "sys/process.h"
#include "sys/version.h"

enum { EXIT_USAGE = 255, DPKG_MS = 10000 };

static const char usage_text[] =
    "USAGE: pveversion [--verbose]\n"
    "\n"
    "       -v, --verbose  also list the versions of Quorate and the packages it uses\n";

/* Packages that are not installed are left out. */
static void
print_package(const char *name)
{
    const char *const argv[] = { "dpkg-query", "-W", "-f", "${Version}", name, NULL };
    g_autofree char *version = NULL;
    g_autofree char *err = NULL;

    if (q_run(argv, &(QRunOptions){ .timeout_ms = DPKG_MS }, &version, &err, NULL) == 0
        && *version != '\0') {
        printf("%s: %s\n", name, version);
    }
}

static int
pveversion_run(int argc, char **argv)
{
    static const char *const packages[] = { "qemu-system-x86", "corosync", "ovmf", "swtpm",
                                            "zfsutils-linux" };
    g_autofree char *repoid = api_version_repoid();
    struct utsname kernel = { 0 };

    if (argc == 1 && q_is_word_of("help -h --help", argv[0])) {
        fputs(usage_text, stdout);
        return 0;
    }
    if (argc > 1 || (argc == 1 && !q_is_word_of("-v --v -verbose --verbose", argv[0]))) {
        fprintf(stderr, "ERROR: unexpected argument '%s'\n%s", argv[argc - 1], usage_text);
        return EXIT_USAGE;
    }
    uname(&kernel);
    if (argc == 0) {
        printf("pve-manager/" API_LEVEL "/%s (running kernel: %s)\n", repoid, kernel.release);
        return 0;
    }
    printf("proxmox-ve: " API_LEVEL " (running kernel: %s)\n", kernel.release);
    printf("pve-manager: " API_LEVEL " (running version: " API_LEVEL "/%s)\n", repoid);
    printf("quorate: %s (commit %s)\n", q_version(), q_commit());
    for (size_t i = 0; i < G_N_ELEMENTS(packages); i++) {
        print_package(packages[i]);
    }
    return 0;
}

const CliProgram cli_pveversion = {
    .name = "pveversion",
    .doc = "Print the Proxmox VE version that Quorate is compatible with.",
    .run = pveversion_run,
    .usage = usage_text,
};
