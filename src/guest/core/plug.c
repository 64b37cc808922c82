#include "guest/core/plug.h"
#include <string.h>

#define HOTPLUG_STANDARD "network,disk,usb"

enum { ETHERNET_MTU = 1500 };

/* ------------------------------------------------------------------ a command line taken apart */

typedef struct {
    const char *option;
    char *id;          /* NULL: it has none, and stands for itself */
    const char *value; /* borrowed */
} Item;

static void
item_clear(gpointer data)
{
    g_free(((Item *)data)->id);
}

static const char *
pluggable_option(const char *word)
{
    static const char *const options[] = { "-device", "-blockdev", "-object", "-netdev" };

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        if (strcmp(options[i], word) == 0) {
            return options[i];
        }
    }
    return NULL;
}

static char *
id_of(const char *value)
{
    const char *start = strstr(value, ",id=");

    if (value[0] == '{') {
        g_autoptr(JsonObject) object = q_json_parse_object(value, -1, NULL);
        const char *id = q_json_string(object, "id", q_json_string(object, "node-name", NULL));
        return g_strdup(id);
    }
    return start != NULL ? g_strndup(start + 4, strcspn(start + 4, ",")) : NULL;
}

/* @others: everything that cannot be plugged, as one text. */
static GArray *
take_apart(const GuestCommand *command, GString *others)
{
    GArray *items = g_array_new(FALSE, TRUE, sizeof(Item));

    g_array_set_clear_func(items, item_clear);
    for (guint i = 0; i < command->argv->len; i++) {
        const char *word = command->argv->pdata[i];
        const char *option = pluggable_option(word);
        const char *value =
            option != NULL && i + 1 < command->argv->len ? command->argv->pdata[i + 1] : NULL;
        Item item = { option, value != NULL ? id_of(value) : NULL, value };

        if (item.id != NULL) {
            g_array_append_val(items, item);
            i++;
        } else {
            g_string_append_printf(others, "%s%s", word[0] == '-' ? "\n" : " ", word);
        }
    }
    return items;
}

static const Item *
find(GArray *items, const Item *wanted)
{
    for (guint i = 0; i < items->len; i++) {
        const Item *item = &g_array_index(items, Item, i);

        if (item->option == wanted->option && strcmp(item->id, wanted->id) == 0) {
            return item;
        }
    }
    return NULL;
}

static JsonObject *split_options(const char *text, const char *first);

/* ------------------------------------------------------------------ what may be plugged */

/* Whether @id is the device of @key, a part of it, or a controller that comes and goes with it. */
static bool
belongs_to(const char *id, const char *key)
{
    /* clang-format off */
    static const struct { const char *key, *ids; } shared[] = {
        { "scsi\\d+",   "(iothread-)?virtioscsi\\d+|scsihw\\d+|pci\\.\\d" },
        { "virtio\\d+", "pci\\.\\d" },
        { "usb\\d+",    "xhci" },
        { "vcpus",      "cpu\\d+" },
        { "memory",     "(mem-)?dimm\\d+" },
    };
    /* clang-format on */
    const char *dash = strrchr(id, '-');

    for (size_t i = 0; i < G_N_ELEMENTS(shared); i++) {
        if (q_matches(shared[i].key, key) && q_matches(shared[i].ids, id)) {
            return true;
        }
    }
    return strcmp(dash != NULL ? dash + 1 : id, key) == 0;
}

/* The word of `hotplug` that allows it; NULL: never. */
static const char *
kind_of(const char *id)
{
    /* clang-format off */
    static const struct { const char *pattern, *word; } kinds[] = {
        { "(iothread-|drive-|throttle-drive-|secret-drive-|file-|format-)?(virtio|scsi|virtioscsi|scsihw)\\d+", "disk" },
        { "pci\\.[34]",      "disk" }, /* bridges that only disks need */
        { "net\\d+",         "network" },
        { "cpu\\d+",         "cpu" },
        { "(mem-)?dimm\\d+", "memory" },
        { "usb\\d+|xhci|tablet", "usb" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (q_matches(kinds[i].pattern, id)) {
            return kinds[i].word;
        }
    }
    return NULL;
}

static bool
may_plug(const char *id, const char *hotplug)
{
    const char *kind = kind_of(id);
    g_auto(GStrv) words = g_strsplit(
        hotplug == NULL || strcmp(hotplug, "1") == 0 ? HOTPLUG_STANDARD : hotplug, ",", -1);

    return kind != NULL && g_strv_contains((const char *const *)words, kind);
}

/* ------------------------------------------------------------------ the plan */

typedef struct {
    GPtrArray *steps;
    const char *key, *hotplug;
    bool kvm;
    char *why;
} Plan;

static void
step_free(gpointer data)
{
    GuestPlugStep *step = data;

    g_free(step->id);
    g_free(step->value);
    g_free(step);
}

static void
add_step(Plan *plan, GuestPlugKind kind, const char *option, const char *id, const char *value)
{
    GuestPlugStep *step = g_new0(GuestPlugStep, 1);

    step->kind = kind;
    step->option = option;
    step->id = g_strdup(id);
    step->value = g_strdup(value);
    g_ptr_array_add(plan->steps, step);
}

/* Without KVM, QEMU 7.2 crashes some seconds after it has lost a processor. */
static bool
kills_qemu(const Plan *plan, GuestPlugKind kind, const Item *item)
{
    return !plan->kvm && kind == GUEST_PLUG_REMOVE && g_strcmp0(kind_of(item->id), "cpu") == 0;
}

static void
plug(Plan *plan, GuestPlugKind kind, const Item *item)
{
    if (belongs_to(item->id, plan->key) && may_plug(item->id, plan->hotplug)
        && !kills_qemu(plan, kind, item)) {
        add_step(plan, kind, item->option, item->id, item->value);
    } else if (plan->why == NULL) {
        plan->why = g_strdup(item->id);
    }
}

/* A card that changes is taken out and put in again, as a hand would; a disk that changes would be
 * torn from under a mounted file system. */
static bool
is_card(const Item *item)
{
    return q_matches("net\\d+", item->id);
}

static bool
is_nic_device(const Item *item)
{
    return is_card(item) && strcmp(item->option, "-device") == 0;
}

/* Returns: (transfer full): the options of a NIC that cannot change while it is plugged in */
static char *
nic_hardware(const Item *item)
{
    g_autoptr(JsonObject) options = split_options(item->value, "driver");
    g_autofree char *mac = g_ascii_strdown(q_json_string(options, "mac", ""), -1);

    json_object_set_string_member(options, "mac", mac);
    json_object_remove_member(options, "bootindex");
    if (g_ascii_strtoll(q_json_string(options, "host_mtu", ""), NULL, 10) == ETHERNET_MTU) {
        json_object_remove_member(options, "host_mtu");
    }
    return q_json_object_text(options, Q_JSON_COMPACT);
}

static bool
differs(const Item *was, const Item *is)
{
    if (!is_nic_device(was)) {
        return strcmp(was->value, is->value) != 0;
    }
    g_autofree char *old = nic_hardware(was), *new = nic_hardware(is);
    return strcmp(old, new) != 0;
}

/* Of an item that is there before and after. A card does not find a new backend: it is put in anew
 * with it. */
static bool
is_changed(GArray *before, GArray *after, const Item *item)
{
    const Item backend = { pluggable_option("-netdev"), item->id, NULL };
    bool has_backend = is_nic_device(item);
    const Item *was = has_backend ? find(before, &backend) : NULL;
    const Item *is = has_backend ? find(after, &backend) : NULL;

    return differs(find(before, item), find(after, item))
           || (was != NULL && is != NULL && strcmp(was->value, is->value) != 0);
}

static void
plan_removals(Plan *plan, GArray *before, GArray *after)
{
    for (guint i = before->len; i-- > 0;) {
        const Item *item = &g_array_index(before, Item, i);
        const Item *now = find(after, item);
        bool changed = now != NULL && is_changed(before, after, item);

        if (now == NULL || (changed && is_card(item))) {
            plug(plan, GUEST_PLUG_REMOVE, item);
        } else if (changed && g_str_has_prefix(item->id, "throttle-")
                   && belongs_to(item->id, plan->key)) {
            add_step(plan, GUEST_PLUG_LIMITS, item->option, item->id, now->value);
        } else if (changed && plan->why == NULL) {
            plan->why = g_strdup(item->id);
        }
    }
}

/* Returns: (transfer full): "-1" for none, as in QEMU */
static char *
boot_index_of(const Item *item)
{
    g_autoptr(JsonObject) options = split_options(item->value, "driver");

    return g_strdup(q_json_string(options, "bootindex", "-1"));
}

/* The NICs that stay make room for a new one, or close the gap of a removed one. Any other change
 * of the boot order waits. */
static void
plan_boot_indexes(Plan *plan, GArray *before, GArray *after, GuestPlugKind kind)
{
    for (guint i = 0; i < after->len; i++) {
        const Item *item = &g_array_index(after, Item, i);
        const Item *was = is_nic_device(item) ? find(before, item) : NULL;

        if (was == NULL || is_changed(before, after, item)) {
            continue;
        }
        g_autofree char *old = boot_index_of(was), *new = boot_index_of(item);
        if (strcmp(old, new) != 0 && q_matches("net\\d+", plan->key)) {
            add_step(plan, kind, NULL, item->id, kind == GUEST_PLUG_BOOT_INDEX ? new : old);
        } else if (strcmp(old, new) != 0 && plan->why == NULL) {
            plan->why = g_strdup("the boot order");
        }
    }
}

static void
plan_additions(Plan *plan, GArray *before, GArray *after)
{
    for (guint i = 0; i < after->len; i++) {
        const Item *item = &g_array_index(after, Item, i);
        const Item *was = find(before, item);

        if (was == NULL || (is_card(item) && is_changed(before, after, item))) {
            plug(plan, GUEST_PLUG_ADD, item);
        }
    }
}

static void
plan_ports(Plan *plan, const GuestCommand *before, const GuestCommand *after)
{
    for (guint i = 0; i < after->ports->len; i++) {
        const GuestPort *port = after->ports->pdata[i];
        const GuestPort *was = guest_plug_port(before, port->id);

        if (was == NULL) {
            continue;
        }
        if (strcmp(port->bridge, was->bridge) != 0 || port->tag != was->tag
            || port->firewall != was->firewall || g_strcmp0(port->trunks, was->trunks) != 0
            || g_ascii_strcasecmp(port->mac, was->mac) != 0) {
            add_step(plan, GUEST_PLUG_PORT, NULL, port->id, NULL);
        } else if (port->rate_mbps != was->rate_mbps) {
            add_step(plan, GUEST_PLUG_RATE, NULL, port->id, NULL);
        }
    }
}

static bool
has_step(const Plan *plan, GuestPlugKind kind, const char *id)
{
    for (guint i = 0; i < plan->steps->len; i++) {
        const GuestPlugStep *step = plan->steps->pdata[i];

        if (step->kind == kind && strcmp(step->id, id) == 0) {
            return true;
        }
    }
    return false;
}

static bool
is_cut(const GuestCommand *command, const char *id)
{
    return g_ptr_array_find_with_equal_func(command->links_down, id, g_str_equal, NULL);
}

/* A card that is put in has its cable in. */
static void
plan_links(Plan *plan, const GuestCommand *before, const GuestCommand *after)
{
    for (int n = 0; n < 32; n++) {
        g_autofree char *id = g_strdup_printf("net%d", n);
        bool was_cut = is_cut(before, id) && !has_step(plan, GUEST_PLUG_REMOVE, id);

        if (was_cut != is_cut(after, id)) {
            add_step(plan, GUEST_PLUG_LINK, NULL, id, is_cut(after, id) ? "off" : "on");
        }
    }
}

/* The first option that differs, for people. */
static char *
first_difference(const char *before, const char *after)
{
    g_auto(GStrv) old = g_strsplit(before, "\n", -1);
    g_auto(GStrv) new = g_strsplit(after, "\n", -1);
    int i = 0;

    while (old[i] != NULL && new[i] != NULL && strcmp(old[i], new[i]) == 0) {
        i++;
    }
    const char *line = new[i] != NULL ? new[i] : "";
    return line[0] == '-' ? g_strdup_printf("QEMU's %.*s", (int)strcspn(line, " "), line)
                          : g_strdup("it");
}

GPtrArray *
guest_plug_plan(const GuestCommand *before, const GuestCommand *after, const char *key,
                const char *hotplug, char **why)
{
    g_autoptr(GString) fixed_before = g_string_new(NULL), fixed_after = g_string_new(NULL);
    g_autoptr(GArray) old = take_apart(before, fixed_before);
    g_autoptr(GArray) new = take_apart(after, fixed_after);
    g_autoptr(GPtrArray) steps = g_ptr_array_new_with_free_func(step_free);
    Plan plan = { steps, key, hotplug, before->kvm, NULL };

    if (!g_string_equal(fixed_before, fixed_after)) {
        plan.why = first_difference(fixed_before->str, fixed_after->str);
    } else {
        plan_removals(&plan, old, new);
        plan_boot_indexes(&plan, old, new, GUEST_PLUG_FREE_BOOT_INDEX);
        plan_boot_indexes(&plan, old, new, GUEST_PLUG_BOOT_INDEX);
        plan_additions(&plan, old, new);
        plan_ports(&plan, before, after);
        plan_links(&plan, before, after);
    }
    if (plan.why != NULL) {
        *why = plan.why;
        return NULL;
    }
    return g_steal_pointer(&steps);
}

static bool
has_same_word(const QPropertyString *a, const QPropertyString *b, const char *name)
{
    return g_ascii_strcasecmp(q_property_get(a, name, ""), q_property_get(b, name, "")) == 0;
}

bool
guest_plug_keeps_mtu(const QPropertyString *before, const QPropertyString *after, int64_t told_mtu,
                     int bridge_mtu)
{
    bool is_replugged =
        !has_same_word(before, after, "model") || !has_same_word(before, after, "macaddr")
        || MAX(q_property_int(before, "queues", 0), 1) != MAX(q_property_int(after, "queues", 0), 1)
        || (q_property_get(before, "bridge", NULL) == NULL)
               != (q_property_get(after, "bridge", NULL) == NULL);

    if (is_replugged || q_property_int(before, "mtu", 1) != q_property_int(after, "mtu", 1)) {
        return false;
    }
    return g_strcmp0(q_property_get(before, "bridge", NULL), q_property_get(after, "bridge", NULL))
               == 0
           || (told_mtu > 0 ? told_mtu : ETHERNET_MTU) <= bridge_mtu;
}

/* ------------------------------------------------------------------ for the machine protocol */

/* "a=1,b=x,,y": {"a": "1", "b": "x,y"}; the first word is the value of @first. */
static JsonObject *
split_options(const char *text, const char *first)
{
    JsonObject *object = json_object_new();
    const char *key = first;

    for (const char *at = text; *at != '\0';) {
        g_autoptr(GString) word = g_string_new(NULL);

        for (; *at != '\0' && (*at != ',' || at[1] == ','); at++) {
            at += *at == ',';
            g_string_append_c(word, *at);
        }
        char *equals = key == NULL ? strchr(word->str, '=') : NULL;
        if (equals != NULL) {
            *equals = '\0';
        }
        json_object_set_string_member(object, key != NULL ? key : word->str,
                                      key != NULL      ? word->str
                                      : equals != NULL ? equals + 1
                                                       : "on");
        key = NULL;
        at += *at == ',';
    }
    return object;
}

/* Backends want numbers and truths as such. For devices see guest_plug_type_device(). */
static void
give_types(JsonObject *object)
{
    g_autoptr(GList) names = json_object_get_members(object);

    for (GList *name = names; name != NULL; name = name->next) {
        const char *value = json_object_get_string_member(object, name->data);
        uint64_t number;

        if (q_is_word_of("id qom-type type hostname ifname script downscript", name->data)) {
            continue;
        }
        if (q_is_word_of("on off", value)) {
            json_object_set_boolean_member(object, name->data, strcmp(value, "on") == 0);
        } else if (q_parse_size(value, &number)) {
            json_object_set_int_member(object, name->data, number);
        }
    }
}

JsonObject *
guest_plug_arguments(const GuestPlugStep *step)
{
    if (step->value[0] == '{') {
        return q_json_parse_object(step->value, -1, NULL);
    }
    const char *first = strcmp(step->option, "-device") == 0   ? "driver"
                        : strcmp(step->option, "-object") == 0 ? "qom-type"
                                                               : "type";
    JsonObject *object = split_options(step->value, first);
    if (strcmp(step->option, "-device") != 0) {
        give_types(object);
    }
    return object;
}

/* As QEMU reads numbers in options: "0x" is hexadecimal, and sizes may have a unit. A number of 64
 * bits, such as a WWN, may become negative here; QEMU wraps it back. */
static bool
parse_number(const char *type, const char *text, int64_t *number)
{
    uint64_t size;
    char *end = NULL;

    if (strcmp(type, "size") == 0 && q_parse_size(text, &size)) {
        *number = (int64_t)size;
        return true;
    }
    if (!q_matches("u?int(8|16|32|64)?|size", type)) {
        return false;
    }
    *number = (int64_t)g_ascii_strtoull(text, &end, 0);
    return end != text && *end == '\0';
}

void
guest_plug_type_device(JsonObject *arguments, JsonArray *properties)
{
    for (guint i = 0; i < json_array_get_length(properties); i++) {
        JsonObject *property = json_array_get_object_element(properties, i);
        const char *name = q_json_string(property, "name", "");
        const char *type = q_json_string(property, "type", "");
        JsonNode *given = json_object_get_member(arguments, name);
        int64_t number;

        /* A PCI address is a slot as a string, but slot and function as a number. */
        if (given == NULL || json_node_get_value_type(given) != G_TYPE_STRING
            || strcmp(name, "addr") == 0) {
            continue;
        }
        const char *text = json_node_get_string(given);
        if (strcmp(type, "bool") == 0 && q_is_word_of("on off true false yes no", text)) {
            json_object_set_boolean_member(arguments, name, q_is_word_of("on true yes", text));
        } else if (parse_number(type, text, &number)) {
            json_object_set_int_member(arguments, name, number);
        }
    }
}

const GuestPort *
guest_plug_port(const GuestCommand *command, const char *id)
{
    for (guint i = 0; i < command->ports->len; i++) {
        const GuestPort *port = command->ports->pdata[i];

        if (strcmp(port->id, id) == 0) {
            return port;
        }
    }
    return NULL;
}
