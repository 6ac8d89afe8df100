/*
 * Two creators start a cluster of one name. Each puts its members on disk, claims the name in the catalogue, and only
 * then elects a leader. A start may be given up and a cluster deleted; its tombstone stays until the name is released.
 * A claim may arrive at any later time.
 *
 * Checked: one cluster serves at most, the catalogue has it, and a released cluster never gets the name back.
 *
 * One census runs at any time, as one step. It finds an old copy of the name's row, and perhaps the newest one. If the
 * newest is lost, a released cluster may be listed again. That blocks the name, but lets no second cluster serve.
 *
 * Must fail with NO_VERSION: a claim does not compare the version of the row.
 * Must fail with KEEPS_RELEASED: the census does not subtract the clusters that were released.
 * Must fail with ELECTED_ONLY: nodes don't report the servers that have had no leader yet.
 * Must fail with LISTED_WINS: a claim succeeds if the row lists its cluster beside another one.
 */

/* A set of clusters has a bit for each. */
#define BOTH 3

#ifdef NO_VERSION
#define IS_CURRENT true
#else
#define IS_CURRENT (seen == version)
#endif
#ifdef LISTED_WINS
#define IS_OWNER (listed & me)
#else
#define IS_OWNER (listed == me)
#endif

/* The row. */
byte listed, released, version;
/* What the nodes have. */
byte onDisk, serving, tombstones;

active [2] proctype Creator() {
    byte me = 1 << _pid, seen;
    bool isClaimSent, isGranted;
    onDisk = onDisk | me;
end:
    do
    :: d_step { onDisk & me; seen = version; isClaimSent = true }
    :: d_step { isClaimSent && listed == 0 && IS_CURRENT; listed = me; version++ }
    :: d_step { isClaimSent && IS_OWNER; isGranted = true }
    :: d_step { isGranted && (onDisk & me); serving = serving | me }
    /* The start is given up, or the cluster is deleted. */
    :: d_step { onDisk & me; onDisk = onDisk & ~me; serving = serving & ~me; tombstones = tombstones | me }
    :: d_step { (tombstones & me) && !(released & me); listed = listed & ~me; released = released | me; version++ }
    :: d_step { tombstones & released & me; tombstones = tombstones & ~me }
    od
}

active proctype Census() {
    byte oldListed, oldReleased;
    d_step { oldListed = listed; oldReleased = released }
    atomic {
        if
        :: listed = listed | oldListed
        :: listed = oldListed; released = oldReleased
        fi;
#ifdef ELECTED_ONLY
        listed = (listed | serving) & ~tombstones;
#else
        listed = (listed | onDisk) & ~tombstones;
#endif
#ifndef KEEPS_RELEASED
        listed = listed & ~released;
#endif
        /* A version includes the ballot, so a claim to the old catalogue fails in the new one. */
        version++
    }
}

active proctype Observer() {
    assert(serving != BOTH && (serving & ~listed) == 0 && (listed & released) == 0)
}
