/*
 * One call that travels from its origin to a host (H1 to H5 in docs/internals/hosts.md). The host makes up to ATTEMPTS
 * attempts, each with a primary key of its own. A message is a flag, which its receiver may see late, in any order, or
 * never. A process that stops is a dead node. The origin may give the host up at any moment.
 */
#ifndef ATTEMPTS
#define ATTEMPTS 2
#endif
#define N (ATTEMPTS + 1)

/* By attempt, from 1: the primary key, and whether the stamp of the witness has risen. */
bool hasRecord[N], isPassed[N], isBarred[N], hasWitnessRisen[N];
/* Messages. */
bool offer[N], confirm[N], done[N], received;
/* No step of the protocol reads these. */
byte applied, appliedAs;

active proctype Host() {
  byte t;
  do
  :: t < ATTEMPTS -> t++; offer[t] = true;
     if
     :: atomic {
#ifndef DECIDES_UNCONFIRMED
          confirm[t] &&
#endif
          !isPassed[t] && !isBarred[t] ->
#ifndef NO_RECORD_FOR_ONE_KEY
          hasRecord[t] = true;
#endif
          isPassed[t] = true; applied++; appliedAs = t; assert(applied == 1)
        };
        break
     :: skip /* the attempt has certainly lost */
     fi
  od;
  done[t] = true;
#ifndef DROPS_UNRECEIVED
  received;
#endif
  hasRecord[t] = false
}

active proctype Origin() {
  byte t, last;
  bool isCommitted, isOver;
  do
  :: atomic {
       select(t : 1 .. ATTEMPTS);
       if
#ifdef CONFIRMS_OLDER_OFFER
       :: offer[t] -> last = t; confirm[t] = true
#endif
       :: offer[t] && t > last -> last = t; confirm[t] = true
       :: done[t] -> goto reply
       :: skip
       fi
     }
  :: break
  od;
  if :: last == 0 -> goto itself :: else fi;
  atomic {
    isCommitted = hasRecord[last]; isOver = isPassed[last];
#ifndef ASKS_WITHOUT_ABORT
    isBarred[last] = true
#endif
  }
  if
  :: isCommitted -> goto reply
#ifndef WITNESS_IGNORED
  :: !isCommitted && isOver && hasWitnessRisen[last] -> goto unknown
#endif
  :: else
  fi;
itself:
  atomic { applied++; assert(applied == 1) }
#ifdef CONFIRMS_AFTER_RECALL
  confirm[ATTEMPTS] = true;
#endif
  goto unknown;
reply:
  assert(applied == 1 && appliedAs == last);
  received = true;
unknown:
  skip
}

/* Any node that finishes a record (T15). */
active [ATTEMPTS] proctype Sweep() {
  byte t = _pid - 1;
  hasRecord[t];
#ifndef DROPS_WITHOUT_WITNESS
  hasWitnessRisen[t] = true;
#endif
  hasRecord[t] = false
}

/* Other writers, other resolvers, and collections. */
active proctype Others() {
  byte t;
  do
  :: atomic {
       select(t : 1 .. ATTEMPTS);
       if :: isPassed[t] = true :: isBarred[t] = true :: hasWitnessRisen[t] = true fi;
       t = 0
     }
  od
}
