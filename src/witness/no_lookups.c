#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <pwd.h>
#include <stddef.h>

/*
 * Parts of GLib and OpenSSL that the witness does not use call these. The C library would answer by
 * loading modules of the host, which fit only its own version. The linker puts ours in their place
 * (--wrap, meson.build): nobody is found, and nothing is loaded.
 */
__typeof__(dlopen) __wrap_dlopen;
__typeof__(getaddrinfo) __wrap_getaddrinfo;
__typeof__(gethostbyname) __wrap_gethostbyname;
__typeof__(getpwnam_r) __wrap_getpwnam_r;
__typeof__(getpwuid) __wrap_getpwuid;
__typeof__(getpwuid_r) __wrap_getpwuid_r;

void *
__wrap_dlopen(const char *file, int mode)
{
    return NULL;
}

int
__wrap_getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                   struct addrinfo **found)
{
    return EAI_FAIL;
}

struct hostent *
__wrap_gethostbyname(const char *name)
{
    return NULL;
}

int
__wrap_getpwnam_r(const char *name, struct passwd *user, char *buffer, size_t size,
                  struct passwd **found)
{
    *found = NULL;
    return ENOENT;
}

struct passwd *
__wrap_getpwuid(uid_t uid)
{
    return NULL;
}

int
__wrap_getpwuid_r(uid_t uid, struct passwd *user, char *buffer, size_t size, struct passwd **found)
{
    *found = NULL;
    return ENOENT;
}
