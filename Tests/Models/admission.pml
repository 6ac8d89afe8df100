/*
 * Two seeds of a founded fleet return with empty disks. Each holds back cluster creation for two redial intervals. A seed
 * that a survivor dials adopts the fleet as a candidate, passes the identity on, and starts no clusters.
 *
 * Checked: the seeds never found a second fleet.
 *
 * The seeds start and connect to each other at any time. The fleet has a row for each, and dials its correct address at
 * least once per interval. A handshake takes less than one interval.
 *
 * Must fail with SHORT_HOLD: the hold lasts one interval.
 * Must fail with CANDIDATE_STARTS: a candidate starts clusters.
 * Must fail with ONE_REACHABLE: the fleet reaches only one seed. This is a limit of the protocol.
 */

/* Times are in ticks. */
#define INTERVAL 2
#define HANDSHAKE 1
#ifdef SHORT_HOLD
#define HOLD INTERVAL
#else
#define HOLD (2 * INTERVAL)
#endif
#ifdef CANDIDATE_STARTS
#define MAY_START true
#else
#define MAY_START (!isCandidate[_pid])
#endif
#ifdef ONE_REACHABLE
#define IS_REACHED(seed) (isUp[seed] && seed == 0)
#else
#define IS_REACHED(seed) isUp[seed]
#endif
#define IS_DUE(seed) (IS_REACHED(seed) && deadline[seed] == 0)
#define TICK(timer) timer = (timer > 0 -> timer - 1 : 0)

bool isUp[2], isCandidate[2];
/* The time left of each seed's hold, and until its next handshake must begin or its current one must end. */
byte hold[2], deadline[2];

active [2] proctype Seed() {
    bool isDialled;
    d_step { isUp[_pid] = true; hold[_pid] = HOLD; deadline[_pid] = INTERVAL }
    do
    :: d_step { IS_REACHED(_pid) && !isDialled; isDialled = true; deadline[_pid] = HANDSHAKE }
    :: d_step { isDialled; isCandidate[_pid] = true; isDialled = false; deadline[_pid] = INTERVAL }
    :: d_step { isCandidate[1 - _pid]; isCandidate[_pid] = true }
    /* A client asks for a cluster. On an empty seed, that would found a fleet. */
    :: assert(!(hold[_pid] == 0 && MAY_START))
    od
}

active proctype Clock() {
    do
    :: d_step { !IS_DUE(0) && !IS_DUE(1); TICK(hold[0]); TICK(hold[1]); TICK(deadline[0]); TICK(deadline[1]) }
    od
}
