/*
 * Joint commits (J1 to J8 in docs/internals/decisions/0018-joint-commits.md), seen from one position of each of two keys.
 * Commits compete with each other, with a plain write and with a strong read. Messages are facts that stay true, so each
 * can be lost, repeated or late. A step of a replica is durable when it ends, except that applying waits for a flush.
 *
 * The replicas of a group differ only in their state. So each step ends by sorting them, which leaves one state for all
 * that differ only in the names of the replicas.
 */
#ifndef N
#define N 3 /* replicas of a group */
#endif
#ifndef GROUPS
#define GROUPS 1 /* with 2, each key has a group of its own, and the first group keeps the verdicts */
#endif
#ifndef ROUNDS
#define ROUNDS 1 /* recoveries of each commit, at most 2 */
#endif
/* Sets of keys: those that each commit writes, and those that it only reads. */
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
/* The key of the plain write, and that of the strong read, as sets. 0: there is none. */
#ifndef PLAIN
#define PLAIN 0
#endif
#ifndef READ
#define READ 0
#endif
#ifndef FORGETS
#define FORGETS 0 /* 1: replicas crash before their flush, confirm, and forget */
#endif
#ifndef UNASKED
#define UNASKED 0 /* 1: the coordinator suspects a replica, and sends it no commit */
#endif
#ifndef LOSSES
#define LOSSES 0 /* 1: a disk is lost. The first commit is from before that, and the second one from after it */
#endif

#define ALL (N * GROUPS)
#define MAJORITY (N / 2 + 1)
#define COMMIT 1
#define ABORT 2

/* What a replica remembers of a commit. */
#define HOLDS 1
#define HAS_HELD 2
#define KNOWS 4
#define PROMISED(n) (4 << (n)) /* rounds 1 and 2 */
#define ACCEPTED(n) (32 << (n)) /* rounds 0 to 2; round 0 is the coordinator's */
#define REMEMBERED 255
#define UNFLUSHED 256
#define MARKED 512
#define DROPPED_READS 1024 /* only in a mutant */
/* What it has sent about the commit. */
#define SENT_HELD 2048
#define SENT_CONFIRMATION 4096
#define SENT_PROMISE(n) (4096 << (n))
#define SENT_ACCEPTED(n) (32768 << (n))
/* Its keys, as two sets, and its other state. */
#define CHOSEN(keys) (keys)
#define VOTED(keys) ((keys) << 2) /* it has accepted the plain write */
#define SAW_OLD 16
#define SUSPECTED 32
#define LOST 64
#define RESTORED 128
#define FENCED 256
#define POLLED_EMPTY 512

int state[3 * ALL];
#define ofCommit(c, r) state[3 * (r) + (c)]
#define ofKeys(r) state[3 * (r) + 2]
#define is(flags, flag) (((flags) & (flag)) != 0)
#define set(flags, flag) flags = flags | (flag)
#define clear(flags, flag) flags = flags & ~(flag)

typedef Round { byte proposal; byte best; bool sawRefusal }
typedef Commit { Round rounds[3]; byte verdict; bool isFinished }
Commit commits[2];
#define ROUND commits[c].rounds[n]
byte decidedKeys; /* the keys whose next entry is chosen */
bool isPlainChosen, isReading, hasLoss;
hidden int i, j, spare, count, inHome, inOther;

#define keysAt(r) (GROUPS == 1 -> 3 : 1 << ((r) / N))
#define isHome(r) ((r) < N)
#define writes(c) ((c) == 0 -> WRITES0 : WRITES1)
#define reads(c) ((c) == 0 -> READS0 : READS1)

/* J1 and J2: the keys that a holder checks, and those that it holds. */
#ifdef JOINT_HOLDS_SOME_KEYS
#define COVERED 1
#else
#define COVERED 3
#endif
#ifdef JOINT_READ_KEY_UNCHECKED
#define checked(c) (writes(c) & COVERED)
#else
#define checked(c) ((writes(c) | reads(c)) & COVERED)
#endif
#ifdef JOINT_READ_KEY_NOT_HELD
#define heldReads(c, r) 0
#else
#define heldReads(c, r) ((ofCommit(c, r) & (HOLDS | DROPPED_READS)) == HOLDS -> reads(c) & COVERED : 0)
#endif
#define heldWrites(c, r) (is(ofCommit(c, r), HOLDS) -> writes(c) & COVERED : 0)
#define writtenAt(r) (heldWrites(0, r) | heldWrites(1, r))
#define heldAt(r) (writtenAt(r) | heldReads(0, r) | heldReads(1, r))
#ifdef JOINT_HOLDS_TOUCHED_KEY
#define isUntouched(keys, r) !is(ofKeys(r), CHOSEN(keys))
#else
#define isUntouched(keys, r) !is(ofKeys(r), CHOSEN(keys) | VOTED(keys))
#endif
#if defined(JOINT_HOLDS_TWO)
#define isFree(c, r) true
#elif defined(JOINT_WRITE_PASSES_READ_HOLD)
#define isFree(c, r) !is(writtenAt(r) & keysAt(r), writes(c))
#else
#define isFree(c, r) (!is(heldAt(r) & keysAt(r), writes(c)) && !is(writtenAt(r) & keysAt(r), reads(c)))
#endif
#define hasAnswered(c, r) is(ofCommit(c, r), REMEMBERED)
#if defined(JOINT_HOLDS_AFTER_INQUIRY)
#define isNew(c, r) !is(ofCommit(c, r), HAS_HELD | KNOWS)
#elif defined(JOINT_OTHER_GROUP_HOLDS_AFTER_INQUIRY)
#define isNew(c, r) (isHome(r) -> !hasAnswered(c, r) : !is(ofCommit(c, r), HAS_HELD | KNOWS))
#else
#define isNew(c, r) !hasAnswered(c, r)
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

/* J7: a lost disk. */
#define votes(r) ((ofKeys(r) & (LOST | RESTORED)) != LOST)
#ifdef JOINT_LOST_DISK_ANSWERS
#define takesPart(c, r) !is(ofCommit(c, r), MARKED)
#else
#define takesPart(c, r) (!is(ofCommit(c, r), MARKED) && !((c) == 0 && is(ofKeys(r), LOST)))
#endif
#ifdef JOINT_HOLDS_BEHIND_FENCE
#define namesKnownLosses(c, r) true
#else
#define namesKnownLosses(c, r) (LOSSES == 0 || is(ofKeys(r), FENCED | LOST) == ((c) == 1))
#endif
#ifdef JOINT_LEARNER_HOLDS
#define mayHold(r) true
#else
#define mayHold(r) votes(r)
#endif
#ifdef JOINT_POLL_PASSES_HOLD
#define answersPoll(r) true
#else
#define answersPoll(r) (heldAt(r) == 0)
#endif

/* J3, J4 and J8: what the counts of `tally` prove. */
#ifdef JOINT_COMMITS_BY_ONE_GROUP
#define inEachGroup(least) (inHome >= (least))
#else
#define inEachGroup(least) (inHome >= (least) && (GROUPS == 1 || inOther >= (least)))
#endif
#if defined(JOINT_MAJORITY_NEEDS_NO_ROUND)
#define isUnanimous inEachGroup(MAJORITY)
#elif defined(JOINT_ALL_BUT_ONE_NEED_NO_ROUND)
#define isUnanimous inEachGroup(N - 1)
#elif defined(JOINT_ONE_GROUP_IS_UNANIMOUS)
#define isUnanimous (inHome == N && inOther >= MAJORITY)
#else
#define isUnanimous inEachGroup(N)
#endif
#ifdef JOINT_COMMITS_BY_MINORITY
#define hasEnoughHolders inEachGroup(MAJORITY - 1)
#else
#define hasEnoughHolders inEachGroup(MAJORITY)
#endif
#ifdef JOINT_RECOVERY_ASKS_ONE_GROUP
#define hasEnoughPromises (inHome >= MAJORITY)
#else
#define hasEnoughPromises (inHome >= MAJORITY && (GROUPS == 1 || inOther >= MAJORITY))
#endif
#if defined(JOINT_RECOVERY_ABORTS)
#define freeChoice ABORT
#elif defined(JOINT_RECOVERY_COMMITS)
#define freeChoice COMMIT
#else
#define freeChoice (ROUND.sawRefusal -> ABORT : COMMIT)
#endif
#ifdef JOINT_RECOVERY_IGNORES_ACCEPTED
#define recovered freeChoice
#else
#define recovered (ROUND.best > 0 -> commits[c].rounds[ROUND.best - 1].proposal : freeChoice)
#endif
#define hasPromisedAbove(n, flags) ((n) < 1 && is(flags, PROMISED(1)) || (n) < 2 && is(flags, PROMISED(2)))
/* The highest round in which the replica has accepted a verdict, plus one. */
#define highestAccepted(flags) (is(flags, ACCEPTED(2)) -> 3 : (is(flags, ACCEPTED(1)) -> 2 : is(flags, ACCEPTED(0))))

/* J6 */
#ifdef JOINT_CONFIRMS_UNFLUSHED
#define isSettled(flags) !is(flags, HOLDS)
#else
#define isSettled(flags) !is(flags, HOLDS | UNFLUSHED)
#endif
#if defined(JOINT_FINISHES_AT_MAJORITY)
#define isConfirmed inEachGroup(MAJORITY)
#elif defined(JOINT_FINISHES_IN_ONE_GROUP)
#define isConfirmed (inHome == N)
#else
#define isConfirmed inEachGroup(N)
#endif

/* Counts, by group, the replicas that have this flag of the commit, or one of these other flags. */
inline tally(flag, otherFlags) {
  inHome = 0; inOther = 0;
  for (i : 0 .. ALL - 1) {
    count = is(ofCommit(c, i), flag) || is(ofKeys(i), otherFlags);
    if :: isHome(i) -> inHome = inHome + count :: else -> inOther = inOther + count fi
  }
}

/* The commit takes effect at its verdict. So none of its keys may have got a further entry before. */
inline decide(value) {
  assert(commits[c].verdict == 0 || commits[c].verdict == value);
  if
  :: commits[c].verdict == 0 && value == COMMIT -> assert(!is(decidedKeys, writes(c) | reads(c))); set(decidedKeys, writes(c))
  :: else
  fi;
  commits[c].verdict = value
}

inline coordinate() {
  tally(SENT_HELD, 0);
  if
  :: isUnanimous -> ROUND.proposal = COMMIT; decide(COMMIT)
  :: hasEnoughHolders -> ROUND.proposal = COMMIT
  :: ROUND.proposal = ABORT;
#ifdef JOINT_ABORT_NEEDS_NO_ROUND
     decide(ABORT)
#endif
  fi
}

inline promise() {
  set(ofCommit(c, r), PROMISED(n) | SENT_PROMISE(n));
  ROUND.sawRefusal = ROUND.sawRefusal || !is(ofCommit(c, r), HAS_HELD);
  if :: highestAccepted(ofCommit(c, r)) > ROUND.best -> ROUND.best = highestAccepted(ofCommit(c, r)) :: else fi
}

inline recover() {
  tally(SENT_PROMISE(n), 0);
  if
  :: hasEnoughPromises ->
     ROUND.proposal = recovered; ROUND.best = 0; ROUND.sawRefusal = false;
     for (i : 0 .. ALL - 1) { clear(ofCommit(c, i), SENT_PROMISE(n)) }
  :: else
  fi
}

inline accept() {
  set(ofCommit(c, r), ACCEPTED(n) | SENT_ACCEPTED(n) | (n > 0 -> PROMISED(n) : 0));
  tally(SENT_ACCEPTED(n), 0);
  if :: inHome >= MAJORITY -> decide(ROUND.proposal) :: else fi
}

inline apply() {
  clear(ofCommit(c, r), HOLDS);
  if
  :: commits[c].verdict == COMMIT ->
     set(ofKeys(r), CHOSEN(writes(c) & keysAt(r))); set(ofCommit(c, r), (FORGETS -> UNFLUSHED : 0))
  :: else
  fi
}

inline crashBeforeFlush() {
  clear(ofCommit(c, r), UNFLUSHED); clear(ofKeys(r), CHOSEN(writes(c)));
#ifndef JOINT_START_FORGETS_HOLDS
  if :: is(ofCommit(c, r), HAS_HELD) -> set(ofCommit(c, r), HOLDS) :: else fi
#endif
}

inline forget() {
  clear(ofCommit(c, r), REMEMBERED);
#ifndef JOINT_DROPS_WITHOUT_MARK
  set(ofCommit(c, r), MARKED)
#endif
}

/* Counts the replicas of the key's group that have this flag, among the flags of their keys. */
inline tallyAtKey(key, flag) {
  count = 0;
  for (i : 0 .. ALL - 1) { count = count + (is(keysAt(i), key) && is(ofKeys(i), flag)) }
}

inline acceptPlainWrite() {
  set(ofKeys(r), VOTED(PLAIN));
  tallyAtKey(PLAIN, VOTED(PLAIN));
  if
  :: count >= MAJORITY && !isPlainChosen -> assert(!is(decidedKeys, PLAIN)); set(decidedKeys, PLAIN); isPlainChosen = true
  :: else
  fi
}

inline answerWithOldEntry() {
  set(ofKeys(r), SAW_OLD);
  tallyAtKey(READ, SAW_OLD);
  assert(count < MAJORITY)
}

/* What the replica has sent stays true. Its votes on the plain write are void, as repair.pml shows. */
inline loseDisk() {
  hasLoss = true;
  ofKeys(r) = ofKeys(r) & SAW_OLD | LOST;
  clear(ofCommit(0, r), REMEMBERED | UNFLUSHED | MARKED)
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

active proctype world() {
  byte c, r, n;
  set(ofKeys(N - 1), (UNASKED -> SUSPECTED : 0));
  end: do :: atomic {
    do :: r < ALL - 1 -> r++ :: break od;
    if :: c = 0 :: WRITES1 != 0 -> c = 1 fi;
    if :: n = 0 :: ROUNDS > 0 -> n = 1 :: ROUNDS > 1 -> n = 2 fi;
    if
    /* J1 */
    :: n == 0 && !is(ofKeys(r), SUSPECTED) && takesPart(c, r) && namesKnownLosses(c, r) && mayHold(r) && isNew(c, r) &&
       isUntouched(checked(c) & keysAt(r), r) && isFree(c, r) -> set(ofCommit(c, r), HOLDS | HAS_HELD | SENT_HELD)
#ifdef JOINT_READ_HOLD_IN_MEMORY
    :: is(ofCommit(c, r), HOLDS) -> set(ofCommit(c, r), DROPPED_READS)
#endif
    /* J3 and J4 */
    :: n == 0 && r == 0 && ROUND.proposal == 0 -> coordinate()
    :: n > 0 && ROUND.proposal == 0 && takesPart(c, r) && !hasPromisedAbove(n - 1, ofCommit(c, r)) -> promise()
    :: n > 0 && r == 0 && ROUND.proposal == 0 -> recover()
    :: ROUND.proposal != 0 && isHome(r) && takesPart(c, r) && !hasPromisedAbove(n, ofCommit(c, r)) -> accept()
    /* J5 */
#ifdef JOINT_RELEASES_BY_TIME
    :: n == 0 && is(ofCommit(c, r), HOLDS) -> clear(ofCommit(c, r), HOLDS)
#endif
    :: n == 0 && commits[c].verdict != 0 && is(ofCommit(c, r), HOLDS) -> apply()
    :: n == 0 && is(ofCommit(c, r), UNFLUSHED) -> clear(ofCommit(c, r), UNFLUSHED)
    :: n == 0 && is(ofCommit(c, r), UNFLUSHED) -> crashBeforeFlush()
    /* J6. A lost disk has nothing to confirm. */
    :: n == 0 && FORGETS && commits[c].verdict != 0 && takesPart(c, r) && isSettled(ofCommit(c, r)) ->
       set(ofCommit(c, r), KNOWS | SENT_CONFIRMATION)
    :: n == 0 && r == 0 && FORGETS && commits[c].verdict != 0 && !commits[c].isFinished ->
       tally(SENT_CONFIRMATION, SUSPECTED | (c == 0 -> LOST : 0)); commits[c].isFinished = isConfirmed
    :: n == 0 && commits[c].isFinished && takesPart(c, r) -> forget()
    /* Paxos on a key: the plain write, catch-up, and a strong read that begins after the key's entry was chosen. */
    :: n + c == 0 && is(keysAt(r), PLAIN) && votes(r) && answersWrite(r) && !is(ofKeys(r), CHOSEN(PLAIN)) -> acceptPlainWrite()
    :: n + c == 0 && is(decidedKeys & keysAt(r) & ~heldAt(r), PLAIN | READ) ->
       set(ofKeys(r), CHOSEN(decidedKeys & keysAt(r) & ~heldAt(r) & (PLAIN | READ)))
    :: n + c + r == 0 && is(decidedKeys, READ) -> isReading = true
    :: n + c == 0 && isReading && is(keysAt(r), READ) && votes(r) && answersRead(r) &&
       !is(ofKeys(r), CHOSEN(READ) | VOTED(READ)) -> answerWithOldEntry()
    /* J7 and P31: fence, poll, vote. If a peer has an entry, the replica never votes for this position. */
    :: n + c == 0 && LOSSES && !hasLoss -> loseDisk()
    :: n + c == 0 && hasLoss && !is(ofKeys(r), LOST) -> set(ofKeys(r), FENCED)
    :: n + c == 0 && is(ofKeys(r), FENCED) && answersPoll(r) && !is(ofKeys(r), CHOSEN(3) | VOTED(3)) ->
       tallyAtKey(3, FENCED); set(ofKeys(r), (count == N - 1 -> POLLED_EMPTY : 0))
    :: n + c == 0 && is(ofKeys(r), LOST) -> tallyAtKey(3, POLLED_EMPTY); set(ofKeys(r), (count == N - 1 -> RESTORED : 0))
    :: else
    fi;
    d_step { sortReplicas(); c = 0; r = 0; n = 0 }
  } od
}
