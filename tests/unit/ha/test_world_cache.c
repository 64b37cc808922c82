#include "cfs/client/client_priv.h"
#include "ha/core/model/snapshot.h"
#include "ha/world/mirror_priv.h"
#include "ha/world/world_cache.h"

/* A snapshot that reuses parts of the last one equals one that is built from nothing. */

enum { VMS = 12, FIRST_VMID = 100, STEPS = 1500 };

typedef struct {
    HaMirror *mirror;
    GRand *random;
    int version;
    char *sections[VMS];
} Bench;

static int
draw(Bench *bench, int count)
{
    return g_rand_int_range(bench->random, 0, count);
}

static void
take(Bench *bench, AskKind kind, const char *path, const char *json)
{
    g_autoptr(JsonObject) ok = q_json_parse_object(json, -1, NULL);

    mirror_take(bench->mirror, &(Ask){ .kind = kind, .path = (char *)path }, ok);
}

/* @text: NULL removes it */
static void
put_file(Bench *bench, const char *path, const char *text)
{
    g_autoptr(JsonObject) ok = text != NULL ? q_json_with_string("text", text) : NULL;

    if (ok != NULL) {
        json_object_set_int_member(ok, "version", ++bench->version);
    }
    mirror_take(bench->mirror, &(Ask){ .kind = ASK_FILE, .path = (char *)path }, ok);
}

static void
edit_resources(Bench *bench)
{
    static const char *const bodies[] = {
        "\n",
        "\tstate stopped\n\n",
        "\tcomment vm: 100\n\tmax_restart 3\n\n",
        "\tfailback 0\n",
        "\tprobe agent\n\tstorage-loss relocate\n\n# a remark\n",
        "\tunknown 1\n\n",
    };
    g_autoptr(GString) text = g_string_new(NULL);
    int at = draw(bench, VMS), fault = draw(bench, 60);

    g_clear_pointer(&bench->sections[at], g_free);
    if (fault > 10) {
        bench->sections[at] = g_strdup_printf("vm: %d\n%s", FIRST_VMID + at,
                                              bodies[draw(bench, G_N_ELEMENTS(bodies))]);
    } else if (fault < 2) { /* it may repeat an id */
        bench->sections[at] = g_strdup_printf("%s: %d\n\tstate disabled\n\n", fault ? "vm" : "ct",
                                              FIRST_VMID + draw(bench, VMS));
    } else if (fault == 2) { /* it belongs to the section above */
        bench->sections[at] = g_strdup("\tmax_relocate 5\n\n");
    }
    for (int i = 0; i < VMS; i++) {
        g_string_append(text, bench->sections[i] != NULL ? bench->sections[i] : "");
    }
    put_file(bench, "ha/resources.cfg", text->str);
}

static void
edit_vm(Bench *bench)
{
    int at = draw(bench, VMS), home = draw(bench, 3);
    g_autofree char *text =
        g_strdup_printf("memory: %d\nvirtio0: %s:vm-%d-disk-0\n\n[PENDING]\nmemory: 4096\n",
                        128 << draw(bench, 3), draw(bench, 2) ? "nas" : "tank", FIRST_VMID + at);

    for (int node = 1; node <= 2; node++) {
        g_autofree char *path =
            g_strdup_printf("nodes/n%d/qemu-server/%d.conf", node, FIRST_VMID + at);

        put_file(bench, path, node == home ? text : NULL);
    }
}

static void
edit_records(Bench *bench)
{
    g_autofree char *json = g_strdup_printf(
        "{\"records\":[{\"vmid\":%d,\"node\":\"n2\",\"start\":\"s\",\"guard\":[1,%d]}]}",
        FIRST_VMID + draw(bench, 3), draw(bench, 2));

    take(bench, ASK_RECORDS, NULL, json);
}

static void
edit_replication(Bench *bench)
{
    int vmid = FIRST_VMID + draw(bench, VMS);
    g_autofree char *job = g_strdup_printf("local: %d-0\n\ttarget n2\n", vmid);
    g_autofree char *path = data_history_path(FIRST_VMID + draw(bench, VMS));

    if (draw(bench, 4) == 0) {
        put_file(bench, REPLICATION_CFG, job);
    } else {
        put_file(bench, path, draw(bench, 3) > 0 ? "{}" : NULL);
    }
}

static void
edit_cluster(Bench *bench)
{
    g_autofree char *members = g_strdup_printf(
        "{\"nodelist\":{\"n1\":{\"online\":1},\"n2\":{\"online\":%d}}}", draw(bench, 2));
    g_autofree char *status = g_strdup_printf("{\"timestamp\":%d}", bench->version);

    switch (draw(bench, 5)) {
    case 0:
        take(bench, ASK_MEMBERS, NULL, members);
        break;
    case 1:
        put_file(bench, "storage.cfg",
                 draw(bench, 2) ? "nfs: nas\n\tserver s\n\texport /a\n\nzfspool: tank\n\tpool t\n"
                                : "nfs: nas\n\tserver s\n\texport /a\n\tnodes n1\n");
        break;
    case 2:
        put_file(bench, "nodes/n2/lrm_status", draw(bench, 4) > 0 ? status : NULL);
        break;
    case 3:
        put_file(bench, "ha/manager_status", draw(bench, 6) > 0 ? status : "damaged");
        break;
    default:
        take(bench, ASK_QUORUM, NULL, draw(bench, 4) > 0 ? "{\"quorate\":true}" : "{}");
    }
}

static void
test_equals_full_build(void)
{
    static void (*const edits[])(Bench *) = { edit_resources, edit_resources,   edit_vm,
                                              edit_records,   edit_replication, edit_cluster };
    CfsClient *client = cfs_client_new_async_path("/nonexistent", "test", NULL, NULL, NULL);
    g_autoptr(GRand) random = g_rand_new_with_seed(1);
    Bench bench = { .mirror = ha_mirror_new(client, NULL, NULL), .random = random };
    g_autoptr(HaWorldCache) cache = ha_world_cache_new(bench.mirror);
    g_autoptr(HaWorld) world = NULL;
    int reused = 0;

    bench.mirror->connected = true;
    put_file(&bench, "corosync.conf",
             "totem {\n  version: 2\n  cluster_name: t\n}\nnodelist {\n"
             "  node {\n    name: n1\n    nodeid: 1\n    ring0_addr: 10.0.0.1\n  }\n"
             "  node {\n    name: n2\n    nodeid: 2\n    ring0_addr: 10.0.0.2\n  }\n}\n");
    for (int step = 0; step < STEPS; step++) {
        GHashTable *configs = world != NULL ? g_hash_table_ref(world->configs) : NULL;

        for (int n = draw(&bench, 3); n >= 0; n--) {
            edits[draw(&bench, G_N_ELEMENTS(edits))](&bench);
        }
        world = ha_world_cache_update(cache, world, "n1", "boot", NULL);
        reused += world->configs == configs;
        g_clear_pointer(&configs, g_hash_table_unref);
        g_autoptr(HaWorld) full = ha_world_build(bench.mirror, "n1", "boot", NULL);
        g_autofree char *got = ha_snapshot_text(world), *wanted = ha_snapshot_text(full);
        g_assert_cmpstr(got, ==, wanted);
    }
    g_assert_cmpint(reused, >, STEPS / 4);
    for (int i = 0; i < VMS; i++) {
        g_free(bench.sections[i]);
    }
    bench.mirror->connected = false;
    cfs_client_free(client);
    ha_mirror_free(bench.mirror);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/world-cache/equals-full-build", test_equals_full_build);
    return g_test_run();
}
