#include "cfs/client/author.h"

struct CfsAuthor {
    char *user, *command, *task;
    char *call; /* made for the first update */
};

static _Thread_local CfsAuthor *current;

CfsAuthor *
cfs_author_begin(const char *user, const char *command, const char *task)
{
    if (current != NULL) {
        return NULL;
    }
    current = g_new(CfsAuthor, 1);
    *current = (CfsAuthor){ g_strdup(user != NULL ? user : ""), g_strdup(command), g_strdup(task) };
    return current;
}

void
cfs_author_end(CfsAuthor *author)
{
    current = NULL;
    g_free(author->user);
    g_free(author->command);
    g_free(author->task);
    g_free(author->call);
    g_free(author);
}

void
cfs_author_add(JsonObject *update)
{
    if (current == NULL) {
        return;
    }
    if (current->call == NULL) {
        current->call = g_uuid_string_random();
    }
    json_object_set_string_member(update, "user", current->user);
    json_object_set_string_member(update, "command", current->command);
    json_object_set_string_member(update, "call", current->call);
    q_json_set_optional(update, "task", current->task);
}
