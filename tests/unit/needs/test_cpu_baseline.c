#include "needs/cpu_baseline.h"
#include "needs/needs.h"

#define V2 "pni popcnt sse4.1 sse4.2 ssse3"
#define V3 V2 " abm aes avx avx2 bmi1 bmi2 f16c fma movbe xsave"
#define FACTS(vendor, features, models, more)                                                      \
    "{\"kvm\":true,\"cpu_vendor\":\"" vendor "\",\"cpu_features\":\"" features                     \
    "\",\"cpu_models\":\"" models "\"" more "}"
#define AMD(features, models) FACTS("AuthenticAMD", features, models, "")
#define MILAN AMD(V3, "Nehalem-v1 EPYC-v1 EPYC-v3 EPYC-Rome-v1 EPYC-Rome-v2 EPYC-Milan-v1")

static void
test_baseline(void)
{
    static const struct {
        const char *other, *model, *level;
    } cases[] = {
        { MILAN, "EPYC-Milan-v1", "x86-64-v3" },
        { AMD(V3, "EPYC-v1 EPYC-v3"), "EPYC-v3", "x86-64-v3" },
        { AMD(V2 " aes", "Nehalem-v1 Opteron_G3-v1"), "x86-64-v2-AES", "x86-64-v2-AES" },
        { AMD(V2, ""), "x86-64-v2", "x86-64-v2" },
        { AMD("pni", ""), "kvm64", NULL },
        { FACTS("GenuineIntel", V3, "Nehalem-v1 EPYC-v1", ""), "x86-64-v3", "x86-64-v3" },
        { "{\"kvm\":true}", "EPYC-Milan-v1", "x86-64-v3" }, /* an older version */
        { "{\"kvm\":false,\"cpu_vendor\":\"x\"}", "EPYC-Milan-v1", "x86-64-v3" },
    };
    g_autoptr(StorageConfig) storages = storage_config_parse("");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) nodes =
            g_ptr_array_new_with_free_func((GDestroyNotify)guest_node_free);
        g_auto(GuestCpuBaseline) baseline = { 0 };

        g_test_message("%s", cases[i].other);
        g_ptr_array_add(nodes, guest_node_new("a", storages, MILAN, NULL));
        g_ptr_array_add(nodes, guest_node_new("b", storages, cases[i].other, NULL));
        g_autoptr(GPtrArray) counted = guest_cpu_baseline_nodes(nodes);
        guest_cpu_baseline(counted, &baseline);
        g_assert_cmpstr(baseline.model, ==, cases[i].model);
        g_assert_cmpstr(baseline.level, ==, cases[i].level);
    }
}

static void
test_live_migration_of_host_cpu(void)
{
    static const struct {
        uint32_t vmid;
        const char *target, *refusal;
    } cases[] = {
        { 100, AMD(V2, ""), "cpu: node 'b' lacks the CPU feature aes" },
        { 100, AMD(V3, ""), NULL },
        { 100, FACTS("GenuineIntel", V3, "", ""),
          "cpu: the VM has a host CPU of vendor AuthenticAMD, but node 'b' has GenuineIntel" },
        { 100, "{\"kvm\":true}", NULL },
        { 101, AMD(V2, ""), NULL }, /* it has come from such a node */
        { 102, AMD(V2, ""), NULL },
    };
    g_autoptr(StorageConfig) storages = storage_config_parse("");
    g_autoptr(GuestConfig) config = guest_config_parse("cpu: host\n");
    g_autoptr(GuestNode) source =
        guest_node_new("a", storages,
                       FACTS("AuthenticAMD", V2 " aes", "",
                             ",\"host_cpu_vms\":{\"\":\"1000 100\",\"aes\":\"101\"}"),
                       NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestNode) target = guest_node_new("b", storages, cases[i].target, NULL);
        g_autoptr(GuestNeeds) needs = guest_needs_new(config, cases[i].vmid);
        GuestMigrationOptions options = { .source = source, .running = true };
        g_autoptr(GPtrArray) live = guest_needs_check_migration(needs, target, &options);
        g_autoptr(GPtrArray) start = guest_needs_check_start(needs, target, false);
        g_autofree char *why = guest_obstacles_text(live, true);

        g_assert_cmpstr(why, ==, cases[i].refusal);
        g_assert_cmpuint(start->len, ==, 0);
    }
}

static void
test_start_needs_features(void)
{
    g_autoptr(StorageConfig) storages = storage_config_parse("");
    g_autoptr(GuestNode) node = guest_node_new(
        "b", storages, "{\"missing\":{\"cpu-features x86-64-v3\":\"it lacks avx\"}}", NULL);
    static const char *const cases[][2] = {
        { "cpu: x86-64-v3\n", "cpu: it lacks avx" },
        { "cpu: x86-64-v3\nkvm: 0\n", NULL },
        { "cpu: x86-64-v2\n", NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i][0]);
        g_autoptr(GuestNeeds) needs = guest_needs_new(config, 100);
        g_autoptr(GPtrArray) start = guest_needs_check_start(needs, node, false);
        g_autofree char *why = guest_obstacles_text(start, true);

        g_assert_cmpstr(why, ==, cases[i][1]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/needs/cpu/baseline", test_baseline);
    g_test_add_func("/needs/cpu/live-migration", test_live_migration_of_host_cpu);
    g_test_add_func("/needs/cpu/start", test_start_needs_features);
    return g_test_run();
}
