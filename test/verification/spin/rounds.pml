/*
 * Rounds whose reads are checked instead of locked (T17 in docs/internals/transactions.md).
 *
 * A round is three commands of one connection: write `own`, read `other`, write `primary`. The first two take effect
 * when the intent is chosen, the third with the decision. `truth` is the state of one server that runs them at these
 * moments. A round cannot know then whether it will commit, so it guesses, and only runs with right guesses are judged.
 * Keys are atomic registers, and a value is its stamp. transactions.pml has records, barriers and late messages.
 */
#define KEYS 4
#ifndef ROUNDS
#define ROUNDS 2
#endif
#define NONE 255

mtype = { undecided, committed, aborted };

byte value[KEYS], truth[KEYS];
byte intent[KEYS] = NONE;
mtype verdict[ROUNDS] = undecided;
bool willCommit[ROUNDS];
bool wrong;
byte ended;

inline anyKey(key) {
  if :: key = 0 :: key = 1 :: key = 2 fi
}

inline resolve(key, round) {
  if
  :: intent[key] == round -> value[key] = value[key] + (verdict[round] == committed); intent[key] = NONE
  :: else
  fi
}

/* What a key shows, given the value and the intent that were read from it. */
#define SHOWN(found, holder) (holder == NONE -> found : found + (verdict[holder] == committed))
#define HELD(holder) (holder != NONE && verdict[holder] == undecided)

proctype Round(byte me; byte own; byte other; byte primary) {
  byte baseOwn, baseOther, basePrimary, found, holder;
  /* Loads return past states, and wait for nothing. */
  baseOwn = SHOWN(value[own], intent[own]);
  baseOther = SHOWN(value[other], intent[other]);
  basePrimary = SHOWN(value[primary], intent[primary]);
  atomic {
    if
    :: value[own] == baseOwn && intent[own] == NONE -> intent[own] = me
    :: else -> goto finish
    fi;
    if
    :: willCommit[me] = true;
       wrong = wrong || truth[own] != baseOwn || truth[other] != baseOther;
       truth[own]++;
#ifdef PRIMARY_BEFORE_READ
       truth[primary]++;
#endif
    :: skip
    fi
  }
#ifndef NO_CHECK
  atomic { found = value[other]; holder = intent[other] }
  if
#ifndef CHECK_PASSES_INTENT
  :: HELD(holder) -> goto finish
#endif
  :: SHOWN(found, holder) != baseOther -> goto finish
  :: else
  fi;
#endif
  atomic {
    if
    :: verdict[me] == undecided && value[primary] == basePrimary && intent[primary] == NONE ->
       verdict[me] = committed;
       value[primary]++;
#ifndef PRIMARY_BEFORE_READ
       wrong = wrong || truth[primary] != basePrimary;
       truth[primary]++;
#endif
    :: skip /* any other reason to abort */
    fi
  }
finish:
  verdict[me] = (verdict[me] == undecided -> aborted : verdict[me]);
  atomic { resolve(own, me); ended++ }
}

proctype PlainWrite() {
  byte key;
  anyKey(key);
  atomic { intent[key] == NONE -> wrong = wrong || truth[key] != value[key]; value[key]++; truth[key]++; ended++ }
}

/* Stamps rise by one, so a value was true during the read if it lies between the truths at its start and its end. */
proctype Read() {
  byte key, first, found, holder;
  atomic { anyKey(key); first = truth[key]; found = value[key]; holder = intent[key] }
#ifndef READ_DOES_NOT_WAIT
  if
  :: !HELD(holder)
  :: atomic { HELD(holder) -> verdict[holder] = aborted } /* the grace period is over */
  fi;
#endif
  atomic { wrong = wrong || SHOWN(found, holder) < first || SHOWN(found, holder) > truth[key]; ended++ }
}

init {
  atomic {
    run Round(0, 0, 1, 2);
    if
    :: run Round(1, 0, 1, 2) :: run Round(1, 0, 2, 1) :: run Round(1, 1, 0, 2)
    :: run Round(1, 1, 2, 0) :: run Round(1, 2, 0, 1) :: run Round(1, 2, 1, 0)
    :: run Round(1, 1, 0, 3)
    fi;
    run PlainWrite();
    run Read()
  }
  ended == 4;
  assert(!wrong || willCommit[0] != (verdict[0] == committed) || willCommit[1] != (verdict[1] == committed))
}
