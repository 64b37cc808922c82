#include "cli/types.h"
#include <stdio.h>
#include <string.h>
#include "api/call.h"
#include "api/methods.h"
#include "api/param.h"

static const char *
type_name(ApiKind kind)
{
    switch (kind) {
    case API_BOOLEAN:
        return "Flag";
    case API_INTEGER:
    case API_NUMBER:
    case API_VMID:
    case API_KIB_S:
        return "number";
    case API_LIST:
    case API_ARRAY:
        return "string | string[]";
    case API_STRINGS:
        return "string[]";
    case API_OBJECT:
        return "Answer";
    case API_ROWS:
        return "Answer[]";
    case API_NULL:
        return "null";
    case API_ANY:
        return "any";
    default:
        return "string";
    }
}

static void
put_param(const ApiParam *param)
{
    const char *name = api_param_name(param);
    bool optional = param->optional || param->def != NULL;

    if (param->kind == API_FAMILY) {
        g_autofree char *stem = g_strndup(name, strcspn(name, "["));
        printf("[%s: `%s${number}`]: string; ", "key", stem);
        return;
    }
    printf("'%s'%s: ", name, optional ? "?" : "");
    for (int i = 0; param->kind == API_ENUM && param->values[i] != NULL; i++) {
        printf("%s'%s'", i > 0 ? " | " : "", param->values[i]);
    }
    printf("%s; ", param->kind == API_ENUM ? "" : type_name(param->kind));
}

static void
put_params(const ApiMethod *method)
{
    printf("        params: { ");
    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        ApiParam row;
        for (size_t n = 0; !param->refused && api_param_row(param, n, &row); n++) {
            put_param(&row);
        }
    }
    printf("};\n");
}

static void
put_answer(const ApiMethod *method)
{
    bool rows = method->returns == API_ROWS;

    if (api_method_columns(method) == NULL || api_method_columns(method)->name == NULL) {
        printf("        answer: %s;\n", type_name(method->returns));
        return;
    }
    printf("        answer: %s{ ", rows ? "(" : "");
    for (const ApiColumn *column = api_method_columns(method); column->name != NULL; column++) {
        printf("'%s'%s: %s; ", column->name, column->optional ? "?" : "", type_name(column->kind));
    }
    printf("} & Answer%s;\n", rows ? ")[]" : "");
}

int
cli_types_main(void)
{
    const ApiMethod *method;

    printf("// Made by `quorate types` from the method table.\n"
           "/** Booleans are 0 and 1 in answers; true and false do as well in calls. */\n"
           "export type Flag = 0 | 1 | boolean;\n"
           "/** Members that the table does not name may be there, too. */\n"
           "export type Answer = Record<string, any>;\n\n"
           "export interface Methods {\n");
    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        if (method->path != NULL) {
            printf("    /** %s */\n    '%s %s': {\n", method->doc, api_verb_name(method->verb),
                   method->path);
            put_params(method);
            put_answer(method);
            printf("    };\n");
        }
    }
    printf("}\n");
    return 0;
}
