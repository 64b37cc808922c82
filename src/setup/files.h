#pragma once
#include "base/error.h"

/* Edits of the host's files. Each returns (transfer full) the new text, which equals @text if there
 * is nothing to do. Other lines stay as they are. */

/** setup_edit_hosts: makes @node resolve to @address, and to no loopback address. */
char *setup_edit_hosts(const char *text, const char *node, const char *address);

typedef struct {
    bool add_contrib;
    bool has_mirror; /* (out) set if the file has an enabled network source of Debian's archive */
} SetupSources;

/** setup_edit_sources: disables the installer's CD, and adds contrib to Debian's archive if asked.
 *  @is_deb822: a .sources file, else one of one-line entries. Source: sources.list(5) */
char *setup_edit_sources(const char *text, bool is_deb822, SetupSources *sources);
