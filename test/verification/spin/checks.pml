/*
 * Transactions that check the keys which they only read (T18 in docs/internals/transactions.md).
 *
 * `truth` is one server that runs each such transaction at the start of its last round of checks. A transaction cannot
 * know then whether it will commit, so it guesses, and only runs with right guesses are judged. Keys are atomic
 * registers. Each change turns an absent key into a present one or back, so a key is absent after an even number of
 * changes. A collection raises the stamp of an absent key. transactions.pml has records, barriers and late messages.
 */
#define KEYS 3
#define NONE 255
/* Plain writes and collections. */
#ifndef CHANGES
#define CHANGES 1
#endif
/* 1: there is a second transaction, and a read. */
#ifndef RIVAL
#define RIVAL 1
#endif

mtype = { undecided, committed, aborted };

byte changes[KEYS], stamp[KEYS], truth[KEYS];
byte intent[KEYS] = NONE;
mtype verdict[2] = undecided;
bool willCommit[2], holds[2], isReadLocked[KEYS];
bool wrong;
byte ended;

#define IS_NEW(k) (intent[k] == NONE -> 0 : verdict[intent[k]] == committed)
#define STAMP(k) (stamp[k] + IS_NEW(k))
#define PRESENT(k) ((changes[k] + IS_NEW(k)) % 2)
#define HELD(holder) (holder != NONE && holds[holder] && verdict[holder] == undecided)
#define FREE(k) (intent[k] == NONE && !isReadLocked[k])

inline anyKey(key) {
  if :: key = 0 :: key = 1 :: key = 2 fi
}

inline resolve(k) {
  if
  :: intent[k] == me -> stamp[k] = STAMP(k); changes[k] = changes[k] + IS_NEW(k); intent[k] = NONE
  :: else
  fi
}

inline load(k) {
  atomic { base[k] = STAMP(k); seen[k] = PRESENT(k) }
}

inline place(k) {
  atomic { if :: stamp[k] == base[k] && FREE(k) -> intent[k] = me :: else -> goto finish fi }
}

inline check(k) {
  atomic {
    if
#ifndef CHECK_PASSES_HOLDER
    :: HELD(intent[k]) -> goto finish
#endif
    :: else ->
      if
      :: STAMP(k) == base[k]
      :: STAMP(k) != base[k] && !seen[k] && !PRESENT(k) ->
         base[k] = STAMP(k);
#ifndef ONE_LOOK
         again = true
#endif
      :: else -> goto finish
      fi
    fi
  }
}

inline takeEffect() {
  willCommit[me] = true;
  wrong = wrong || truth[0] % 2 != seen[0] || truth[1] % 2 != seen[1] || truth[2] % 2 != seen[2];
  truth[primary]++;
  truth[second] = truth[second] + writesSecond
}

proctype Checked(byte me; byte primary; byte second; byte third; bool writesSecond) {
  byte base[KEYS];
  bool seen[KEYS], again;
  load(primary); load(second); load(third);
#ifndef PRIMARY_WITHOUT_INTENT
  place(primary);
#endif
  if :: writesSecond -> place(second) :: else fi;
round:
  atomic { again = false; if :: takeEffect() :: skip fi }
  if :: !writesSecond -> check(second) :: else fi;
  check(third);
  atomic {
    if
    :: again && !willCommit[me] -> goto round
    :: !again && verdict[me] == undecided && stamp[primary] == base[primary] && (FREE(primary) || intent[primary] == me) ->
       verdict[me] = committed; intent[primary] = me; resolve(primary)
    :: skip /* any reason to abort */
    fi
  }
finish:
  atomic { verdict[me] = (verdict[me] == undecided -> aborted : verdict[me]); resolve(primary) }
  atomic { resolve(second); ended++ }
}

/* The other way to commit, which takes effect at its decision (T1 to T3). */
proctype Locking(byte me; byte primary; byte second; byte third; bool writesSecond) {
  byte base[KEYS];
  bool seen[KEYS];
  load(primary); load(second); load(third);
  place(second);
  atomic { if :: stamp[third] == base[third] && FREE(third) -> isReadLocked[third] = true :: else -> goto finish fi }
  atomic {
    if
    :: stamp[primary] == base[primary] && FREE(primary) ->
       takeEffect(); verdict[me] = committed; intent[primary] = me; resolve(primary)
    :: skip
    fi
  }
finish:
  atomic { verdict[me] = (verdict[me] == undecided -> aborted : verdict[me]); isReadLocked[third] = false }
  atomic { resolve(second); ended++ }
}

proctype Outside() {
  byte key, left = CHANGES;
  do
  :: atomic {
       left > 0 -> left--; anyKey(key);
       if
       :: FREE(key) -> wrong = wrong || truth[key] != changes[key]; stamp[key]++; changes[key]++; truth[key]++
       :: FREE(key) && !PRESENT(key) -> stamp[key]++
       :: skip
       fi;
       key = 0
     }
  :: atomic { left == 0 -> ended++; break }
  od
}

proctype Read() {
  byte key, first, found, holder;
  atomic { anyKey(key); first = truth[key]; found = changes[key]; holder = intent[key] }
  atomic {
#ifndef READ_PASSES_HOLDER
    if :: HELD(holder) -> verdict[holder] = aborted :: else fi; /* it has waited, perhaps for the whole grace period */
#endif
    found = found + (holder == NONE -> 0 : verdict[holder] == committed);
    wrong = wrong || found < first || found > truth[key];
    key = 0; first = 0; found = 0; holder = 0; ended++
  }
}

init {
  atomic {
    holds[0] = true;
    if :: run Checked(0, 0, 1, 2, false) :: run Checked(0, 0, 1, 2, true) fi;
#if RIVAL
    if
    :: holds[1] = true;
       if :: run Checked(1, 2, 0, 1, false) :: run Checked(1, 2, 1, 0, true) :: run Checked(1, 0, 2, 1, true) fi
    :: run Locking(1, 1, 2, 0, true)
    :: run Locking(1, 2, 0, 1, true)
    fi;
    run Read();
#endif
    run Outside()
  }
  ended == 2 + 2 * RIVAL;
  assert(!wrong || willCommit[0] != (verdict[0] == committed) || willCommit[1] != (verdict[1] == committed))
}
