#pragma once
#include "base/json.h"

/* Who the configuration history names for the updates that this thread sends. */
typedef struct CfsAuthor CfsAuthor;

/**
 * cfs_author_begin:
 * @user: (nullable)
 * @command: without the values of parameters, which may be secret
 * @task: (nullable): a UPID
 *
 * The updates until cfs_author_end() form one revision.
 *
 * Returns: NULL if the thread has an author already, who then stays
 */
CfsAuthor *cfs_author_begin(const char *user, const char *command, const char *task);
void cfs_author_end(CfsAuthor *author);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CfsAuthor, cfs_author_end)

void cfs_author_add(JsonObject *update); /* to the arguments of an update */
