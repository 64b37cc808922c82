#pragma once
#include <glib.h>

/* The file nodes/NODE/config: the description in '#' lines, and options as "KEY: VALUE" lines.
 * @text is that file, and may be NULL. */

#define NODE_CONFIG_ONBOOT_DELAY "startall-onboot-delay"
#define NODE_CONFIG_ONBOOT_DELAY_MAX_S 300
#define NODE_CONFIG_DOMAIN "failure-domain"
#define NODE_CONFIG_DOMAIN_RULE "up to 63 letters, digits and - _ ., a letter or digit first"

bool node_config_domain_is_valid(const char *name);
char *node_config_domain(const char *text); /* (transfer full): NULL if not set, or invalid */

/** node_config_number: Returns: -1 if @key is not set to a number from 0 to @max */
int node_config_number(const char *text, const char *key, int max);

char *node_config_description(const char *text); /* (transfer full) (nullable) */

/** node_config_with: (transfer full): @text with @key, an option or "description", set to @value.
 *  NULL or "" removes it. All other lines stay. */
char *node_config_with(const char *text, const char *key, const char *value);

typedef struct {
    const char *key;
    int max; /* of a number; 0: it is text */
} NodeOption;

enum { NODE_OPTIONS = 4 };
extern const NodeOption node_options[NODE_OPTIONS];
const NodeOption *node_option_find(const char *key); /* or NULL */

GPtrArray *node_config_problems(const char *text); /* (transfer full): char *, "line N: …" */
