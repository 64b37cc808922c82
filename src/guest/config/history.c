#include "guest/config/history.h"
#include <string.h>
#include "base/section_config.h"
#include "cfs/client/queries.h"
#include "sys/clock.h"

#define HISTORY_DIR "priv/disk-history"

static char *
history_path(uint32_t vmid)
{
    return g_strdup_printf(HISTORY_DIR "/%u.json", vmid);
}

static DiskHistory *
parse(uint32_t vmid, const char *text, GError **error)
{
    DiskHistory *history = disk_history_parse(text, error);

    if (history == NULL) {
        q_prefix_error(error, "cannot read /etc/pve/" HISTORY_DIR "/%u.json (delete it): ", vmid);
    }
    return history;
}

DiskHistory *
guest_history_read(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *path = history_path(vmid);
    g_autofree char *text = cfs_read_or_empty(cfs, path, NULL, error);

    return text != NULL ? parse(vmid, text, error) : NULL;
}

/* A failure shows when the file is written. */
static void
make_directory(CfsClient *cfs, const char *path)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, path, NULL);

    if (entries == NULL) {
        cfs_try_mkdir(cfs, path);
    }
}

typedef struct {
    uint32_t vmid;
    const char *node;
    const DiskEventKind *kind; /* NULL: only create the history */
    const char *subject;
    int64_t serial; /* out */
} Update;

static char *
apply_update(const char *text, gpointer data, GError **error)
{
    Update *update = data;
    g_autoptr(DiskHistory) history = parse(update->vmid, text, error);

    if (history == NULL) {
        return NULL;
    }
    if (update->kind != NULL) {
        disk_history_add(history, *update->kind, update->subject, update->node, q_clock_wall_ms());
    } else if (disk_history_serial(history) == 0) {
        disk_history_advance(history, q_clock_wall_ms());
    }
    update->serial = disk_history_serial(history);
    return disk_history_text(history);
}

static bool
commit_update(CfsClient *cfs, Update *update, bool is_new, GError **error)
{
    g_autofree char *path = history_path(update->vmid);

    if (is_new) {
        make_directory(cfs, "priv");
        make_directory(cfs, HISTORY_DIR);
    }
    update->node = cfs_client_node(cfs);
    return cfs_modify(cfs, path, apply_update, update, error)
           || q_prefix_error(error, "cannot update the disk history of VM %u: ", update->vmid);
}

bool
guest_history_start(CfsClient *cfs, uint32_t vmid, int64_t *serial, GError **error)
{
    g_autoptr(DiskHistory) history = guest_history_read(cfs, vmid, error);

    if (history == NULL) {
        return false;
    }
    Update update = { .vmid = vmid, .serial = disk_history_serial(history) };
    if (update.serial == 0 && !commit_update(cfs, &update, true, error)) {
        return false;
    }
    *serial = update.serial;
    return true;
}

/* Job IDs are "VMID-NUMBER". */
static bool
has_job(const char *jobs_text, uint32_t vmid)
{
    g_autoptr(QSectionConfig) jobs = q_section_config_parse(jobs_text);
    GPtrArray *sections = q_section_config_sections(jobs);

    for (guint i = 0; i < sections->len; i++) {
        if (g_ascii_strtoull(q_section_id(sections->pdata[i]), NULL, 10) == vmid) {
            return true;
        }
    }
    return false;
}

bool
guest_history_record(CfsClient *cfs, uint32_t vmid, DiskEventKind kind, const char *subject,
                     GError **error)
{
    g_autofree char *path = history_path(vmid);
    g_autofree char *text = cfs_read_or_empty(cfs, path, NULL, error);
    Update update = { .vmid = vmid, .kind = &kind, .subject = subject };

    if (text == NULL) {
        return false;
    }
    bool is_new = *text == '\0';
    if (is_new) {
        g_autofree char *jobs = cfs_read_or_empty(cfs, "replication.cfg", NULL, error);

        if (jobs == NULL || !has_job(jobs, vmid)) {
            return jobs != NULL;
        }
    }
    return commit_update(cfs, &update, is_new, error);
}

int64_t
guest_created_s(const GuestSection *section)
{
    const char *meta = guest_get(section, "meta");
    g_auto(GStrv) fields = g_strsplit(meta != NULL ? meta : "", ",", -1);

    for (int i = 0; fields[i] != NULL; i++) {
        if (g_str_has_prefix(fields[i], "ctime=")) {
            return g_ascii_strtoll(fields[i] + strlen("ctime="), NULL, 10);
        }
    }
    return 0;
}

void
guest_set_created(GuestSection *section, int64_t now_s)
{
    if (guest_created_s(section) == 0) {
        return;
    }
    g_auto(GStrv) fields = g_strsplit(guest_get(section, "meta"), ",", -1);
    for (int i = 0; fields[i] != NULL; i++) {
        if (g_str_has_prefix(fields[i], "ctime=")) {
            g_free(fields[i]);
            fields[i] = g_strdup_printf("ctime=%" G_GINT64_FORMAT, now_s);
        }
    }
    g_autofree char *meta = g_strjoinv(",", fields);
    guest_set(section, "meta", meta);
}
