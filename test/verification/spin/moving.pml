/*
 * Slots move to another group, as a model for Spin: the three replicas of the old group, one key, and two proposers with one
 * ordinary ballot each per position. Written from the rules M1 to M12 of docs/internals/protocol.md, not from the code.
 *
 * The map is one value with versions: odd ones say "close", even ones "copy", and after "take" the new group decides. Each
 * replica learns of a version late, or never. A replica that knows of a "close" freezes and reports what it holds. "Take" is
 * written if a majority was frozen at one moment with the same contents, and that version is still the newest. Two rounds of
 * equal reports show such a moment: it lies between them.
 *
 * An acceptor's record and its answer are one step. An Accept stays in the network permanently.
 *
 * Mutants, each of which must break an assertion: CLOSED_ACCEPTS, CLOSED_IN_MEMORY, OLD_REPORTS, ONE_REPORT,
 * CLOSED_UNDECIDED_IGNORED, LIVELY_REPORT, ONE_ROUND_OF_REPORTS, TAKE_REVERTED, POLL_FROZEN.
 */
#ifndef WRITES
#define WRITES 2
#endif
#ifndef CRASHES
#define CRASHES 0
#endif
/* How often a close may begin. */
#ifndef ATTEMPTS
#define ATTEMPTS 1
#endif
/* How many disks may be lost. */
#ifndef LOSSES
#define LOSSES 0
#endif
#define POS 3
#define BIT(a) (1 << (a))
#define MAJ(s) ((s) == 3 || (s) == 5 || (s) == 6 || (s) == 7)
#define BALLOT(w) ((w) + 1)
#define AT(p, w) ((p) * 2 + (w) / 2)

/* Durable at each replica: the chosen entry, and promise and accepted entry at the position above it. */
byte c[3], v[3], pr[3], ab[3], av[3];
/* In memory: the accepted entry is known to be chosen. */
bool k[3];
/* The newest version of the map that the replica knows, and the close for which it is frozen, 0 = none. */
byte map[3], fz[3];
/* After a lost disk it has no vote, until both others were polled. It votes from this position on. */
bool lrn[3];
byte vf[3];

byte version;                   /* the newest version of the map */
bool taken;
byte top;                       /* the newest position that the new group has got */

/* Reports: under which close, and position and value of the newest entry. */
byte repOf[3], repAt[3], repVal[3];
/* The last close for which replicas 0 and 1, 0 and 2, and 1 and 2 were frozen at one moment with the same contents. */
byte both[3];

byte ph[3], pp[3], pv[3], bb[3], bv[3], val[3];  /* proposers: 0 idle, 1 prepare, 2 accept */
byte sent[8];                   /* Accepts by position and ballot, permanently under way */
byte votes[8];                  /* the replicas that ever accepted them */
bool known[5];                  /* a proposer has announced what is chosen there */
byte writes, crashes, losses;

byte decided[5];                /* ghost variable */

#define CHOSEN(x) (c[x] + k[x])
#define ACTIVE(x) (fz[x] == 0)
#define VOTES(x, p) (!lrn[x] && (p) >= vf[x])
#define IS_CLOSE(n) ((n) % 2 == 1)

inline clearOpen(x) { pr[x] = 0; ab[x] = 0; av[x] = 0; k[x] = false }

inline moveUp(x) {
  if :: k[x] -> c[x]++; v[x] = av[x]; clearOpen(x) :: else fi
}

/* What is chosen once stays, and after "take" the old group chooses nothing that the new one does not have. */
inline choose(p, value) {
  assert(decided[p] == 0 || decided[p] == value);
  assert(!taken || p <= top);
  decided[p] = value
}

inline endProposal(x) { ph[x] = 0; pv[x] = 0; bb[x] = 0; bv[x] = 0; val[x] = 0 }

#define BEGIN(w, value) \
  :: atomic { ph[w] == 0 && ACTIVE(w) && !IS_CLOSE(map[w]) && VOTES(w, CHOSEN(w) + 1) && writes < WRITES && \
       pp[w] <= CHOSEN(w) && CHOSEN(w) < POS -> \
       writes++; ph[w] = 1; pp[w] = CHOSEN(w) + 1; pv[w] = 0; bb[w] = 0; bv[w] = 0; val[w] = value }

#ifdef CLOSED_ACCEPTS
#define OPEN(x, p, b) (VOTES(x, p) && CHOSEN(x) + 1 == p && (k[x] || b >= pr[x]))
#else
#define OPEN(x, p, b) (ACTIVE(x) && VOTES(x, p) && CHOSEN(x) + 1 == p && (k[x] || b >= pr[x]))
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

#define DECLARE(w) \
  :: atomic { ph[w] == 2 && ACTIVE(w) && MAJ(votes[AT(pp[w], w)]) -> ph[w] = 0; val[w] = 0; known[pp[w]] = true }

#define LEARN(x) \
  :: atomic { ACTIVE(x) && CHOSEN(x) < POS && known[CHOSEN(x) + 1] -> \
       moveUp(x); \
       if \
       :: ab[x] > 0 && av[x] == decided[c[x] + 1] -> k[x] = true \
       :: else -> c[x]++; v[x] = decided[c[x]]; clearOpen(x) \
       fi; \
       if :: ph[x] != 0 && pp[x] <= CHOSEN(x) -> endProposal(x) :: else fi }

/* A newer version of the map ends the freeze, unless it says that the new group decides. */
#ifdef TAKE_REVERTED
#define STAYS false
#else
#define STAYS taken
#endif
#define FOLLOW(x) \
  :: atomic { map[x] < version -> \
       map[x] = version; \
       if :: STAYS -> fz[x] = version :: else -> fz[x] = 0 fi }

/* An undecided entry counts like a chosen one: if a majority holds it, no other can be chosen there any more. */
#ifdef CLOSED_UNDECIDED_IGNORED
#define COUNTS(x) (k[x])
#else
#define COUNTS(x) (ab[x] > 0)
#endif
#ifdef LIVELY_REPORT
#define FREEZE_FOR(x) skip
#else
#define FREEZE_FOR(x) fz[x] = map[x]
#endif
/* No request is at work at the replica. After a crash it can have stopped before it was to do so. */
#define FREEZE(x) \
  :: atomic { (ACTIVE(x) || fz[x] == map[x]) && !lrn[x] && CHOSEN(x) + 1 >= vf[x] && ph[x] == 0 && IS_CLOSE(map[x]) && repOf[x] != map[x] -> \
       FREEZE_FOR(x); repOf[x] = map[x]; \
       if :: COUNTS(x) -> repAt[x] = c[x] + 1; repVal[x] = av[x] :: else -> repAt[x] = c[x]; repVal[x] = v[x] fi }

#ifdef OLD_REPORTS
#define CURRENT(x) (repOf[x] != 0)
#else
#define CURRENT(x) (repOf[x] == version)
#endif
#ifdef ONE_REPORT
#define SAME(x, y) (CURRENT(x))
#else
#define SAME(x, y) (CURRENT(x) && CURRENT(y) && repAt[x] == repAt[y] && repVal[x] == repVal[y])
#endif

#ifdef ONE_ROUND_OF_REPORTS
#define CONFIRMED(x, y) SAME(x, y)
#else
#define CONFIRMED(x, y) (both[(x) + (y) - 1] == version)
#endif
#ifdef LIVELY_REPORT
#define FROZEN(x) true
#else
#define FROZEN(x) (fz[x] == repOf[x])
#endif
#define CONFIRM(x, y) \
  :: atomic { !taken && IS_CLOSE(version) && SAME(x, y) && FROZEN(x) && FROZEN(y) && both[(x) + (y) - 1] != version -> \
       both[(x) + (y) - 1] = version }

/* The new group serves with what was reported. So nothing else may be chosen at or above that. */
#define TAKE(x, y) \
  :: atomic { !taken && IS_CLOSE(version) && CONFIRMED(x, y) -> \
       top = repAt[x]; \
       if :: top > 0 -> choose(top, repVal[x]) :: else fi; \
       i = top + 1; \
       do :: i <= POS -> assert(decided[i] == 0); i++ :: else -> break od; \
       i = 0; taken = true; version++ }

/* The note of a freeze is written when the replica learns of the close. After a restart it counts, whether it was frozen or not. */
#ifdef CLOSED_IN_MEMORY
#define THAW(x) fz[x] = 0
#else
#define THAW(x) \
  if :: IS_CLOSE(map[x]) && !lrn[x] -> fz[x] = map[x] :: skip fi
#endif
#define CRASH(x) \
  :: atomic { crashes < CRASHES -> crashes++; k[x] = false; endProposal(x); THAW(x) }

/* The disk is lost, and with it the freeze and the map. The others take back the votes that they counted (P31). */
#define LOSE(x) \
  :: atomic { losses < LOSSES && !lrn[0] && !lrn[1] && !lrn[2] -> \
       losses++; c[x] = 0; v[x] = 0; clearOpen(x); endProposal(x); fz[x] = 0; map[x] = 0; vf[x] = 0; lrn[x] = true; \
       pp[x] = POS; \
       pv[0] = pv[0] & (7 - BIT(x)); pv[2] = pv[2] & (7 - BIT(x)); \
       i = 0; do :: i < 8 -> \
         if :: !MAJ(votes[i]) -> votes[i] = votes[i] & (7 - BIT(x)) :: else fi; i++ :: else -> break od; i = 0 }

#define TOP(y) (c[y] + (pr[y] > 0 || ab[y] > 0))
#define LATER(a, b) ((a) > (b) -> (a) : (b))
/* Both others are polled. A frozen one does not answer. */
#ifdef POLL_FROZEN
#define TELLS(y) (CHOSEN(y) + 1 >= vf[y])
#else
#define TELLS(y) (ACTIVE(y) && CHOSEN(y) + 1 >= vf[y])
#endif
#define RESTORE(x, y, z) \
  :: atomic { lrn[x] && TELLS(y) && TELLS(z) -> lrn[x] = false; vf[x] = LATER(TOP(y), TOP(z)) + 1 }

active proctype World() {
  byte i;
  do
  BEGIN(0, 1) BEGIN(2, 3)
  PROMISE(0, 0) PROMISE(0, 1) PROMISE(0, 2) PROMISE(2, 0) PROMISE(2, 1) PROMISE(2, 2)
  PROPOSE(0) PROPOSE(2)
  ACCEPT(0, 0, CHOSEN(0) + 1) ACCEPT(0, 1, CHOSEN(1) + 1) ACCEPT(0, 2, CHOSEN(2) + 1)
  ACCEPT(2, 0, CHOSEN(0) + 1) ACCEPT(2, 1, CHOSEN(1) + 1) ACCEPT(2, 2, CHOSEN(2) + 1)
  DECLARE(0) DECLARE(2)
  LEARN(0) LEARN(1) LEARN(2)
  FOLLOW(0) FOLLOW(1) FOLLOW(2)
  FREEZE(0) FREEZE(1) FREEZE(2)
  /* The coordinator writes the map only if nobody has written a newer version. */
  :: atomic { !taken && !IS_CLOSE(version) && version < 2 * ATTEMPTS -> version++ }
  :: atomic { !taken && IS_CLOSE(version) -> version++ }
  CONFIRM(0, 1) CONFIRM(0, 2) CONFIRM(1, 2)
  TAKE(0, 1) TAKE(0, 2) TAKE(1, 2)
#if CRASHES > 0
  CRASH(0) CRASH(1) CRASH(2)
#endif
#if LOSSES > 0
  LOSE(0) LOSE(1) LOSE(2)
  RESTORE(0, 1, 2) RESTORE(1, 0, 2) RESTORE(2, 0, 1)
#endif
  od
}
