/*
 * A backup beside writes (C28 in docs/internals/backup-format.md). Two keys have the same three replicas. Each change
 * needs the votes of a majority for each of its keys, and takes effect at any later time, as a write whose votes are on
 * their way or a transaction with intents. The backup copies the keys one by one, and then reads again what the replicas
 * report. Nothing holds the writes, so the rule must be safe without that.
 */
#ifndef CHANGES
#define CHANGES 3
#endif
/* The keys of change c, as bits: one, the other, both. */
#define KEYS(c) ((c) % 3 + 1)
#define BIT(n) (1 << (n))
#define IS_MAJORITY(set) ((set) == 3 || (set) >= 5)

byte stamp[2];
/* By key: the replicas that have voted for the present change. */
byte voters[2];
/* By replica, the keys: with a vote whose outcome it does not know; of those, the ones from before its start; its notes. */
byte undecided[3], inherited[3], noted[3];
byte sessions;

#if defined(UNDECIDED_NOT_LISTED)
#define LIST(r) 0
#elif defined(INHERITED_NOT_LISTED)
#define LIST(r) (undecided[r] & ~inherited[r])
#else
#define LIST(r) undecided[r]
#endif

#ifdef SINGLE_WRITES_UNNOTED
#define IS_NOTED (KEYS(change) == 3)
#else
#define IS_NOTED true
#endif

#define VOTE(k, r) :: d_step { change < CHANGES && (KEYS(change) & BIT(k)) && !(voters[k] & BIT(r)) -> \
  voters[k] = voters[k] | BIT(r); undecided[r] = undecided[r] | BIT(k); inherited[r] = inherited[r] & ~BIT(k); \
  noted[r] = noted[r] | (IS_NOTED && (sessions & BIT(r)) -> BIT(k) : 0) }
#define LEARN(k, r) :: d_step { (undecided[r] & BIT(k)) && !(voters[k] & BIT(r)) -> \
  undecided[r] = undecided[r] & ~BIT(k); inherited[r] = inherited[r] & ~BIT(k) }
/* A later restart ends the session, which is the same as a replica that no longer reports. */
#define RESTART(r) :: d_step { !(sessions & BIT(r)) && inherited[r] != undecided[r] -> inherited[r] = undecided[r] }
#define HAS_VOTES(k) (!(KEYS(change) & BIT(k)) || IS_MAJORITY(voters[k]))

active proctype Cluster() {
  byte change;
end:
  do
  VOTE(0, 0) VOTE(0, 1) VOTE(0, 2) VOTE(1, 0) VOTE(1, 1) VOTE(1, 2)
  LEARN(0, 0) LEARN(0, 1) LEARN(0, 2) LEARN(1, 0) LEARN(1, 1) LEARN(1, 2)
  RESTART(0)
  :: d_step {
       change < CHANGES && HAS_VOTES(0) && HAS_VOTES(1) ->
       stamp[0] = stamp[0] + (KEYS(change) & 1); stamp[1] = stamp[1] + (KEYS(change) >> 1);
       voters[0] = 0; voters[1] = 0; change++
     }
  od
}

#define OPEN(r) :: d_step { !(sessions & BIT(r)) -> sessions = sessions | BIT(r); noted[r] = LIST(r) }
#define REPORT(r) :: d_step { (sessions & BIT(r)) && !(answered & BIT(r)) -> \
  answered = answered | BIT(r); reported = reported | noted[r]; noted[r] = LIST(r) }

inline copy() { saved[0] = stamp[0]; saved[1] = stamp[1] }

inline readAgain(k) {
  d_step {
    if
    :: (reported & BIT(k)) && saved[k] != stamp[k] -> saved[k] = stamp[k]; isChanged = true
    :: else -> skip
    fi
  }
}

active proctype Backup() {
  byte saved[2], answered, reported;
  bool isChanged;
  /* No step of the protocol reads it. */
  byte moment[2];
#ifdef COPY_BEFORE_NOTES
  copy();
#endif
  do
  OPEN(0) OPEN(1) OPEN(2)
  :: IS_MAJORITY(sessions) -> break
  od;
#ifndef COPY_BEFORE_NOTES
  copy();
#endif
  do
  :: d_step { moment[0] = stamp[0]; moment[1] = stamp[1]; answered = 0; reported = 0; isChanged = false };
     do
     REPORT(0) REPORT(1) REPORT(2)
#ifdef ONE_REPORT_COUNTS
     :: answered != 0 -> break
#else
     :: IS_MAJORITY(answered) -> break
#endif
     od;
     readAgain(0);
     readAgain(1);
     if
#ifdef ONE_ROUND_OF_CORRECTIONS
     :: break
#else
     :: !isChanged -> break
     :: else -> skip
#endif
     fi
  od;
  assert(saved[0] == moment[0] && saved[1] == moment[1])
}
