/*
 * Forgetting dead keys (F1 to F10), as a model for Spin: three replicas, one key of one hash range, and two proposers with one
 * ordinary ballot each per position. Written from docs/internals/protocol.md, not from the code.
 *
 * An acceptor's record and its answer are one step. An Accept stays in the network for ever, so it can arrive after the key was
 * forgotten. The register is one atomic value, because it is an ordinary key. Commit notices are known in memory only.
 *
 * Mutants, each of which must break an assertion: SURVEY_MAJORITY, SURVEY_DEAD_ONLY, UNDECIDED_IGNORED, FROZEN_ACCEPTS,
 * FROZEN_IN_MEMORY, HORIZON_KEPT.
 */
#ifndef WRITES
#define WRITES 2
#endif
#ifndef CRASHES
#define CRASHES 0
#endif
#ifndef ATTEMPTS
#define ATTEMPTS 1
#endif
/* The key was written and deleted before, and all replicas know that. */
#ifndef DELETED
#define DELETED 0
#endif
#define POS 6
#define BIT(a) (1 << (a))
#define MAJ(s) ((s) == 3 || (s) == 5 || (s) == 6 || (s) == 7)
/* Values: 0 absent, 1 and 3 written by proposers 0 and 2, 4 a tombstone. */
#define TOMBSTONE 4
#define DEAD(v) ((v) == 0 || (v) == TOMBSTONE)
#define BALLOT(w) ((w) + 1)
#define AT(p, w) ((p) * 2 + (w) / 2)

/* Durable at each replica: the chosen entry, and promise and accepted entry at the position above it. */
byte c[3], v[3], pr[3], ab[3], av[3];
/* In memory: the accepted entry is known to be chosen. */
bool k[3];
byte h[3];                      /* horizon */
byte fz[3];                     /* the attempt for which the replica is frozen, 0 = it is active */
bool gone[3];                   /* its dead key has left the disk, and the new horizon is not recorded yet (F8) */

byte regAttempt, regHorizon;    /* the register */
byte surveyOf[3], surveyAt[3], surveyed[3];       /* surveys: attempt, position and value of the newest entry */

byte ph[3], pp[3], pv[3], bb[3], bv[3], val[3];  /* proposers: 0 idle, 1 prepare, 2 accept */
byte sent[16];                  /* Accepts by position and ballot, for ever under way */
byte votes[16];                 /* the replicas that ever accepted them */
bool known[8];                  /* a proposer has announced what is chosen there */
byte writes, crashes;

/* Ghost variables: what is chosen, and the highest horizon at which a replica took the key for absent. */
byte decided[8], vmax;

#define CHOSEN(x) (c[x] + k[x])
#define VALUE(x) (k[x] -> av[x] : v[x])
#define ACTIVE(x) (fz[x] == 0)

inline clearOpen(x) { pr[x] = 0; ab[x] = 0; av[x] = 0; k[x] = false }

/* The record of the next position proves that the entry below it was chosen (P4). */
inline moveUp(x) {
  if :: k[x] -> c[x]++; v[x] = av[x]; clearOpen(x) :: else fi
}

inline choose(p, value) {
  assert(decided[p] == 0 || decided[p] == value);
  assert(decided[p] != 0 || p > vmax);
  decided[p] = value
}

/* The replica answers from now on that the key is dead at the horizon. So the newest entry up to there must be dead. */
inline takeForAbsent(x) {
  i = regHorizon;
  do
  :: i > 0 && decided[i] == 0 -> i--
  :: else -> break
  od;
  assert(i == 0 || DEAD(decided[i]));
  i = 0;
  if :: regHorizon > vmax -> vmax = regHorizon :: else fi
}

#define BEGIN(w, value) \
  :: atomic { ph[w] == 0 && ACTIVE(w) && writes < WRITES && pp[w] <= CHOSEN(w) && CHOSEN(w) < POS && \
       (value != TOMBSTONE || !DEAD(VALUE(w))) -> \
       writes++; ph[w] = 1; pp[w] = CHOSEN(w) + 1; pv[w] = 0; bb[w] = 0; bv[w] = 0; val[w] = value }

#ifdef FROZEN_ACCEPTS
#define OPEN(x, p, b) (CHOSEN(x) + 1 == p && (k[x] || b >= pr[x]))
#else
#define OPEN(x, p, b) (ACTIVE(x) && CHOSEN(x) + 1 == p && (k[x] || b >= pr[x]))
#endif

#define PROMISE(w, x) \
  :: atomic { ph[w] == 1 && ACTIVE(w) && (pv[w] & BIT(x)) == 0 && OPEN(x, pp[w], BALLOT(w)) -> \
       moveUp(x); pr[x] = BALLOT(w); pv[w] = pv[w] | BIT(x); \
       if :: ab[x] > bb[w] -> bb[w] = ab[x]; bv[w] = av[x] :: else fi }

#define PROPOSE(w) \
  :: atomic { ph[w] == 1 && ACTIVE(w) && MAJ(pv[w]) -> \
       if :: bb[w] > 0 -> val[w] = bv[w] :: else fi; \
       ph[w] = 2; pv[w] = 0; bb[w] = 0; bv[w] = 0; sent[AT(pp[w], w)] = val[w] }

#define ACCEPT(w, x, p) \
  :: atomic { sent[AT(p, w)] != 0 && (votes[AT(p, w)] & BIT(x)) == 0 && OPEN(x, p, BALLOT(w)) -> \
       moveUp(x); pr[x] = BALLOT(w); ab[x] = BALLOT(w); av[x] = sent[AT(p, w)]; \
       votes[AT(p, w)] = votes[AT(p, w)] | BIT(x); \
       if :: MAJ(votes[AT(p, w)]) -> choose(p, sent[AT(p, w)]) :: else fi }

/* The proposer counts a majority, acknowledges the write, and informs the others. */
#define DECLARE(w) \
  :: atomic { ph[w] == 2 && ACTIVE(w) && MAJ(votes[AT(pp[w], w)]) -> ph[w] = 0; val[w] = 0; known[pp[w]] = true }

#define LEARN(x) \
  :: atomic { ACTIVE(x) && CHOSEN(x) < POS && known[CHOSEN(x) + 1] -> \
       moveUp(x); \
       if \
       :: ab[x] > 0 && av[x] == decided[c[x] + 1] -> k[x] = true \
       :: else -> c[x]++; v[x] = decided[c[x]]; clearOpen(x) \
       fi; \
       if :: ph[x] != 0 && pp[x] <= CHOSEN(x) -> ph[x] = 0; pv[x] = 0; bb[x] = 0; bv[x] = 0; val[x] = 0 :: else fi }

/* F4: no request is at work at the replica. F5: an undecided entry counts like a chosen one. */
#ifdef UNDECIDED_IGNORED
#define COUNTS(x) (k[x])
#else
#define COUNTS(x) (ab[x] > 0)
#endif
#define FREEZE(x) \
  :: atomic { ACTIVE(x) && ph[x] == 0 && regAttempt < ATTEMPTS && h[x] == regHorizon -> \
       fz[x] = regAttempt + 1; surveyOf[x] = fz[x]; \
       if :: COUNTS(x) -> surveyAt[x] = c[x] + 1; surveyed[x] = av[x] :: else -> surveyAt[x] = c[x]; surveyed[x] = v[x] fi }

#define CURRENT(x) (surveyOf[x] == regAttempt + 1)
#ifdef SURVEY_DEAD_ONLY
#define SAME(x, y) (surveyAt[x] == surveyAt[y] && surveyed[x] == surveyed[y] || !DEAD(surveyed[x]) || !DEAD(surveyed[y]))
#else
#define SAME(x, y) (surveyAt[x] == surveyAt[y] && surveyed[x] == surveyed[y])
#endif
#ifdef SURVEY_MAJORITY
#define AGREE (CURRENT(0) && CURRENT(1) && SAME(0, 1))
#else
#define AGREE (CURRENT(0) && CURRENT(1) && CURRENT(2) && SAME(0, 1) && SAME(0, 2) && SAME(1, 2))
#endif
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* F7 and F8. The key is dead: it leaves the disk, and then the horizon is recorded. It lives: a first entry of a lifetime is
   now known to be chosen (F13), any other one stays as it is. */
#define NEWEST(x) (ab[x] > 0 -> av[x] : v[x])
#define OUTCOME(x) \
  :: atomic { fz[x] != 0 && regAttempt >= fz[x] && regHorizon == h[x] -> fz[x] = 0 } \
  :: atomic { fz[x] != 0 && regAttempt >= fz[x] && regHorizon > h[x] && DEAD(NEWEST(x)) && !gone[x] -> \
       takeForAbsent(x); clearOpen(x); c[x] = h[x]; v[x] = 0; gone[x] = true } \
  :: atomic { fz[x] != 0 && regAttempt >= fz[x] && regHorizon > h[x] && (gone[x] || !DEAD(NEWEST(x))) -> \
       if \
       :: gone[x] -> c[x] = regHorizon \
       :: !gone[x] && v[x] == 0 -> c[x]++; v[x] = av[x]; clearOpen(x) \
       :: else \
       fi; \
       gone[x] = false; h[x] = regHorizon; fz[x] = 0 }

#ifdef FROZEN_IN_MEMORY
#define THAW(x) fz[x] = 0; gone[x] = false
#else
#define THAW(x) skip
#endif
#define CRASH(x) \
  :: atomic { crashes < CRASHES -> \
       crashes++; k[x] = false; ph[x] = 0; pv[x] = 0; bb[x] = 0; bv[x] = 0; val[x] = 0; THAW(x) }

active proctype World() {
  byte i;
#if DELETED
  d_step {
    decided[1] = 1; decided[2] = TOMBSTONE; known[1] = true; known[2] = true;
    i = 0;
    do :: i < 3 -> c[i] = 2; v[i] = TOMBSTONE; pp[i] = 2; i++ :: else -> break od;
    i = 0
  }
#endif
  do
  BEGIN(0, 1) BEGIN(2, 3) BEGIN(2, TOMBSTONE)
  PROMISE(0, 0) PROMISE(0, 1) PROMISE(0, 2) PROMISE(2, 0) PROMISE(2, 1) PROMISE(2, 2)
  PROPOSE(0) PROPOSE(2)
  ACCEPT(0, 0, CHOSEN(0) + 1) ACCEPT(0, 1, CHOSEN(1) + 1) ACCEPT(0, 2, CHOSEN(2) + 1)
  ACCEPT(2, 0, CHOSEN(0) + 1) ACCEPT(2, 1, CHOSEN(1) + 1) ACCEPT(2, 2, CHOSEN(2) + 1)
  DECLARE(0) DECLARE(2)
  LEARN(0) LEARN(1) LEARN(2)
  FREEZE(0) FREEZE(1) FREEZE(2)
  /* F5: the horizon is above every position. What all hold is chosen, because no other entry can be. */
  :: atomic { AGREE ->
       if :: surveyAt[0] > regHorizon && surveyed[0] != 0 -> choose(surveyAt[0], surveyed[0]) :: else fi;
#ifndef HORIZON_KEPT
       regHorizon = MAX(surveyAt[0], MAX(surveyAt[1], regHorizon)) + 1;
#else
       regHorizon = regHorizon + 1;
#endif
       regAttempt++ }
  /* F6: anyone gives the attempt up. */
  :: atomic { fz[0] > regAttempt || fz[1] > regAttempt || fz[2] > regAttempt -> regAttempt++ }
  OUTCOME(0) OUTCOME(1) OUTCOME(2)
#if CRASHES > 0
  CRASH(0) CRASH(1) CRASH(2)
#endif
  od
}
