#include "netdev/interfaces_file.h"
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/fd.h"
#include "sys/file.h"

enum { INCLUDES_MAX = 4096 };

char *
interfaces_file_read(const char *path, GError **error)
{
    return access(path, F_OK) != 0 && errno == ENOENT
               ? g_strdup("")
               : q_file_read(path, INTERFACES_MAX_BYTES, NULL, error);
}

/* Appends to @paths the files that @file, which is stored in @directory, includes. */
static void
add_includes(GPtrArray *paths, const Interfaces *file, const char *directory, bool directories)
{
    g_auto(GStrv) words = interfaces_words(file, NULL, directories ? "source-directory" : "source");

    for (char **word = words; *word != NULL; word++) {
        g_autofree char *absolute = g_canonicalize_filename(*word, directory);
        g_autofree char *pattern = g_strconcat(absolute, directories ? "/*" : "", NULL);
        glob_t found = { 0 };

        glob(pattern, 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc && paths->len < INCLUDES_MAX; i++) {
            const char *path = found.gl_pathv[i];

            if ((!directories || g_regex_match_simple("/[\\w-]+$", path, G_REGEX_RAW, 0))
                && !g_ptr_array_find_with_equal_func(paths, path, g_str_equal, NULL)) {
                g_ptr_array_add(paths, g_strdup(path));
            }
        }
        globfree(&found);
    }
}

Interfaces *
interfaces_file_expand(const char *text)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GString) all = g_string_new(NULL);

    g_ptr_array_add(paths, g_strdup(INTERFACES_FILE));
    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *part =
            i == 0 ? g_strdup(text) : interfaces_file_read(paths->pdata[i], NULL);
        g_autofree char *directory = g_path_get_dirname(paths->pdata[i]);
        g_autoptr(Interfaces) file = interfaces_parse(part);

        g_string_append_printf(all, "%s\n", part != NULL ? part : "");
        add_includes(paths, file, directory, false);
        add_includes(paths, file, directory, true);
    }
    return interfaces_parse(all->str);
}

/* A hard link keeps the file's bytes, owner and mode. */
static bool
keep_previous(GError **error)
{
    unlink(INTERFACES_PREVIOUS);
    if (link(INTERFACES_FILE, INTERFACES_PREVIOUS) == 0) {
        return q_sync_path(INTERFACES_DIR, O_DIRECTORY, error);
    }
    return errno == ENOENT ? q_file_write_atomic(INTERFACES_PREVIOUS, "", 0, 0644, error)
                           : q_set_error_errno(error, errno, "cannot create " INTERFACES_PREVIOUS);
}

bool
interfaces_file_begin(const char *text, const char *record, GError **error)
{
    struct stat planned;
    mode_t mode = stat(INTERFACES_PLANNED, &planned) == 0 ? planned.st_mode & 0777 : 0644;

    if (q_file_write_atomic(INTERFACES_RECORD, record, strlen(record), 0600, error)
        && keep_previous(error)
        && q_file_write_atomic(INTERFACES_FILE, text, strlen(text), mode, error)) {
        return true;
    }
    if (interfaces_file_restore(NULL)) {
        unlink(INTERFACES_RECORD);
    }
    return false;
}

bool
interfaces_file_commit(GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (unlink(INTERFACES_PREVIOUS) != 0) {
        return q_set_error_errno(error, errno, "cannot remove " INTERFACES_PREVIOUS);
    }
    unlink(INTERFACES_PLANNED);
    if (!q_sync_path(INTERFACES_DIR, O_DIRECTORY, &cause)) {
        g_warning("a power loss may undo the network change: %s", cause->message);
    }
    unlink(INTERFACES_RECORD);
    return true;
}

/* No fsync delays the rollback: if a power loss undoes the rename, the next boot repeats it. */
bool
interfaces_file_restore(GError **error)
{
    if (access(INTERFACES_PREVIOUS, F_OK) == 0
        && rename(INTERFACES_PREVIOUS, INTERFACES_FILE) != 0) {
        return q_set_error_errno(error, errno, "cannot restore " INTERFACES_FILE);
    }
    unlink(INTERFACES_PREVIOUS); /* rename() keeps both names if they are links to one file */
    return true;
}
