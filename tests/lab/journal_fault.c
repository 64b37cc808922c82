/*
 * Preloaded by tests/lab/operations.py. JOURNAL_FAULT is "N ACTION FILE": at the process's N-th
 * write to a VM's journal, it writes its pid and that line to FILE. Then the write fails ("fail"),
 * or the process stops after it ("stop"). "hold" also stops it, but does not count the entry of a
 * new volume: that is written under the storage's lock, which other cases need meanwhile.
 * "monitor" counts the commands that change a disk or the run state in QEMU instead, from the
 * first mirror job on, and stops. "mirrored" counts the journal's entries from then on, and stops.
 */
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static bool has_mirror;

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

/* Returns: false if FILE exists */
static bool
mark(const char *fault, const char *separator, const void *line, size_t length, const char *end)
{
    FILE *file = fopen(strrchr(fault, ' ') + 1, "wxe");

    if (file != NULL) {
        fprintf(file, "%d%s%.*s%s", getpid(), separator, (int)length, (const char *)line, end);
        fclose(file);
    }
    return file != NULL;
}

static bool
is_change(const struct iovec *text)
{
    static const char *const starts[] = { "\"execute\":\"block-job", "\"execute\":\"blockdev",
                                          "\"execute\":\"x-blockdev", "\"execute\":\"stop",
                                          "\"execute\":\"cont" };

    has_mirror =
        has_mirror
        || memmem(text->iov_base, text->iov_len, "blockdev-mirror", strlen("blockdev-mirror"))
               != NULL;
    for (size_t i = 0; has_mirror && i < sizeof starts / sizeof *starts; i++) {
        if (memmem(text->iov_base, text->iov_len, starts[i], strlen(starts[i])) != NULL) {
            return true;
        }
    }
    return false;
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
    is_skipped =
        is_skipped || (fault != NULL && strstr(fault, " mirrored ") != NULL && !has_mirror);
    if (fault == NULL || is_skipped || strstr(fault, " monitor ") != NULL
        || !is_journal(fd, data, length) || ++count != strtol(fault, &rest, 10)) {
        return next(fd, data, length);
    }
    bool fails = strncmp(rest, " fail", strlen(" fail")) == 0;
    ssize_t written = fails ? -1 : next(fd, data, length);
    if (mark(fault, "", data, length, "\n") && !fails) {
        raise(SIGSTOP);
    }
    errno = fails ? ENOSPC : errno;
    return written;
}

__attribute__((visibility("default"))) ssize_t
sendmsg(int fd, const struct msghdr *message, int flags)
{
    static long count;
    ssize_t (*next)(int, const struct msghdr *, int) = dlsym(RTLD_NEXT, "sendmsg");
    const char *fault = getenv("JOURNAL_FAULT");
    ssize_t sent = next(fd, message, flags);

    if (sent > 0 && is_change(message->msg_iov) && fault != NULL
        && strstr(fault, " monitor ") != NULL && ++count == strtol(fault, NULL, 10)
        && mark(fault, "\n", message->msg_iov->iov_base, message->msg_iov->iov_len, "")) {
        raise(SIGSTOP);
    }
    return sent;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
