/*
 * Preloaded by tests/lab/operations.py. JOURNAL_FAULT is "N ACTION FILE": at the process's N-th
 * write to a VM's journal, it writes its pid and that line to FILE. Then the write fails ("fail"),
 * or the process stops after it ("stop"). "hold" also stops it, but does not count the entry of a
 * new volume: that is written under the storage's lock, which other cases need meanwhile.
 */
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool
is_journal(int fd, const char *line, size_t length)
{
    char link[64], path[256] = "";

    if (length < 2 || line[0] != '\n' || line[1] != '{'
        || memmem(line, length, "\"begin\"", strlen("\"begin\"")) != NULL) {
        return false;
    }
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/operations/") != NULL;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */
__attribute__((visibility("default"))) ssize_t
write(int fd, const void *data, size_t length)
{
    static long count;
    ssize_t (*next)(int, const void *, size_t) = dlsym(RTLD_NEXT, "write");
    const char *fault = getenv("JOURNAL_FAULT");
    char *rest = NULL;

    bool is_skipped = fault != NULL && strstr(fault, " hold ") != NULL
                      && memmem(data, length, "volume-created", strlen("volume-created")) != NULL;
    if (fault == NULL || is_skipped || !is_journal(fd, data, length)
        || ++count != strtol(fault, &rest, 10)) {
        return next(fd, data, length);
    }
    bool fails = strncmp(rest, " fail", strlen(" fail")) == 0;
    ssize_t written = fails ? -1 : next(fd, data, length);
    FILE *file = fopen(strrchr(rest, ' ') + 1, "wxe");
    if (file != NULL) {
        fprintf(file, "%d%.*s\n", getpid(), (int)length, (const char *)data);
        fclose(file);
    }
    if (!fails && file != NULL) {
        raise(SIGSTOP);
    }
    errno = fails ? ENOSPC : errno;
    return written;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
