/*
 * A shrink skips terms, and at format level 3 also writes a random history identity. When the level is raised, the leader
 * of a previously shrunk cluster draws one. A deletion notice carries the index, term and identity of an end entry.
 *
 * Checked: a member of a shrunk history refuses a rival's end. A member that has its history's final identity and missed
 * the end accepts it. The first property excludes removed servers, and a member whose own end entry has the index and
 * term of the rival's while either side has no identity.
 *
 * Two logs diverge after a common prefix, and each ends. The member has any prefix of log 0 and any commit index. Identities
 * never collide. Overwritten entries, servers that have not joined, and shrinks of release 0.1 are not modelled.
 *
 * Must fail with TERMS_ONLY: the member ignores identities, as release 0.4 does.
 * Must fail with KEEPS_IDENTITY: a second shrink keeps the identity of the first.
 * Must fail with NO_JUMP: a shrink that writes an identity skips no terms.
 * Must fail with LOG_FIRST: a matching end entry in the member's log counts even if the identities differ.
 */

#define LAST 4
#define SKIPPED 16
#ifdef NO_JUMP
#define JUMP (isRaised -> 1 : SKIPPED)
#else
#define JUMP SKIPPED
#endif
#ifdef KEEPS_IDENTITY
#define DRAWS (isRaised && NEW.id == 0)
#else
#define DRAWS isRaised
#endif
#ifdef TERMS_ONLY
#define HAVE_IDS(notice) false
#else
#define HAVE_IDS(notice) (OWN.id != 0 && notice.id != 0)
#endif
#ifdef LOG_FIRST
#define IS_FOREIGN(notice) false
#else
#define IS_FOREIGN(notice) (HAVE_IDS(notice) && OWN.id != notice.id)
#endif

#define AT(side, index) entries[(side) * (LAST + 1) + index]
#define NEW AT(side, length[side])
#define END(side) AT(side, length[side])
#define OWN AT(0, stored)
#define IS_IN_LOG(side) (stored == length[0] && stored == length[side] && OWN.term == END(side).term)
#define ACCEPTS(side) (IS_IN_LOG(side) && !IS_FOREIGN(END(side)) \
    || AT(0, committed).term <= END(side).term && committed < length[side] \
    && (isRemoved || (HAVE_IDS(END(side)) -> OWN.id == END(side).id : OWN.term < SKIPPED && !isOnlyVoter)))

/* Only the check reads shrink, which names the latest shrink at any format level. Zero means none. */
typedef Entry { byte term, id, shrink; bool raised }
Entry entries[2 * (LAST + 1)];
byte length[2], side, common, stored, committed;
bool isRaised, isRemoved, isOnlyVoter;
#define FRESH (side * LAST + length[side])

inline copy(to, from) { to.term = from.term; to.id = from.id; to.shrink = from.shrink; to.raised = from.raised }
inline append() { length[side]++; copy(NEW, AT(side, length[side] - 1)); isRaised = NEW.raised }

/* Appends elections, shrinks and a change of the format level in any order, and then the end entry. */
inline writeLog() {
    do
    :: length[side] < LAST - 1 ->
        append();
        if
        :: NEW.term++
        :: NEW.term = NEW.term + JUMP; NEW.shrink = FRESH; NEW.id = (DRAWS -> FRESH : NEW.id)
        :: !isRaised -> NEW.raised = true; NEW.id = (NEW.term >= SKIPPED -> FRESH : 0)
        fi
    :: append(); break
    od
}

init {
    writeLog();
    select(common : 0 .. length[0] - 1);
    side = 1; length[1] = common; copy(NEW, AT(0, common));
    writeLog();
    atomic {
        select(stored : 0 .. length[0]);
        select(committed : 0 .. stored);
        if :: isRemoved = true :: isOnlyVoter = true :: skip fi;
        if
        :: OWN.shrink != 0 && OWN.shrink != END(1).shrink && !isRemoved ->
            assert(!ACCEPTS(1) || IS_IN_LOG(1) && !HAVE_IDS(END(1)))
        :: OWN.id != 0 && OWN.id == END(0).id -> assert(ACCEPTS(0))
        :: else
        fi
    }
}
