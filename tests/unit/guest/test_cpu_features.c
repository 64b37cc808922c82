#include <string.h>
#include "guest/core/cpu_features.h"

#define PINNED GUEST_CPU_PINNED

/* An AMD node without AES and AVX. */
static JsonObject *
offer_new(void)
{
    g_autoptr(JsonObject) properties = q_json_parse_object(
        "{\"aes\":false,\"avx\":false,\"vmx\":false,\"svm\":true,\"pni\":true,\"sse4.1\":false,"
        "\"lahf-lm\":true,\"invtsc\":false,\"family\":23,\"vendor\":\"x\"}",
        -1, NULL);
    g_autoptr(JsonNode) definitions =
        q_json_parse("[{\"name\":\"qemu64\",\"unavailable-features\":[]},{\"name\":\"host\"},"
                     "{\"name\":\"EPYC\",\"unavailable-features\":[\"avx\",\"aes\"]}]",
                     -1, NULL);
    JsonObject *offer = guest_cpu_offer_new(properties, q_json_rows(definitions));

    json_object_set_string_member(offer, "vendor", "AuthenticAMD");
    json_object_set_int_member(offer, "address_bits", 43);
    json_object_set_boolean_member(offer, "kvm", TRUE);
    return offer;
}

static void
test_offer(void)
{
    g_autoptr(JsonObject) offer = offer_new();
    g_autofree char *models = guest_cpu_offer_models(offer);

    g_assert_cmpstr(q_json_string(offer, "features", NULL), ==, "lahf-lm pni svm");
    g_assert_cmpstr(q_json_string(offer, "absent", NULL), ==, "aes avx sse4.1 vmx");
    g_assert_cmpstr(models, ==, "host qemu64");
}

static void
test_check(void)
{
    static const struct {
        const char *cpu;
        bool running;
        const char *refusal;
    } cases[] = {
        { "qemu64,enforce,+pni,+lahf_lm,+hv-tlbflush,+invtsc", false, NULL },
        { "qemu64,enforce,+aes,+pni", false, "node 'n' lacks the CPU feature aes" },
        { "qemu64,enforce,+sse4_1", false, "node 'n' lacks the CPU feature sse4.1" },
        { "EPYC,enforce,+aes", false, "node 'n' lacks the CPU features aes, avx" },
        { "EPYC,enforce,-aes,-avx", false, NULL },
        { "Haswell,enforce", false, "the QEMU of node 'n' lacks CPU model 'Haswell'" },
        { "qemu64,+aes", false, NULL }, /* a boot without `enforce` does without it */
        { "qemu64,+aes", true, "node 'n' lacks the CPU feature aes" },
        { "qemu64,+aes" PINNED ",-aes", true, NULL },
        { "qemu64,enforce" PINNED ",vendor=GenuineIntel", true, NULL },
        { "host" PINNED ",vendor=AuthenticAMD,host-phys-bits-limit=43,+pni", true, NULL },
        { "host" PINNED ",+pni,+aes,+brand-new", false,
          "node 'n' lacks the CPU features aes, brand-new" },
        { "host" PINNED ",vendor=GenuineIntel", true,
          "the VM has a host CPU of vendor GenuineIntel, but node 'n' has AuthenticAMD" },
        { "host" PINNED ",host-phys-bits-limit=48", true,
          "the VM's CPU has 48 address bits, but that of node 'n' has only 43" },
    };
    g_autoptr(JsonObject) offer = offer_new();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_test_message("%s", cases[i].cpu);
        bool passes = guest_cpu_check(offer, "n", cases[i].cpu, cases[i].running, &error);
        g_assert_cmpstr(passes ? NULL : error->message, ==, cases[i].refusal);
    }
}

static void
test_mask(void)
{
    static const char *const cases[][2] = {
        { "host" PINNED ",+pni", "host" PINNED ",+pni,-lahf-lm,-svm" },
        { "host" PINNED ",+pni,-lahf-lm,-svm", "host" PINNED ",+pni,-lahf-lm,-svm" },
        { "host,+svm" PINNED ",+pni,+lahf-lm", "host,+svm" PINNED ",+pni,+lahf-lm,-svm" },
        { "host" PINNED ",-brand-new,+pni,-aes,-monitor,+lahf-lm,+svm",
          "host" PINNED ",+pni,-aes,-monitor,+lahf-lm,+svm" },
        { "host,+kvm_pv_eoi", "host,+kvm_pv_eoi" }, /* as an older version saved it */
        { "qemu64" PINNED ",-aes", "qemu64" PINNED ",-aes" },
    };
    g_autoptr(JsonObject) offer = offer_new();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *masked = guest_cpu_mask(offer, cases[i][0]);

        g_assert_cmpstr(masked, ==, cases[i][1]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/cpu-features/offer", test_offer);
    g_test_add_func("/guest/cpu-features/check", test_check);
    g_test_add_func("/guest/cpu-features/mask", test_mask);
    return g_test_run();
}
