/*
 * Runs of a restore on one key, beside a client and an operator (W1 and W2 in docs/internals/jobs.md). The key and the list of
 * rights are atomic registers. A node serves each write of a run in three steps, at any later time, also after the run has ended.
 */
#ifndef RUNS
#define RUNS 2
#endif
#define BIT(n) (1 << (n))

byte stamp, count;
/* As bits, the runs that have the right, and those that have started. */
byte writing, started;
/* The runs that must no longer write, and those of them after whose end the client has written. */
byte outdated, overtaken;
chan requests = [RUNS] of { byte };

active [RUNS] proctype Run() {
  byte seen;
  d_step { seen = count; started = started | BIT(_pid) };
  if
#ifndef OLDER_RUN_BEGINS
  :: d_step { count > seen -> skip }
  :: atomic { count == seen ->
#else
  :: atomic { true ->
#endif
       count++;
#ifdef EARLIER_RIGHT_STAYS
       writing = writing | BIT(_pid);
#else
       writing = BIT(_pid);
#endif
       outdated = outdated | (started & ~BIT(_pid))
     };
     requests ! _pid;
     d_step {
#ifndef RIGHT_OUTLASTS_RUN
       writing = writing & ~BIT(_pid);
#endif
       outdated = outdated | BIT(_pid)
     }
  fi
}

active [2] proctype Node() {
  byte job, loaded;
  bool mayWrite;
end:
  do
  :: requests ? job ->
#ifdef CHECK_BEFORE_LOAD
     mayWrite = (writing & BIT(job)) != 0;
     loaded = stamp;
#else
     loaded = stamp;
     mayWrite = (writing & BIT(job)) != 0;
#endif
     d_step {
       if
#ifdef COMMIT_WITHOUT_CONDITION
       :: mayWrite ->
#else
       :: mayWrite && stamp == loaded ->
#endif
          assert(!(overtaken & BIT(job)));
          stamp++
       :: else -> skip
       fi
     }
  od
}

active proctype Client() {
  d_step { stamp++; overtaken = overtaken | outdated };
  d_step { stamp++; overtaken = overtaken | outdated }
}

active proctype Operator() {
  if
  :: d_step { count++; writing = 0; outdated = outdated | started }
  :: skip
  fi
}
