#pragma once
#include <glib.h>
#include <stdbool.h>

/*
 * The file of ifupdown, interfaces(5): stanzas "iface NAME inet METHOD" with options, and "auto
 * NAME". What is not changed is written back as it was read: comments, sources, mappings.
 * The forms of ifupdown2 are read too: "iface NAME" alone, and both address families in one stanza.
 */
typedef struct Interfaces Interfaces;

typedef enum { INTERFACES_IPV4, INTERFACES_IPV6 } InterfacesFamily;

Interfaces *interfaces_parse(const char *text); /* NULL: an empty file. Never fails. */
char *interfaces_text(const Interfaces *file);
void interfaces_free(Interfaces *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Interfaces, interfaces_free)

/** interfaces_warnings: char *, borrowed: the lines that are ambiguous or wrong, by number */
const GPtrArray *interfaces_warnings(const Interfaces *file);

/** interfaces_names: (transfer container) const char *, in the order of the file */
GPtrArray *interfaces_names(const Interfaces *file);
bool interfaces_has(const Interfaces *file, const char *name);
void interfaces_remove(Interfaces *file, const char *name);

/** interfaces_method: "static", "dhcp", "manual", "loopback", …; NULL: no such stanza */
const char *interfaces_method(const Interfaces *file, const char *name, InterfacesFamily family);
/** interfaces_set_method: makes the stanza if there is none; NULL removes it. */
void interfaces_set_method(Interfaces *file, const char *name, InterfacesFamily family,
                           const char *method);

/* Options. "bridge-ports" and "bridge_ports" are the same one. Of several lines with one key the
 * first is read and set. @family matters for address, netmask and gateway, and for a new line. */
const char *interfaces_get(const Interfaces *file, const char *name, InterfacesFamily family,
                           const char *key);
void interfaces_set(Interfaces *file, const char *name, InterfacesFamily family, const char *key,
                    const char *value); /* NULL removes; the stanza must be there */

/** interfaces_words: (transfer full): the words of all lines with @key (spelled with "-") in the
 *  stanzas of @name, or outside of stanzas if @name is NULL */
char **interfaces_words(const Interfaces *file, const char *name, const char *key);

/* Comments inside the stanza, without "#". */
char *interfaces_comment(const Interfaces *file, const char *name, InterfacesFamily family);
void interfaces_set_comment(Interfaces *file, const char *name, InterfacesFamily family,
                            const char *text); /* NULL removes */

bool interfaces_is_auto(const Interfaces *file, const char *name); /* started with the machine */
void interfaces_set_auto(Interfaces *file, const char *name, bool on);

/** interfaces_same: does @name look the same in both? */
bool interfaces_same(const Interfaces *a, const Interfaces *b, const char *name);
