#pragma once
#include "monitor/core/catalogue.h"

/*
 * A finding is a kind and facts. A fault, a risk, a prediction and the consequence of an action are
 * all findings. Facts that are zero or NULL are absent. docs/guide/verdict.md describes them.
 */
typedef struct {
    FindingKind kind;
    uint32_t vmid;
    const GArray *vmids; /* uint32_t: the VMs that a finding about something else affects */
    const char *node;
    const char *const *nodes; /* whose failure is meant */
    const char *target;       /* a second node, such as that of a replica */
    const char *absent;       /* a node that is out of service meanwhile */
    const char *storage, *volume, *drive, *job, *domain, *rule, *bridge, *daemon, *user, *file;
    const char *name;    /* of another object, such as a realm or a fence device */
    const char *subject; /* a second such name, or a link's number */
    const char *cause;   /* a keyword, such as "local-disk" */
    const char *size, *date;
    int64_t age_s, line, revision, number, limit, votes, cluster_votes;
    int64_t stage; /* its notification is repeated when this rises */

    /* What another part of the product has worded: an error, or a row of its own table, such as
     * those of HA's waits and of disk faults. The last three replace the catalogue's. */
    const char *reason;      /* a clause */
    const char *explanation; /* lines, only for the notification */
    const char *remedy, *command, *run_on;

    bool is_planned; /* planned work explains it: it sends no alert, and stops no rolling update */
} Finding;

/** finding_new: (transfer full): kind, case if its row has one, severity, text, the facts, and
 *  remedy, command and run-on if there are any. All views work on this form. */
JsonObject *finding_new(const Finding *finding);

/** finding_append: Returns: (transfer none): the new element of @list */
JsonObject *finding_append(JsonArray *list, const Finding *finding);

#define FINDING_NEW(kind, ...) finding_new(&(const Finding){ kind, __VA_ARGS__ })
#define FINDING_ADD(list, kind, ...) finding_append(list, &(const Finding){ kind, __VA_ARGS__ })

/** finding_reword: makes the text of @finding again, after its facts were changed */
void finding_reword(JsonObject *finding);

/** finding_facts_text: (transfer full): the kind of @finding, and those of its facts that are among
 *  @names, or that are not; "case" counts as a fact. It does not depend on any wording of the
 * catalogue. */
char *finding_facts_text(JsonObject *finding, const char *names, bool are_wanted);

/** finding_identity: (transfer full): finding_facts_text() for its VM and its row's identity */
char *finding_identity(JsonObject *finding);

/** finding_check: (transfer full): see FindingRow.check */
char *finding_check(JsonObject *finding);

/** finding_advice: (transfer full): the remedy, then @separator and "Run: COMMAND"; may be empty */
char *finding_advice(JsonObject *finding, const char *separator);

/** finding_line: (transfer full): for a terminal: "TEXT." or "TEXT. Run: COMMAND" */
char *finding_line(JsonObject *finding);

/** findings_sort: into the order of the catalogue; those of one row keep theirs */
void findings_sort(JsonArray *findings);

/** findings_remove_implied: see FindingRow.implied_by */
void findings_remove_implied(JsonArray *findings);
