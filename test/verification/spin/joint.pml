/*
 * Joint commits (J1 to J7 in docs/internals/joint-commits.md). Commits compete with each other, with a plain write and with
 * a strong read. Messages are facts that stay true, so each can be lost, repeated or late. A step of a replica is durable
 * when it ends, except that applying waits for a flush. The register is one variable, because a key is linearizable.
 *
 * Entries go into three places, and sets of places are bits: 1 is the next position of key a, 2 that of key b, and 4 the
 * position of key a above 1. Whatever wants place 4 begins only when place 1 is decided, which a replica may not know.
 *
 * The replicas of a group differ only in their state. So each step ends by sorting them, which leaves one state for all
 * that differ only in the names of the replicas.
 */
#ifndef N
#define N 3 /* replicas of a group */
#endif
#ifndef GROUPS
#define GROUPS 1 /* with 2, each key has a group of its own */
#endif
#ifndef RECOVERS
#define RECOVERS 1 /* 0: no holder asks for a verdict */
#endif
/* Sets of places: those that each commit fills, and those that must stay empty because it reads the entry below. */
#ifndef WRITES0
#define WRITES0 1
#endif
#ifndef READS0
#define READS0 0
#endif
#ifndef WRITES1
#define WRITES1 0 /* no second commit */
#endif
#ifndef READS1
#define READS1 0
#endif
/* The place of the plain write, and that whose entry the strong read must find. 0: there is none. */
#ifndef PLAIN
#define PLAIN 0
#endif
#ifndef READ
#define READ 0
#endif
#ifndef FORGETS
#define FORGETS 0 /* 1: replicas restart, settle and forget, and the register drops verdicts */
#endif
#ifndef UNASKED
#define UNASKED 0 /* 1: one replica is no member of the commits */
#endif
#ifndef LOSSES
#define LOSSES 0 /* 1: a disk is lost. The first commit is from before that, and the second one from after it */
#endif

#ifndef COPIES
#define COPIES 0 /* 1: the lost disk is first an unconfirmed copy, from before the first commit or from while it was held */
#endif

#define ALL (N * GROUPS)
#define MAJORITY (N / 2 + 1)
#define COMMIT 1
#define ABORT 2

/* What a replica knows of a commit. */
#define HOLDS 1
#define HAS_RECORD 2
#define UNFLUSHED 4 /* it shows the new entries from memory */
#define CLOSED 8
#define DROPPED_READS 16 /* only in a mutant */
#define REMEMBERED 31
/* What it has sent about the commit. "Held" is both a vote and a testimony. */
#define SENT_HELD 32
#define SENT_NOT_HELD 64
#define SETTLED 128
/* Its durable entries, as two sets of places, and its other state. */
#define CHOSEN(places) (places)
#define VOTED(places) ((places) << 3) /* it has accepted the plain write */
#define SAW_OLD 64
#define NO_MEMBER 128
#define LOST 256
#define RESTORED 512
#define FENCED 1024
#define POLLED_EMPTY 2048
#define UNCONFIRMED 4096

short state[3 * ALL];
#define ofCommit(c, r) state[3 * (r) + (c)]
#define ofKeys(r) state[3 * (r) + 2]
#define is(flags, flag) (((flags) & (flag)) != 0)
#define set(flags, flag) flags = flags | (flag)
#define clear(flags, flag) flags = flags & ~(flag)

/* `verdict` is the first one that anybody has learned. Only assertions and messages depend on it. */
typedef Commit { byte inRegister; byte verdict; bool hasProposedAbort; bool isUnanimous; bool isFinished }
Commit commits[2];
#define THIS commits[c]
byte decided; /* the places whose entry is chosen */
bool isPlainChosen, isReading, hasLoss, hasCopy, isMemberLost;
hidden int i, j, spare, count, inFirst, inSecond;

#define placesAt(r) (GROUPS == 1 -> 7 : ((r) < N -> 5 : 2))
#define writes(c) ((c) == 0 -> WRITES0 : WRITES1)
#define reads(c) ((c) == 0 -> READS0 : READS1)
#define below(places) ((places) >> 2)
#define upTo(places) ((places) | below(places))
#define ofSameKeys(places) (upTo(places) | ((places) & 1) << 2)
#define hasBase(places, chosen) ((below(places) & ~(chosen)) == 0)
#define unflushed(c, r) (is(ofCommit(c, r), UNFLUSHED) -> upTo(writes(c)) & placesAt(r) : 0)
#define shown(r) (ofKeys(r) | CHOSEN(unflushed(0, r) | unflushed(1, r)))

/* J1 and J2: the places that a holder checks, and the keys that it holds. */
#ifdef JOINT_HOLDS_SOME_KEYS
#define COVERED 1
#else
#define COVERED 7
#endif
#ifdef JOINT_READ_KEY_UNCHECKED
#define checked(c) (writes(c) & COVERED)
#else
#define checked(c) ((writes(c) | reads(c)) & COVERED)
#endif
#ifdef JOINT_READ_KEY_NOT_HELD
#define heldReads(c, r) 0
#else
#define heldReads(c, r) ((ofCommit(c, r) & (HOLDS | DROPPED_READS)) == HOLDS -> ofSameKeys(reads(c) & COVERED) : 0)
#endif
#define heldWrites(c, r) (is(ofCommit(c, r), HOLDS) -> ofSameKeys(writes(c) & COVERED) : 0)
#define writtenAt(r) (heldWrites(0, r) | heldWrites(1, r))
#define heldAt(r) (writtenAt(r) | heldReads(0, r) | heldReads(1, r))
#ifdef JOINT_HOLDS_TOUCHED_KEY
#define isUntouched(places, r) !is(shown(r), CHOSEN(places))
#else
#define isUntouched(places, r) !is(shown(r), CHOSEN(places) | VOTED(places))
#endif
#if defined(JOINT_HOLDS_TWO)
#define isFree(c, r) true
#elif defined(JOINT_WRITE_PASSES_READ_HOLD)
#define isFree(c, r) !is(writtenAt(r) & placesAt(r), writes(c))
#else
#define isFree(c, r) (!is(heldAt(r) & placesAt(r), writes(c)) && !is(writtenAt(r) & placesAt(r), reads(c)))
#endif
#ifdef JOINT_WRITES_PASS
#define answersWrite(r) true
#else
#define answersWrite(r) !is(heldAt(r), PLAIN)
#endif
#ifdef JOINT_READS_PASS
#define answersRead(r) true
#else
#define answersRead(r) !is(writtenAt(r), READ)
#endif

/* J3 and J4: what the counts of `tally` prove. */
#define inEachGroup(least) (inFirst >= (least) && (GROUPS == 1 || inSecond >= (least)))
#if defined(JOINT_MAJORITY_NEEDS_NO_REGISTER)
#define haveAllHeld inEachGroup(MAJORITY)
#elif defined(JOINT_ALL_BUT_ONE_NEED_NO_REGISTER)
#define haveAllHeld inEachGroup(N - 1)
#elif defined(JOINT_ONE_GROUP_IS_UNANIMOUS)
#define haveAllHeld (inFirst == N && inSecond >= MAJORITY)
#else
#define haveAllHeld inEachGroup(N)
#endif
#if defined(JOINT_COMMITS_BY_MINORITY)
#define haveEnoughHeld inEachGroup(MAJORITY - 1)
#elif defined(JOINT_COMMITS_BY_ONE_GROUP)
#define haveEnoughHeld (inFirst >= MAJORITY)
#else
#define haveEnoughHeld inEachGroup(MAJORITY)
#endif
#ifdef JOINT_UNANIMOUS_AFTER_ABORT
#define mayBeUnanimous true
#else
#define mayBeUnanimous !THIS.hasProposedAbort
#endif
#ifdef JOINT_HOLDS_AFTER_INQUIRY
#define TESTIFIED SENT_NOT_HELD
#else
#define TESTIFIED (SENT_NOT_HELD | CLOSED)
#endif

/* J5 and J6 */
#ifdef JOINT_BEHIND_HOLDER_SKIPS_ENTRY
#define takesEntries(c, r) hasBase(writes(c), shown(r))
#else
#define takesEntries(c, r) true
#endif
#if defined(JOINT_SETTLES_BEFORE_FLUSH)
#define UNSETTLED HOLDS
#elif defined(JOINT_SETTLES_WHILE_HOLDING)
#define UNSETTLED UNFLUSHED
#else
#define UNSETTLED (HOLDS | UNFLUSHED)
#endif
#if defined(JOINT_FINISHES_AT_MAJORITY)
#define haveAllSettled inEachGroup(MAJORITY)
#elif defined(JOINT_FINISHES_IN_ONE_GROUP)
#define haveAllSettled (inFirst == N)
#else
#define haveAllSettled inEachGroup(N)
#endif
#ifdef JOINT_PRUNES_UNFINISHED
#define mayPrune true
#else
#define mayPrune THIS.isFinished
#endif
/* A write of the register fills its gaps with the commits that this replica knows as committed. */
#if defined(JOINT_FILLS_UNDECIDED)
#define mayFill (THIS.verdict != ABORT)
#elif defined(JOINT_FILLS_ABORTED)
#define mayFill (THIS.verdict != 0)
#else
#define mayFill (THIS.verdict == COMMIT)
#endif
#ifdef JOINT_DROPS_WITHOUT_MARK
#define FORGOTTEN (HAS_RECORD | CLOSED)
#else
#define FORGOTTEN HAS_RECORD
#endif

/* J7. Only the losses of members count. */
#define votes(r) ((ofKeys(r) & (LOST | RESTORED)) != LOST && !is(ofKeys(r), UNCONFIRMED))
/* P30 */
#ifdef JOINT_COPY_TESTIFIES
#define mayDeny(r) true
#else
#define mayDeny(r) !is(ofKeys(r), UNCONFIRMED)
#endif
#ifdef JOINT_COPY_RECOVERS
#define mayRecover(r) true
#else
#define mayRecover(r) !is(ofKeys(r), UNCONFIRMED)
#endif
#ifdef JOINT_LOST_DISK_TESTIFIES
#define canTell(c, r) true
#else
#define canTell(c, r) !((c) == 0 && (ofKeys(r) & (LOST | NO_MEMBER)) == LOST)
#endif
#ifdef JOINT_HOLDS_BEHIND_FENCE
#define namesKnownLosses(c, r) true
#else
#define namesKnownLosses(c, r) (!isMemberLost || is(ofKeys(r), FENCED | LOST) == ((c) == 1))
#endif
#ifdef JOINT_LEARNER_HOLDS
#define mayHold(r) true
#else
#define mayHold(r) votes(r)
#endif
/* The poll sees only durable entries, and does not wait for the second commit. */
#if defined(JOINT_POLL_PASSES_HOLD)
#define answersPoll(r) !is(ofCommit(0, r), UNFLUSHED)
#elif defined(JOINT_POLL_PASSES_UNFLUSHED)
#define answersPoll(r) !is(ofCommit(0, r), HOLDS)
#else
#define answersPoll(r) !is(ofCommit(0, r), HOLDS | UNFLUSHED)
#endif

/* Counts, by group, the replicas that have one of these flags of the commit, or one of these other flags. */
inline tally(flags, otherFlags) {
  inFirst = 0; inSecond = 0;
  for (i : 0 .. ALL - 1) {
    count = is(ofCommit(c, i), flags) || is(ofKeys(i), otherFlags);
    inFirst = inFirst + (i < N -> count : 0); inSecond = inSecond + (i < N -> 0 : count)
  }
}

/* The commit takes effect at its verdict. So none of its places may have got an entry before. */
inline decide(value) {
  assert(THIS.verdict == 0 || THIS.verdict == value);
  if
  :: THIS.verdict == 0 && value == COMMIT -> assert(!is(decided, writes(c) | reads(c))); set(decided, writes(c))
  :: else
  fi;
  THIS.verdict = value
}

inline propose(wish) {
#ifdef JOINT_LAST_VERDICT_COUNTS
  THIS.inRegister = wish;
#else
  THIS.inRegister = (THIS.inRegister == 0 -> wish : THIS.inRegister);
#endif
  decide(THIS.inRegister)
}

/* The coordinator is a holder. It may abort at any time before it knows that all hold. */
inline coordinate() {
  tally(SENT_HELD, 0);
  if
  :: haveAllHeld && mayBeUnanimous -> THIS.isUnanimous = true; decide(COMMIT)
  :: haveEnoughHeld -> propose(COMMIT)
  :: THIS.hasProposedAbort = true;
#ifdef JOINT_ABORT_NEEDS_NO_REGISTER
     decide(ABORT)
#else
     propose(ABORT)
#endif
  fi
}

/* A holder judges any majority of the testimonies. `j` of them say "not held". */
inline recover() {
  tally(SENT_NOT_HELD, 0);
  j = inFirst + inSecond;
  tally(SENT_HELD | SENT_NOT_HELD, 0);
  if
#if defined(JOINT_RECOVERY_ABORTS)
  :: inEachGroup(MAJORITY) -> propose(ABORT)
#elif defined(JOINT_RECOVERY_COMMITS)
  :: inEachGroup(MAJORITY) -> propose(COMMIT)
#else
  :: inEachGroup(MAJORITY) && j > 0 -> propose(ABORT)
#endif
  /* The second group is silent, and a majority of the first one holds. No verdict is safe then. */
#if defined(JOINT_ONE_GROUP_ABORTS)
  :: true -> tally(SENT_HELD, 0); if :: inFirst >= MAJORITY -> propose(ABORT) :: else fi
#elif defined(JOINT_ONE_GROUP_COMMITS)
  :: true -> tally(SENT_HELD, 0); if :: inFirst >= MAJORITY -> propose(COMMIT) :: else fi
#endif
  :: true -> tally(SENT_HELD, 0); if :: inEachGroup(MAJORITY) -> propose(COMMIT) :: else fi
  fi
}

inline flush() {
#ifdef JOINT_APPLIES_BELOW_CHOSEN
  clear(ofKeys(r), CHOSEN(4) | VOTED(4));
#endif
  set(ofKeys(r), CHOSEN(unflushed(c, r))); clear(ofCommit(c, r), UNFLUSHED)
}

inline apply() {
  set(ofCommit(c, r), (THIS.verdict == COMMIT && takesEntries(c, r) -> UNFLUSHED : 0));
  clear(ofCommit(c, r), HOLDS);
  if :: !FORGETS -> flush() :: else fi
}

/* The verdict and the unflushed entries are gone. A commit that is not settled is held again, also if it had ended. */
inline restart() {
  clear(ofCommit(c, r), HOLDS | UNFLUSHED);
#ifndef JOINT_START_FORGETS_HOLDS
  set(ofCommit(c, r), ((ofCommit(c, r) & (HAS_RECORD | SETTLED)) == HAS_RECORD -> HOLDS : 0))
#endif
}

/* Counts the replicas of the place's group that have this flag, among the flags of their keys. */
inline tallyAt(place, flag) {
  count = 0;
  for (i : 0 .. ALL - 1) { count = count + (is(placesAt(i), place) && is(ofKeys(i), flag)) }
}

inline acceptPlainWrite() {
  set(ofKeys(r), VOTED(PLAIN) | CHOSEN(below(PLAIN)));
  tallyAt(PLAIN, VOTED(PLAIN));
  if
  :: count >= MAJORITY && !isPlainChosen -> assert(!is(decided, PLAIN)); set(decided, PLAIN); isPlainChosen = true
  :: else
  fi
}

inline answerWithOldEntry() {
  set(ofKeys(r), SAW_OLD);
  tallyAt(READ, SAW_OLD);
  assert(count < MAJORITY)
}

/* What the replica has sent stays true. Its votes on the plain write are void, as repair.pml shows. */
inline loseDisk() {
  hasLoss = true; isMemberLost = !is(ofKeys(r), NO_MEMBER);
  ofKeys(r) = ofKeys(r) & (SAW_OLD | NO_MEMBER) | LOST;
  clear(ofCommit(0, r), REMEMBERED)
}

/* The copy does not know yet that it is old. It stays without a vote until a peer reveals that. */
inline startOnCopy() {
  hasCopy = true;
  ofKeys(r) = ofKeys(r) & (SAW_OLD | NO_MEMBER) | UNCONFIRMED;
  clear(ofCommit(0, r), REMEMBERED);
  if :: is(ofCommit(0, r), SENT_HELD) -> set(ofCommit(0, r), HOLDS | HAS_RECORD) :: true fi
}

#define isAfter(a, b) (ofKeys(a) != ofKeys(b) -> ofKeys(a) > ofKeys(b) : \
  (ofCommit(0, a) != ofCommit(0, b) -> ofCommit(0, a) > ofCommit(0, b) : ofCommit(1, a) > ofCommit(1, b)))

inline sortReplicas() {
  i = 1;
  do
  :: i == ALL -> break
  :: i < ALL && i % N != 0 && isAfter(i - 1, i) ->
     for (j : 3 * i .. 3 * i + 2) { spare = state[j]; state[j] = state[j - 3]; state[j - 3] = spare }
     i--
  :: else -> i++
  od
}

#define OWN ofCommit(c, r)
#define exists(c) (hasBase(writes(c) | reads(c), decided) && ((c) == 0 || LOSSES == 0 || hasLoss))
#define learnable(r) (decided & placesAt(r) & ~heldAt(r) & ~ofKeys(r))

active proctype world() {
  byte c, r;
  set(ofKeys(N - 1), (UNASKED -> NO_MEMBER : 0));
  end: do :: atomic {
    do :: r < ALL - 1 -> r++ :: break od;
    if :: c = 0 :: WRITES1 != 0 -> c = 1 fi;
    if
    /* J1. The replica need not have the base. */
    :: exists(c) && !is(ofKeys(r), NO_MEMBER) && !is(OWN, HAS_RECORD | CLOSED) && namesKnownLosses(c, r) && mayHold(r) &&
       isUntouched(checked(c) & placesAt(r), r) && isFree(c, r) -> set(OWN, HOLDS | HAS_RECORD | SENT_HELD)
#ifdef JOINT_VOTES_BEFORE_FLUSH
    :: is(OWN, HOLDS) -> clear(OWN, HOLDS | HAS_RECORD)
#endif
#ifdef JOINT_READ_HOLD_IN_MEMORY
    :: is(OWN, HOLDS) -> set(OWN, DROPPED_READS)
#endif
    /* J3 and J4 */
    :: is(OWN, HOLDS) && !THIS.isUnanimous && !is(ofKeys(r), UNCONFIRMED) -> coordinate()
    :: RECOVERS && exists(c) && !is(OWN, HAS_RECORD) && canTell(c, r) && mayDeny(r) -> set(OWN, TESTIFIED)
#ifdef JOINT_TESTIFIES_BEFORE_FLUSH
    :: is(OWN, CLOSED) -> clear(OWN, CLOSED)
#endif
    :: RECOVERS && is(OWN, HOLDS) && mayRecover(r) -> recover()
    /* J5 */
#ifdef JOINT_RELEASES_BY_TIME
    :: is(OWN, HOLDS) -> clear(OWN, HOLDS)
#endif
    :: THIS.verdict != 0 && is(OWN, HOLDS) -> apply()
    :: is(OWN, UNFLUSHED) -> flush()
    :: FORGETS && is(OWN, HAS_RECORD) -> restart()
    /* J6. A replica settles a commit that it does not hold without knowing its verdict. */
    :: FORGETS && exists(c) && !is(OWN, UNSETTLED) -> set(OWN, CLOSED | SETTLED)
    :: FORGETS && r == 0 && !THIS.isFinished -> tally(SETTLED, NO_MEMBER); THIS.isFinished = haveAllSettled
    :: THIS.isFinished && is(OWN, SETTLED) -> clear(OWN, FORGOTTEN)
    :: is(OWN, HAS_RECORD) && THIS.inRegister == 0 && mayFill -> propose(COMMIT)
    :: r == 0 && mayPrune -> THIS.inRegister = 0
    /* Paxos on a key: the plain write, catch-up, and a strong read that begins after its entry was chosen. */
    :: c == 0 && is(placesAt(r), PLAIN) && hasBase(PLAIN, decided) && votes(r) && answersWrite(r) &&
       !is(shown(r), CHOSEN(PLAIN)) -> acceptPlainWrite()
    :: c == 0 && is(learnable(r), ofSameKeys(PLAIN | READ)) -> set(ofKeys(r), CHOSEN(learnable(r) & ofSameKeys(PLAIN | READ)))
    :: c + r == 0 && is(decided, READ) -> isReading = true
    :: c == 0 && isReading && is(placesAt(r), READ) && votes(r) && answersRead(r) &&
       !is(shown(r), CHOSEN(READ) | VOTED(READ)) -> answerWithOldEntry()
    /* J7 and P31: fence, poll, vote. If a peer has an entry, the replica never votes for these places. */
    :: c == 0 && COPIES && !hasCopy -> startOnCopy()
    :: c == 0 && LOSSES && !hasLoss && (!COPIES || is(ofKeys(r), UNCONFIRMED)) -> loseDisk()
    :: c == 0 && hasLoss && !is(ofKeys(r), LOST) -> set(ofKeys(r), FENCED)
    :: c == 0 && is(ofKeys(r), FENCED) && (!isMemberLost || answersPoll(r)) && !is(ofKeys(r), CHOSEN(7) | VOTED(7)) ->
       tallyAt(7, FENCED); set(ofKeys(r), (count == N - 1 -> POLLED_EMPTY : 0))
    :: c == 0 && is(ofKeys(r), LOST) -> tallyAt(7, POLLED_EMPTY); set(ofKeys(r), (count == N - 1 -> RESTORED : 0))
    :: else
    fi;
    d_step { sortReplicas(); c = 0; r = 0 }
  } od
}
