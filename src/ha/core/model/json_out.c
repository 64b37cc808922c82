#include "ha/core/model/json_out.h"
#include "base/sorted.h"

void
ha_put_text(GString *out, const char *text)
{
    g_string_append_c(out, '"');
    for (const char *from = text, *p = text;; p++) {
        if ((unsigned char)*p >= 0x20 && *p != '"' && *p != '\\')
            continue;
        g_string_append_len(out, from, p - from);
        from = p + 1;
        if (*p == '\0')
            break;
        if (*p == '"' || *p == '\\')
            g_string_append_printf(out, "\\%c", *p);
        else if (*p == '\n')
            g_string_append(out, "\\n");
        else if (*p == '\t')
            g_string_append(out, "\\t");
        else if (*p == '\r')
            g_string_append(out, "\\r");
        else
            g_string_append_printf(out, "\\u%04x", *p);
    }
    g_string_append_c(out, '"');
}

void
ha_put_name(GString *out, const char *name)
{
    if (out->str[out->len - 1] != '{')
        g_string_append_c(out, ',');
    ha_put_text(out, name);
    g_string_append_c(out, ':');
}

void
ha_put_string(GString *out, const char *name, const char *value)
{
    if (value == NULL)
        return;
    ha_put_name(out, name);
    ha_put_text(out, value);
}

/* Without printf(): a snapshot has several numbers for each of thousands of resources. */
static void
put_digits(GString *out, uint64_t value)
{
    char digits[20];
    size_t at = sizeof digits;

    do {
        digits[--at] = (char)('0' + value % 10);
        value /= 10;
    } while (value > 0);
    g_string_append_len(out, digits + at, (gssize)(sizeof digits - at));
}

void
ha_put_int(GString *out, const char *name, int64_t value, int64_t usual)
{
    if (value == usual)
        return;
    ha_put_name(out, name);
    if (value >= 0)
        put_digits(out, (uint64_t)value);
    else
        g_string_append_printf(out, "%" G_GINT64_FORMAT, value);
}

void
ha_put_number(GString *out, const char *name, double value)
{
    char text[G_ASCII_DTOSTR_BUF_SIZE];

    if (value == 0)
        return;
    ha_put_name(out, name);
    if (value > 0 && value < 1e15 && value == (double)(uint64_t)value)
        put_digits(out, (uint64_t)value);
    else
        g_string_append(out, g_ascii_formatd(text, sizeof text, "%.17g", value));
}

void
ha_put_generation(GString *out, const char *name, HaGeneration generation)
{
    g_autofree char *text = ha_generation_text(generation);

    if (!ha_generation_none(generation))
        ha_put_string(out, name, text);
}

void
ha_put_strings(GString *out, char *const *strings, guint count)
{
    g_string_append_c(out, '[');
    for (guint i = 0; i < count; i++) {
        if (i > 0)
            g_string_append_c(out, ',');
        ha_put_text(out, strings[i]);
    }
    g_string_append_c(out, ']');
}

void
ha_put_set(GString *out, const char *name, GHashTable *set)
{
    if (set == NULL)
        return;
    g_autoptr(GPtrArray) keys = q_sorted_keys(set);
    ha_put_name(out, name);
    ha_put_strings(out, (char **)keys->pdata, keys->len);
}

static void
put_field(GString *out, const QJsonField *field, const void *value)
{
    switch (field->type) {
    case Q_FIELD_STRING:
    case Q_FIELD_TEXT:
        ha_put_string(out, field->name, *(char *const *)value);
        break;
    case Q_FIELD_INT:
        ha_put_int(out, field->name, q_json_field_int(field, value),
                   field->is_required ? G_MININT64 : field->absent);
        break;
    case Q_FIELD_BOOL:
        ha_put_int(out, field->name, *(const bool *)value, 0);
        break;
    case Q_FIELD_NUMBER:
        ha_put_number(out, field->name, *(const double *)value);
        break;
    case Q_FIELD_CODED:
        g_assert(field->coding == &ha_generation_coding);
        ha_put_generation(out, field->name, *(const HaGeneration *)value);
        break;
    case Q_FIELD_STRV:
        if (*(char **const *)value != NULL) {
            ha_put_name(out, field->name);
            ha_put_strings(out, *(char **const *)value, g_strv_length(*(char **const *)value));
        }
        break;
    default:
        g_assert_not_reached();
    }
}

void
ha_put_fields(GString *out, const QJsonField *fields, const void *record)
{
    for (const QJsonField *field = fields; field->name != NULL; field++)
        put_field(out, field, (const char *)record + field->offset);
}

void
ha_put_record(GString *out, const char *name, const QJsonField *fields, const void *record)
{
    if (record == NULL)
        return;
    ha_put_name(out, name);
    ha_put_fields(g_string_append_c(out, '{'), fields, record);
    g_string_append_c(out, '}');
}

static void
put_own_move(GString *out, const HaOwnMove *move)
{
    if (move == NULL)
        return;
    ha_put_name(out, "own_move");
    g_string_append_c(out, '{');
    ha_put_int(out, "again", move->again_s, 0);
    ha_put_int(out, "failed", move->failed, 0);
    ha_put_string(out, "to", move->to);
    ha_put_string(out, "why", move->why);
    g_string_append_c(out, '}');
}

void
ha_put_service(GString *out, const HaService *service)
{
    g_string_append_c(out, '{');
    ha_put_int(out, "awaited", service->awaited, 0);
    if (service->command != NULL) {
        ha_put_name(out, "cmd");
        g_string_append_c(out, '[');
        ha_put_text(out, service->command);
        g_string_append_c(out, ',');
        if (service->command_node != NULL)
            ha_put_text(out, service->command_node);
        else
            g_string_append_printf(out, "%d", service->command_timeout_s);
        g_string_append_c(out, ']');
    }
    ha_put_string(out, "cmd_options", service->command_options);
    if (service->failed_nodes != NULL && service->failed_nodes->len > 0) {
        ha_put_name(out, "failed_nodes");
        ha_put_strings(out, (char **)service->failed_nodes->pdata, service->failed_nodes->len);
    }
    ha_put_int(out, "guarded", service->guarded, 0);
    ha_put_int(out, "loss", service->loss, HA_LOSS_NONE);
    ha_put_string(out, "maintenance_node", service->maintenance_node);
    ha_put_string(out, "node", service->node);
    ha_put_string(out, "options", service->options);
    put_own_move(out, service->own_move);
    ha_put_int(out, "running", service->running, 0);
    ha_put_string(out, "state", ha_state_name(service->state));
    ha_put_int(out, "stop_failed", service->stop_failed, 0);
    ha_put_string(out, "target", service->target);
    if (service->timeout_s >= 0)
        ha_put_int(out, "timeout", service->timeout_s, -1);
    ha_put_string(out, "uid", service->uid);
    ha_put_int(out, "unanswered", service->unanswered, 0);
    ha_put_int(out, "was_running", service->was_running, 0);
    g_string_append_c(out, '}');
}

void
ha_put_result(GString *out, const HaResult *result)
{
    g_string_append_c(out, '{');
    if (result->ends != NULL) {
        ha_put_name(out, "ends");
        g_string_append_c(out, '[');
        for (guint i = 0; i < result->ends->len; i++)
            g_string_append_printf(out, "%s%" G_GINT64_FORMAT, i > 0 ? "," : "",
                                   g_array_index(result->ends, int64_t, i));
        g_string_append_c(out, ']');
    }
    ha_put_int(out, "exit_code", result->rc, G_MININT64);
    ha_put_string(out, "sid", result->sid);
    ha_put_string(out, "state", ha_state_name(result->state));
    ha_put_string(out, "why", result->why);
    g_string_append_c(out, '}');
}
