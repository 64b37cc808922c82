#include "view/view_priv.h"
#include <string.h>
#include "base/json_write.h"
#include "guest/core/confine_args.h"
#include "guest/core/confine_rule.h"
#include "guest/core/drive.h"
#include "storage/core/storage_cfg.h"

void
view_row_free(ViewRow *row)
{
    if (row != NULL) {
        g_free(row->id);
        g_free(row->path);
        g_free(row->text);
        g_free(row->bare);
        g_clear_pointer(&row->sample, view_sample_unref);
        g_free(row);
    }
}

/* ------------------------------------------------------------------ writing */

static void
put_text(GString *out, const char *name, const char *value)
{
    if (value != NULL) {
        g_string_append_printf(out, "%s\"%s\":", out->len > 1 ? "," : "", name);
        q_json_write_string(out, value);
    }
}

static void
put_int(GString *out, const char *name, int64_t value)
{
    g_string_append_printf(out, "%s\"%s\":%" G_GINT64_FORMAT, out->len > 1 ? "," : "", name, value);
}

/* What is not known is left out. */
static void
put_figure(GString *out, const char *name, const ViewFigures *figures, int field)
{
    double value = view_figure(figures, field);

    if (value >= 0) {
        put_int(out, name, (int64_t)value);
    }
}

static void
put_share(GString *out, const char *name, double value)
{
    char buffer[G_ASCII_DTOSTR_BUF_SIZE];

    if (value >= 0) {
        g_string_append_printf(out, ",\"%s\":%s", name,
                               g_ascii_formatd(buffer, sizeof buffer, "%.4f", value));
    }
}

static ViewRow *
row_new(const char *type, const char *path, const char *privilege, char *id)
{
    ViewRow *row = g_new0(ViewRow, 1);

    *row = (ViewRow){ .type = type, .id = id, .path = g_strdup(path), .privilege = privilege };
    return row;
}

static GString *
begin(const ViewRow *row, const char *type)
{
    GString *out = g_string_sized_new(512);

    g_string_append_c(out, '{');
    put_text(out, "id", row->id);
    put_text(out, "type", type);
    return out;
}

static char *
end(GString *out)
{
    g_string_append_c(out, '}');
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ guests */

ViewGuest *
view_guest_new(const char *config_text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(config_text);
    const GuestSection *section = guest_config_main(config);
    ViewGuest *guest = g_new0(ViewGuest, 1);

    guest->name = g_strdup(guest_get(section, "name"));
    if (guest->name == NULL) {
        guest->name = g_strdup(guest_get(section, "hostname")); /* of a container */
    }
    guest->tags = g_strdup(guest_get(section, "tags"));
    guest->lock = g_strdup(guest_get(section, "lock"));
    guest->template = guest_get_bool(section, "template", false);
    guest->onboot = guest_get_bool(section, "onboot", false);
    guest->is_exempt = guest_is_exempt(section);
    g_autofree char *cause = confine_args_need_root(guest_get(section, "args"));
    guest->needs_root = cause != NULL;
    guest->cpus = guest_config_cpus(section);
    guest->memory_bytes = guest_config_memory_mib(section) * 1024 * 1024;
    guest->disk_bytes = guest_boot_disk_bytes(section);
    return guest;
}

void
view_guest_free(gpointer data)
{
    ViewGuest *guest = data;

    g_free(guest->name);
    g_free(guest->tags);
    g_free(guest->lock);
    g_free(guest);
}

static void
put_guest_figures(GString *out, const ViewFigures *figures)
{
    put_share(out, "cpu", MAX(view_figure(figures, GUEST_CPU), 0));
    put_int(out, "mem", (int64_t)MAX(view_figure(figures, GUEST_MEM), 0));
    put_int(out, "uptime", (int64_t)MAX(view_figure(figures, GUEST_UPTIME), 0));
    put_int(out, "netin", (int64_t)MAX(view_figure(figures, GUEST_NETIN), 0));
    put_int(out, "netout", (int64_t)MAX(view_figure(figures, GUEST_NETOUT), 0));
    put_int(out, "diskread", (int64_t)MAX(view_figure(figures, GUEST_DISKREAD), 0));
    put_int(out, "diskwrite", (int64_t)MAX(view_figure(figures, GUEST_DISKWRITE), 0));
    put_figure(out, "memhost", figures, GUEST_MEMHOST);
}

ViewRow *
view_guest_row(const ViewGuest *guest, const ViewGuestFacts *facts)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", facts->vmid);
    g_autofree char *name = g_strdup_printf("VM %u", facts->vmid);
    ViewRow *row =
        row_new("vm", path, "VM.Audit", g_strdup_printf("%s/%u", facts->type, facts->vmid));
    GString *out = begin(row, facts->type);
    bool running = strcmp(facts->status, "running") == 0;

    put_int(out, "vmid", facts->vmid);
    put_text(out, "node", facts->node);
    put_text(out, "name", guest->name != NULL ? guest->name : name);
    put_text(out, "status", facts->status);
    put_text(out, "qmpstatus", facts->halt);
    put_int(out, "template", guest->template);
    put_int(out, "maxcpu", guest->cpus);
    put_int(out, "maxmem", guest->memory_bytes);
    put_int(out, "disk", 0);
    put_int(out, "maxdisk", guest->disk_bytes);
    if (strcmp(facts->status, "unknown") != 0) {
        put_guest_figures(out, running ? facts->figures : NULL);
    }
    put_text(out, "lock", guest->lock);
    put_text(out, "tags", guest->tags);
    put_text(out, "pool", facts->pool);
    put_text(out, "hastate", facts->state);
    row->sample = view_sample_new(guest, facts);
    row->text = end(out);
    return row;
}

/* ------------------------------------------------------------------ nodes, storages, pools */

enum {
    NODE_UPTIME = 0,
    NODE_MAXCPU = 4,
    NODE_CPU = 5,
    NODE_MAXMEM = 7,
    NODE_MEM = 8,
    NODE_MAXDISK = 11,
    NODE_DISK = 12,
    STORAGE_TOTAL = 1,
    STORAGE_USED = 2,
};

ViewRow *
view_node_row(const char *node, const char *status, const char *state, const ViewFigures *figures)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s", node);
    ViewRow *row = row_new("node", path, "Sys.Audit", g_strdup_printf("node/%s", node));
    GString *out = begin(row, "node");

    put_text(out, "node", node);
    put_text(out, "status", status);
    put_text(out, "level", "");
    put_text(out, "hastate", state);
    row->bare = g_strdup_printf("%s}", out->str);
    put_figure(out, "maxcpu", figures, NODE_MAXCPU);
    put_figure(out, "maxmem", figures, NODE_MAXMEM);
    put_figure(out, "maxdisk", figures, NODE_MAXDISK);
    if (strcmp(status, "offline") != 0) {
        put_share(out, "cpu", view_figure(figures, NODE_CPU));
        put_figure(out, "mem", figures, NODE_MEM);
        put_figure(out, "disk", figures, NODE_DISK);
        put_figure(out, "uptime", figures, NODE_UPTIME);
    }
    row->text = end(out);
    return row;
}

ViewRow *
view_storage_row(const char *node, const QSection *section, bool answers,
                 const ViewFigures *figures)
{
    g_autofree char *path = g_strdup_printf("/storage/%s", q_section_id(section));
    ViewRow *row = row_new("storage", path, "Datastore.Audit",
                           g_strdup_printf("storage/%s/%s", node, q_section_id(section)));
    GString *out = begin(row, "storage");
    g_auto(GStrv) contents = storage_section_content(section);
    g_autofree char *content = g_strjoinv(",", contents);

    put_text(out, "storage", q_section_id(section));
    put_text(out, "node", node);
    put_text(out, "plugintype", q_section_type(section));
    put_text(out, "content", content);
    put_int(out, "shared", storage_section_is_shared(section));
    /* Figures stay for minutes after the last look; one that never answered has none. */
    put_text(out, "status", answers && figures != NULL ? "available" : "unknown");
    put_figure(out, "disk", figures, STORAGE_USED);
    put_figure(out, "maxdisk", figures, STORAGE_TOTAL);
    row->text = end(out);
    return row;
}

ViewRow *
view_pool_row(const char *pool)
{
    g_autofree char *path = g_strdup_printf("/pool/%s", pool);
    ViewRow *row = row_new("pool", path, "Pool.Audit", g_strdup(path));
    GString *out = begin(row, "pool");

    put_text(out, "pool", pool);
    row->text = end(out);
    return row;
}

ViewRow *
view_zone_row(const char *node, const char *zone, const char *status)
{
    g_autofree char *path = g_strconcat("/sdn/zones/", zone, NULL);
    ViewRow *row = row_new("sdn", path, "SDN.Audit", g_strdup_printf("sdn/%s/%s", node, zone));
    GString *out = begin(row, "sdn");

    put_text(out, "sdn", zone);
    put_text(out, "node", node);
    put_text(out, "status", status);
    row->text = end(out);
    return row;
}
