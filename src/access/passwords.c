#include "access/passwords.h"
#include <crypt.h>
#include <string.h>
#include <sys/random.h>
#include "base/text_lines.h"
#include "cfs/client/text.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define SHADOW_FILE "priv/shadow.cfg"
#define CHANGED_FILE "priv/shadow-changed.cfg" /* others' readers take no third field */

enum { SALT_LENGTH = 8, CHPASSWD_MS = 10000 };

char *
random_text(const char *alphabet, size_t length)
{
    size_t letters = strlen(alphabet);
    char *text = g_malloc0(length + 1);

    for (size_t i = 0; i < length;) {
        unsigned char byte;
        /* Up to 256 bytes never wait once the system has booted; unequal chances are thrown again.
         */
        if (getrandom(&byte, 1, 0) == 1 && byte < 256 / letters * letters) {
            text[i++] = alphabet[byte % letters];
        }
    }
    return text;
}

/* Not GLib's: whoever has seen some of those can tell all that follow. */
char *
random_uuid(void)
{
    g_autofree char *digits = random_text("0123456789abcdef", 30);
    g_autofree char *variant = random_text("89ab", 1);

    return g_strdup_printf("%.8s-%.4s-4%.3s-%s%.3s-%.12s", digits, digits + 8, digits + 12, variant,
                           digits + 15, digits + 18);
}

/* ------------------------------------------------------------------ realm pve */

static char *
line_of(char **lines, const char *name)
{
    size_t length = strlen(name);

    for (char **line = lines; *line != NULL; line++) {
        if (strncmp(*line, name, length) == 0 && (*line)[length] == ':') {
            return *line;
        }
    }
    return NULL;
}

/* (transfer full) (nullable): name and value */
static char **
read_fields(const char *path, const char *name)
{
    g_autofree char *text = cfs_read_mounted(path, NULL);
    g_auto(GStrv) lines = q_text_lines(text);
    const char *line = line_of(lines, name);

    return line != NULL ? g_strsplit(line, ":", 3) : NULL;
}

int64_t
passwords_changed_s(const char *name)
{
    g_auto(GStrv) fields = read_fields(CHANGED_FILE, name);

    return fields != NULL ? g_ascii_strtoll(fields[1], NULL, 10) : 0;
}

bool
passwords_check(const char *name, const char *password, GError **error)
{
    g_auto(GStrv) fields = read_fields(SHADOW_FILE, name);

    if (fields != NULL) {
        struct crypt_data data = { 0 };
        const char *made = *fields[1] != '\0' ? crypt_r(password, fields[1], &data) : NULL;
        if (made != NULL && made[0] != '*' && strcmp(made, fields[1]) == 0) {
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "wrong password");
}

typedef struct {
    const char *name, *value; /* NULL: away with it */
} Change;

static char *
change_line(const char *text, gpointer data, GError **error)
{
    const Change *change = data;
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    const char *old = line_of(lines, change->name);
    GString *out = g_string_new(NULL);

    for (char **line = lines; *line != NULL; line++) {
        if (*line != old && **line != '\0') {
            g_string_append_printf(out, "%s\n", *line);
        }
    }
    if (change->value != NULL) {
        g_string_append_printf(out, "%s:%s:\n", change->name, change->value);
    }
    return g_string_free(out, FALSE);
}

bool
passwords_set(CfsClient *cfs, const char *name, const char *password, GError **error)
{
    g_autofree char *salt = random_text(
        "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", SALT_LENGTH);
    g_autofree char *setting = g_strdup_printf("$5$%s$", salt);
    struct crypt_data data = { 0 };
    const char *crypted = crypt_r(password, setting, &data);

    if (crypted == NULL || crypted[0] == '*') {
        return q_set_error(error, Q_ERROR_INTERNAL,
                           "this system does not support SHA-256 password hashes");
    }
    if (!cfs_modify(cfs, SHADOW_FILE, change_line, &(Change){ name, crypted }, error)) {
        return false;
    }
    /* Afterwards: no ticket that was had by the old password is younger than this. */
    g_autofree char *now_s = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_wall_s());
    return cfs_modify(cfs, CHANGED_FILE, change_line, &(Change){ name, now_s }, error)
           || q_prefix_error(
               error,
               "the password is changed, but existing logins can still be renewed; set it again: ");
}

bool
passwords_forget(CfsClient *cfs, const char *name, GError **error)
{
    Change change = { name, NULL };

    return cfs_modify(cfs, SHADOW_FILE, change_line, &change, error)
           && cfs_modify(cfs, CHANGED_FILE, change_line, &change, error);
}

/* ------------------------------------------------------------------ this host */

bool
passwords_set_host(const char *name, const char *password, GError **error)
{
    static const char *const argv[] = { "chpasswd", NULL };

    if (strpbrk(name, ":\n") != NULL || strchr(password, '\n') != NULL) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the name or the password contains a line break");
    }
    g_autofree char *line = g_strdup_printf("%s:%s\n", name, password); /* never in argv */
    QRunOptions options = { .input = line, .timeout_ms = CHPASSWD_MS };
    return q_run_ok(argv, &options, NULL, error)
           || q_prefix_error(error, "cannot change the password of '%s' on this host: ", name);
}
