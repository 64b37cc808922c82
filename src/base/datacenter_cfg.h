#pragma once
#include "base/key.h"

/* The options of datacenter.cfg and their only parser. It is in this layer because the cluster
 * filesystem's core reads an option too. cfs/client/datacenter.h reads and changes the file. */
#define DATACENTER_FILE "datacenter.cfg"
#define DATACENTER_DOWNTIME_MAX_S 2000 /* what QEMU accepts */
#define DATACENTER_TAG "[a-zA-Z0-9_][a-zA-Z0-9_+.-]*"
#define DATACENTER_TAGS DATACENTER_TAG "(;" DATACENTER_TAG ")*"

/* An invalid value of a tolerated option is reported, but not replaced by the default. */
extern const QKey datacenter_options[];
const QKey *datacenter_option(const char *name); /* or NULL */

/** datacenter_properties: (nullable): the keys of the option @name, if it is a property string */
const QPropertyRow *datacenter_properties(const char *name);

/** datacenter_check: whether @value has the format of the option @name. */
[[nodiscard]] bool datacenter_check(const char *name, const char *value, GError **error);

/** datacenter_split_line: as q_text_option_split(), with the key in its canonical spelling */
char *datacenter_split_line(char *line);

/** datacenter_without_comment: (transfer full): @written (nullable) up to " #", unless the option
 *  takes free text */
char *datacenter_without_comment(const char *name, const char *written);

/**
 * datacenter_effective:
 * @written: (nullable): the value of the option @name in the file
 * @problems: (nullable) (element-type utf8): gets a message for each mistake
 *
 * An invalid value is not in force; of a property string, only the invalid parts are left out.
 * Text that merely fails its pattern stays, so that a mistyped network or proxy is not bypassed.
 *
 * Returns: (transfer full) (nullable): the value in force
 */
char *datacenter_effective(const char *name, const char *written, GPtrArray *problems);

/* Below, @text is the file, or NULL. Results are (transfer full). */

char *datacenter_value(const char *text, const char *name);            /* in force, or NULL */
QPropertyString *datacenter_parts(const char *text, const char *name); /* empty if it is not set */
GPtrArray *datacenter_problems(const char *text);                      /* char *: "line N: …" */

/** datacenter_text_is_insecure: whether @name, "migration" or "replication", is unencrypted */
bool datacenter_text_is_insecure(const char *text, const char *name);
