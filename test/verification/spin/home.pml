/*
 * The cluster map moves from the group that keeps it to another one, as a model for Spin. Written from the rules M1 and M13 of
 * docs/internals/protocol.md, not from the code.
 *
 * A group keeps the map under one key. Consensus on a key is modelled in plogdb.pml, so here a key is one value with a version, and
 * a write is conditional on the version that was read. A write can take effect at any later time, also after its node has died.
 * Each map that is written gets a number, and names the group that keeps the next one.
 *
 * Group 0 can be a single node, node 0, whose disk can be lost with its only copy.
 *
 * Mutants, each of which must break an assertion: HOME_UNCHECKED, VERSION_OF_ANOTHER_GROUP, FIRST_UNCONDITIONAL, UNDECIDED_KNOWN,
 * STARTS_ALONE.
 */
#ifndef NODES
#define NODES 2
#endif
#ifndef GROUPS
#define GROUPS 2
#endif
/* How many maps are written, the first one included. */
#ifndef MAPS
#define MAPS 5
#endif
#ifndef CRASHES
#define CRASHES 1
#endif
#ifndef LOSSES
#define LOSSES 0
#endif
#define REQUESTS 2

/* The maps: version, the map that each was made from, and the group that keeps the next one. */
byte version[MAPS + 1], from[MAPS + 1], home[MAPS + 1];
byte maps = 1;

/* What the groups hold: a map, 0 = none, and how often the key was written. */
byte held[GROUPS], writes[GROUPS];
bool gone[GROUPS];

/* The newest map that a node knows, and the one on its disk; 0 = none. */
byte known[NODES], disk[NODES];
/* What it has read: the group and one, the map, and the version of the key. */
byte readIn[NODES], readMap[NODES], readAt[NODES];

/* Writes under way: the group and one, the map, and the condition. */
byte to[REQUESTS], map[REQUESTS], over[REQUESTS];
byte sender[REQUESTS];

byte crashes, losses;
byte newest = 1;                /* ghost variable */

inline forget(x) { readIn[x] = 0; readMap[x] = 0; readAt[x] = 0 }

inline learn(x, m) {
  if :: version[m] > version[known[x]] -> known[x] = m :: else fi
}

inline send(x, m) {
  r = 0;
  do :: r < REQUESTS && to[r] != 0 -> r++ :: else -> break od;
  if
  :: r < REQUESTS -> to[r] = readIn[x]; map[r] = m; over[r] = readAt[x]; sender[r] = x
  :: else
  fi;
  r = 0
}

#define IS_FREE (to[0] == 0 || to[1] == 0)

#define READ(x) \
  :: atomic { known[x] != 0 && readIn[x] == 0 && !gone[home[known[x]]] -> \
       g = home[known[x]]; readIn[x] = g + 1; readMap[x] = held[g]; readAt[x] = writes[g]; learn(x, held[g]); g = 0 }

/* The group that was read does not keep the map any more. */
#ifdef HOME_UNCHECKED
#define IS_HOME(x) true
#else
#define IS_HOME(x) (home[known[x]] + 1 == readIn[x])
#endif
#define IS_CURRENT(x) (readMap[x] != 0 && version[readMap[x]] >= version[known[x]])

#define GIVE_UP(x) \
  :: atomic { readIn[x] != 0 && !IS_HOME(x) -> forget(x) }

/* The group holds an older map than this node knows, or none: it gets the newest one. */
#define BRING(x) \
  :: atomic { readIn[x] != 0 && IS_HOME(x) && !IS_CURRENT(x) && IS_FREE -> send(x, known[x]); forget(x) }

#ifdef UNDECIDED_KNOWN
#define KNOW(x, m) learn(x, m)
#else
#define KNOW(x, m) skip
#endif
#define CHANGE(x, next) \
  :: atomic { readIn[x] != 0 && IS_HOME(x) && IS_CURRENT(x) && IS_FREE && maps < MAPS && !gone[next] -> \
       maps++; version[maps] = version[readMap[x]] + 1; from[maps] = readMap[x]; home[maps] = next; \
       send(x, maps); KNOW(x, maps); forget(x) }

#ifdef VERSION_OF_ANOTHER_GROUP
#define TARGET(i) (home[known[sender[i]]])
#else
#define TARGET(i) (to[i] - 1)
#endif
#ifdef FIRST_UNCONDITIONAL
#define APPLIES(i, g) (over[i] == writes[g] || over[i] == 0)
#else
#define APPLIES(i, g) (over[i] == writes[g])
#endif
#define TAKE_EFFECT(i) \
  :: atomic { to[i] != 0 -> \
       g = TARGET(i); \
       if \
       :: !gone[g] && APPLIES(i, g) -> \
            /* Each map follows from the newest one, and a group that gets the map gets the newest one. */ \
            assert(map[i] == newest || from[map[i]] == newest); \
            held[g] = map[i]; writes[g]++; newest = map[i]; learn(sender[i], map[i]) \
       :: else \
       fi; \
       to[i] = 0; map[i] = 0; over[i] = 0; sender[i] = 0; g = 0 }

#define LOSE_MESSAGE(i) \
  :: atomic { to[i] != 0 -> to[i] = 0; map[i] = 0; over[i] = 0; sender[i] = 0 }

#define HEAR(x, y) \
  :: atomic { version[known[y]] > version[known[x]] -> known[x] = known[y] }

#define STORE(x) \
  :: atomic { disk[x] != known[x] -> disk[x] = known[x] }

#define CRASH(x) \
  :: atomic { crashes < CRASHES -> crashes++; known[x] = disk[x]; forget(x) }

/* A group ends when the map is written elsewhere. */
#define END(g0) \
  :: atomic { !gone[g0] && home[newest] != g0 && held[home[newest]] == newest -> gone[g0] = true }

/*
 * Node 0 alone was group 0, and its disk is lost. It waits until another node tells it the map. If its file named only itself, it
 * would begin the first map anew.
 */
#ifdef STARTS_ALONE
#define RESTART known[0] = 1; disk[0] = 1; held[0] = 1; writes[0] = 1; gone[0] = false
#else
#define RESTART known[0] = 0; disk[0] = 0; held[0] = 0; writes[0] = 0; gone[0] = true
#endif
#define LOSE \
  :: atomic { losses < LOSSES -> losses++; forget(0); RESTART }

active proctype World() {
  byte g, r;
  atomic {
    version[1] = 1; held[0] = 1; writes[0] = 1;
    r = 0; do :: r < NODES -> known[r] = 1; disk[r] = 1; r++ :: else -> break od; r = 0
  }
  do
  READ(0) READ(1) GIVE_UP(0) GIVE_UP(1) BRING(0) BRING(1)
  CHANGE(0, 0) CHANGE(0, 1) CHANGE(1, 0) CHANGE(1, 1)
#if GROUPS > 2
  CHANGE(0, 2) CHANGE(1, 2)
#endif
  TAKE_EFFECT(0) TAKE_EFFECT(1) LOSE_MESSAGE(0) LOSE_MESSAGE(1)
  HEAR(0, 1) HEAR(1, 0) STORE(0) STORE(1)
  END(0) END(1)
#if CRASHES > 0
  CRASH(0) CRASH(1)
#endif
#if LOSSES > 0
  LOSE
#endif
  od
}
