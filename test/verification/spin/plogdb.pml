/*
 * The protocol of docs/internals/protocol.md for one key and three replicas, as a model for Spin. It has the fast ballot of the named
 * leader, for an entry of its own or a submitted one, and two phases. A crash takes back promises and accepts that are not
 * durable. A strong read asks a majority for states. The model knows no bytes, no timers, and no request lists longer than
 * the scope. Its one idea: messages are sets that only grow, so each can be received never, once, often and in any order.
 *
 * Size of a scope, by -D: POSITIONS; COUNTERS (ordinary ballots that a replica may use at a position); CRASHES in all; CRASHOF
 * and PREPAREOF (bit sets of replicas); WRITES (bit set of replicas whose client writes); READER (the replica that reads, 3 for
 * none). The mutants, also by -D, are listed in README.md.
 */
#ifndef POSITIONS
#define POSITIONS 2
#endif
#ifndef COUNTERS
#define COUNTERS 1
#endif
#ifndef CRASHES
#define CRASHES 1
#endif
#ifndef CRASHOF
#define CRASHOF 7
#endif
#ifndef PREPAREOF
#define PREPAREOF 7
#endif
#ifndef WRITES
#define WRITES 3
#endif
#ifndef READER
#define READER 2
#endif

#define N 3
#define INCARNATIONS (CRASHES + 1)
/* Ballots in rising order: 0 for none; the fast ballot of each incarnation; ordinary ones by round, replica, incarnation. */
#define FAST_BALLOT(i) (i)
#define ORDINARY(c, x, i) (INCARNATIONS + (((c) - 1) * N + (x)) * INCARNATIONS + (i))
#define IS_FAST(b) ((b) > 0 && (b) <= INCARNATIONS)
#define BALLOTS (INCARNATIONS * (1 + N * COUNTERS) + 1)
#if BALLOTS > 9
#error the RECEIVE lines below do not cover so many ballots
#endif
#define AT(p, b) (((p) - 1) * BALLOTS + (b))
#define HAS(set, x) (((set) >> (x)) & 1)
#define MAJORITY(set) ((set) == 3 || (set) == 5 || (set) == 6 || (set) == 7)

/* Entry e is the write of replica e - 1's client. Its proposer is the next leader (P17). Replica 0 leads position 1. */
#define LEADER(e) ((e) == 0 -> 0 : (e) - 1)

#define IDLE 0
#define WAITS 1
#define FAST 2
#define PREPARING 3
#define ACCEPTING 4
#define DONE 5

/* A replica: its newest chosen position and the one above it, as they are in memory and as they are durable (d...). */
typedef Replica {
  byte chosen; byte entry; byte promised; byte accepted; byte value;
  byte dChosen; byte dEntry; byte dPromised; byte dAccepted; byte dValue;
  bit unflushed;
  byte incarnation;
  byte grantedAt;   /* highest position whose fast ballot was granted (P7) */
  byte phase;       /* of its client's write */
  byte ballot;
  byte proposal;
  byte low;         /* highest position acknowledged before its client's write began */
  byte counter      /* ordinary ballots used at the open position */
};
Replica r[N];

/* All messages ever sent, by position and ballot. */
bit prepares[POSITIONS * BALLOTS + 1];
byte accepts[POSITIONS * BALLOTS + 1];     /* the entry, 0: not sent */
byte votes[POSITIONS * BALLOTS + 1];       /* replicas that have answered Accept */
byte promises[(POSITIONS * BALLOTS + 1) * N]; /* 0: none; else 1 + accepted ballot * 4 + its entry */
byte submits[POSITIONS + 1];               /* bit e: entry e was submitted */

/* Ghost variables: what is chosen, what a proposer has declared chosen, what clients were told. */
byte holds[POSITIONS * BALLOTS + 1];       /* replicas whose disks hold the accept */
byte fact[POSITIONS + 2];
bit declared[POSITIONS + 2];
byte acknowledged;
byte crashes;

/* The reader, and its samples of the replicas' states (P18). */
byte readPhase;
byte readLow;
byte sampled;
byte sChosen[N];
byte sAccepted[N];

#define OPEN(x) (r[x].chosen + 1)

/* The accept of x is durable. There is one entry per ballot, and a majority makes it chosen (P5, P9). */
#define VOTED AT(OPEN(x), r[x].accepted)
inline noteHeld(x) {
  assert(accepts[VOTED] == r[x].value);                           /* ONE BALLOT, TWO ENTRIES */
  holds[VOTED] = holds[VOTED] | (1 << x);
  if
  :: MAJORITY(holds[VOTED]) && (!IS_FAST(r[x].accepted) || HAS(holds[VOTED], LEADER(r[x].entry))) ->
     assert(fact[OPEN(x)] == 0 || fact[OPEN(x)] == r[x].value);    /* AGREEMENT */
     fact[OPEN(x)] = r[x].value
  :: else
  fi
}

inline makeDurable(x) {
  assert(r[x].chosen >= r[x].dChosen);                           /* positions never go back (P24) */
  /* Nor do ballots (P1). */
  assert(r[x].chosen > r[x].dChosen || (r[x].promised >= r[x].dPromised && r[x].accepted >= r[x].dAccepted));
  r[x].dChosen = r[x].chosen; r[x].dEntry = r[x].entry;
  r[x].dPromised = r[x].promised; r[x].dAccepted = r[x].accepted; r[x].dValue = r[x].value;
  r[x].unflushed = 0;
  if
  :: r[x].accepted > 0 -> noteHeld(x)
  :: else
  fi
}

/* The newest chosen entry moves up by one, in memory only (P13). What x had promised and accepted there is obsolete. */
inline advance(x) {
  r[x].chosen = r[x].chosen + 1;
  r[x].entry = fact[r[x].chosen];
  assert(r[x].entry != 0);                                       /* only chosen entries are learned */
  r[x].promised = 0; r[x].accepted = 0; r[x].value = 0; r[x].counter = 0;
  if
  :: r[x].phase >= WAITS && r[x].phase <= ACCEPTING && r[x].entry == x + 1 ->
     r[x].phase = DONE;                                          /* the entry lists the request (P14) */
     assert(r[x].chosen > r[x].low);                             /* a write is chosen above all that was acknowledged */
     if :: acknowledged < r[x].chosen -> acknowledged = r[x].chosen :: else fi
  :: r[x].phase > WAITS && r[x].phase <= ACCEPTING && r[x].entry != x + 1 ->
     r[x].phase = WAITS; r[x].ballot = 0; r[x].proposal = 0      /* proposed again on the new base */
  :: else
  fi
}

#define UNTOUCHED(x) (r[x].promised == 0 && r[x].accepted == 0)
#ifdef GRANT_TWICE
#define MAY_GRANT(x) (LEADER(r[x].entry) == x && (r[x].promised == 0 || IS_FAST(r[x].promised)))
#else
#define MAY_GRANT(x) (LEADER(r[x].entry) == x && UNTOUCHED(x) && r[x].grantedAt < OPEN(x))
#endif

/* The leader's own accept is on its way to the disk; the messages leave at once (P7, P8). */
inline grantFastBallot(x, e) {
  r[x].grantedAt = OPEN(x);
  r[x].promised = FAST_BALLOT(r[x].incarnation);
  r[x].accepted = FAST_BALLOT(r[x].incarnation);
  r[x].value = e;
  r[x].unflushed = 1;
  assert(accepts[AT(OPEN(x), r[x].accepted)] == 0 || accepts[AT(OPEN(x), r[x].accepted)] == e);
  accepts[AT(OPEN(x), r[x].accepted)] = e
}

/* After a flush: the answers that waited for it leave. They may be repeated ones (P2). */
inline answerDurable(x) {
  if
  :: r[x].accepted > 0 -> votes[AT(OPEN(x), r[x].accepted)] = votes[AT(OPEN(x), r[x].accepted)] | (1 << x)
  :: else
  fi;
  if
  :: r[x].phase == PREPARING && r[x].promised == r[x].ballot ->
     promises[AT(OPEN(x), r[x].ballot) * N + x] = 1 + r[x].accepted * 4 + r[x].value
  :: else
  fi
}

/* x promises ballot b of another replica at position p (P1). The record and the answer are one step: a crash before it is a lost
 * message, and a crash after it a lost answer. */
inline promise(x, p, b) {
  r[x].promised = b;
#ifdef PROMISE_NOT_DURABLE
  r[x].unflushed = 1;
#else
  makeDurable(x);
#endif
#ifdef ACCEPTED_NOT_TOLD
  promises[AT(p, b) * N + x] = 1
#else
  promises[AT(p, b) * N + x] = 1 + r[x].accepted * 4 + r[x].value
#endif
}

#ifdef FAST_OVERWRITES
#define GRANTS(x, b) (b >= r[x].promised)
#else
#define GRANTS(x, b) ((!IS_FAST(b) && b >= r[x].promised) || (IS_FAST(b) && UNTOUCHED(x)))
#endif

/* x accepts entry e at ballot b (P1, P3). */
inline acceptIt(x, p, b, e) {
  r[x].promised = b; r[x].accepted = b; r[x].value = e;
#ifdef ACCEPT_NOT_DURABLE
  r[x].unflushed = 1;
#else
  makeDurable(x);
#endif
  votes[AT(p, b)] = votes[AT(p, b)] | (1 << x)
}

/* Phase two takes the accepted entry with the highest ballot among the answers of q, else the own entry (P11). */
inline startAccept(x, q) {
  best = 0;
  if :: HAS(q, 0) && promises[AT(OPEN(x), r[x].ballot) * N] > best -> best = promises[AT(OPEN(x), r[x].ballot) * N] :: else fi;
  if :: HAS(q, 1) && promises[AT(OPEN(x), r[x].ballot) * N + 1] > best -> best = promises[AT(OPEN(x), r[x].ballot) * N + 1] :: else fi;
  if :: HAS(q, 2) && promises[AT(OPEN(x), r[x].ballot) * N + 2] > best -> best = promises[AT(OPEN(x), r[x].ballot) * N + 2] :: else fi;
  if
  :: best > 1 -> r[x].proposal = (best - 1) % 4
  :: else -> r[x].proposal = x + 1
  fi;
  best = 0;
  r[x].phase = ACCEPTING;
  assert(accepts[AT(OPEN(x), r[x].ballot)] == 0 || accepts[AT(OPEN(x), r[x].ballot)] == r[x].proposal);
  accepts[AT(OPEN(x), r[x].ballot)] = r[x].proposal;
  if
  :: r[x].ballot >= r[x].promised ->
     r[x].promised = r[x].ballot; r[x].accepted = r[x].ballot; r[x].value = r[x].proposal; r[x].unflushed = 1
  :: else
  fi
}

#define PROMISED(x, y) (promises[AT(OPEN(x), r[x].ballot) * N + (y)] > 0)
#ifdef FAST_WITHOUT_LEADER
#define DECIDES(x, b) MAJORITY(votes[AT(OPEN(x), b)])
#else
#define DECIDES(x, b) (MAJORITY(votes[AT(OPEN(x), b)]) && (!IS_FAST(b) || HAS(votes[AT(OPEN(x), b)], LEADER(r[x].entry))))
#endif

/* A majority has voted for what x proposed at ballot b (P13). */
inline declare(x, b) {
  assert(fact[OPEN(x)] == accepts[AT(OPEN(x), b)]);              /* only chosen entries are declared chosen */
  declared[OPEN(x)] = 1;
  advance(x)
}

/* A prepare or an accept for position p at ballot b reaches a replica that holds the entry below as chosen (P4). Any other
 * replica learns that entry first, which is a step of its own below. */
#define AT_BASE(p) (!r[x].unflushed && r[x].chosen == p - 1)
#define RECEIVE(p, b) \
  :: atomic { prepares[AT(p, b)] && promises[AT(p, b) * N + x] == 0 && AT_BASE(p) && b > r[x].promised -> promise(x, p, b) } \
  :: atomic { accepts[AT(p, b)] > 0 && AT_BASE(p) && GRANTS(x, b) && r[x].accepted != b -> acceptIt(x, p, b, accepts[AT(p, b)]) }

proctype Server(byte x) {
  byte own, best;
  do
  /* A client writes. */
  :: atomic { r[x].phase == IDLE && HAS(WRITES, x) -> r[x].phase = WAITS; r[x].low = acknowledged }
  /* The leader grants its fast ballot to its own client's entry, or to a submitted one (P7). */
  :: atomic { r[x].phase == WAITS && OPEN(x) <= POSITIONS && !r[x].unflushed && MAY_GRANT(x) ->
       grantFastBallot(x, x + 1); r[x].phase = FAST; r[x].ballot = r[x].accepted; r[x].proposal = x + 1 }
  :: atomic { OPEN(x) <= POSITIONS && !r[x].unflushed && MAY_GRANT(x) && submits[OPEN(x)] > 0 ->
       if
       :: HAS(submits[OPEN(x)], 1) -> grantFastBallot(x, 1)
       :: HAS(submits[OPEN(x)], 2) -> grantFastBallot(x, 2)
       :: HAS(submits[OPEN(x)], 3) -> grantFastBallot(x, 3)
       fi }
  :: atomic { r[x].phase == WAITS && OPEN(x) <= POSITIONS && LEADER(r[x].entry) != x && UNTOUCHED(x) ->
       submits[OPEN(x)] = submits[OPEN(x)] | (1 << (x + 1));
       r[x].phase = FAST; r[x].ballot = 0; r[x].proposal = x + 1 }
  /* Two phases, by any replica, above every ballot that it knows (P10 to P12). */
  :: atomic { r[x].phase >= WAITS && r[x].phase <= ACCEPTING && OPEN(x) <= POSITIONS && HAS(PREPAREOF, x) && r[x].counter < COUNTERS &&
         ORDINARY(r[x].counter + 1, x, r[x].incarnation) > r[x].promised ->
       r[x].counter = r[x].counter + 1;
       r[x].ballot = ORDINARY(r[x].counter, x, r[x].incarnation);
       r[x].promised = r[x].ballot; r[x].unflushed = 1; r[x].phase = PREPARING; r[x].proposal = 0;
       prepares[AT(OPEN(x), r[x].ballot)] = 1 }
  :: atomic { r[x].phase == PREPARING && PROMISED(x, 0) && PROMISED(x, 1) -> startAccept(x, 3) }
  :: atomic { r[x].phase == PREPARING && PROMISED(x, 0) && PROMISED(x, 2) -> startAccept(x, 5) }
  :: atomic { r[x].phase == PREPARING && PROMISED(x, 1) && PROMISED(x, 2) -> startAccept(x, 6) }
  :: atomic { r[x].phase == PREPARING && PROMISED(x, 0) && PROMISED(x, 1) && PROMISED(x, 2) -> startAccept(x, 7) }
  /* Votes are counted (P9, P11). A submitter counts those of each incarnation of the leader apart. */
  :: atomic { (r[x].phase == ACCEPTING || (r[x].phase == FAST && r[x].ballot > 0)) && DECIDES(x, r[x].ballot) ->
       own = r[x].ballot; declare(x, own); own = 0 }
  :: atomic { r[x].phase == FAST && r[x].ballot == 0 && accepts[AT(OPEN(x), FAST_BALLOT(1))] == x + 1 && DECIDES(x, FAST_BALLOT(1)) ->
       own = FAST_BALLOT(1); declare(x, own); own = 0 }
#if CRASHES > 0
  :: atomic { r[x].phase == FAST && r[x].ballot == 0 && accepts[AT(OPEN(x), FAST_BALLOT(2))] == x + 1 && DECIDES(x, FAST_BALLOT(2)) ->
       own = FAST_BALLOT(2); declare(x, own); own = 0 }
#endif
  /* News of a declared entry: a commit notice, an attached entry or a Learn. In memory only (P4, P13, P26). */
  :: atomic { r[x].chosen < POSITIONS && declared[OPEN(x)] -> advance(x) }
  /* The flush (P2). */
  :: atomic { r[x].unflushed -> makeDurable(x); answerDurable(x) }
  /* Any message that another replica ever sent. */
  RECEIVE(1, 1) RECEIVE(1, 2) RECEIVE(1, 3) RECEIVE(1, 4)
#if BALLOTS > 5
  RECEIVE(1, 5) RECEIVE(1, 6) RECEIVE(1, 7)
#endif
#if BALLOTS > 8
  RECEIVE(1, 8)
#endif
#if POSITIONS > 1
  RECEIVE(2, 1) RECEIVE(2, 2) RECEIVE(2, 3) RECEIVE(2, 4)
#if BALLOTS > 5
  RECEIVE(2, 5) RECEIVE(2, 6) RECEIVE(2, 7)
#endif
#if BALLOTS > 8
  RECEIVE(2, 8)
#endif
#endif
  /* A crash: state that is not durable is gone, and so is the client. */
  :: atomic { crashes < CRASHES && HAS(CRASHOF, x) &&
         (r[x].unflushed || r[x].chosen != r[x].dChosen || r[x].phase > WAITS || r[x].grantedAt > 0) ->
       crashes++;
       r[x].chosen = r[x].dChosen; r[x].entry = r[x].dEntry;
       r[x].promised = r[x].dPromised; r[x].accepted = r[x].dAccepted; r[x].value = r[x].dValue;
       r[x].unflushed = 0; r[x].grantedAt = 0; r[x].counter = 0; r[x].ballot = 0; r[x].proposal = 0;
       if :: r[x].phase >= WAITS && r[x].phase <= ACCEPTING -> r[x].phase = DONE :: else fi;
#ifndef INCARNATION_KEPT
       r[x].incarnation = r[x].incarnation + 1;
#endif
       if :: x == READER && readPhase == 1 -> readPhase = 2 :: else fi }
  od
}

/* Accepts at c + 1 among the samples. A replica that is behind has accepted nothing there (P4). */
#define SAMPLE_HOLDS(x, c) (HAS(sampled, x) && sChosen[x] == c && sAccepted[x] > 0)
#ifdef READ_IGNORES_ACCEPTED
#define HELD(c) 0
#else
#define HELD(c) (SAMPLE_HOLDS(0, c) + SAMPLE_HOLDS(1, c) + SAMPLE_HOLDS(2, c))
#endif
#define SAMPLES (HAS(sampled, 0) + HAS(sampled, 1) + HAS(sampled, 2))
#define SAME(x, y, c) (SAMPLE_HOLDS(x, c) && SAMPLE_HOLDS(y, c) && sAccepted[x] == sAccepted[y])
#ifdef READ_FAST_WITHOUT_LEADER
#define COUNTS(x, y, c) SAME(x, y, c)
#else
#define COUNTS(x, y, c) (SAME(x, y, c) && (!IS_FAST(sAccepted[x]) || LEADER(fact[c]) == x || LEADER(fact[c]) == y))
#endif

inline answerRead(c) {
  assert(c >= readLow);                                          /* STALE READ */
  assert(c == 0 || fact[c] != 0);                                /* only chosen entries are read */
  if :: acknowledged < c -> acknowledged = c :: else fi;
  readPhase = 2; sampled = 0; readLow = 0;
  sChosen[0] = 0; sChosen[1] = 0; sChosen[2] = 0;
  sAccepted[0] = 0; sAccepted[1] = 0; sAccepted[2] = 0
}

inline sample(y) {
  sampled = sampled | (1 << y);
  sChosen[y] = r[y].chosen;
  /* An accept shows only when it is durable (P2, P18). */
  sAccepted[y] = (r[y].dChosen == r[y].chosen -> r[y].dAccepted : 0)
}

/* A strong read (P18 to P20). */
proctype Reader() {
  byte top;
  do
  :: atomic { readPhase == 0 -> readPhase = 1; readLow = acknowledged }
  :: atomic { readPhase == 1 && !HAS(sampled, 0) -> sample(0) }
  :: atomic { readPhase == 1 && !HAS(sampled, 1) -> sample(1) }
  :: atomic { readPhase == 1 && !HAS(sampled, 2) -> sample(2) }
  :: atomic { readPhase == 1 && SAMPLES >= 2 ->
       top = 0;
       if :: HAS(sampled, 0) && sChosen[0] > top -> top = sChosen[0] :: else fi;
       if :: HAS(sampled, 1) && sChosen[1] > top -> top = sChosen[1] :: else fi;
       if :: HAS(sampled, 2) && sChosen[2] > top -> top = sChosen[2] :: else fi;
       if
       :: SAMPLES - HELD(top) >= 2 -> answerRead(top)
       :: SAMPLES - HELD(top) < 2 && (COUNTS(0, 1, top) || COUNTS(0, 2, top) || COUNTS(1, 2, top)) -> answerRead(top + 1)
       :: else
       fi;
       top = 0 }
  od
}

init {
  atomic {
    r[0].incarnation = 1; r[1].incarnation = 1; r[2].incarnation = 1;
    run Server(0); run Server(1); run Server(2);
#if READER < 3
    run Reader()
#endif
  }
}
