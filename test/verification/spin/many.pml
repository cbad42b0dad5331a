/*
 * The read of many keys (P39 in docs/internals/protocol.md).
 *
 * Replica 0 takes the chosen entries of two keys at one moment, and later one peer says for which keys it has nothing
 * above them. `truth` is the highest position that a majority has accepted. A value is its position.
 * plogdb.pml has ballots and messages, forgetting.pml the collection, and moving.pml the move.
 */
#define KEYS 2
#define AT(replica, key) ((replica) * KEYS + (key))
#ifndef WRITES
#define WRITES 2
#endif

byte chosen[3 * KEYS], truth[KEYS];
/* The replica has durably accepted the position above its chosen one. */
bool accepted[3 * KEYS];
bool isLearner[3], isFrozen[3];
/* The first value of key 0 has an expiry time that has passed. */
bool isPastExpiry;
/* Key 0 is absent everywhere, and stands at this horizon. */
byte horizon;

#define TOP(replica, key) (chosen[AT(replica, key)] + accepted[AT(replica, key)])
#define MAY_VOTE(replica) (!isLearner[replica] && !isFrozen[replica])
#ifdef LEARNER_COUNTS
#define COUNTS(replica) (!isFrozen[replica])
#else
#ifdef FROZEN_COUNTS
#define COUNTS(replica) (!isLearner[replica])
#else
#define COUNTS(replica) MAY_VOTE(replica)
#endif
#endif

inline anyTwo(one, other) {
  if :: one = 0; other = 1 :: one = 0; other = 2 :: one = 1; other = 2 fi
}

/* An acceptor first learns the entry below (P4). */
inline accept(replica, key) {
  MAY_VOTE(replica) -> chosen[AT(replica, key)] = truth[key]; accepted[AT(replica, key)] = true
}

active proctype Writer() {
  byte left = WRITES, key, one, other, learner;
end:
  do
  :: atomic { left > 0 -> left--; if :: key = 0 :: key = 1 fi; anyTwo(one, other) }
end1: atomic { accept(one, key) }
end2: atomic { accept(other, key); truth[key]++ }
     /* Notices and entries arrive anywhere, or are lost. */
     atomic {
       if :: learner = 0 :: learner = 1 :: learner = 2 fi;
       if :: chosen[AT(learner, key)] = truth[key]; accepted[AT(learner, key)] = false :: skip fi;
       learner = 0; one = 0; other = 0; key = 0
     }
  od
}

active proctype Trouble() {
  byte one, other;
  atomic {
    if
    /* A disk is lost. */
    :: if :: one = 0 :: one = 1 :: one = 2 fi;
       isLearner[one] = true;
       chosen[AT(one, 0)] = 0; chosen[AT(one, 1)] = 0; accepted[AT(one, 0)] = false; accepted[AT(one, 1)] = false
    /* The slot closes at a majority, and another group changes the key. */
    :: anyTwo(one, other); isFrozen[one] = true; isFrozen[other] = true; truth[0] = truth[0] + 8
    :: isPastExpiry = true
    /* A collection ends while nobody has written the key. */
    :: TOP(0, 0) + TOP(1, 0) + TOP(2, 0) == 0 -> horizon = 4; truth[0] = horizon
    fi;
    one = 0; other = 0
  }
}

#ifdef HORIZON_IGNORED_BY_MANY
#define POSITION(replica, key) chosen[AT(replica, key)]
#else
#define POSITION(replica, key) (key == 0 && chosen[AT(replica, 0)] < horizon -> horizon : chosen[AT(replica, key)])
#endif

inline take(key) {
  seen[key] = POSITION(0, key);
  isOpen = isOpen || !COUNTS(0);
#ifndef OWN_ACCEPT_IGNORED
  isOpen = isOpen || accepted[AT(0, key)];
#endif
#ifndef EXPIRED_RETURNED
  isOpen = isOpen || (key == 0 && seen[0] == 1 && isPastExpiry);
#endif
}

inline ask(key) {
#ifdef PEER_ACCEPT_IGNORED
  isOpen = isOpen || !COUNTS(peer) || POSITION(peer, key) > seen[key];
#else
  isOpen = isOpen || !COUNTS(peer) || POSITION(peer, key) + accepted[AT(peer, key)] > seen[key];
#endif
}

/* `isOpen`: some key is an exception, which a single read handles. */
active proctype Reader() {
  byte seen[KEYS], peer;
  bool isOpen, wasTrue;
#ifdef TWO_MOMENTS
  atomic { take(0) }
  atomic { if :: peer = 1 :: peer = 2 fi; ask(0) }
  atomic { take(1); wasTrue = seen[0] == truth[0] && seen[1] == truth[1] }
  atomic { ask(1) }
#else
  atomic {
    take(0); take(1);
    wasTrue = seen[0] == truth[0] && seen[1] == truth[1] && !(seen[0] == 1 && isPastExpiry)
  }
  atomic { if :: peer = 1 :: peer = 2 fi; ask(0); ask(1) }
#endif
  assert(isOpen || wasTrue)
}
