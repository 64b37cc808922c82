#include "notify/core/mail.h"
#include <string.h>

#define ALPHANUMERIC G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS

enum {
    ADDRESS_MAX_BYTES = 254,
    LINE_MAX_BYTES = 998,    /* RFC 5322 */
    ENCODED_LINE_BYTES = 76, /* RFC 2045 */
    WORD_BYTES = 39,         /* so that "Subject: " and one encoded word fit into such a line */
};

/* Bytes beyond ASCII are allowed: RFC 6531. */
static bool
consists_of(const char *text, size_t length, const char *allowed)
{
    for (size_t i = 0; i < length; i++) {
        if ((unsigned char)text[i] < 0x80 && strchr(allowed, text[i]) == NULL) {
            return false;
        }
    }
    return length > 0;
}

bool
notify_mail_address_is_valid(const char *address)
{
    size_t local = strcspn(address, "@");
    const char *domain = address[local] == '@' ? address + local + 1 : NULL;

    return strlen(address) <= ADDRESS_MAX_BYTES && g_utf8_validate(address, -1, NULL)
           && address[0] != '-' && address[0] != '/'
           && consists_of(address, local, ALPHANUMERIC ".!#$%&'*+-/=?^_{}~")
           && (domain == NULL || consists_of(domain, strlen(domain), ALPHANUMERIC ".-_"));
}

char *
notify_header_text(const char *text)
{
    char *line = g_utf8_make_valid(text, -1);

    for (char *at = line; *at != '\0'; at++) {
        if (g_ascii_iscntrl(*at)) {
            *at = ' ';
        }
    }
    return line;
}

/* RFC 2047: each word holds whole characters. */
static void
append_encoded_words(GString *out, const char *text)
{
    while (*text != '\0') {
        const char *end = text;

        while (*end != '\0' && g_utf8_next_char(end) - text <= WORD_BYTES) {
            end = g_utf8_next_char(end);
        }
        g_autofree char *base64 = g_base64_encode((const guchar *)text, (gsize)(end - text));
        g_string_append_printf(out, "=?UTF-8?B?%s?=%s", base64, *end != '\0' ? "\n " : "");
        text = end;
    }
}

/* Text that looks like an encoded word must be encoded too, or the reader would decode it. */
static bool
needs_encoding(const char *text)
{
    return !g_str_is_ascii(text) || strstr(text, "=?") != NULL || strlen(text) > LINE_MAX_BYTES / 2;
}

static void
append_from(GString *out, const char *author, const char *address)
{
    g_autofree char *name = notify_header_text(author);

    g_string_append(out, "From: ");
    if (needs_encoding(name) || strpbrk(name, "\"\\") != NULL) {
        append_encoded_words(out, name);
    } else if (name[strspn(name, ALPHANUMERIC " -_")] != '\0') {
        g_string_append_printf(out, "\"%s\"", name);
    } else {
        g_string_append(out, name);
    }
    g_string_append_printf(out, " <%s>\n", address);
}

static void
append_subject(GString *out, const char *title)
{
    g_autofree char *subject = notify_header_text(title);

    g_string_append(out, "Subject: ");
    if (needs_encoding(subject)) {
        append_encoded_words(out, subject);
    } else {
        g_string_append(out, subject);
    }
    g_string_append_c(out, '\n');
}

/* The names of days and months must not follow the locale. */
static void
append_date(GString *out, int64_t time_s, GTimeZone *zone)
{
    static const char *const days[] = { "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun" };
    static const char *const months[] = { "Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                          "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" };
    g_autoptr(GDateTime) utc = g_date_time_new_from_unix_utc(time_s);
    g_autoptr(GDateTime) time = utc != NULL ? g_date_time_to_timezone(utc, zone) : NULL;

    if (time != NULL) {
        g_autofree char *rest = g_date_time_format(time, "%Y %H:%M:%S %z");
        g_string_append_printf(
            out, "Date: %s, %d %s %s\n", days[g_date_time_get_day_of_week(time) - 1],
            g_date_time_get_day_of_month(time), months[g_date_time_get_month(time) - 1], rest);
    }
}

static bool
is_seven_bit(const char *text)
{
    size_t column = 0;

    for (; *text != '\0'; text++) {
        column = *text == '\n' ? 0 : column + 1;
        if (column > LINE_MAX_BYTES || (!g_ascii_isprint(*text) && strchr("\n\t", *text) == NULL)) {
            return false;
        }
    }
    return true;
}

static void
append_quoted_printable(GString *out, const char *text)
{
    size_t column = 0;

    for (; *text != '\0'; text++) {
        bool ends_line = text[1] == '\n' || text[1] == '\0';
        bool literal = g_ascii_isprint(*text) && *text != '=' && !(*text == ' ' && ends_line);
        size_t width = literal ? 1 : 3;

        if (*text == '\n') {
            g_string_append_c(out, '\n');
            column = 0;
            continue;
        }
        if (column + width >= ENCODED_LINE_BYTES) {
            g_string_append(out, "=\n");
            column = 0;
        }
        if (literal) {
            g_string_append_c(out, *text);
        } else {
            g_string_append_printf(out, "=%02X", (unsigned char)*text);
        }
        column += width;
    }
}

char *
notify_mail_text(const NotifyEvent *event, const char *author, const char *from,
                 const char *const *to, GTimeZone *zone)
{
    GString *out = g_string_new(NULL);
    g_autofree char *recipients = g_strjoinv(",\n ", (char **)to);
    const char *at = strchr(from, '@');
    bool plain = is_seven_bit(event->message);

    append_from(out, author, from);
    g_string_append_printf(out, "To: %s\n", recipients);
    append_subject(out, event->title);
    append_date(out, event->time_ms / 1000, zone);
    g_string_append_printf(out,
                           "Message-ID: <%s@%s>\n"
                           "X-Quorate-Id: %s\n"
                           "Auto-Submitted: auto-generated\n"
                           "MIME-Version: 1.0\n"
                           "Content-Type: text/plain; charset=UTF-8\n"
                           "Content-Transfer-Encoding: %s\n\n",
                           event->id, at != NULL && g_str_is_ascii(at) ? at + 1 : "quorate",
                           event->id, plain ? "7bit" : "quoted-printable");
    if (plain) {
        g_string_append(out, event->message);
    } else {
        append_quoted_printable(out, event->message);
    }
    if (out->str[out->len - 1] != '\n') {
        g_string_append_c(out, '\n');
    }
    return g_string_free(out, FALSE);
}
