/*
 * A census replaces the catalogue of cluster names. Each node promises its ballot, believes no earlier catalogue from then
 * on, and reports its servers and its copies. The union of the reports begins the new catalogue. Earlier ones keep running
 * until their members have heard of it.
 *
 * Checked: each acknowledged claim is in every later catalogue, so none of these gives the name away again.
 *
 * There are three nodes, one name, two rival coordinators and one wiped disk. The nodes begin as one fleet, or as two
 * that meet. A catalogue is named by its ballot. Node 0 claims the name for a cluster that only it has. Promises and copies
 * are on disk, so a crash is a pause.
 *
 * Must fail with MAJORITY_CENSUS: a census ends when two of the three nodes have answered.
 * Must fail with BELIEVES_OLD: a node that has promised accepts a grant from an earlier catalogue.
 * Must fail with SERVERS_ONLY: a node does not report its copies of catalogues.
 * Must fail with COPIES_ONLY: a node does not report its servers.
 * Must fail with OUTLIVES_DISK: a census goes on when an empty disk takes the place of one of its nodes.
 */

#define NODES 3
/* Ballots 1 and 2 are the catalogues at the beginning. Ballots 3 and 4 are the censuses. */
#define FIRST_CENSUS 3
#define BALLOTS 5

/* A set of nodes or ballots has a bit for each. */
#define HAS(set, bit) (((set) >> (bit)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define BELOW(ballot) ((1 << (ballot)) - 1)
#define ALL 7

#ifdef MAJORITY_CENSUS
#define NEEDED 2
#else
#define NEEDED NODES
#endif
#ifdef BELIEVES_OLD
#define IS_BELIEVED true
#else
#define IS_BELIEVED (promised[0] == ballot)
#endif
#if defined(SERVERS_ONLY)
#define REPORT(node) (node == 0 && hasServer)
#elif defined(COPIES_ONLY)
#define REPORT(node) (copies[node] != 0)
#else
#define REPORT(node) (node == 0 && hasServer || copies[node] != 0)
#endif

/* Each node's disk: its promise, and the catalogues whose copy there has the claim. */
byte promised[NODES], copies[NODES];
bool hasServer, isWiped;
/* Each ballot. It has voters once its census has ended. */
byte answered[BALLOTS], voters[BALLOTS], storedOn[BALLOTS];
/* Sets of ballots. */
byte claimed, found, failed, acknowledged;

inline store(node) {
    copies[node] = copies[node] | (1 << ballot);
    storedOn[ballot] = storedOn[ballot] | (1 << node)
}

inline participate(node) {
    if
    :: d_step {
        ballot >= FIRST_CENSUS && voters[ballot] == 0 && promised[node] < ballot;
        promised[node] = ballot;
        found = found | (REPORT(node) << ballot);
        answered[ballot] = answered[ballot] | (1 << node)
    }
    :: d_step { HAS(voters[ballot], node) && HAS(claimed, ballot); store(node) }
    /* The node deletes the copies of earlier catalogues. */
    :: d_step { voters[ballot] != 0 && promised[node] == ballot; copies[node] = copies[node] & ~BELOW(ballot) }
    fi
}

proctype Catalogue(byte ballot) {
end:
    do
    :: participate(0) :: participate(1) :: participate(2)
    /* A census ends once all members of the new catalogue have its names. */
    :: d_step {
        voters[ballot] == 0 && COUNT(answered[ballot]) >= NEEDED && !HAS(failed, ballot);
        voters[ballot] = ALL;
        if
        :: HAS(found, ballot) -> store(0); store(1); store(2)
        :: else
        fi
    }
    :: d_step { !isWiped && HAS(voters[ballot], 0); hasServer = true; claimed = claimed | (1 << ballot) }
    :: d_step {
        hasServer && IS_BELIEVED && 2 * COUNT(storedOn[ballot]) > COUNT(voters[ballot]);
        acknowledged = acknowledged | (1 << ballot)
    }
    :: d_step { ballot >= FIRST_CENSUS && voters[ballot] != 0 && (acknowledged & BELOW(ballot)); assert(HAS(found, ballot)) }
    od
}

init {
    atomic {
        promised[0] = 1;
        promised[1] = 1;
        if
        :: promised[2] = 1; voters[1] = ALL
        :: promised[2] = 2; voters[1] = 3; voters[2] = 4
        fi;
        run Catalogue(1); run Catalogue(2); run Catalogue(3); run Catalogue(4)
    }
    /* At any time node 0 returns empty. That changes the fleet's nodes, so each census that has begun fails. */
    d_step {
#ifndef OUTLIVES_DISK
        failed = ((answered[3] != 0) << 3) | ((answered[4] != 0) << 4);
#endif
        promised[0] = 0; copies[0] = 0; hasServer = false; isWiped = true
    }
}
