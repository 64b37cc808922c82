#include "storage/core/disk_health.h"

#define BANNER "smartctl 7.3 2022-02-28 r5338\n\n=== START OF READ SMART DATA SECTION ===\n"

static void
assert_json(JsonNode *node, const char *expected)
{
    g_autofree char *text = q_json_text(node, Q_JSON_COMPACT);

    g_strdelimit(text, "\"", '\'');
    g_assert_cmpstr(text, ==, expected);
    json_node_unref(node);
}

static void
test_ata(void)
{
    g_autoptr(JsonObject) smart = disk_health_smart(
        BANNER "SMART overall-health self-assessment test result: FAILED!\n\n"
               "ID# ATTRIBUTE_NAME          FLAGS    VALUE WORST THRESH FAIL RAW_VALUE\n"
               "177 Wear_Leveling_Count     PO--C-   093   092   ---    -    35 (Min/Max 2/4)\n"
               "231 SSD_Life_Left           PO--C-   008   008   010    NOW  8\n"
               "                            ||||||_ K auto-keep\n");

    assert_json(disk_health_wearout(smart), "8");
    assert_json(q_json_node_object(json_object_ref(smart)),
                "{'attributes':[{'fail':'-','flags':'PO--C-','id':'177',"
                "'name':'Wear_Leveling_Count','normalized':93,'raw':'35 (Min/Max 2/4)',"
                "'threshold':0,'value':93,'worst':92},{'fail':'NOW','flags':'PO--C-','id':'231',"
                "'name':'SSD_Life_Left','normalized':8,'raw':'8','threshold':10,'value':8,"
                "'worst':8}],'health':'FAILED!','type':'ata'}");
}

static void
test_text(void)
{
    static const char *const cases[][2] = {
        { "", "{'health':'UNKNOWN'}" },
        { "/dev/vda: Unable to detect device type\n", "{'health':'UNKNOWN'}" },
        { BANNER "SMART overall-health self-assessment test result: PASSED\n\n"
                 "Percentage Used:  3%\n",
          "{'health':'PASSED','text':'Percentage Used:  3%\\n','type':'text','wearout':97}" },
        { BANNER "SMART Health Status: OK\nPercentage used endurance indicator: 140%\n",
          "{'health':'OK','text':'Percentage used endurance indicator: 140%\\n','type':'text',"
          "'wearout':0}" },
        { BANNER "SMART Health Status: OK\n",
          "{'health':'OK','text':'','type':'text','wearout':'N/A'}" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        assert_json(q_json_node_object(disk_health_smart(cases[i][0])), cases[i][1]);
    }
}

static void
test_pools(void)
{
    assert_json(q_json_node_array(disk_health_pools("no pools available\n")), "[]");
    assert_json(q_json_node_array(disk_health_pools("tank\t4096\t1024\t3072\t1.25\tONLINE\t7\n"
                                                    "old\t1.5K\t-\t-\t1.50x\tFAULTED\n")),
                "[{'alloc':1024,'dedup':1.25,'frag':7,'free':3072,'health':'ONLINE','name':'tank',"
                "'size':4096},{'alloc':0,'dedup':1.5,'frag':0,'free':0,'health':'FAULTED',"
                "'name':'old','size':1536}]");
}

static void
test_pool(void)
{
    JsonObject *pool = disk_health_pool("  pool: tank\n state: DEGRADED\n"
                                        "status: One device\n\tis missing.\n"
                                        "   see: https://example.org\n"
                                        "config:\n\n"
                                        "\tNAME          STATE     READ WRITE CKSUM\n"
                                        "\ttank          DEGRADED     0     0     0\n"
                                        "\t  mirror-0    DEGRADED     0     0     0\n"
                                        "\t    /dev/sda  UNAVAIL      1     2    1K  was /dev/x\n"
                                        "\tspares\n"
                                        "\t  /dev/sdc    INUSE     currently in use\n\n"
                                        "errors: No known data errors\n");

    assert_json(q_json_node_object(pool),
                "{'children':[{'children':[{'children':[{'cksum':1024,'leaf':1,'msg':'was /dev/x',"
                "'name':'/dev/sda','read':1,'state':'UNAVAIL','write':2}],'cksum':0,'leaf':0,"
                "'msg':'','name':'mirror-0','read':0,'state':'DEGRADED','write':0}],'cksum':0,"
                "'leaf':0,'msg':'','name':'tank','read':0,'state':'DEGRADED','write':0},"
                "{'children':[{'leaf':1,'msg':'currently in use','name':'/dev/sdc',"
                "'state':'INUSE'}],'leaf':0,'msg':'','name':'spares'}],"
                "'errors':'No known data errors','leaf':0,'name':'tank','state':'DEGRADED',"
                "'status':'One device is missing.'}");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/disk-health/ata", test_ata);
    g_test_add_func("/disk-health/text", test_text);
    g_test_add_func("/disk-health/pools", test_pools);
    g_test_add_func("/disk-health/pool", test_pool);
    return g_test_run();
}
