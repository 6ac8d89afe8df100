/*
 * A census replaces the catalogue of cluster names. Each node promises its ballot, stops its member of the old
 * catalogue, and reports its copy. The union of the reports begins the new catalogue.
 *
 * Checked: each acknowledged claim is in every later catalogue, so none of these gives the name away again.
 *
 * There are three nodes, one name, two rival coordinators and one wiped disk. The nodes begin as one fleet, or as two
 * that meet. A catalogue is named by its ballot, and takes one claim. Promises and copies are on disk, so a crash is a
 * pause.
 *
 * Must fail with MAJORITY_CENSUS: a census ends when two of the three nodes have answered.
 * Must fail with KEEPS_RUNNING: a node that has promised leaves its old member running.
 * Must fail with COMMITTED_ONLY: a node reports only the claims that are committed.
 */

#define NODES 3
/* Ballots 1 and 2 are the catalogues at the beginning. Ballots 3 and 4 are the censuses. */
#define FIRST_CENSUS 3
#define BALLOTS 5

/* A set of nodes has a bit for each node, and a set of claims a bit for the catalogue that took each claim. */
#define HAS(set, bit) (((set) >> (bit)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define ALL 7

#ifdef MAJORITY_CENSUS
#define NEEDED 2
#else
#define NEEDED NODES
#endif
#ifdef COMMITTED_ONLY
#define REPORT(node) (copy[node] & acknowledged)
#else
#define REPORT(node) copy[node]
#endif

/* Each node's disk. */
byte promised[NODES], memberOf[NODES], copy[NODES];
/* Each ballot. It has voters once its census has ended. */
byte answered[BALLOTS], seed[BALLOTS], voters[BALLOTS], storedOn[BALLOTS];
byte acknowledged;

inline takePart(node) {
    if
    :: d_step {
        ballot >= FIRST_CENSUS && voters[ballot] == 0 && promised[node] < ballot;
        promised[node] = ballot;
#ifndef KEEPS_RUNNING
        memberOf[node] = 0;
#endif
        seed[ballot] = seed[ballot] | REPORT(node);
        answered[ballot] = answered[ballot] | (1 << node)
    }
    :: d_step {
        voters[ballot] != 0 && promised[node] == ballot && memberOf[node] != ballot;
        memberOf[node] = ballot;
        copy[node] = seed[ballot]
    }
    /* The member stores a claim. The name is free only if the census has found none. */
    :: d_step {
        memberOf[node] == ballot && seed[ballot] == 0;
        copy[node] = 1 << ballot;
        storedOn[ballot] = storedOn[ballot] | (1 << node)
    }
    fi
}

proctype Catalogue(byte ballot) {
end:
    do
    :: takePart(0) :: takePart(1) :: takePart(2)
    :: d_step { COUNT(answered[ballot]) >= NEEDED; voters[ballot] = ALL }
    :: d_step { 2 * COUNT(storedOn[ballot]) > COUNT(voters[ballot]); acknowledged = acknowledged | (1 << ballot) }
    :: d_step {
        ballot >= FIRST_CENSUS && voters[ballot] != 0;
        assert((acknowledged & ((1 << ballot) - 1) & ~seed[ballot]) == 0)
    }
    od
}

init {
    atomic {
        memberOf[0] = 1;
        memberOf[1] = 1;
        if
        :: memberOf[2] = 1; voters[1] = ALL
        :: memberOf[2] = 2; voters[1] = 3; voters[2] = 4
        fi;
        run Catalogue(1); run Catalogue(2); run Catalogue(3); run Catalogue(4)
    }
    /* At any time node 0 returns empty. It is never the only disk that has an acknowledged claim. */
    d_step { promised[0] = 0; memberOf[0] = 0; copy[0] = 0 }
}
