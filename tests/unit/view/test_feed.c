#include <string.h>
#include "view/view_priv.h"

void test_feed_add(void);

static bool
take(const char *event, const char *id, const char *text, gpointer data)
{
    g_string_append_printf(data, "id: %s\nevent: %s\ndata: %s\n\n", id, event, text);
    return true;
}

static bool
leave(const char *event, const char *id, const char *text, gpointer data)
{
    return strcmp(event, "resource") != 0;
}

static void
count(gpointer data)
{
    (*(int *)data)++;
}

static void
tell(ViewFeed *feed, const char *type, const char *path, const char *text, const char *bare,
     const char *owner)
{
    GPtrArray *parts = g_ptr_array_new_with_free_func((GDestroyNotify)view_part_free);
    ViewPart *part = g_new0(ViewPart, 1);

    *part = (ViewPart){ .path = g_strdup(path),
                        .privilege = "VM.Audit",
                        .owner = g_strdup(owner),
                        .text = g_strdup(text),
                        .bare = g_strdup(bare) };
    g_ptr_array_add(parts, part);
    view_feed_tell(feed, type, parts);
}

/* Everybody gets what he may see, and nothing else. */
static void
test_rights(void)
{
    g_autoptr(UserCfg) users = user_cfg_parse("user:ada@pve:1:0:::::\nuser:bob@pve:1:0:::::\n"
                                              "token:bob@pve!ci:0:1::\n"
                                              "acl:1:/vms/100:ada@pve:PVEAuditor:\n");
    ViewFeed *feed = view_feed_new();
    g_autoptr(GString) root = g_string_new(NULL), ada = g_string_new(NULL),
                       bob = g_string_new(NULL), token = g_string_new(NULL);
    const char *const types[] = { "resource", NULL };

    view_feed_set_users(feed, users);
    view_feed_listen(feed, "root@pam", NULL, NULL, take, root, NULL);
    view_feed_listen(feed, "ada@pve", types, NULL, take, ada, NULL);
    view_feed_listen(feed, "bob@pve", NULL, NULL, take, bob, NULL);
    view_feed_listen(feed, "bob@pve!ci", NULL, NULL, take, token, NULL);
    tell(feed, "resource", "/vms/100", "{\"id\":1}", NULL, NULL);
    tell(feed, "resource", "/vms/200", "{\"id\":2}", "{\"bare\":2}", NULL);
    tell(feed, "task", "/", "{\"upid\":3}", NULL, "bob@pve");
    tell(feed, "task", "/", "{\"upid\":4}", NULL, "bob@pve!ci");
    g_assert_nonnull(strstr(root->str, "{\"id\":1}"));
    g_assert_nonnull(strstr(root->str, "{\"upid\":3}"));
    g_assert_nonnull(strstr(ada->str, "event: resource\ndata: [{\"id\":1}]\n\n"));
    g_assert_nonnull(strstr(ada->str, "[{\"bare\":2}]"));
    g_assert_null(strstr(ada->str, "{\"id\":2}"));
    g_assert_null(strstr(ada->str, "upid"));
    g_assert_null(strstr(bob->str, "{\"id\":1}"));
    g_assert_nonnull(strstr(bob->str, "{\"upid\":3}"));
    g_assert_nonnull(strstr(bob->str, "{\"upid\":4}"));
    g_assert_null(strstr(token->str, "{\"upid\":3}")); /* rights of its own */
    g_assert_nonnull(strstr(token->str, "{\"upid\":4}"));
    view_feed_free(feed);
}

/* An open connection is no way round that. */
static void
test_disabled(void)
{
    g_autoptr(UserCfg)
        before = user_cfg_parse("user:ada@pve:1:0:::::\nacl:1:/:ada@pve:PVEAuditor:\n"),
        after = user_cfg_parse("user:ada@pve:0:0:::::\nacl:1:/:ada@pve:PVEAuditor:\n");
    ViewFeed *feed = view_feed_new();
    g_autoptr(GString) ada = g_string_new(NULL);

    view_feed_set_users(feed, before);
    view_feed_listen(feed, "ada@pve", NULL, NULL, take, ada, NULL);
    tell(feed, "resource", "/vms/100", "{\"id\":1}", NULL, NULL);
    view_feed_set_users(feed, after);
    g_assert_false(view_feed_is_heard(feed));
    tell(feed, "resource", "/vms/100", "{\"id\":2}", NULL, NULL);
    g_assert_nonnull(strstr(ada->str, "{\"id\":1}"));
    g_assert_null(strstr(ada->str, "{\"id\":2}"));
    view_feed_free(feed);
}

/* Root is disabled for the page, not on the nodes. */
static void
test_root_disabled(void)
{
    g_autoptr(UserCfg) before = user_cfg_parse(""),
                       after = user_cfg_parse("user:root@pam:0:0:::::\n");
    ViewFeed *feed = view_feed_new();
    g_autoptr(GString) page = g_string_new(NULL), command = g_string_new(NULL);

    view_feed_set_users(feed, before);
    view_feed_listen(feed, "root@pam", NULL, NULL, take, page, NULL);
    view_feed_listen(feed, NULL, NULL, NULL, take, command, NULL);
    view_feed_set_users(feed, after);
    tell(feed, "resource", "/vms/100", "{\"id\":1}", NULL, NULL);
    g_assert_null(strstr(page->str, "{\"id\":1}"));
    g_assert_nonnull(strstr(command->str, "{\"id\":1}"));
    view_feed_free(feed);
}

static void
test_leave(void)
{
    g_autoptr(UserCfg) users = user_cfg_parse("");
    ViewFeed *feed = view_feed_new();
    int gone = 0;

    view_feed_set_users(feed, users);
    view_feed_listen(feed, "root@pam", NULL, NULL, leave, &gone, count);
    view_feed_listen(feed, "root@pam", NULL, NULL, leave, &gone, count);
    g_assert_true(view_feed_is_heard(feed));
    tell(feed, "resource", "/vms/1", "{}", NULL, NULL);
    g_assert_cmpint(gone, ==, 2);
    g_assert_false(view_feed_is_heard(feed));
    view_feed_free(feed);
}

/* The id behind the last "id: ". */
static char *
last_id(const GString *heard)
{
    const char *at = g_strrstr(heard->str, "id: ") + strlen("id: ");

    return g_strndup(at, strcspn(at, "\n"));
}

/* Who comes back hears what he missed, or that he must look anew. */
static void
test_resume(void)
{
    g_autoptr(UserCfg) users = user_cfg_parse("");
    ViewFeed *feed = view_feed_new();
    g_autoptr(GString) first = g_string_new(NULL), again = g_string_new(NULL),
                       lost = g_string_new(NULL);

    view_feed_set_users(feed, users);
    view_feed_listen(feed, "root@pam", NULL, NULL, take, first, NULL);
    g_assert_nonnull(strstr(first->str, "event: resync\n"));
    tell(feed, "resource", "/vms/1", "{\"id\":1}", NULL, NULL);
    g_autofree char *id = last_id(first);
    tell(feed, "resource", "/vms/1", "{\"id\":2}", NULL, NULL);
    view_feed_listen(feed, "root@pam", NULL, id, take, again, NULL);
    g_assert_nonnull(strstr(again->str, "event: hello\n"));
    g_assert_null(strstr(again->str, "{\"id\":1}"));
    g_assert_nonnull(strstr(again->str, "{\"id\":2}"));
    view_feed_listen(feed, "root@pam", NULL, "node9.1-1", take, lost, NULL);
    g_assert_nonnull(strstr(lost->str, "event: resync\n"));
    for (int i = 0; i < 600; i++) {
        tell(feed, "resource", "/vms/1", "{}", NULL, NULL);
    }
    g_string_truncate(lost, 0);
    view_feed_listen(feed, "root@pam", NULL, id, take, lost, NULL);
    g_assert_nonnull(strstr(lost->str, "event: resync\n"));
    view_feed_free(feed);
}

void
test_feed_add(void)
{
    g_test_add_func("/view/feed/rights", test_rights);
    g_test_add_func("/view/feed/disabled", test_disabled);
    g_test_add_func("/view/feed/root-disabled", test_root_disabled);
    g_test_add_func("/view/feed/leave", test_leave);
    g_test_add_func("/view/feed/resume", test_resume);
}
