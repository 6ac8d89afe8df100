/*
 * The move of a voter by joint consensus. Servers 0 and 1 stay, and server 3 takes the place of server 2. During the
 * move these two share one seat, which counts only if both agree. Any leader may finish the move or cancel it.
 *
 * Checked: no committed entry is lost or replaced.
 *
 * An election is one step, and each has a new term. Entries are copied one at a time. A crashed or unreachable server
 * is one that takes no steps, so a deposed leader may go on for any time.
 *
 * Must fail with EARLY_CHANGE: a leader changes the members before it has committed an entry of its own term.
 * Must fail with EITHER_COUNTS: the seat counts if one of its two servers agrees.
 */

#define SERVERS 4
#define TERMS 3
#define ENTRIES 5

/* Configurations. */
#define OLD 0
#define SHARED 1
#define NEW 2

/* An entry has a term, and the configuration that is in force from it on. Index 0 has term 0 and OLD. */
#define ENTRY(term, members) (4 * (term) + (members))
#define AT(server, index) entries[(server) * (ENTRIES + 1) + (index)]
#define LAST_TERM(server) (AT(server, last[server]) / 4)
#define MEMBERS(server) (AT(server, last[server]) % 4)

/* A set of servers has a bit for each. */
#define HAS(set, server) (((set) >> (server)) & 1)
#ifdef EITHER_COUNTS
#define SEAT(set) (HAS(set, 2) | HAS(set, 3))
#else
#define SEAT(set) (HAS(set, 2) & HAS(set, 3))
#endif
#define IS_MAJORITY(set, members) \
    (HAS(set, 0) + HAS(set, 1) + (members == OLD -> HAS(set, 2) : (members == NEW -> HAS(set, 3) : SEAT(set))) >= 2)

#define GRANTS(voter) (LAST_TERM(me) > LAST_TERM(voter) || LAST_TERM(me) == LAST_TERM(voter) && last[me] >= last[voter])
#define GRANTING (GRANTS(0) + 2 * GRANTS(1) + 4 * GRANTS(2) + 8 * GRANTS(3))

#ifdef EARLY_CHANGE
#define MAY_CHANGE (isSettled[me] || MEMBERS(me) == AT(me, last[me] - 1) % 4)
#else
#define MAY_CHANGE isSettled[me]
#endif

byte entries[SERVERS * (ENTRIES + 1)], last[SERVERS], term[SERVERS], newestTerm;
bool leads[SERVERS];
/* The servers that have acknowledged a leader's last entry, and whether the leader has committed it. */
byte acknowledged[SERVERS];
bool isSettled[SERVERS];
/* What any leader has committed. */
byte committed[ENTRIES + 1];
hidden byte i;

inline follow(server, newTerm) {
    term[server] = newTerm;
    leads[server] = false;
    isSettled[server] = false;
    acknowledged[server] = 0
}

inline append(members) {
    AT(me, last[me] + 1) = ENTRY(term[me], members);
    last[me]++;
    acknowledged[me] = 1 << me;
    isSettled[me] = false
}

inline elect(voters) {
    d_step {
        newestTerm < TERMS && last[me] < ENTRIES && (GRANTING & voters) == voters && IS_MAJORITY(voters, MEMBERS(me));
        newestTerm++;
        for (i : 0 .. SERVERS - 1) {
            if
            :: HAS(voters, i) || i == me -> follow(i, newestTerm)
            :: else
            fi
        }
        for (i : 1 .. ENTRIES) { assert(committed[i] == 0 || committed[i] == AT(me, i)) }
        leads[me] = true;
        append(MEMBERS(me))
    }
}

/* A follower gets the first entry that it lacks, and drops its own from there on. */
inline replicate(follower) {
    d_step {
        leads[me] && term[follower] <= term[me] && !HAS(acknowledged[me], follower);
        follow(follower, term[me]);
        i = 1;
        do
        :: i < last[me] && AT(follower, i) == AT(me, i) -> i++
        :: else -> break
        od;
        AT(follower, i) = AT(me, i);
        last[follower] = i;
        for (i : last[follower] + 1 .. ENTRIES) { AT(follower, i) = 0 }
        acknowledged[me] = acknowledged[me] | ((last[follower] == last[me]) << follower)
    }
}

inline commit() {
    d_step {
        leads[me] && !isSettled[me] && IS_MAJORITY(acknowledged[me], MEMBERS(me));
        for (i : 1 .. last[me]) {
            assert(committed[i] == 0 || committed[i] == AT(me, i));
            committed[i] = AT(me, i)
        }
        isSettled[me] = true
    }
}

inline change(from, to) {
    d_step { leads[me] && last[me] < ENTRIES && MEMBERS(me) == from && MAY_CHANGE; append(to) }
}

active [SERVERS] proctype Server() {
    byte me = _pid;
end:
    do
    /* Each set of two or more voters. */
    :: elect(3) :: elect(5) :: elect(6) :: elect(7) :: elect(9) :: elect(10)
    :: elect(11) :: elect(12) :: elect(13) :: elect(14) :: elect(15)
    :: replicate(0) :: replicate(1) :: replicate(2) :: replicate(3)
    :: commit()
    :: change(OLD, SHARED)
    :: change(SHARED, NEW)
    :: change(SHARED, OLD)
    od
}
