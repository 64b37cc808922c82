#pragma once
#include "notify/core/event.h"

/* The expressions between a template's braces: names, literals, helpers and subexpressions. */

#define TEMPLATE_OUTPUT_MAX_BYTES (1024 * 1024)
#define TEMPLATE_HELPERS "escape url-encode json eq ne gt gte lt lte and or not len"

typedef struct {
    const NotifyEvent *event;
    GHashTable *secrets; /* (nullable): name -> value */
} TemplateScope;

/* Each function reads at *@at and advances it past what it has read and any white space.
 * NULL means a syntax error, or a result that exceeds a limit. */

/** template_word: Returns: (transfer full): a name or keyword; "" if none is there */
char *template_word(const char **at);

/** template_argument: Returns: (transfer full) (nullable): the value of a name, a literal or a
 *  subexpression in parentheses. An unknown name is an empty string. */
JsonNode *template_argument(const TemplateScope *scope, const char **at);

/** template_call: Returns: (transfer full) (nullable): the result of @helper, whose arguments are
 *  at *@at */
JsonNode *template_call(const TemplateScope *scope, const char *helper, const char **at);

bool template_is_true(JsonNode *value);
char *template_text(JsonNode *value);    /* (transfer full): as it is inserted */
char *template_escape(const char *text); /* (transfer full): a JSON string without its quotes */
