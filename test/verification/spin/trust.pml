/*
 * Whose cluster map a node follows, as a model for Spin: rule M14 of docs/internals/moving-slots.md.
 *
 * Nodes 0 and 1 are the workers of one machine. Node 2 is on another machine, and shares the map's home with node 0. Node 3 is a spare.
 * Leftovers of an earlier cluster send its maps at any time, under any name. Timers are left out: a node may be cut off at any moment,
 * and "ignore" and "suspend" both mean that it does not follow.
 *
 * Mutants without a rule: VOTE_FOR_ANY_MAP, VOTE_FOR_ANY_LINEAGE, VOTE_FOR_SAME_VERSION, VOTE_FOR_REFUSED_PEER, UNCHOSEN_SENT,
 * EMPTY_FOLDER, LINEAGE_IGNORED, DISK_NOT_COMPARED, REFUSED_PEER_HEARD, OTHER_CONNECTION.
 * Mutants without an assumption: CUT_OFF_MEETS_LEFTOVER, MACHINE_JOINS_BOTH, FOREIGN_FOLDER, SAME_ADDRESS, EQUAL_MAP.
 * Each must break an assertion.
 */
/* How often the disks of a machine are exchanged. */
#ifndef LOSSES
#define LOSSES 1
#endif
/* 1 = the earlier cluster has chosen a map with the same text as REPLACED. Then only the first assertion holds. */
#ifndef TWIN
#define TWIN 0
#endif

#define NODES 4
#define SPARE 3
#define MACHINE(x) (x == 0 -> 0 : x - 1)
#define SIBLINGS(x, y) (x != y && MACHINE(x) == MACHINE(y))
/* The spare joins the map's home. */
#define IN_HOME(x) (x != 1)
#define PEERS(x, y) (x != y && IN_HOME(x) == IN_HOME(y))

/* The maps. Both clusters begin with FIRST, and every other map makes the spare a member. As a vote, FIRST means none. */
#define FIRST 0
#define REPLACED 1
#define ORDERED 2
#define MOVED 3
#define OLD_REPLACED 4
#define OLD_MOVED 5
#define VERSION(m) (m == OLD_REPLACED -> REPLACED : m)
#define NONE 0
#define PRESENT 1
#define EARLIER 2
#define LINEAGE(m) (m == OLD_MOVED -> EARLIER : (m == ORDERED || m == MOVED -> PRESENT : NONE))
#define IS_MEMBER(y, m) (y != SPARE || m != FIRST)

byte map[NODES];
/* The last vote of node 0 in the map's home. */
byte vote;
/* Whose data a disk holds. Peers remember exactly the disks of their own cluster (P29). */
byte data[NODES];
/* The cluster that a machine has joined since it was empty. */
byte joined[3];
/* The maps of the present cluster up to this one are chosen. */
byte chosen;
byte losses;

/* Within one step: the receiver, the sender's name, the map, and what the receiver makes of the sender. */
byte to, name, offer;
bool isRemembered, isSibling;

#if defined(VOTE_FOR_ANY_MAP)
#define VOUCHES(v, m) true
#elif defined(VOTE_FOR_ANY_LINEAGE)
#define VOUCHES(v, m) (LINEAGE(v) == NONE -> v == m : LINEAGE(m) != NONE)
#elif defined(VOTE_FOR_SAME_VERSION)
#define VOUCHES(v, m) (LINEAGE(v) == NONE -> VERSION(v) == VERSION(m) : LINEAGE(v) == LINEAGE(m))
#else
#define VOUCHES(v, m) (LINEAGE(v) == NONE -> v == m : LINEAGE(v) == LINEAGE(m))
#endif
#define HAS_VOTED(x, m) (x == 0 && vote != FIRST && VOUCHES(vote, m))

#ifdef LINEAGE_IGNORED
#define FITS(x, m) true
#else
#define FITS(x, m) (LINEAGE(m) == LINEAGE(map[x]))
#endif

/* Assumed: a machine that was empty joins only one of the two clusters. */
#ifdef MACHINE_JOINS_BOTH
#define MAY_JOIN(x, cluster) true
#else
#define MAY_JOIN(x, cluster) (joined[MACHINE(x)] == NONE || joined[MACHINE(x)] == cluster)
#endif

/* Assumed: a node that is cut off gets no map of the earlier lineage from a member whose disk it cannot compare. */
#ifdef CUT_OFF_MEETS_LEFTOVER
#define RISKS(x, y, m) (IS_MEMBER(y, map[x]) && !PEERS(x, y))
#else
#define RISKS(x, y, m) (IS_MEMBER(y, map[x]) && LINEAGE(m) != EARLIER)
#endif

inline follow(x, m) {
  /* No node with data of the present cluster follows a map that could delete them. */
  assert(data[x] != PRESENT || LINEAGE(m) != EARLIER);
  map[x] = m
}

inline followUnchecked(x, m) {
  if
  :: LINEAGE(m) != EARLIER -> follow(x, m)
  :: LINEAGE(m) == EARLIER && MAY_JOIN(x, EARLIER) -> joined[MACHINE(x)] = EARLIER; follow(x, m)
  :: else
  fi
}

/* The table of M14. Node x has the newer map m from a sender with the name y. */
inline judge(x, y, m) {
  if
  :: !IS_MEMBER(x, map[x]) -> followUnchecked(x, m)
  :: IS_MEMBER(x, map[x]) && LINEAGE(map[x]) != NONE -> if :: FITS(x, m) -> follow(x, m) :: else fi
  :: else ->
     if
     :: IS_MEMBER(y, map[x]) && (isRemembered || isSibling) -> follow(x, m)
     :: else ->
        if
        :: HAS_VOTED(x, m) ->
           /* A vote leads only to maps that the node's own cluster has chosen. */
           assert(TWIN || data[x] != PRESENT || m <= chosen);
           follow(x, m)
        :: else ->
           if
           :: data[x] == NONE -> followUnchecked(x, m)
           :: RISKS(x, y, m) || LINEAGE(m) == NONE -> follow(x, m)
           :: skip
           fi
        fi
     fi
  fi
}

#define IS_NEWER(m, x) (VERSION(m) > VERSION(map[x]))
#define REMEMBERS(x, y) (PEERS(x, y) && data[x] != NONE && data[x] == data[y])
#ifdef REFUSED_PEER_HEARD
#define HEARS(x, y) PEERS(x, y)
#else
#define HEARS(x, y) REMEMBERS(x, y)
#endif

#if TWIN || defined(EQUAL_MAP)
#define TWIN_MAP REPLACED
#else
#define TWIN_MAP OLD_REPLACED
#endif

/* Assumed: a leftover with the name of a sibling has another address. */
#ifdef SAME_ADDRESS
#define HAS_ADDRESS true
#else
#define HAS_ADDRESS false
#endif
#define PASSES_AS_SIBLING (SIBLINGS(to, name) && HAS_ADDRESS)
#ifdef DISK_NOT_COMPARED
#define PASSES_AS_PEER PEERS(to, name)
#else
#define PASSES_AS_PEER (PEERS(to, name) && data[to] == EARLIER)
#endif
/* The address of the real sibling does not count for a leftover that is connected too, or whose map still waits. */
#ifdef OTHER_CONNECTION
#define SIBLING_CONNECTS isSibling = true
#else
#define SIBLING_CONNECTS skip
#endif

#ifdef UNCHOSEN_SENT
#define WRITTEN (chosen < MOVED -> chosen + 1 : chosen)
#else
#define WRITTEN chosen
#endif

#define DRAW(x) if :: x = 0 :: x = 1 :: x = 2 :: x = 3 fi

/* A map arrives. A sender can send at any moment, so a map that waits is the same as a later one, but for its connection. */
inline receive() {
  DRAW(to); DRAW(name);
  if
  :: HEARS(to, name) && IS_NEWER(map[name], to) -> follow(to, map[name]) /* within a group, the table does not apply */
  :: to != name -> offer = map[name]; isRemembered = REMEMBERS(to, name); isSibling = SIBLINGS(to, name)
  :: to == SPARE -> offer = WRITTEN /* from a writer that dies before it has stored the map */
  :: to != name ->
     if :: offer = OLD_MOVED :: offer = OLD_REPLACED :: offer = TWIN_MAP fi;
     isRemembered = PASSES_AS_PEER; isSibling = PASSES_AS_SIBLING;
     if :: SIBLINGS(to, name) -> SIBLING_CONNECTS :: skip fi
  :: else
  fi;
  if :: IS_NEWER(offer, to) -> judge(to, name, offer) :: else fi;
  to = 0; name = 0; offer = FIRST; isRemembered = false; isSibling = false
}

#ifdef VOTE_FOR_REFUSED_PEER
#define TAKES_OLD_ACCEPT true
#else
#define TAKES_OLD_ACCEPT (data[0] == EARLIER)
#endif

/* A map is chosen with or without the vote of node 0, and a vote may never lead to a chosen map. Node 2 is the writer. */
#define HOME \
  :: atomic { data[0] == PRESENT && chosen < MOVED -> vote = chosen + 1 } \
  :: atomic { vote != OLD_MOVED && TAKES_OLD_ACCEPT -> vote = OLD_MOVED } \
  :: atomic { chosen < MOVED -> chosen++ } \
  :: atomic { IS_NEWER(chosen, 2) -> follow(2, chosen) }

/* The peers of a cluster bind an empty disk, and fill it. */
#define ADMIT(x, cluster) \
  :: atomic { data[x] == NONE && IS_MEMBER(x, map[x]) && MAY_JOIN(x, cluster) -> data[x] = cluster; joined[MACHINE(x)] = cluster }

inline put(x, cluster) {
  data[x] = cluster; joined[MACHINE(x)] = cluster;
  if :: map[x] = FIRST :: cluster == EARLIER -> map[x] = OLD_REPLACED :: cluster == EARLIER -> map[x] = OLD_MOVED fi
}

/* The first machine gets empty disks, old copies, or disks of the earlier cluster. */
#define EXCHANGE(cluster) \
  :: atomic { losses < LOSSES -> losses++; put(0, cluster); put(1, cluster); vote = FIRST }
#define EXCHANGE_FOLDER(cluster) \
  :: atomic { losses < LOSSES -> losses++; put(1, cluster) }

#define JOIN(x) ADMIT(x, PRESENT) ADMIT(x, EARLIER)

active proctype World() {
  atomic { put(0, PRESENT); put(1, PRESENT); put(2, PRESENT) }
  do
  :: atomic { receive() }
  JOIN(0) JOIN(1) JOIN(SPARE)
  HOME
  EXCHANGE(NONE) EXCHANGE(PRESENT) EXCHANGE(EARLIER)
#ifdef EMPTY_FOLDER
  EXCHANGE_FOLDER(NONE)
#endif
#ifdef FOREIGN_FOLDER
  EXCHANGE_FOLDER(EARLIER)
#endif
  od
}
