#include "storage/core/mount_command.h"

#define CIFS "cifs: st\n\tpath /m\n\tserver nas\n\tshare vms\n"
#define CEPHFS "cephfs: st\n\tpath /m\n"

static void
test_commands(void)
{
    /* clang-format off */
    static const struct {
        const char *config;
        MountFiles files;
        const char *expected;
    } cases[] = {
        { CIFS, { 0 }, "mount -t cifs -o hard,nobrl,guest,username=guest,nodev,nosuid -- //nas/vms /m" },
        { CIFS "\tusername ada\n\tdomain d\n\tsmbversion 3.11\n\tsubdir ../a/\n\toptions seal\n", { "/pw" },
          "mount -t cifs -o hard,nobrl,username=ada,credentials=/pw,domain=d,vers=3.11,seal,nodev,nosuid -- //nas/vms/a /m" },
        { CIFS "\tusername a,soft\n", { 0 }, "username 'a,soft' must not contain a comma" },
        { CEPHFS, { NULL, "/c" }, "mount -t ceph -o recover_session=clean,name=admin,conf=/c,nodev,nosuid -- :/ /m" },
        { CEPHFS "\tmonhost a:6789; fd00::1\n\tfs-name f\n\tsubdir /a\n", { "/key" },
          "mount -t ceph -o recover_session=clean,name=admin,secretfile=/key,mds_namespace=f,nodev,nosuid -- a:6789,[fd00::1]:/a /m" },
        { CEPHFS "\tmonhost a\n\tfuse 1\n\tusername u\n", { "/key" },
          "ceph-fuse --id u -r / -c /dev/null -m a --keyfile /key /m" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(QSectionConfig) config = q_section_config_parse(cases[i].config);
        const QSection *section = q_section_config_find(config, "st");
        g_autoptr(GError) error = NULL;
        g_auto(GStrv) argv = g_str_has_prefix(cases[i].config, "cifs")
                                 ? mount_command_cifs(section, &cases[i].files, &error)
                                 : mount_command_cephfs(section, &cases[i].files, &error);
        g_autofree char *got = argv != NULL ? g_strjoinv(" ", argv) : g_strdup(error->message);

        g_assert_cmpstr(got, ==, cases[i].expected);
    }
}

static void
test_matches(void)
{
    g_autoptr(QSectionConfig) cifs = q_section_config_parse(CIFS);
    g_autoptr(QSectionConfig) cephfs = q_section_config_parse(CEPHFS);
    const QSection *share = q_section_config_find(cifs, "st");

    g_assert_true(mount_command_matches(share, "//nas/vms", "cifs"));
    g_assert_true(mount_command_matches(share, "\\\\NAS\\vms\\a", "smb3"));
    g_assert_false(mount_command_matches(share, "//nas/vms2", "cifs"));
    g_assert_false(mount_command_matches(share, "//nas/vms", "nfs"));
    g_assert_true(mount_command_matches(q_section_config_find(cephfs, "st"), "a:/", "ceph"));
    g_assert_false(mount_command_matches(q_section_config_find(cephfs, "st"), "a:/", "nfs4"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/mount-command/commands", test_commands);
    g_test_add_func("/mount-command/matches", test_matches);
    return g_test_run();
}
