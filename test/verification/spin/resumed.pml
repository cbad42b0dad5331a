/*
 * A joint commit that a start holds again, beside collections that crashes interrupt (F19 in docs/internals/forgetting.md).
 * The commit creates a key at position 1, and a plain write deletes it at position 2. Each step of a replica is durable when
 * it ends, so a crash can come between any two. The verdict and the register are variables, as joint.pml and forgetting.pml allow.
 */
#define N 3
#ifndef ATTEMPTS
#define ATTEMPTS 3
#endif
#define VALUE 1
#define TOMBSTONE 2

mtype = { working, frozen, deleted };

typedef Replica {
  /* On the disk. `notedAttempt` stays after an abort (F7). */
  byte record; byte horizon; byte notedAttempt; bool isUnsettled; bool isClosed;
  /* In memory. */
  mtype phase = working; bool holds;
  /* What it has sent, and the highest position that it has ever stored. */
  bool hasHeld; byte reportedAttempt; byte reported; byte highest
}
Replica replicas[N];
#define OWN replicas[r]

byte attempts, horizon; /* the register */
bool isDeleting;

#define sum(term) (term(0) + term(1) + term(2))
#define held(r) replicas[r].hasHeld
#define agrees(r) (replicas[r].reportedAttempt == attempts + 1 && replicas[r].reported == replicas[0].reported)
#define isCommitted (sum(held) > N / 2)
/* F1: a key without a record has the position of the horizon. */
#define shown (OWN.record > 0 -> OWN.record : OWN.horizon)
#define takesPart (OWN.phase == working && !OWN.holds)

#if defined(RESUMED_WRITES_IN_FREEZE) || defined(RESUMED_SKIPS_FROZEN_KEY)
#define mayApply true
#else
#define mayApply (OWN.phase == working)
#endif
#ifdef RESUMED_SKIPS_FROZEN_KEY
#define isSkipped (OWN.phase != working)
#else
#define isSkipped false
#endif
#ifdef RESUMED_FREEZES_BESIDE_HOLD
#define mayFreeze (OWN.phase == working)
#else
#define mayFreeze takesPart
#endif

/* A key never goes back, also while it has no record. */
inline store(position) {
  assert(position > OWN.highest);
  OWN.record = position; OWN.highest = position
}

/* A holder that releases the key has the commit's entry, or has had it. */
inline apply() {
  if :: shown < VALUE && !isSkipped -> store(VALUE) :: else fi;
  assert(OWN.highest >= VALUE);
  OWN.holds = false
}

inline restart() {
  OWN.phase = (OWN.notedAttempt > 0 -> frozen : working);
  OWN.holds = OWN.isUnsettled
}

active proctype world() {
  byte r;
  end: do :: atomic {
    select(r : 0 .. N - 1);
    if
    /* J1, J5 and J6 */
    :: takesPart && shown == 0 && !OWN.hasHeld && !OWN.isClosed ->
       OWN.holds = true; OWN.hasHeld = true; OWN.isUnsettled = true
    :: OWN.holds && isCommitted && mayApply -> apply()
    :: !OWN.holds -> OWN.isUnsettled = false; OWN.isClosed = true
    /* Catch-up, and the deletion */
    :: takesPart && isCommitted && shown < VALUE -> store(VALUE)
    :: takesPart && OWN.record == VALUE -> isDeleting = true; store(TOMBSTONE)
    :: takesPart && isDeleting && shown < TOMBSTONE -> store(TOMBSTONE)
    /* F4 to F6 */
    :: mayFreeze && OWN.horizon == horizon && attempts < ATTEMPTS ->
       OWN.phase = frozen; OWN.notedAttempt = attempts + 1; OWN.reportedAttempt = attempts + 1; OWN.reported = OWN.record
    :: sum(agrees) == N -> horizon = (OWN.reported > horizon -> OWN.reported : horizon) + 1; attempts++
    :: OWN.phase == frozen && OWN.notedAttempt == attempts + 1 -> attempts++
    /* F7 and F8 */
    :: OWN.phase == frozen && OWN.notedAttempt <= attempts && horizon == OWN.horizon -> OWN.phase = working
    :: OWN.phase == frozen && OWN.notedAttempt <= attempts && horizon > OWN.horizon ->
       OWN.record = (OWN.record == TOMBSTONE -> 0 : OWN.record); OWN.phase = deleted
    :: OWN.phase == deleted -> OWN.horizon = horizon; OWN.notedAttempt = 0; OWN.phase = working
    /* F10 */
    :: true -> restart()
    fi;
    r = 0
  } od
}
