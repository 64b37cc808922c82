#pragma once
#include "base/json.h"

/*
 * Fills a template with facts.
 *
 *   {node}             the fact. A list reads "a, b and c", and the fact "age" "5 min"
 *   {or nodes}         "a, b or c"; likewise {words vmid} "a b c", and {commas vmid} "a,b,c"
 *   {shell job}        the fact, quoted for a shell if it has to be
 *   {nodes:fails|fail} the first word if the list has one element, or the number is 1
 *   {?storage}         nothing, but the fact is needed; {cause=custom} needs that value
 *   [one|other]        the first part if all its facts are there, else the second, which is
 * optional
 */

/** sentence_make: (transfer full) (nullable): NULL if @template is NULL, lacks a fact outside of
 *  [], or comes out empty */
char *sentence_make(const char *template, JsonObject *facts);

/** sentence_age: (transfer full): "48 s", "5 min", "3 h", "12 d" */
char *sentence_age(int64_t age_s);
