#include "storage/node/iscsi_client.h"
#include <string.h>
#include "storage/core/iscsi_text.h"
#include "sys/file.h"
#include "sys/library.h"
#include "sys/process.h"

#define INITIATOR_FILE "/etc/iscsi/initiatorname.iscsi"
#define DEFAULT_INITIATOR "iqn.2008-11.org.linux-kvm" /* QEMU's */

enum { FILE_MAX_BYTES = 64 * 1024, COMMAND_MS = 5000, LIST_ATTEMPTS = 4, PAGE_BYTES = 1024 };

void
iscsi_login_clear(IscsiLogin *login)
{
    g_free(login->initiator);
    g_free(login->user);
    g_free(login->password);
}

char *
iscsi_node_initiator(void)
{
    g_autofree char *text = q_file_read(INITIATOR_FILE, FILE_MAX_BYTES, NULL, NULL);
    g_autoptr(GRegex) line = g_regex_new("^\\s*InitiatorName\\s*=\\s*([!-~]+)",
                                         G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    return text != NULL && g_regex_match(line, text, 0, &match) ? g_match_info_fetch(match, 1)
                                                                : NULL;
}

char *
iscsi_list_portal(const IscsiLogin *login, const char *portal, bool luns, GError **error)
{
    g_autofree char *url = g_strconcat("iscsi://", portal, NULL);
    g_autofree char *user = g_strconcat("LIBISCSI_CHAP_USERNAME=", login->user, NULL);
    g_autofree char *password = g_strconcat("LIBISCSI_CHAP_PASSWORD=", login->password, NULL);
    const char *const env[] = { user, password, NULL };
    const char *argv[6] = { "iscsi-ls", url };
    QRunOptions options = { .timeout_ms = COMMAND_MS, .env = login->user != NULL ? env : NULL };
    size_t count = 2;
    char *out = NULL;

    if (luns) {
        argv[count++] = "-s";
    }
    if (login->initiator != NULL) {
        argv[count++] = "-i";
        argv[count++] = login->initiator;
    }
    /* iscsi-ls reads the list of LUNs and then queries each. It fails if one of them, of any
     * target, is removed in between. That says nothing about the others. */
    for (int attempt = 1;; attempt++) {
        g_autoptr(GError) failure = nullptr;

        if (q_run_ok(argv, &options, &out, &failure)) {
            return out;
        }
        if (!luns || attempt == LIST_ATTEMPTS || !g_error_matches(failure, Q_ERROR, Q_ERROR_IO)) {
            g_propagate_error(error, g_steal_pointer(&failure));
            return nullptr;
        }
    }
}

/* ------------------------------------------------------------------ the device identification */

/* iscsi-inq prints binary identifiers as C strings, so the page is read through libiscsi. It is
 * loaded on first use, and all its types are opaque here. */
enum { SESSION_NORMAL = 2, STATUS_GOOD = 0, PAGE_IDENTIFICATION = 0x83 };

static struct {
    void *(*iscsi_create_context)(const char *initiator);
    int (*iscsi_destroy_context)(void *context);
    int (*iscsi_set_targetname)(void *context, const char *target);
    int (*iscsi_set_session_type)(void *context, int type);
    int (*iscsi_set_timeout)(void *context, int seconds);
    void (*iscsi_set_noautoreconnect)(void *context, int state);
    int (*iscsi_set_initiator_username_pwd)(void *context, const char *user, const char *password);
    int (*iscsi_full_connect_sync)(void *context, const char *portal, int lun);
    int (*iscsi_logout_sync)(void *context);
    const char *(*iscsi_get_error)(void *context);
    void *(*iscsi_scsi_command_sync)(void *context, int lun, void *task, void *data);
    void *(*scsi_cdb_inquiry)(int evpd, int page, int length);
    int (*scsi_task_add_data_in_buffer)(void *task, int length, unsigned char *buffer);
    int (*scsi_task_get_status)(void *task, void *sense);
    void (*scsi_free_scsi_task)(void *task);
} lib;

#define SYMBOL(name)                                                                               \
    {                                                                                              \
#name, (void **)&lib.name                                                                  \
    }

static gpointer
load(gpointer data)
{
    static const QLibrarySymbol symbols[] = {
        SYMBOL(iscsi_create_context),
        SYMBOL(iscsi_destroy_context),
        SYMBOL(iscsi_set_targetname),
        SYMBOL(iscsi_set_session_type),
        SYMBOL(iscsi_set_timeout),
        SYMBOL(iscsi_set_noautoreconnect),
        SYMBOL(iscsi_set_initiator_username_pwd),
        SYMBOL(iscsi_full_connect_sync),
        SYMBOL(iscsi_logout_sync),
        SYMBOL(iscsi_get_error),
        SYMBOL(iscsi_scsi_command_sync),
        SYMBOL(scsi_cdb_inquiry),
        SYMBOL(scsi_task_add_data_in_buffer),
        SYMBOL(scsi_task_get_status),
        SYMBOL(scsi_free_scsi_task),
    };

    return q_library_load("libiscsi.so.7", symbols, G_N_ELEMENTS(symbols));
}

static bool
read_page(const IscsiLogin *login, const char *portal, const char *target, int lun,
          unsigned char *page, GError **error)
{
    void *context =
        lib.iscsi_create_context(login->initiator != NULL ? login->initiator : DEFAULT_INITIATOR);
    void *task = lib.scsi_cdb_inquiry(1, PAGE_IDENTIFICATION, PAGE_BYTES);

    g_assert(context != NULL && task != NULL); /* only without memory */
    lib.iscsi_set_targetname(context, target);
    lib.iscsi_set_session_type(context, SESSION_NORMAL);
    lib.iscsi_set_timeout(context, COMMAND_MS / 1000);
    lib.iscsi_set_noautoreconnect(context, 1);
    if (login->user != NULL) {
        lib.iscsi_set_initiator_username_pwd(context, login->user, login->password);
    }
    bool read = lib.scsi_task_add_data_in_buffer(task, PAGE_BYTES, page) == 0
                && lib.iscsi_full_connect_sync(context, portal, lun) == 0
                && lib.iscsi_scsi_command_sync(context, lun, task, NULL) != NULL
                && lib.scsi_task_get_status(task, NULL) == STATUS_GOOD;
    if (read) {
        lib.iscsi_logout_sync(context);
    } else {
        q_set_error(error, Q_ERROR_IO, "cannot identify LUN %d: %s", lun,
                    lib.iscsi_get_error(context));
    }
    lib.iscsi_destroy_context(context);
    lib.scsi_free_scsi_task(task);
    return read;
}

GPtrArray *
iscsi_read_wwids(const IscsiLogin *login, const char *portal, const char *target, int lun,
                 GError **error)
{
    static GOnce once = G_ONCE_INIT;
    const char *problem = g_once(&once, load, NULL);
    unsigned char page[PAGE_BYTES] = { 0 };

    if (problem != NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "cannot identify a LUN: %s: install package libiscsi7", problem);
        return NULL;
    }
    return read_page(login, portal, target, lun, page, error) ? iscsi_text_wwids(page, sizeof page)
                                                              : NULL;
}
