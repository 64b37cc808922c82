#include "history/core/author.h"
#include <string.h>
#include "base/property_string.h"

enum { ACTORS_MAX = 1024, SAVE_S = 10 };

/* The last update of a call or process. */
typedef struct {
    uint64_t revision;
    int64_t time_s;
    bool deleted;
} Actor;

struct HistoryAuthors {
    GHashTable *actors; /* name -> Actor */
    GQueue names;       /* of the actors, oldest first */
};

void
history_claim_free(HistoryClaim *claim)
{
    g_ptr_array_unref(claim->keys);
    g_free(claim->node);
    g_free(claim->user);
    g_free(claim->command);
    g_free(claim->task);
    g_free(claim->actor);
    g_free(claim);
}

HistoryAuthors *
history_authors_new(void)
{
    HistoryAuthors *authors = g_new0(HistoryAuthors, 1);

    authors->actors = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return authors;
}

void
history_authors_free(HistoryAuthors *authors)
{
    g_queue_clear(&authors->names);
    g_hash_table_unref(authors->actors);
    g_free(authors);
}

static Actor *
actor_named(HistoryAuthors *authors, const char *name)
{
    if (!g_hash_table_contains(authors->actors, name)) {
        if (authors->names.length == ACTORS_MAX) {
            g_hash_table_remove(authors->actors, g_queue_pop_head(&authors->names));
        }
        g_queue_push_tail(&authors->names, g_strdup(name));
        g_hash_table_insert(authors->actors, g_queue_peek_tail(&authors->names), g_new0(Actor, 1));
    }
    return g_hash_table_lookup(authors->actors, name);
}

/* A node's updates are done in order, so it is the first version that has no author yet. */
static HistoryVersion *
version_made(const HistoryLog *log, const char *key, const HistoryClaim *claim)
{
    HistoryVersion *found = NULL;

    for (HistoryVersion *version = history_log_at(log, key, claim->upto);
         version != NULL && version->number > claim->after;
         version = history_log_at(log, key, version->number - 1)) {
        if (version->source <= HISTORY_SEEN
            && (version->absent || strcmp(version->node, claim->node) == 0)) {
            found = version;
        }
    }
    return found;
}

/* Unlike a shell or an editor, such a program makes one change, however many files it writes. */
static bool
is_one_command(const char *program)
{
    return q_is_word_of("cp install mv patch perl rsync sed tar tee truncate", program);
}

static bool
extends_revision(const HistoryLog *log, const HistoryVersion *version, const HistoryClaim *claim,
                 const Actor *actor)
{
    const HistoryVersion *previous = history_log_at(log, version->key, version->number - 1);
    bool is_own = previous != NULL && previous->revision == actor->revision;

    if (previous != NULL && !is_own && previous->number > actor->revision) {
        return false; /* another change lies between */
    }
    if (claim->source == HISTORY_BY_COMMAND) {
        return true;
    }
    return version->time_s - actor->time_s <= SAVE_S
           && (is_one_command(claim->command)
               || (version->absent ? actor->deleted
                                   : is_own && (claim->continues || previous->size_bytes == 0)));
}

GPtrArray *
history_attribute(HistoryAuthors *authors, HistoryLog *log, const HistoryClaim *claim)
{
    GPtrArray *made = g_ptr_array_new();
    Actor *actor = actor_named(authors, claim->actor);
    bool extends = claim->actor[0] != '\0' && actor->revision != 0;
    uint64_t first = UINT64_MAX;

    for (guint i = 0; i < claim->keys->len; i++) {
        HistoryVersion *version = version_made(log, claim->keys->pdata[i], claim);

        if (version != NULL) {
            g_ptr_array_add(made, version);
            first = MIN(first, version->number);
            extends = extends && extends_revision(log, version, claim, actor);
        }
    }
    for (guint i = 0; i < made->len; i++) {
        HistoryVersion *version = made->pdata[i];

        *actor = (Actor){ extends ? actor->revision : first, version->time_s, version->absent };
        HistoryVersion origin = { .path = version->path,
                                  .source = claim->source,
                                  .revision = actor->revision,
                                  .time_s = version->time_s,
                                  .node = claim->node,
                                  .user = claim->user,
                                  .command = claim->command,
                                  .task = claim->task };
        history_version_merge(version, &origin);
        history_log_modified(log, version);
    }
    return made;
}
