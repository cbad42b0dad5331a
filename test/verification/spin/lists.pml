/*
 * A list of two keys shows one moment (L11 in docs/internals/lists.md).
 *
 * A key is a counter of its changes, and exists while that is odd. Key 0 begins present, and key 1 absent. A write goes to
 * the disks of three replicas, each at its own time, and takes effect with the second one. An intent is such a write
 * too, but takes effect later, without any record. A strong read is one step; plogdb.pml checks it.
 *
 * With SCRIPT, the list belongs to a call: it is not corrected, and must be true at the moment of the intents of the call.
 * With RANGE too, it is that of a transaction (L12). Key 0 may have been loaded before the list, and the keys that were read
 * are checked before the notes are taken.
 */
#ifndef WRITES
#define WRITES 2
#endif
#ifndef SCRIPT
#define SCRIPT 0
#endif
#ifndef RANGE
#define RANGE 0
#endif
#define AT(replica, key) (2 * (replica) + (key))
#define UNREAD 255

/* The change that has taken effect, and the newest one that was proposed. */
byte stamp[2], proposed[2];
bool isIntent[2];
/* By replica and key: the durable change, the one on its way to the disk, and what the list has made the replica note. */
byte durable[6], writing[6];
bool isNoted[6], isNoting[3], hasLostNotes[3];
byte writes;
/* One bit for each state of the two keys that has existed since the list began. */
byte seen;

#define STATE (stamp[0] % 2 + 2 * (stamp[1] % 2))
#define HAS(replica, key) (durable[AT(replica, key)] == proposed[key])
#define IS_STORED(key) (HAS(0, key) + HAS(1, key) + HAS(2, key) >= 2)

inline takeEffect(key) { stamp[key] = proposed[key]; isIntent[key] = false; seen = seen | (1 << STATE) }

proctype Key(byte key) {
end:
  do
  :: atomic {
       writes < WRITES && stamp[key] == proposed[key] -> writes++; proposed[key]++;
       if :: isIntent[key] = true :: skip fi
     }
  :: atomic { isIntent[key] && IS_STORED(key) -> takeEffect(key) }
  od
}

proctype Disk(byte replica; byte key) {
end:
  do
  :: atomic {
       writing[AT(replica, key)] == 0 && !HAS(replica, key) ->
       writing[AT(replica, key)] = proposed[key]; isNoted[AT(replica, key)] = isNoting[replica]
     }
  :: atomic {
       writing[AT(replica, key)] != 0 -> durable[AT(replica, key)] = writing[AT(replica, key)]; writing[AT(replica, key)] = 0;
       if :: !isIntent[key] && IS_STORED(key) -> takeEffect(key) :: else fi
     }
  od
}

/* The newest record has an intent, or is not known to be chosen. Then it leaves the key in doubt (L2). */
#define IS_DOUBTFUL(replica, key) (durable[AT(replica, key)] > stamp[key])

inline ask(replica, key) {
  atomic { isFirst = !isNoting[replica]; isNoting[replica] = true; isAsked[replica] = true }
#ifndef LIST_BEFORE_EARLIER_RECORDS
  !isFirst || writing[AT(replica, 0)] + writing[AT(replica, 1)] == 0;
#endif
  atomic {
    isFirst = false;
    answers = answers | (IS_DOUBTFUL(replica, key) -> 3 : 1 << (durable[AT(replica, key)] % 2))
  }
}

inline page(key) {
  if :: ask(0, key); ask(1, key) :: ask(1, key); ask(2, key) fi;
  atomic {
    if
    :: read[key] != UNREAD -> listed[key] = read[key] % 2
    :: read[key] == UNREAD && answers == 3 -> read[key] = stamp[key]; listed[key] = stamp[key] % 2
    :: else -> listed[key] = answers - 1
    fi;
    answers = 0
  }
}

inline take(replica) {
  atomic {
    if
    :: isAsked[replica] ->
#ifndef LOST_NOTES_ARE_EMPTY
       isLost = isLost || hasLostNotes[replica];
#endif
       noted[0] = noted[0] || isNoted[AT(replica, 0)]; noted[1] = noted[1] || isNoted[AT(replica, 1)];
       isNoted[AT(replica, 0)] = false; isNoted[AT(replica, 1)] = false
    :: else
    fi
  }
}

inline readAgain(key) { isChanged = isChanged || read[key] != stamp[key]; read[key] = stamp[key]; listed[key] = stamp[key] % 2 }

proctype List() {
  bool listed[2], noted[2], isAsked[3], isFirst, isLost, isChanged;
  byte read[2] = UNREAD, answers, moment;
  seen = 1 << STATE;
  if :: atomic { RANGE -> read[0] = stamp[0] } :: skip fi;
  page(0); page(1);
  do
  :: moment = (SCRIPT -> STATE : 0);
#if RANGE && !defined(RANGE_KEYS_UNCHECKED)
     atomic { if :: read[0] != UNREAD -> readAgain(0) :: else fi }
     atomic { if :: read[1] != UNREAD -> readAgain(1) :: else fi }
#endif
#ifndef NOTES_OF_ONE_MEMBER
     take(0); take(2);
#endif
     take(1);
     if
     :: isLost || (SCRIPT && ((noted[0] && read[0] == UNREAD) || (noted[1] && read[1] == UNREAD))) -> break
     :: else
     fi;
     if
     :: !SCRIPT && (noted[0] || noted[1]) ->
        atomic { if :: noted[0] -> readAgain(0) :: else fi }
        atomic { if :: noted[1] -> readAgain(1) :: else fi; isChanged = true }
     :: else ->
#if !RANGE && !defined(DOUBTFUL_KEYS_READ_ONCE)
        atomic { if :: read[0] != UNREAD -> readAgain(0) :: else fi }
        atomic { if :: read[1] != UNREAD -> readAgain(1) :: else fi }
#endif
        skip
     fi;
     if
     :: atomic {
          !isChanged ->
          assert(seen & (1 << (listed[0] + 2 * listed[1])));
          assert(!SCRIPT || moment == listed[0] + 2 * listed[1]);
          break
        }
     :: isChanged && SCRIPT -> break
     :: atomic { isChanged && !SCRIPT -> isChanged = false; noted[0] = false; noted[1] = false }
     fi
  od
}

/* A restart loses the notes, and the records that were not durable. */
proctype Crash() {
end:
  atomic {
    isNoting[1] -> hasLostNotes[1] = true; isNoting[1] = false;
    isNoted[AT(1, 0)] = false; isNoted[AT(1, 1)] = false; writing[AT(1, 0)] = 0; writing[AT(1, 1)] = 0
  }
}

init {
  atomic {
    stamp[0] = 1; proposed[0] = 1; durable[AT(0, 0)] = 1; durable[AT(1, 0)] = 1; durable[AT(2, 0)] = 1;
    run Key(0); run Key(1); run List(); run Crash();
    run Disk(0, 0); run Disk(0, 1); run Disk(1, 0); run Disk(1, 1); run Disk(2, 0); run Disk(2, 1)
  }
}
