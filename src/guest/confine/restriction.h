#pragma once
#include <sys/types.h>
#include "base/error.h"

/*
 * What a child process keeps: its user ID, descriptors, capabilities and paths. It is collected
 * before the fork, and applied between fork and exec.
 * Source: the kernel's userspace-api/landlock, and capabilities(7).
 */
typedef struct Restriction Restriction;

typedef enum {
    RESTRICTION_READ,
    RESTRICTION_WRITE,   /* and read; of existing files */
    RESTRICTION_SOCKETS, /* create and remove sockets */
    RESTRICTION_CREATE,  /* all of these, and create files */
    RESTRICTION_TREE,    /* all of these, and create and remove directories */
} RestrictionAccess;

/** restriction_new: user and group @id, no capabilities, and the system's programs to read. */
Restriction *restriction_new(uid_t id);
Restriction *restriction_new_for_root(void); /* restricts nothing, and only passes descriptors */
void restriction_free(Restriction *restriction); /* closes its descriptors */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Restriction, restriction_free)

/** restriction_id_is_usable: false in a container that lacks @id, or the capabilities to use it */
bool restriction_id_is_usable(uid_t id);
bool restriction_has_landlock(const Restriction *restriction);

/** restriction_allow: for Landlock only; the file's mode applies too. A missing path is ignored. */
void restriction_allow(Restriction *restriction, const char *path, RestrictionAccess access);

/** restriction_create_file: creates an empty file that the process owns and may write. */
bool restriction_create_file(Restriction *restriction, const char *path, GError **error);

void restriction_add_group(Restriction *restriction, gid_t group);
void restriction_keep_capability(Restriction *restriction, int capability);

/** restriction_pass: takes @fd, which the process gets under the same number. Returns: @fd */
int restriction_pass(Restriction *restriction, int fd);

/** restriction_apply: in the child, which exits with a message if a step fails. */
void restriction_apply(const Restriction *restriction);
