/*
 * Two creators start a cluster of one name. Each puts its server on disk, claims the name in the catalogue, and only then
 * elects a leader. A start may be given up and a cluster deleted; the node then takes the name back in a later batch.
 * A batch may arrive at any later time, and more than once.
 *
 * Checked: one cluster serves at most, the catalogue has it, and a released cluster never gets the name back.
 *
 * One census runs at any time, as one step. It finds an old copy of the name's row, and perhaps the newest one. If the
 * newest is lost, a released cluster may be listed again. That blocks the name, but lets no second cluster serve.
 *
 * Must fail with NO_STAMP: the catalogue applies a batch that a later one of its node has overtaken.
 * Must fail with ALL_COPIES: the census also takes the old copy if it has the newest.
 * Must fail with ELECTED_ONLY: nodes don't report the servers that have had no leader yet.
 * Must fail with LISTED_WINS: a claim succeeds if the row lists its cluster beside another one.
 */

/* A set of clusters has a bit for each. */
#define BOTH 3

#ifdef NO_STAMP
#define IS_OVERTAKEN false
#else
#define IS_OVERTAKEN (stamps & me)
#endif
#ifdef LISTED_WINS
#define IS_OWNER (listed & me)
#else
#define IS_OWNER (listed == me)
#endif

/* The catalogue: the row, and the creators whose later batch it has applied. */
byte listed, stamps;
/* The claims on their way to this catalogue. */
byte sent;
/* What the nodes have. */
byte onDisk, serving, tombstones;
/* The releases that no loss of disks has undone. Only the check reads this. */
byte released;

active [2] proctype Creator() {
    byte me = 1 << _pid;
    bool isGranted;
    onDisk = onDisk | me;
end:
    do
    :: d_step { onDisk & me; sent = sent | me }
    :: d_step { (sent & me) && listed == 0 && !IS_OVERTAKEN; listed = me }
    :: d_step { (sent & me) && IS_OWNER; isGranted = true }
    :: d_step { isGranted && (onDisk & me); serving = serving | me }
    /* The start is given up, or the cluster is deleted. */
    :: d_step { onDisk & me; onDisk = onDisk & ~me; serving = serving & ~me; tombstones = tombstones | me }
    :: d_step { tombstones & me; listed = listed & ~me; stamps = stamps | me; released = released | me }
    :: d_step { tombstones & stamps & me; tombstones = tombstones & ~me }
    od
}

active proctype Census() {
    byte oldListed, oldReleased;
    d_step { oldListed = listed; oldReleased = released }
    atomic {
        if
#ifdef ALL_COPIES
        :: listed = listed | oldListed
#else
        :: skip
#endif
        :: listed = oldListed; released = oldReleased
        fi;
#ifdef ELECTED_ONLY
        listed = listed | serving;
#else
        listed = listed | onDisk;
#endif
        /* A batch names its catalogue, so the new one takes none of the old. */
        stamps = 0;
        sent = 0
    }
}

active proctype Observer() {
    assert(serving != BOTH && (serving & ~listed) == 0 && (listed & released) == 0)
}
