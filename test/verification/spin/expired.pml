/*
 * A list leaves out an expired value without a tombstone (L10 in docs/internals/lists.md).
 *
 * All three replicas hold the value as chosen. The model has the position above it, whose leader is replica 0. A
 * replica whose time has not passed the expiry time proposes RENEWAL there, and any other one TOMBSTONE. A message stays
 * in the network permanently, so it can arrive at any time.
 */
#define RENEWAL 1
#define TOMBSTONE 2
#define FAST 1
/* The number of ordinary ballots: 1 or 2. */
#ifndef BALLOTS
#define BALLOTS 2
#endif

/* The replica's time has passed the expiry time. */
bool isLate[3];
/* It has promised that its time stays there, and that promise is durable. */
bool isHeld[3], isHeldDurably[3];
/* Durable votes. */
byte promised[3], acceptedAt[3], accepted[3];
/* A renewal at the fast ballot, whose record is on its way to the disk. */
bool isWriting[3];
bool hasSubmit, hasFastAccept, isLeftOut;
/* The Accept of each ordinary ballot, and the votes for each ballot. */
byte proposal[4], votes[4];

#define IS_UNTOUCHED(replica) (promised[replica] == 0 && !isWriting[replica])
#define IS_MAJORITY(set) ((set) == 3 || (set) >= 5)
#define IS_RENEWED_AT(ballot) (proposal[ballot] == RENEWAL && IS_MAJORITY(votes[ballot]))
#define IS_RENEWED (IS_RENEWED_AT(2) || IS_RENEWED_AT(3) || (IS_MAJORITY(votes[FAST]) && votes[FAST] % 2 == 1))

inline flush(replica) {
  if
  :: isWriting[replica] ->
     promised[replica] = FAST; acceptedAt[replica] = FAST; accepted[replica] = RENEWAL;
     votes[FAST] = votes[FAST] | (1 << replica); isWriting[replica] = false
  :: else
  fi
}

#ifdef LATE_SUBMIT_GRANTED
#define MAY_GRANT true
#else
#define MAY_GRANT !isLate[0]
#endif
#ifdef LATE_FAST_ACCEPTED
#define MAY_ACCEPT_FAST(replica) true
#else
#define MAY_ACCEPT_FAST(replica) !isLate[replica]
#endif
#ifdef TIME_PROMISE_IN_MEMORY
#define SURVIVES(replica) false
#else
#define SURVIVES(replica) isHeldDurably[replica]
#endif

inline acceptOrdinary(replica, ballot) {
  proposal[ballot] != 0 && promised[replica] <= ballot ->
  flush(replica);
  promised[replica] = ballot; acceptedAt[replica] = ballot; accepted[replica] = proposal[ballot];
  votes[ballot] = votes[ballot] | (1 << replica)
}

active [3] proctype Replica() {
  byte self = _pid;
end:
  do
  :: atomic { !isHeld[self] -> isLate[self] = !isLate[self] }
  :: atomic { self != 0 && !isLate[self] -> hasSubmit = true }
  :: atomic {
       self == 0 && IS_UNTOUCHED(0) && (!isLate[0] || (hasSubmit && MAY_GRANT)) ->
       isWriting[0] = true; hasFastAccept = true
     }
  :: atomic { self != 0 && hasFastAccept && IS_UNTOUCHED(self) && MAY_ACCEPT_FAST(self) -> isWriting[self] = true }
  :: atomic { isWriting[self] -> flush(self) }
  :: atomic { acceptOrdinary(self, 2) }
  :: atomic { acceptOrdinary(self, 3) }
     /* A crash. */
  :: atomic { isWriting[self] = false; isHeld[self] = SURVIVES(self) }
  od
}

inline prepare(replica) {
  promised[replica] < ballot ->
  flush(replica);
  promised[replica] = ballot;
  if :: acceptedAt[replica] > bestAt -> bestAt = acceptedAt[replica]; best = accepted[replica] :: else fi
}

/* The proposer need not be among those that promise. */
active [BALLOTS] proctype Proposer() {
  byte ballot = _pid - 1, other, best, bestAt;
end1:
  if
  :: atomic { prepare(0); if :: other = 1 :: other = 2 fi }
  :: atomic { prepare(1); other = 2 }
  fi;
end2:
  atomic { prepare(other); other = 0; bestAt = 0 }
  atomic {
    if
    :: best != 0 -> proposal[ballot] = best
    :: best == 0 && !(isLate[0] && isLate[1] && isLate[2]) -> proposal[ballot] = RENEWAL
    :: best == 0 && (isLate[0] || isLate[1] || isLate[2]) -> proposal[ballot] = TOMBSTONE
    fi;
    best = 0
  }
}

inline promiseTime(replica) {
  atomic { isLate[replica] -> isHeld[replica] = true }
  atomic {
    isHeld[replica] -> isHeldDurably[replica] = true;
#ifndef EARLIER_VOTES_NOT_DURABLE
    flush(replica)
#endif
  }
}

#if defined(BARE_PROMISE_PASSED)
#define PASSES(replica) (accepted[replica] == 0)
#else
#define PASSES(replica) (promised[replica] == 0)
#endif

active proctype List() {
end:
#if defined(ONE_ROUND_OF_QUESTIONS)
  promiseTime(0); PASSES(0); promiseTime(1); PASSES(1); promiseTime(2); PASSES(2);
#elif defined(MAJORITY_PASSES)
  promiseTime(0); promiseTime(1); promiseTime(2); PASSES(1); PASSES(2);
#elif defined(MAJORITY_PROMISES_TIME)
  promiseTime(0); promiseTime(1); PASSES(0); PASSES(1); PASSES(2);
#else
  promiseTime(0); promiseTime(1); promiseTime(2);
  if :: PASSES(0); PASSES(1); PASSES(2) :: PASSES(2); PASSES(1); PASSES(0) fi;
#endif
  isLeftOut = true
}

active proctype Check() {
end:
  atomic { isLeftOut && (IS_RENEWED || !isLate[0] || !isLate[1] || !isLate[2]) -> assert(false) }
}
