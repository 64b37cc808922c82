#include "ha/core/model/obstacles.h"
#include "ha/core/model/fields.h"

static void
obstacle_free(gpointer data)
{
    q_json_fields_free(ha_obstacle_fields, data);
}

void
ha_obstacles_add(GHashTable **table, const char *node, const char *start, const char *migration,
                 const char *warning)
{
    if (start == NULL && migration == NULL && warning == NULL) {
        return;
    }
    if (*table == NULL) {
        *table = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, obstacle_free);
    }
    HaObstacle *obstacle = g_new(HaObstacle, 1);
    *obstacle = (HaObstacle){ g_strdup(start), g_strdup(migration), g_strdup(warning), NULL };
    g_hash_table_replace(*table, g_strdup(node), obstacle);
}

void
ha_obstacles_set_risk(GHashTable *table, const char *node, const char *risk)
{
    HaObstacle *obstacle = table != NULL ? g_hash_table_lookup(table, node) : NULL;

    if (obstacle != NULL) {
        g_free(obstacle->risk);
        obstacle->risk = g_strdup(risk);
    }
}

GHashTable *
ha_obstacles_copy(GHashTable *table)
{
    GHashTable *copy = NULL;
    GHashTableIter iter;
    gpointer node, value;

    if (table == NULL) {
        return NULL;
    }
    g_hash_table_iter_init(&iter, table); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, &node, &value)) {
        const HaObstacle *obstacle = value;
        ha_obstacles_add(&copy, node, obstacle->start, obstacle->migration, obstacle->warning);
        ha_obstacles_set_risk(copy, node, obstacle->risk);
    }
    return copy;
}

const HaObstacle *
ha_obstacles_at(GHashTable *table, const char *node)
{
    static const HaObstacle none;
    const HaObstacle *obstacle =
        table != NULL && node != NULL ? g_hash_table_lookup(table, node) : NULL;

    return obstacle != NULL ? obstacle : &none;
}
