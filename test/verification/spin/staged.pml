/*
 * Staged transactions (T23 to T25 in docs/internals/transactions.md).
 *
 * A coordinator changes the keys 0 and 1 in TRANSACTIONS transactions, of which key 0 is the primary key. Each follows the
 * one before as soon as that has its reply, and resolves its intents early. The changes depend on key 2 if CONDITION is set.
 * Otherwise key 2 is only looked at, and checked. Steps arrive at any time, and the coordinator may give up waiting for
 * them. Another node recovers, resolves and finishes. Keys are atomic registers, and a barrier has a bit for each transaction.
 */
#define KEYS 3
#define NONE 255
#ifndef TRANSACTIONS
#define TRANSACTIONS 1
#endif
#ifndef CONDITION
#define CONDITION 0
#endif
#define LISTED (2 + CONDITION)
#define BIT(t) (1 << (t))

mtype = { silent, undecided, committed, aborted, over, present, failed, placed };

byte stamp[KEYS];
byte intent[KEYS] = NONE;
/* A bit for each transaction. */
byte record[KEYS], barrier[KEYS], applied[KEYS];
mtype reply[2] = silent;
mtype outcome[2 * KEYS] = silent;
/* False: the call is not confirmed, or its condition has changed before it began. */
bool mayCommit = true;
bool hasBegun[2];
/* Key 2 has changed while the first transaction still lacked an intent, so certainly before that took effect. */
bool isLookStale;

/* The second transaction builds on the first. */
#define BASE(t, k) (k == 2 -> 0 : t)
#define OUTCOME(t, k) outcome[(t) * KEYS + (k)]
#ifdef BARRIER_HITS_STAGED
#define IS_BARRED(t, k) (barrier[k] & BIT(t))
#else
#define IS_BARRED(t, k) ((barrier[k] & BIT(t)) && intent[k] != t)
#endif
#ifdef STAGE_PASSES_BARRIER
#define IS_PREVENTED(t, k) false
#else
#define IS_PREVENTED(t, k) (barrier[k] & BIT(t))
#endif
#define VERDICT(t, k) (record[k] & BIT(t) -> committed : (stamp[k] > BASE(t, k) -> over : (IS_BARRED(t, k) -> aborted : undecided)))

inline commitAt(t, k, isEarly) {
  if
  :: intent[k] == t ->
     intent[k] = NONE;
     applied[k] = applied[k] | BIT(t);
     stamp[k] = stamp[k] + (k != 2);
     record[k] = record[k] | (k == 0 || isEarly -> BIT(t) : 0)
  :: else
  fi
}

inline removeAt(t, k) {
  if :: intent[k] == t -> intent[k] = NONE :: else fi
}

inline revoke(t, found) {
  atomic {
    removeAt(t, 0);
    if :: VERDICT(t, 0) == undecided -> barrier[0] = barrier[0] | BIT(t) :: else fi;
    found = VERDICT(t, 0)
  }
}

/* One operation, which first resolves the intent of the transaction before. If it fails, it changes nothing. */
proctype Stage(byte t; byte k) {
  atomic {
    bool follows = t == 1 && intent[k] == 0;
    if
    :: stamp[k] + (follows && k != 2) == BASE(t, k) && (intent[k] == NONE || follows) && !IS_PREVENTED(t, k) ->
#ifdef EARLY_WITHOUT_RECORD
       if :: follows -> commitAt(0, k, false) :: else fi;
#else
       if :: follows -> commitAt(0, k, true) :: else fi;
#endif
       intent[k] = t; OUTCOME(t, k) = placed
    :: else -> OUTCOME(t, k) = failed
    fi
  }
}

#define ALL_PLACED(t) (OUTCOME(t, 0) == placed && OUTCOME(t, 1) == placed && (LISTED == 2 || OUTCOME(t, 2) == placed))
#define ANY_FAILED(t) (OUTCOME(t, 0) == failed || OUTCOME(t, 1) == failed || OUTCOME(t, 2) == failed)

active proctype Coordinator() {
  byte t;
  mtype found;
  /* The origin of a call that travels may never confirm it (H3). */
  if :: mayCommit = false :: skip fi;
#ifndef STAGED_UNCONFIRMED
end: mayCommit;
#endif
next:
  atomic {
    hasBegun[t] = true; run Stage(t, 0); run Stage(t, 1);
#if CONDITION && !defined(CONDITION_WITHOUT_INTENT)
    run Stage(t, 2)
#endif
  }
  if
  :: atomic { ALL_PLACED(t) && (CONDITION || stamp[2] == 0) -> reply[t] = committed }
     if
     :: t + 1 < TRANSACTIONS -> t++; goto next
#ifdef RESOLVES_UNDECIDED
     :: atomic { commitAt(t, 1, false) }
#endif
     :: skip /* The other process does all that a coordinator would do now. */
     fi
  :: atomic { ANY_FAILED(t) -> reply[t] = aborted }
     atomic { removeAt(t, 0) }
     atomic { removeAt(t, 1) }
  /* An outcome is unknown, or a check has failed. */
  :: true ->
#ifdef GIVES_UP_WITHOUT_REVOKE
     reply[t] = aborted
#else
     revoke(t, found);
     reply[t] = (found == over -> silent : found);
     /* Another node has committed it. What was looked at goes into the reply if it passes its check now. */
#ifdef LOOK_STAYS_UNCHECKED
     assert(found != committed || CONDITION || !isLookStale)
#else
     assert(found != committed || CONDITION || stamp[2] != 0 || !isLookStale)
#endif
#endif
  fi
}

/* Decides a transaction whose grace period is over, ends its intents, and drops its records. */
active proctype Other() {
  byte t, k;
  mtype found, finding;
end:
  do
  :: atomic { if :: hasBegun[0] -> t = 0 :: hasBegun[1] -> t = 1 fi }
     atomic {
       found = (VERDICT(t, 0) == undecided && intent[0] == t -> present : VERDICT(t, 0));
       if :: found == undecided -> barrier[0] = barrier[0] | BIT(t); found = aborted :: else fi;
       finding = present; k = 1
     }
     if
     :: found == present ->
        do
        :: atomic {
#ifdef CONDITION_WITHOUT_INTENT
             k < 2 && finding == present ->
#else
             k < LISTED && finding == present ->
#endif
             finding = (VERDICT(t, k) == undecided && intent[k] == t -> present : VERDICT(t, k));
#ifdef FULL_STORE_TAKES_NO_BARRIER
             if :: finding == undecided -> finding = aborted :: else fi;
#else
             if :: finding == undecided -> barrier[k] = barrier[k] | BIT(t); finding = aborted :: else fi;
#endif
             k++
           }
        :: else -> break
        od;
#ifdef RECOVERY_ALWAYS_ABORTS
        finding = aborted;
#endif
        if
        :: finding == present || finding == committed -> atomic { commitAt(t, 0, false) }
        :: else -> revoke(t, found)
        fi
     :: found == committed ->
        atomic { commitAt(t, 1, false) }
        atomic { commitAt(t, 2, false) }
        atomic { record[0] = record[0] & ~BIT(t) }
     :: else ->
        atomic { removeAt(t, 0); removeAt(t, 2) }
        atomic { removeAt(t, 1) }
     fi;
     atomic { t = 0; k = 0; found = silent; finding = silent }
  /* An early record names the primary key, whose intent ends first. Until then it pins its key (T15). */
  :: atomic { record[1] & 1 ->
#ifndef EARLY_RECORD_FORGOTTEN
       commitAt(0, 0, false);
#endif
     }
     atomic { record[1] = record[1] & ~1 }
  od
}

/* A plain write, or the abort of another transaction that has key 0 as its primary key. */
active proctype Outside() {
  byte k;
end:
  atomic {
    if
    :: if :: k = 0 :: k = 1 :: k = 2 fi;
       if :: intent[k] == NONE && (k == 2 || TRANSACTIONS == 1) -> stamp[k]++; isLookStale = k == 2 && !ALL_PLACED(0); mayCommit = mayCommit && !(CONDITION && k == 2 && !applied[0] && intent[0] == NONE) :: else fi
    :: barrier[0] = barrier[0] | 1
    fi;
    k = 0
  }
}

#define HAS(t, k) ((applied[k] & BIT(t)) || intent[k] == t)
/* No intent is lost once a transaction has its reply or a change of it is visible. An aborted one changes nothing. */
#define IS_WHOLE(t) (!(reply[t] == committed || ((applied[0] | applied[1]) & BIT(t))) || (HAS(t, 0) && HAS(t, 1)))
#define STAYS_ABORTED(t) (reply[t] != aborted || !((applied[0] | applied[1]) & BIT(t)))

active proctype Judge() {
  byte holder;
  bool hadReply, isNew;
end:
  if
  :: assert(IS_WHOLE(0) && IS_WHOLE(1) && STAYS_ABORTED(0) && STAYS_ABORTED(1) && (mayCommit || !(applied[0] & 1)))
  /* A read of key 1 that begins after the reply sees the change. It waits while the transaction is undecided. */
  :: atomic { hadReply = reply[0] == committed; holder = intent[1]; isNew = applied[1] & 1 }
#ifndef READ_PASSES_STAGED
endRead: holder != 0 || VERDICT(0, 0) != undecided;
#endif
     atomic { assert(!hadReply || isNew || VERDICT(0, 0) == committed || (VERDICT(0, 0) == over && (applied[1] & 1))) }
  fi
}
