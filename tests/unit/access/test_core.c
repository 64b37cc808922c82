#include <string.h>
#include "access/core/entry.h"
#include "access/core/roles.h"
#include "access/core/ticket.h"
#include "access/core/user_cfg.h"

/* ------------------------------------------------------------------ roles */

static void
test_role_sizes(void)
{
    static const struct {
        const char *role;
        guint count;
    } cases[] = {
        { "Administrator", 47 }, { "NoAccess", 0 },          { "PVEAdmin", 40 },
        { "PVEAuditor", 7 },     { "PVETemplateUser", 2 },   { "PVEVMAdmin", 23 },
        { "PVESysAdmin", 3 },    { "PVEDatastoreAdmin", 4 }, { "PVESDNAdmin", 3 },
        { "PVEUserAdmin", 3 },   { "PVEPoolAdmin", 2 },      { "PVEMappingAdmin", 3 },
        { "PVEVMUser", 10 },     { "PVEDatastoreUser", 2 },  { "PVESDNUser", 2 },
        { "PVEPoolUser", 1 },    { "PVEMappingUser", 2 },
    };
    g_auto(GStrv) all = access_builtin_roles();

    g_assert_cmpuint(g_strv_length(all), ==, G_N_ELEMENTS(cases));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].role);
        g_auto(GStrv) privileges = access_builtin_role(cases[i].role);
        g_assert_cmpuint(g_strv_length(privileges), ==, cases[i].count);
    }
    g_assert_null(access_builtin_role("PVENothing"));
}

/* ------------------------------------------------------------------ user.cfg */

static const char *const file = "user:ada@pve:1:0:Ada:L:ada@example.org:on%3Acall:x:\n"
                                "token:ada@pve!ci:1893456000:1:build machine:\n"
                                "user:bob@pam:0:0::::::\n"
                                "user:old@pve:1:1000::::::\n"
                                "user:root@pam:1:0::::::\n"
                                "\n"
                                "group:ops:ada@pve,bob@pam:operators:\n"
                                "\n"
                                "pool:lab:test guests:100,101:nas:\n"
                                "\n"
                                "role:Restarter:VM.Audit,VM.PowerMgmt:\n"
                                "\n"
                                "acl:1:/:@ops:PVEAuditor:\n"
                                "acl:1:/vms:@ops:Restarter:\n"
                                "acl:0:/vms/200:ada@pve:PVEVMUser:\n"
                                "acl:1:/vms/300:ada@pve:NoAccess:\n"
                                "acl:1:/pool/lab:ada@pve:PVEVMAdmin:\n"
                                "acl:1:/vms:ada@pve!ci:PVEVMAdmin:\n";

static void
test_round_trip(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    g_autofree char *text = user_cfg_text(cfg);
    g_autoptr(UserCfg) again = user_cfg_parse(text);
    g_autofree char *second = user_cfg_text(again);
    const AccessUser *ada = g_hash_table_lookup(cfg->users, "ada@pve");

    g_assert_cmpstr(ada->comment, ==, "on:call");
    g_assert_cmpstr(text, ==, second);
    g_assert_cmpuint(cfg->strange->len, ==, 0);
    g_assert_nonnull(strstr(text, "user:ada@pve:1:0:Ada:L:ada@example.org:on%3Acall:x:\n"
                                  "token:ada@pve!ci:1893456000:1:build machine:\n"));
    g_assert_nonnull(strstr(text, "acl:1:/pool/lab:ada@pve:PVEVMAdmin:\n"));
}

/* Who may put users of his own into a group would put others there by their names. */
static void
test_user_names(void)
{
    static const struct {
        const char *name;
        bool valid;
    } cases[] = {
        { "j\xc3\xbcrg@pve", true },
        { "boss\xe2\x80\x8b@pve", false }, /* a zero-width space */
        { "boss\xc2\xa0@pve", false },     /* a no-break space */
        { "b\xffss@pve", false },
        { "ada@pve", true },
        { "ada@example.org@corp", true },
        { "x,root@pam", false },
        { "x;admin@pve", false },
        { "a b@pve", false },
        { "a:b@pve", false },
        { "a!b@pve", false },
        { "a/b@pve", false },
        { "a\nb@pve", false },
        { "@pve", false },
        { "ada", false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%zu", i); /* some are no text */
        g_assert_true(access_user_is_valid(cases[i].name) == cases[i].valid);
    }
}

/* Any user may make tokens and hand on what he holds: nobody fills the file of all users so. */
static void
test_limits(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    g_autoptr(GError) error = NULL;
    AccessToken *token = g_hash_table_lookup(cfg->tokens, "ada@pve!ci");
    g_autofree char *number = g_strnfill(2000, '0'), *path = g_strconcat("/vms/", number, NULL);

    g_assert_true(access_check_tokens(cfg, "ada@pve", &error));
    g_free(token->comment);
    token->comment = g_strnfill(ACCESS_TOKENS_SIZE / 2, '%'); /* three bytes each in the file */
    g_assert_false(access_check_tokens(cfg, "ada@pve", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
    g_assert_true(access_check_tokens(cfg, "bob@pam", NULL));
    g_assert_null(access_path(path));
    g_assert_false(access_name_is_valid(number));
}

/* What a later version wrote stays there. */
static void
test_strange_lines(void)
{
    g_autoptr(UserCfg) cfg =
        user_cfg_parse("user:a@b:1:0::::::\nwhat:is:this:\nuser:malformed:1:\n");
    g_autofree char *text = user_cfg_text(cfg);

    g_assert_cmpuint(cfg->strange->len, ==, 3);
    g_assert_nonnull(strstr(text, "what:is:this:\n"));
    g_assert_nonnull(g_hash_table_lookup(cfg->users, ACCESS_ROOT));
    g_autoptr(UserCfg) none = user_cfg_parse(NULL); /* no file yet: root alone */
    g_assert_cmpuint(g_hash_table_size(none->users), ==, 1);
}

/* Blanks, ends of lines and characters of Windows change nobody's rights; what a wrong field would
 * make of a line is not guessed. Comments are no mistakes. */
static void
test_as_saved(void)
{
    static const char text[] = "\xef\xbb\xbf# staff\r\nuser: ada@pve :1 : 0:Jörg::::\r\n"
                               "role:Ops:VM.Audit, VM.OfTomorrow:\r\nacl:1: /vms :ada@pve:Ops:\r\n"
                               "user:bob@pve:1:2030-12-31:::::\r\nuser:eve@pve:maybe:0:::::\r\n";
    static const char *const audit[] = { "VM.Audit", NULL };
    g_autoptr(UserCfg) cfg = user_cfg_parse(text);
    g_autofree char *written = user_cfg_text(cfg);

    g_assert_true(access_check_user(cfg, "ada@pve", 1, NULL));
    g_assert_true(access_holds(cfg, "ada@pve", "/vms/100", audit, false));
    g_assert_nonnull(strstr(written, "user:ada@pve:1:0:J%C3%B6rg:::::\n"));
    g_assert_nonnull(strstr(written, "role:Ops:VM.Audit,VM.OfTomorrow:\n"));
    g_assert_nonnull(strstr(written, "user:bob@pve:1:2030-12-31:::::\n"));
    g_assert_cmpuint(cfg->warnings->len, ==, 2);
    g_assert_true(g_str_has_prefix(cfg->warnings->pdata[0], "line 5: ignoring 'user:bob@pve"));
}

static void
test_remarks(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse("group:admins:old@pve::\n"
                                            "group:admins:ada@pve # not bob@pve\n"
                                            "acl:1:/:ada@pve:PVEAuditor # was Administrator\n"
                                            "acl:1:/:bob@pve:NoAccess:\n");
    const AccessGroup *group = g_hash_table_lookup(cfg->groups, "admins");
    const GPtrArray *entries = g_hash_table_lookup(cfg->acl, "/");

    g_assert_cmpuint(g_hash_table_size(group->members), ==, 1);
    g_assert_true(g_hash_table_contains(group->members, "ada@pve"));
    g_assert_cmpuint(entries->len, ==, 2);
    g_assert_cmpstr(((AccessEntry *)entries->pdata[0])->role, ==, "PVEAuditor");
    g_assert_cmpuint(cfg->warnings->len, ==, 1);
    g_assert_cmpstr(cfg->warnings->pdata[0], ==,
                    "line 2: 'group:admins' is there twice, the last one counts");
}

static void
test_rules(void)
{
    static const struct {
        const char *subject, *path, *privilege;
        bool holds;
    } cases[] = {
        { "root@pam", "/vms/1", "VM.Config.Disk", true },
        { "root@pam!ci", "/", "Sys.Audit", false }, /* a token of root is not root */
        { "ada@pve", "/", "Sys.Audit", true },      /* by her group */
        { "ada@pve", "/nodes/n1", "Sys.Audit", true },
        { "ada@pve", "/vms/100", "VM.PowerMgmt", true }, /* by group, deeper */
        { "ada@pve", "/vms/1", "VM.PowerMgmt", true },
        { "ada@pve", "/vms/1", "Sys.Audit", false }, /* the deeper level replaces */
        { "ada@pve", "/vms/200", "VM.Console", true },
        { "ada@pve", "/vms/200/x", "VM.Console", false },  /* not propagating */
        { "ada@pve", "/vms/300", "VM.Audit", false },      /* NoAccess */
        { "ada@pve", "/vms/100", "VM.Config.Disk", true }, /* by the pool */
        { "ada@pve", "/vms/102", "VM.Config.Disk", false },
        { "ada@pve", "//vms//100/", "VM.Config.Disk", true },
        { "ada@pve!ci", "/vms/200", "VM.Console", true },  /* both hold it */
        { "ada@pve!ci", "/vms/200", "VM.Migrate", false }, /* the owner does not */
        { "ada@pve!ci", "/nodes/n1", "Sys.Audit", false }, /* the token does not */
        { "ada@pve!gone", "/vms/200", "VM.Console", false },
        { "eve@pve", "/", "Sys.Audit", false },
    };
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const char *const privileges[] = { cases[i].privilege, NULL };
        g_test_message("%s %s %s", cases[i].subject, cases[i].path, cases[i].privilege);
        g_assert_true(access_holds(cfg, cases[i].subject, cases[i].path, privileges, false)
                      == cases[i].holds);
    }
}

static void
test_handing_on(void)
{
    static const struct {
        const char *path, *role;
        bool propagate, may;
    } cases[] = {
        { "/vms/7", "PVEVMAdmin", true, true },      { "/vms/7", "Administrator", true, false },
        { "/vms/7", "NoAccess", true, false },       { "/vms/7", "Nothing", true, false },
        { "/vms/7", "Gone", true, false },           { "/vms/8", "PVEVMUser", true, false },
        { "/vms", "PVEVMUser", false, false },       { "/pool/lab", "PVEPoolUser", false, true },
        { "/pool/lab", "PVEPoolUser", true, false }, /* not his: what is below */
        { "/pool/all", "PVEPoolUser", true, true },
    };
    g_autoptr(UserCfg) cfg = user_cfg_parse("user:eve@pve:1:0::::::\n"
                                            "pool:all::7::\n"
                                            "role:Nothing::\n"
                                            "acl:0:/pool/lab:eve@pve:PVEPoolAdmin:\n"
                                            "acl:1:/pool/all:eve@pve:PVEPoolAdmin,PVEVMAdmin:\n");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s on %s", cases[i].role, cases[i].path);
        g_assert_true(
            access_may_hand_on(cfg, "eve@pve", cases[i].path, cases[i].role, cases[i].propagate)
            == cases[i].may);
    }
}

static void
test_propagates(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    g_autoptr(GHashTable) at = access_privileges_on(cfg, "ada@pve", "/vms/200");
    g_autoptr(GHashTable) above = access_privileges_on(cfg, "ada@pve", "/vms");

    g_assert_cmpint(GPOINTER_TO_INT(g_hash_table_lookup(at, "VM.Console")), ==, 0);
    g_assert_cmpint(GPOINTER_TO_INT(g_hash_table_lookup(above, "VM.PowerMgmt")), ==, 1);
}

static void
test_who_may_log_in(void)
{
    static const struct {
        const char *subject;
        int64_t now_s;
        bool may;
    } cases[] = {
        { "ada@pve", 2000, true },          { "bob@pam", 2000, false },
        { "old@pve", 999, true },           { "old@pve", 1000, false },
        { "ada@pve!ci", 1893455999, true }, { "ada@pve!ci", 1893456000, false },
        { "ada@pve!no", 2000, false },      { "eve@pve", 2000, false },
        { "root@pam", 2000, true },
    };
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s at %d", cases[i].subject, (int)cases[i].now_s);
        g_assert_true(access_check_user(cfg, cases[i].subject, cases[i].now_s, NULL)
                      == cases[i].may);
    }
}

static void
test_paths(void)
{
    static const char *const good[] = {
        "/",        "/access",      "/access/groups/ops", "/nodes/n1",  "/pool/a/b/c",
        "/vms/100", "/storage/nas", "/sdn/zones/z/v/1",   "//vms//100/"
    };
    static const char *const bad[] = { "",         "/x",       "/vms/100/x",    "/pool/a/b/c/d",
                                       "/vmsx",    "/vms/1 0", "/access/users", "/nodes/n1/x",
                                       "/vms/web", "/vms/0100" };

    for (size_t i = 0; i < G_N_ELEMENTS(good); i++) {
        g_autofree char *path = access_path(good[i]);
        g_test_message("'%s'", good[i]);
        g_assert_nonnull(path);
    }
    for (size_t i = 1; i < G_N_ELEMENTS(bad); i++) {
        g_autofree char *path = access_path(bad[i]);
        g_test_message("'%s'", bad[i]);
        g_assert_null(path);
    }
}

/* ------------------------------------------------------------------ tickets */

static void
test_ticket_text(void)
{
    g_autofree char *plain = ticket_plain("PVE", "a:d%a@pve", 0, 0x6b05ab47);
    g_assert_cmpstr(plain, ==, "PVE:a%3Ad%25a@pve:6B05AB47");
    g_autofree char *text = g_strconcat(plain, "::AAAA", NULL);
    g_autoptr(Ticket) ticket = ticket_parse(text, NULL);

    g_assert_cmpstr(ticket->kind, ==, "PVE");
    g_assert_cmpstr(ticket->data, ==, "a:d%a@pve");
    g_assert_cmpint(ticket->made_at_s, ==, 0x6b05ab47);
    g_assert_cmpint(ticket->since_s, ==, 0x6b05ab47);
    g_assert_cmpstr(ticket->plain, ==, plain);
    g_assert_cmpstr(ticket->signature, ==, "AAAA");

    g_autofree char *bare = ticket_plain("PVEVNC", NULL, 0, 1);
    g_assert_cmpstr(bare, ==, "PVEVNC:00000001");
}

static void
test_ticket_since(void)
{
    g_autofree char *plain = ticket_plain("PVE", "ada@corp", 0x6b05ab00, 0x6b05ab47);
    g_assert_cmpstr(plain, ==, "PVE:ada@corp:6B05AB00:6B05AB47");
    g_autofree char *text = g_strconcat(plain, "::AAAA", NULL);
    g_autoptr(Ticket) ticket = ticket_parse(text, NULL);

    g_assert_cmpstr(ticket->data, ==, "ada@corp");
    g_assert_cmpint(ticket->since_s, ==, 0x6b05ab00);
    g_assert_cmpint(ticket->made_at_s, ==, 0x6b05ab47);
}

static void
test_ticket_refused(void)
{
    static const char *const cases[] = {
        "",
        "::",
        "PVE",
        "PVE:root@pam:6B05AB47",
        "PVE:root@pam:6B05AB47::",
        "PVE:root@pam::AAAA",
        "PVE:root@pam:6B05AB4::AAAA",
        "PVE:root@pam:6B05AB4G::AAAA",
        "pve:root@pam:6B05AB47::AAAA",
        "PVE:root@pam%00x:6B05AB47::AAAA",
        "PVE:a:b:6B05AB47::AAAA",
        "PVE:a:6B05AB47:b::AAAA",
        "PVE::6B05AB47:6B05AB47::AAAA",
        "PVE:a:6B05AB47:6B05AB47:6B05AB47::AAAA",
        ":root@pam:6B05AB47::AAAA",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i]);
        g_autoptr(GError) error = NULL;
        g_assert_null(ticket_parse(cases[i], &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_UNAUTHENTICATED);
    }
}

static void
test_ages(void)
{
    static const struct {
        const char *kind;
        int64_t age_s;
        bool good;
    } cases[] = {
        { "PVE", -300, true },    { "PVE", -301, false },   { "PVE", 7200, true },
        { "PVE", 7201, false },   { "PVENODE", -20, true }, { "PVENODE", 60, true },
        { "PVENODE", 61, false }, { "PVEVNC", 40, true },   { "PVEVNC", 41, false },
        { "PVEX", 0, false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s %d", cases[i].kind, (int)cases[i].age_s);
        g_assert_true(ticket_age_is_good(cases[i].kind, 1000000, 1000000 + cases[i].age_s)
                      == cases[i].good);
    }
}

static void
test_csrf(void)
{
    g_autofree char *secret = csrf_secret("key file");
    g_autofree char *other = csrf_secret("another key file");
    g_autofree char *token = csrf_token(secret, "root@pam", 1000000);

    g_assert_true(csrf_token_is_good(token, secret, "root@pam", 1000000));
    g_assert_true(csrf_token_is_good(token, secret, "root@pam", 1007200));
    g_assert_false(csrf_token_is_good(token, secret, "root@pam", 1007201));
    g_assert_false(csrf_token_is_good(token, secret, "ada@pve", 1000000));
    g_assert_false(csrf_token_is_good(token, other, "root@pam", 1000000));
    g_assert_false(csrf_token_is_good("", secret, "root@pam", 1000000));
    g_assert_false(csrf_token_is_good("000F4240", secret, "root@pam", 1000000));
    token[strlen(token) - 1] ^= 1;
    g_assert_false(csrf_token_is_good(token, secret, "root@pam", 1000000));
}

/* ------------------------------------------------------------------ a directory's entry */

static void
test_entry(void)
{
    static const struct {
        const char *attribute, *value;
        bool lets;
    } cases[] = { /* of who logged in on 2026-12-24 at 19:37:37 */
                  { "pwdChangedTime", "20261224193737Z", true },
                  { "pwdChangedTime", "20261224193738Z", false },
                  { "pwdChangedTime", "20261224193738.5Z", false },
                  { "krbLastPwdChange", "20250101000000Z", true },
                  { "krbLastPwdChange", "20270101000000Z", false },
                  { "shadowLastChange", "20811", true }, /* on that day */
                  { "shadowLastChange", "20812", false },
                  { "nsAccountLock", "TRUE", false },
                  { "nsAccountLock", "FALSE", true },
                  { "pwdAccountLockedTime", "20261224193800Z", true },
                  { "pwdAccountLockedTime", "000001010000Z", false },
                  { "pwdLastSet", "134426146579999999", true },
                  { "pwdLastSet", "134426146580000000", false },
                  { "pwdLastSet", "0", false },
                  { "userAccountControl", "66048", true },
                  { "userAccountControl", "66050", false },
                  { "pwdChangedTime", "", true }
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_test_message("%s: %s", cases[i].attribute, cases[i].value);
        bool lets = entry_still_lets(cases[i].attribute, cases[i].value, 1798141057, &error);
        g_assert_cmpint(lets, ==, cases[i].lets);
        g_assert_true(lets || g_error_matches(error, Q_ERROR, Q_ERROR_UNAUTHENTICATED));
    }
}

static bool
holds(const UserCfg *cfg, const char *user, const char *path, const char *privilege)
{
    const char *const privileges[] = { privilege, NULL };

    return access_holds(cfg, user, path, privileges, false);
}

static void
test_path_spellings(void)
{
    static const char *const spellings[] = { "/vms/100", "/vms/100/", "//vms///100", "vms/100",
                                             " /vms/100 " };

    for (size_t i = 0; i < G_N_ELEMENTS(spellings); i++) {
        g_autofree char *text =
            g_strdup_printf("acl:1:/:a@pve:PVEAdmin:\nacl:1:%s:a@pve:NoAccess:\n", spellings[i]);
        g_autoptr(UserCfg) cfg = user_cfg_parse(text);
        g_autofree char *written = user_cfg_checked_text(cfg, NULL);

        g_test_message("'%s'", spellings[i]);
        g_assert_false(holds(cfg, "a@pve", "/vms/100", "VM.Audit"));
        g_assert_true(holds(cfg, "a@pve", "/vms/101", "VM.Audit"));
        g_assert_nonnull(strstr(written, "acl:1:/vms/100:a@pve:NoAccess:\n"));
    }
    g_autoptr(UserCfg) empty = user_cfg_parse("acl:1::a@pve:PVEAdmin:\n");
    g_assert_false(holds(empty, "a@pve", "/", "VM.Audit"));
}

static void
test_several_pools(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse("pool:pa::100:nas:\npool:pb::100:nas:\n"
                                            "acl:1:/pool/pa:a@pve,c@pve:PVEAuditor:\n"
                                            "acl:1:/pool/pb:a@pve,b@pve:PVEAdmin:\n"
                                            "acl:1:/pool/pb:c@pve:NoAccess:\n");

    g_assert_true(holds(cfg, "a@pve", "/storage/nas", "Datastore.Allocate"));
    g_assert_true(holds(cfg, "b@pve", "/storage/nas", "Datastore.Allocate"));
    g_assert_false(holds(cfg, "c@pve", "/storage/nas", "Datastore.Audit"));
    g_assert_false(holds(cfg, "b@pve", "/vms/100", "VM.Audit")); /* a VM is in the first only */
}

/* The index walks the user's groups or the path's subjects, whichever are fewer. */
static void
test_many_groups(void)
{
    g_autoptr(UserCfg) cfg =
        user_cfg_parse("group:g1:a@pve::\ngroup:g2:a@pve::\ngroup:g3:a@pve,b@pve::\n"
                       "acl:1:/vms/100:@g2:PVEVMUser:\n"
                       "acl:1:/vms/101:@g3,@g4,@g5,@g6:PVEVMUser:\n"
                       "acl:1:/vms/102:@g4:PVEVMUser:\n");

    g_assert_true(holds(cfg, "a@pve", "/vms/100", "VM.Audit"));
    g_assert_false(holds(cfg, "b@pve", "/vms/100", "VM.Audit"));
    g_assert_true(holds(cfg, "a@pve", "/vms/101", "VM.Audit"));
    g_assert_true(holds(cfg, "b@pve", "/vms/101", "VM.Audit"));
    g_assert_false(holds(cfg, "a@pve", "/vms/102", "VM.Audit"));
}

static void
test_checked_text(void)
{
    static const char *const members[] = { "x,root@pam", "x:", "a\nacl:1:/:a@pve:Administrator",
                                           "ro\xe2\x80\x8bot@pam" };

    for (size_t i = 0; i < G_N_ELEMENTS(members); i++) {
        g_autofree char *odd = g_strconcat(file, "what is this\ntoken:gone@pve!ci:0:1::\n", NULL);
        g_autoptr(UserCfg) cfg = user_cfg_parse(odd);
        g_autofree char *text = user_cfg_checked_text(cfg, NULL);
        g_autoptr(GError) error = NULL;

        g_test_message("case %zu", i);
        g_assert_nonnull(strstr(text, "what is this\n"));
        g_hash_table_add(((AccessGroup *)g_hash_table_lookup(cfg->groups, "ops"))->members,
                         g_strdup(members[i]));
        g_assert_null(user_cfg_checked_text(cfg, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/roles/sizes", test_role_sizes);
    g_test_add_func("/user-cfg/round-trip", test_round_trip);
    g_test_add_func("/user-cfg/names", test_user_names);
    g_test_add_func("/user-cfg/handing-on", test_handing_on);
    g_test_add_func("/user-cfg/limits", test_limits);
    g_test_add_func("/user-cfg/strange-lines", test_strange_lines);
    g_test_add_func("/user-cfg/as-saved", test_as_saved);
    g_test_add_func("/user-cfg/remarks", test_remarks);
    g_test_add_func("/user-cfg/rules", test_rules);
    g_test_add_func("/user-cfg/propagates", test_propagates);
    g_test_add_func("/user-cfg/who-may-log-in", test_who_may_log_in);
    g_test_add_func("/user-cfg/paths", test_paths);
    g_test_add_func("/user-cfg/path-spellings", test_path_spellings);
    g_test_add_func("/user-cfg/several-pools", test_several_pools);
    g_test_add_func("/user-cfg/many-groups", test_many_groups);
    g_test_add_func("/user-cfg/checked-text", test_checked_text);
    g_test_add_func("/ticket/text", test_ticket_text);
    g_test_add_func("/ticket/since", test_ticket_since);
    g_test_add_func("/ticket/refused", test_ticket_refused);
    g_test_add_func("/ticket/ages", test_ages);
    g_test_add_func("/ticket/csrf", test_csrf);
    g_test_add_func("/directory/entry", test_entry);
    return g_test_run();
}
