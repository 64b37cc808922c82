/* setup-zfs ROOT plan|run|repair: the OpenZFS step of `pvecm setup --zfs` in the chroot ROOT, for
 * build-zfs. The whole command needs a running node. The chroot's own uname names its kernel.
 * `repair` is the step of a setup without --zfs. */
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "ops/setup/setup_priv.h"

int
uname(struct utsname *name)
{
    g_autofree char *release = setup_output(SETUP_ARGV("uname", "-r"));

    *name = (struct utsname){ .sysname = "Linux" };
    g_strlcpy(name->release, g_strchomp(release), sizeof name->release);
    return 0;
}

static void
print_all(const char *prefix, const GPtrArray *lines)
{
    for (guint i = 0; i < lines->len; i++) {
        printf("%s: %s\n", prefix, (char *)lines->pdata[i]);
    }
}

int
main(int argc, char **argv)
{
    static Ops ops = { .node = "node1" };
    static Setup setup = {
        .ops = &ops,
        .options = { .storage = (char *)"local-zfs" },
        .facts = { .node = "node1",
                   .hosts = "",
                   .address.text = "192.0.2.1",
                   .cluster = "home",
                   .disk_count = 1,
                   .disks[0].has_pool_label = true,
                   .has_pool = true },
    };
    g_autoptr(GError) error = NULL;

    if (argc != 3 || chroot(argv[1]) != 0 || chdir("/") != 0) {
        fprintf(stderr, "usage, as root: setup-zfs ROOT plan|run|repair\n");
        return EXIT_FAILURE;
    }
    setup.facts.disk_count = strcmp(argv[2], "repair") != 0;
    ops.log = ops.warn = stdout;
    setup.strings = g_ptr_array_new_with_free_func(g_free);
    setup_gather_system(&setup);
    setup.plan = setup_plan_new(&setup.options, &setup.facts);
    const char *step = setup.plan->steps[SETUP_STEP_ZFS];

    printf("plan: %s\n", step != NULL ? step : "nothing");
    if (setup.facts.zfs_packages != NULL) {
        printf("packages: %s\n", setup.facts.zfs_packages);
    }
    print_all("warning", setup.plan->warnings);
    print_all("blocker", setup.plan->blockers);
    if (setup.plan->blockers->len > 0) {
        return EXIT_FAILURE;
    }
    if (step != NULL && strcmp(argv[2], "plan") != 0 && !setup_install_zfs(&setup, &error)) {
        printf("error: %s\n", error->message);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
