#include "guest/node/onboot.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/cluster_shutdown.h"
#include "guest/config/down.h"
#include "guest/config/file.h"
#include "guest/config/import_hold.h"
#include "guest/core/drive.h"
#include "guest/core/node_config.h"
#include "guest/device/resources.h"
#include "guest/effects.h"
#include "guest/migrate/migrate.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/power/start_task.h"
#include "storage/config/state.h"
#include "storage/core/type.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

/* Whom this boot has started, a line each, then DONE; gone with the power. Whoever is restarted in
 * the middle goes on there. */
#define MARK Q_RUN_DIR "/onboot"
#define DONE "done"
#define DELAYED "delayed" /* the node's initial delay has passed */
#define MARK_MAX (1 << 20)
#define DELAY_S 3
#define DOWN_S 180
#define POSTCOPY_POLL_MS 200

/* How long a start at boot waits. After that it is tried, so that its task log has the reason. */
enum {
    LOST_STORAGE_WAIT_S = 24 * 3600,
    MISSING_FILE_WAIT_S = 300, /* its file system may be mounted late */
    MEDIUM_WAIT_S = 60,        /* then the CD-ROM image is ejected */
    MONITOR_WAIT_S = 30,       /* for the first report of the storage monitor */
    ORDER_WAIT_S = 60,         /* for a VM of an earlier order, whose storage may be a later VM */
};

typedef struct {
    uint32_t vmid;
    int64_t order;
    int64_t delay_s;
    bool waits; /* has been logged as waiting */
} Entry;

/* @when: "up" or "down", whose delay is meant. @section may be NULL: it cannot be read. */
static Entry
read_entry(uint32_t vmid, const GuestSection *section, const char *when, int64_t delay_s)
{
    g_autoptr(QPropertyString) startup =
        section != NULL ? guest_get_properties(section, "startup", NULL) : NULL;

    return (Entry){ .vmid = vmid,
                    .order =
                        startup != NULL ? q_property_int(startup, "order", G_MAXINT64) : G_MAXINT64,
                    .delay_s = startup != NULL ? q_property_int(startup, when, delay_s) : delay_s };
}

static gint
compare_entries(gconstpointer a, gconstpointer b)
{
    const Entry *left = a, *right = b;

    if (left->order != right->order) {
        return left->order < right->order ? -1 : 1;
    }
    return (left->vmid > right->vmid) - (left->vmid < right->vmid);
}

static bool
wants_start(CfsClient *cfs, uint32_t vmid, Entry *entry)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);
    const GuestSection *section = file != NULL ? guest_config_main(file->config) : NULL;
    g_auto(GuestHa) ha = { 0 };

    if (section == NULL || !guest_get_bool(section, "onboot", false)
        || guest_get_bool(section, "template", false) || guest_running(vmid)
        || !guest_ha_read(cfs, vmid, &ha, NULL) || ha.managed) {
        return false;
    }
    *entry = read_entry(vmid, section, "up", DELAY_S);
    return true;
}

/* (transfer full): its lines; NULL: everybody has been started */
static GString *
read_mark(void)
{
    g_autofree char *text = q_file_read(MARK, MARK_MAX, NULL, NULL);
    bool done = text != NULL && (*text == '\0' || strstr(text, DONE) != NULL);

    return done ? NULL : g_string_new(text != NULL ? text : "\n");
}

static bool
mark(GString *lines, const char *line)
{
    g_autoptr(GError) error = NULL;

    g_string_append_printf(lines, "%s\n", line);
    if (!q_file_write_atomic(MARK, lines->str, lines->len, 0600, &error)) {
        q_warn("VMs to start at boot: %s", error->message);
        return false;
    }
    return true;
}

static bool
is_marked(const GString *lines, uint32_t vmid)
{
    g_autofree char *line = g_strdup_printf("\n%u\n", vmid);

    return strstr(lines->str, line) != NULL;
}

static GArray *
entries_to_start(CfsClient *cfs, const GString *lines)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GArray) vmids = guest_list(cfs, cfs_client_node(cfs), &error);
    GArray *entries = g_array_new(FALSE, FALSE, sizeof(Entry));

    if (vmids == NULL) {
        q_warn("VMs to start at boot: %s", error->message);
        g_array_unref(entries);
        return NULL;
    }
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        Entry entry;

        if (!is_marked(lines, vmid) && wants_start(cfs, vmid, &entry)) {
            g_array_append_val(entries, entry);
        }
    }
    g_array_sort(entries, compare_entries);
    return entries;
}

/* This node's storages at one moment of the boot. */
typedef struct {
    CfsClient *cfs;
    StorageSet *set;
    JsonObject *states;
    int64_t waited_s;
} Boot;

static bool
check_storage(const Boot *boot, const char *id, bool writes, int64_t limit_s, GError **error)
{
    if (id == NULL || storage_get(boot->set, id, NULL) == NULL) {
        return true; /* disabled or of another node: waiting does not help */
    }
    if (boot->waited_s < limit_s
        && !(writes ? storage_state_check : storage_state_check_readable)(
            boot->states, cfs_client_node(boot->cfs), id, error)) {
        return false;
    }
    return boot->waited_s >= MONITOR_WAIT_S
           || (boot->states != NULL && json_object_has_member(boot->states, id))
           || q_set_error(error, Q_ERROR_BUSY, "storage '%s' has not responded yet", id);
}

static bool
check_storages(const Boot *boot, const GuestNeeds *needs, bool media, GError **error)
{
    g_autoptr(GPtrArray) ids = guest_needs_storages(needs, media);

    for (guint i = 0; i < ids->len; i++) {
        if (!check_storage(boot, ids->pdata[i], !media, media ? MEDIUM_WAIT_S : LOST_STORAGE_WAIT_S,
                           error)) {
            return false;
        }
    }
    return media
           || check_storage(boot, guest_needs_backup_storage(needs), false, LOST_STORAGE_WAIT_S,
                            error);
}

/* The monitor takes an empty mount point for a working storage unless is_mountpoint is set. */
static bool
check_images(const Boot *boot, const GuestSection *section, GError **error)
{
    g_autoptr(GPtrArray) images = guest_images(section);

    for (guint i = 0; boot->waited_s < MISSING_FILE_WAIT_S && i < images->len; i++) {
        const char *volume = ((const GuestImage *)images->pdata[i])->volume;
        g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
        Storage *storage = storage_get(boot->set, id, NULL);
        bool is_file =
            volume[0] == '/'
            || (storage != NULL
                && storage_type_is_host_directory(storage_type_find(storage_type(storage))));
        g_autofree char *path =
            is_file ? storage_path(boot->set, volume, NULL, NULL, NULL, NULL) : NULL;

        if (path != NULL && access(path, F_OK) != 0) {
            return q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volume);
        }
    }
    return true;
}

static bool
is_ready(const Boot *boot, Entry *entry)
{
    g_autoptr(GuestFile) file = guest_file_read(boot->cfs, NULL, entry->vmid, NULL);
    g_autoptr(GuestNeeds) needs = file != NULL ? guest_needs_new(file->config, entry->vmid) : NULL;
    g_autoptr(GError) why = NULL;

    if (needs == NULL || guest_running(entry->vmid)
        || (check_storages(boot, needs, false, &why) && check_storages(boot, needs, true, &why)
            && check_images(boot, guest_config_main(file->config), &why))) {
        return true;
    }
    if (!entry->waits && (why->code != Q_ERROR_BUSY || boot->waited_s > DELAY_S)) {
        q_notice("VM %u: the start at boot waits for its storage: %s", entry->vmid, why->message);
        guest_down_note_start(boot->cfs, entry->vmid, nullptr);
        entry->waits = true;
    }
    return false;
}

bool
guest_storage_is_ready(CfsClient *cfs, uint32_t vmid, int64_t waited_s)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(JsonObject) states = storage_states_read(cfs, cfs_client_node(cfs));

    return set != NULL
           && is_ready(&(Boot){ cfs, set, states, waited_s },
                       &(Entry){ .vmid = vmid, .waits = true });
}

/* Returns: the index of the first of @entries that can start now; -1: none */
static int
next_ready(CfsClient *cfs, GArray *entries, int64_t waited_s)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(JsonObject) states = storage_states_read(cfs, cfs_client_node(cfs));
    Boot boot = { cfs, set, states, waited_s };
    int64_t first_order = g_array_index(entries, Entry, 0).order;

    for (guint i = 0; set != NULL && i < entries->len; i++) {
        Entry *entry = &g_array_index(entries, Entry, i);

        if (entry->order != first_order && waited_s < ORDER_WAIT_S) {
            break;
        }
        if (is_ready(&boot, entry)) {
            return (int)i;
        }
    }
    return -1;
}

/* As read_mark(), but NULL while an import holds the VMs back. Its confirmation counts as a boot,
 * once: the mark then names it. */
static GString *
read_mark_since_import(CfsClient *cfs)
{
    g_autofree char *state = guest_import_state(cfs, NULL);
    g_autofree char *text = q_file_read(MARK, MARK_MAX, NULL, NULL);

    if (state == NULL || guest_import_state_holds(state)) {
        return NULL;
    }
    if (state[0] == '\0' || (text != NULL && strstr(text, state) != NULL)) {
        return read_mark();
    }
    g_autoptr(GString) lines = g_string_new("\n");
    return mark(lines, state) ? g_steal_pointer(&lines) : NULL;
}

GArray *
guest_onboot_vmids(CfsClient *cfs)
{
    g_autoptr(GString) lines = read_mark_since_import(cfs);
    g_autoptr(GString) none = g_string_new(NULL);
    g_autoptr(GArray) entries = lines != NULL ? entries_to_start(cfs, none) : NULL;
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        g_array_append_val(vmids, g_array_index(entries, Entry, i).vmid);
    }
    return vmids;
}

void
guest_onboot_skip(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GString) lines = read_mark_since_import(cfs);
    g_autofree char *line = g_strdup_printf("%u", vmid);

    if (lines != NULL && !is_marked(lines, vmid)) {
        mark(lines, line);
    }
}

/* Once in a boot. Returns: false if that cannot be recorded */
static bool
wait_initial_delay(CfsClient *cfs, GString *lines)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/config", cfs_client_node(cfs));
    g_autofree char *config = cfs_read(cfs, path, NULL, NULL, NULL);
    int delay_s =
        node_config_number(config, NODE_CONFIG_ONBOOT_DELAY, NODE_CONFIG_ONBOOT_DELAY_MAX_S);

    if (delay_s <= 0 || strstr(lines->str, DELAYED) != NULL) {
        return true;
    }
    q_info("VMs to start at boot: waiting for %d s (" NODE_CONFIG_ONBOOT_DELAY ")", delay_s);
    g_usleep((gulong)delay_s * G_USEC_PER_SEC);
    return mark(lines, DELAYED);
}

void
guest_onboot(CfsClient *cfs)
{
    if (guest_cluster_shutdown_is_pending()) {
        return;
    }
    g_autoptr(GString) lines = read_mark_since_import(cfs);
    g_autoptr(GArray) entries =
        lines != NULL && cfs_quorate(cfs, NULL) ? entries_to_start(cfs, lines) : NULL;
    int64_t waited_s = 0;

    if (entries != NULL && entries->len > 0 && !wait_initial_delay(cfs, lines)) {
        return;
    }
    while (entries != NULL && entries->len > 0) {
        /* An import may have arrived between the first check and the listing of the VMs. */
        if (!cfs_quorate(cfs, NULL) || !guest_import_check(cfs, NULL)) {
            return; /* called again with the next quorum, or the confirmation */
        }
        int next = next_ready(cfs, entries, waited_s);
        if (next < 0) {
            sleep(1);
            waited_s++;
            continue;
        }
        Entry entry = g_array_index(entries, Entry, next);
        g_autofree char *line = g_strdup_printf("%u", entry.vmid);

        g_array_remove_index(entries, (guint)next);
        if (!mark(lines, line)) { /* before its start: nobody is started twice */
            return;
        }
        if (wants_start(cfs, entry.vmid, &entry)) { /* that may have changed while it waited */
            guest_start_by_task(&(GuestCall){ cfs, entry.vmid, .undo = &guest_effects });
            sleep(entries->len > 0 ? entry.delay_s : 0);
        }
    }
    if (entries != NULL) {
        mark(lines, DONE);
    }
}

/* ------------------------------------------------------------------ down with the host */

static GArray *
running_entries(CfsClient *cfs)
{
    GArray *entries = g_array_new(FALSE, FALSE, sizeof(Entry));
    g_autoptr(GArray) vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (!guest_running(vmid)) {
            continue;
        }
        g_autoptr(GuestFile) config = cfs != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
        const GuestSection *section = config != NULL ? guest_config_main(config->config) : NULL;
        Entry entry = read_entry(vmid, section, "down", DOWN_S);
        g_array_append_val(entries, entry);
    }
    g_array_sort(entries, compare_entries);
    return entries;
}

static void
print_line(const char *line, gpointer data)
{
    g_print("%s\n", line);
}

static gpointer
end_one(gpointer data)
{
    const Entry *entry = data;
    g_autoptr(GError) error = NULL;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-guests", NULL);
    GuestCall call = {
        .cfs = cfs,
        .vmid = entry->vmid,
        .skiplock = true,
        .timeout_s = (int)entry->delay_s,
        .undo = &guest_effects,
        .say = print_line,
    };
    QWait wait = q_wait_begin(entry->delay_s * 1000, POSTCOPY_POLL_MS);

    guest_migrate_await_rest(&call, &wait);
    if (!guest_running(entry->vmid)) {
        return NULL;
    }
    guest_say(&call, "VM %u: shutting down", entry->vmid);
    if (cfs != NULL && guest_shutdown(&call, true, &error)) {
        guest_say(&call, "VM %u: has shut down", entry->vmid);
        return NULL;
    }
    guest_migrate_await_rest(&call, &wait); /* it may have been handed over meanwhile */
    /* Without its configuration: cfsd is away, or the guest is only on its way here. */
    g_autofree char *status = guest_qmp_status(entry->vmid, NULL);
    if (error != NULL) {
        guest_say(&call, "VM %u: %s", entry->vmid, error->message);
        g_clear_error(&error);
    }
    if ((g_strcmp0(status, "running") == 0
         && !guest_power_off(&call, NULL, (int)entry->delay_s, &error))
        || !guest_kill(&call, &error)) {
        guest_say(&call, "VM %u: stopped by force: %s", entry->vmid, error->message);
        guest_kill(&call, NULL);
    }
    return NULL;
}

void
guest_end_one(uint32_t vmid, int timeout_s)
{
    end_one(&(Entry){ .vmid = vmid, .delay_s = timeout_s });
}

bool
guest_end_with_host(void)
{
    g_autoptr(GArray) busy = operation_vmids();

    for (guint i = 0; i < busy->len; i++) {
        pid_t worker = operation_worker(g_array_index(busy, uint32_t, i), OPERATION_BACKUP);

        if (worker != 0) {
            kill(worker, OPERATION_SHUTDOWN_SIGNAL);
        }
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-guests", NULL);
    g_autoptr(GArray) entries = running_entries(cfs);
    g_autoptr(GPtrArray) threads = g_ptr_array_new();

    for (guint i = entries->len; i > 0; i--) {
        Entry *entry = &g_array_index(entries, Entry, i - 1);

        g_ptr_array_add(threads, g_thread_new("guest", end_one, entry));
        if (i == 1 || g_array_index(entries, Entry, i - 2).order != entry->order) {
            for (guint n = 0; n < threads->len; n++) {
                g_thread_join(threads->pdata[n]);
            }
            g_ptr_array_set_size(threads, 0);
        }
    }
    g_autoptr(GArray) left = running_entries(NULL);
    return left->len == 0;
}
