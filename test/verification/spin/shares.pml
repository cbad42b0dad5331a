/*
 * Commit by shares (G1 to G6 in docs/internals/shares.md). A key is an atomic register, a share is three counts of replicas,
 * and the decision is one step. No step is forced. So a process that has lost its memory is one that takes no further
 * step, and a step that is taken late is a late message.
 *
 * Sets of keys are bits. Keys A and B lie in group 0, C in group 1, and D and E in group 2. The primary key of a
 * transaction is its first key in its highest group. Share 2t + g is that of transaction t in group g.
 */
#define A 1
#define B 2
#define C 4
#define D 8
#define E 16
#define KEYS 5

/* The keys that each transaction changes, and those that it only reads. */
#ifndef WRITES0
#define WRITES0 A+D
#endif
#ifndef READS0
#define READS0 0
#endif
#ifndef WRITES1
#define WRITES1 0 /* no second transaction */
#endif
#ifndef READS1
#define READS1 0
#endif
#ifndef BLIND
#define BLIND 0 /* the keys whose writes are blind */
#endif
#ifndef CHANGES
#define CHANGES 0 /* plain writes */
#endif
#ifndef FREEZES
#define FREEZES 0 /* collections and moves */
#endif
#ifndef READER
#define READER 0 /* 1: a read follows a write intent to the primary key (T9) */
#endif
#ifndef RESTARTS
#define RESTARTS 0 /* 1: replicas hold a share again after its verdict, until it is finished (J6) */
#endif
#ifndef LOSSES
#define LOSSES 0 /* 1: a holder loses its disk */
#endif
#ifndef COPIES
#define COPIES 0 /* 1: a holder starts on a copy from before the share, which is not confirmed yet (P30) */
#endif
#ifndef GUEST
#define GUEST 0 /* 1: the only transaction is a call of another node (H3) */
#endif

#define BIT(n) (1 << (n))
#define has(set, n) (((set) >> (n)) & 1)
#define USED ((WRITES0) | (READS0) | (WRITES1) | (READS1))
#define TRANSACTIONS ((WRITES1) == 0 -> 1 : 2)
#define groupKeys(g) ((g) == 0 -> A + B : ((g) == 1 -> C : D + E))

/* A stamp counts the changes of the value in its low bits. RAISE makes it higher without a change (C1). */
#define RAISE 16
#define valueOf(stamp) ((stamp) % RAISE)

mtype = { SURE, ABORT, PLAIN, INTENTS };        /* a register, after 0 */
mtype = { WORKING, ABORTING, PLACED };          /* a coordinator, after 0 */
mtype = { RUNNING, WAITING, COMMITTED, LOST };  /* an origin, after 0. It can also have found OVER */
mtype = { UNDECIDED, ABORTED, OVER };           /* T4, with COMMITTED */
mtype = { CONFIRMED, ANSWERED };                /* a guest's origin, after 0. It can also have found OVER */

/* The chosen entries. Intents are sets of transactions. A record and a barrier are flags of their transaction. */
byte stamp[KEYS], intents[KEYS];

typedef Transaction {
  byte base[KEYS];
  mtype origin;
  bool isDeciding; /* the decision is on its way */
  bool hasRecord, isBarred;
  bool mayRemove;  /* some node may have found it aborted or over, or its origin knows that it has lost */
  byte resolved;   /* the keys that have answered a resolving write after the commit */
  bool isApplied;
  bool isRefused   /* a client was told that it is not applied */
}
Transaction transactions[2];

typedef Share {
  byte held;      /* of three replicas: those that have said that they hold it */
  byte closed;    /* those that never will */
  byte lost;      /* those among `held` that have lost their disk */
  byte onCopy;    /* those among `lost` that do not know it yet */
  byte overtaken; /* the keys whose position has gone to another entry, or that have moved */
  mtype coordinator, inRegister;
  mtype verdict   /* the first final value that anybody has learned */
}
Share shares[4];

byte changes, freezes, losses;
mtype guest;
bool hasWitnessRisen;
byte readKey, readLeast, readFound, readBehind; /* `readBehind` is 1 + the transaction of the intent that the read has met */
mtype readVerdict;
/* The stamps as clients may assume them. A transaction changes them all at its decision. */
byte truth[KEYS];

/* These never change after the start. */
byte writes[2], reads[2], primary[2], deciding[2], keysOf[4];
/* Each step computes these anew: the keys for which no majority answers a write, and a read (J2). */
byte blocksWrites, blocksReads;
hidden byte i, j, n, someKeys, wish, isReady;

#define TX transactions[t]
#define SHARE shares[s]
#define PRIMARY primary[t]
#define isFinal(value) ((value) != 0 && (value) != SURE)
#define isOpen(s) (shares[s].held > 0 && shares[s].verdict == 0)
#define hasWriteIntent(t, k) (has(intents[k], t) && has(writes[t], k))
#define writerOf(k) (hasWriteIntent(0, k) -> 1 : (hasWriteIntent(1, k) -> 2 : 0))
#define admits(k) (has(writes[t], k) || (k) == PRIMARY -> intents[k] == 0 : writerOf(k) == 0)
#define verdictOf(t) (transactions[t].hasRecord -> COMMITTED : \
  (stamp[primary[t]] > transactions[t].base[primary[t]] -> OVER : (transactions[t].isBarred -> ABORTED : UNDECIDED)))
#define shareWrites(t) (writes[t] & ~deciding[t])
#define isBlind(k) has((BLIND) & writes[t], k)

/* G1 */
#ifdef SHARE_READ_KEY_NOT_HELD
#define heldKeys(s) (keysOf[s] & writes[(s) / 2])
#else
#define heldKeys(s) keysOf[s]
#endif
#ifdef SHARE_READ_KEY_NOT_EXCLUSIVE
#define commonKeys(s) (heldKeys(s) & heldKeys((s) ^ 2) & (writes[0] | writes[1]))
#else
#define commonKeys(s) (heldKeys(s) & heldKeys((s) ^ 2))
#endif
#define hasFreeReplica(s) (shares[s].held + shares[s].closed < 3 && \
  (commonKeys(s) == 0 || !isOpen((s) ^ 2) || shares[s].held + shares[(s) ^ 2].held < 3))
#ifdef SHARE_NO_READ_INTENT
#define getsIntent(k) has(writes[t], k)
#else
#define getsIntent(k) true
#endif

/* G2 */
#if defined(SHARE_ABORT_OVERRULES_SURE)
#define ABORT_AFTER_SURE ABORT
#elif defined(SHARE_WAITS_AT_SURE)
#define ABORT_AFTER_SURE SURE
#else
#define ABORT_AFTER_SURE INTENTS
#endif
#ifdef SHARE_PLAIN_REPLACES_INTENTS
#define takesWish (!isFinal(SHARE.inRegister) || wish == PLAIN)
#else
#define takesWish !isFinal(SHARE.inRegister)
#endif
/* A coordinator proposes only while it holds the share. So it never meets a register that has dropped the verdict. */
#ifdef SHARE_PROPOSES_AFTER_FINISH
#define mayPropose true
#else
#define mayPropose (SHARE.held > 0)
#endif

/* G3 */
#ifdef SHARE_PLACED_AT_MAJORITY
#define haveAllHeld (SHARE.held >= 2)
#else
#define haveAllHeld (SHARE.held == 3)
#endif
#ifdef SHARE_PLACED_AFTER_ABORT
#define isUnanimous haveAllHeld
#else
#define isUnanimous (haveAllHeld && SHARE.coordinator == WORKING)
#endif
#ifdef SHARE_SURE_AT_MINORITY
#define mayBeSure (SHARE.held >= 1)
#else
#define mayBeSure (SHARE.held >= 2)
#endif
#ifdef SHARE_RECOVERY_WRITES_PLAIN
#define RECOVERED PLAIN
#else
#define RECOVERED INTENTS
#endif
#if defined(SHARE_RECOVERY_ABORTS)
#define hasRefusal true
#elif defined(SHARE_LOST_DISK_TESTIFIES)
#define hasRefusal (SHARE.closed + SHARE.lost > 0)
#elif defined(SHARE_COPY_TESTIFIES)
#define hasRefusal (SHARE.closed + SHARE.onCopy > 0)
#else
#define hasRefusal (SHARE.closed > 0)
#endif
#ifdef SHARE_LOST_DISK_VOTES
#define silent(s) (shares[s].held - shares[s].lost)
#else
#define silent(s) shares[s].held
#endif

/* G4. The decision raises the stamp of the primary key, also if that key is only read. */
#ifdef SHARE_DECIDES_BEFORE_PLACED
#define isPlaced(s) (keysOf[s] == 0 || shares[s].coordinator != 0)
#else
#define isPlaced(s) (keysOf[s] == 0 || shares[s].coordinator == PLACED)
#endif
#ifdef SHARE_DECISION_SKIPS_READ_KEY
#define checked(t) (deciding[t] & (writes[t] | BIT(primary[t])))
#else
#define checked(t) deciding[t]
#endif
#if defined(SHARE_DECISION_PASSES_BARRIER)
#define primaryAllows (stamp[PRIMARY] == TX.base[PRIMARY])
#elif defined(SHARE_PRIMARY_TAKES_ANY_BASE)
#define primaryAllows !TX.isBarred
#else
#define primaryAllows (stamp[PRIMARY] == TX.base[PRIMARY] && !TX.isBarred)
#endif
#ifdef SHARE_READ_PRIMARY_KEEPS_STAMP
#define PRIMARY_RAISE 0
#else
#define PRIMARY_RAISE RAISE
#endif
#if defined(SHARE_OVER_PROVES_ABORT)
#define provesAbort(k) true
#elif defined(SHARE_READ_KEY_PROVES_ABORT)
#define provesAbort(k) (has((writes[t] | reads[t]) & ~deciding[t] & ~blocksReads, k) && stamp[k] == TX.base[k])
#else
#define provesAbort(k) (has(writes[t] & ~BIT(PRIMARY) & ~blocksReads, k) && stamp[k] == TX.base[k])
#endif

/* G5. An origin that has found OVER may also say abort, which is more than the rule allows. */
#ifdef SHARE_PLAIN_BEFORE_DECISION
#define saysPlain (TX.origin == COMMITTED || TX.origin == WAITING)
#else
#define saysPlain (TX.origin == COMMITTED)
#endif
#ifdef SHARE_ABORTS_AFTER_PLACED
#define saysAbort (TX.origin != COMMITTED)
#else
#define saysAbort (TX.origin == LOST || TX.origin == OVER)
#endif
#ifdef SHARE_RESOLVES_WITHOUT_BARRIER
#define mayRemoveIntent !TX.hasRecord
#else
#define mayRemoveIntent TX.mayRemove
#endif

/* G6 */
#if defined(SHARE_DROPS_WHILE_HELD)
#define needsNoRecord(s) (shares[s].verdict != INTENTS)
#elif defined(SHARE_DROPS_AT_INTENTS)
#define needsNoRecord(s) (shares[s].verdict != 0)
#else
#define needsNoRecord(s) (shares[s].verdict == PLAIN)
#endif
#define isResolved(keys) (((keys) & writes[t] & ~TX.resolved) == 0)
#define isDone(s) (needsNoRecord(s) || isResolved(keysOf[s]))
#ifdef SHARE_FINISHER_PASSES_HOLD
#define answersFinisher(k) true
#else
#define answersFinisher(k) !has(blocksReads, k)
#endif
#if GUEST && !defined(SHARE_DROPS_BEFORE_GUEST)
#define guestKnows (guest == ANSWERED)
#else
#define guestKnows true
#endif

/* J2 and T15 */
#ifdef SHARE_FREEZE_BESIDE_HOLD
#define mayFreeze(k) true
#else
#define mayFreeze(k) !has(blocksWrites, k)
#endif
#define hasRecordAt(t, k) (transactions[t].hasRecord && primary[t] == (k))
#ifdef SHARE_FORGETS_PINNED_KEY
#define isPinned(k) false
#else
#define isPinned(k) (intents[k] != 0 || hasRecordAt(0, k) || hasRecordAt(1, k))
#endif

/* A majority takes another entry for these keys, or freezes them. Its replicas never hold a share on the older entry. */
inline overtake(keys) {
  for (j : 0 .. 3) {
    if
    :: isOpen(j) && (heldKeys(j) & (keys)) != 0 ->
       shares[j].overtaken = shares[j].overtaken | (keysOf[j] & (keys));
       shares[j].closed = (shares[j].held > 1 -> 3 - shares[j].held : 2)
    :: else
    fi
  }
}

/* G1. The coordinator holds first. A blind key, and an absent one with a higher stamp, take the present entry as their base. */
#define fits(k) (admits(k) && (isBlind(k) || valueOf(stamp[k]) == valueOf(TX.base[k])))
inline checkKeys(keys) {
  isReady = true;
  for (i : 0 .. KEYS - 1) { isReady = isReady && (!has(keys, i) || fits(i)) }
}

inline begin() {
  checkKeys(keysOf[s]);
  if
  :: isReady ->
     for (i : 0 .. KEYS - 1) { TX.base[i] = (has(keysOf[s], i) -> stamp[i] : TX.base[i]) }
     SHARE.held = 1; SHARE.coordinator = WORKING
  :: else
  fi
}

/* G2 and J5. An entry for a position that is taken has no effect. */
inline propose() {
  if
#ifdef SHARE_PLAIN_WITHOUT_REGISTER
  :: wish == PLAIN
#endif
  :: else ->
     wish = (SHARE.inRegister == SURE && wish == ABORT -> ABORT_AFTER_SURE : wish);
     SHARE.inRegister = (takesWish -> wish : SHARE.inRegister);
     wish = SHARE.inRegister
  fi;
  assert(SHARE.verdict == 0 || SHARE.verdict == wish);
  if
  :: SHARE.verdict == 0 && isFinal(wish) ->
     SHARE.verdict = wish;
     someKeys = keysOf[s] & ~SHARE.overtaken & (wish == PLAIN -> writes[t] : (wish == INTENTS -> 255 : 0));
     for (i : 0 .. KEYS - 1) {
       stamp[i] = stamp[i] + (has(someKeys, i) && wish == PLAIN);
       intents[i] = intents[i] | (has(someKeys, i) && wish == INTENTS && getsIntent(i) -> BIT(t) : 0)
     }
     touched = someKeys
  :: else
  fi
}

/* J6. The register drops the verdict. A share that was aborted before it was placed may begin again, as a new commit (J8). */
inline finish() {
  SHARE.held = 0; SHARE.closed = 0; SHARE.lost = 0; SHARE.onCopy = 0; SHARE.overtaken = 0; SHARE.inRegister = 0;
  if
#ifdef SHARE_SENT_TWICE
  :: SHARE.verdict == PLAIN -> SHARE.verdict = 0; SHARE.coordinator = 0
#endif
  :: SHARE.verdict == ABORT && SHARE.coordinator != PLACED -> SHARE.verdict = 0; SHARE.coordinator = 0
  :: else
  fi
}

/* G4. The transaction takes effect here, so each key that it depends on must have the value of its base. */
inline decide() {
  checkKeys(checked(t));
  TX.isDeciding = false;
  if
  :: isReady && primaryAllows ->
     assert(!TX.isRefused && !TX.isApplied);
     TX.isApplied = true; TX.hasRecord = true;
     for (i : 0 .. KEYS - 1) {
       assert(!has(writes[t] | reads[t], i) || (isBlind(i) && has(deciding[t], i)) || valueOf(TX.base[i]) == valueOf(truth[i]));
       n = (has(writes[t], i) -> 1 : (i == PRIMARY -> PRIMARY_RAISE : 0));
       truth[i] = truth[i] + n;
       stamp[i] = stamp[i] + (has(deciding[t], i) -> n : 0)
     }
     touched = deciding[t] & (writes[t] | BIT(PRIMARY))
  :: else
  fi
}

inline refuse() { assert(!TX.isApplied); TX.isRefused = true }

inline resolve(isCommitted) {
  stamp[k] = stamp[k] + (isCommitted && has(writes[t], k));
  intents[k] = intents[k] & ~BIT(t);
  touched = BIT(k)
}

/* What follows from a step, and what must be true after it. */
inline conclude() {
  overtake(touched);
  blocksWrites = 0; blocksReads = 0;
  for (s : 0 .. 3) {
    if :: !RESTARTS && SHARE.held > 0 && SHARE.verdict != 0 -> finish() :: else fi;
    someKeys = (isOpen(s) && silent(s) >= 2 -> heldKeys(s) & ~SHARE.overtaken : 0);
    blocksWrites = blocksWrites | someKeys; blocksReads = blocksReads | (someKeys & writes[s / 2])
  }
  for (t : 0 .. TRANSACTIONS - 1) {
    n = (TX.origin == 0 -> UNDECIDED : verdictOf(t));
    TX.isBarred = TX.isBarred && n == ABORTED;
    TX.mayRemove = TX.mayRemove || n == ABORTED || n == OVER || TX.origin == LOST
  }
  /* A strong read of any key, if nothing happens between its parts. `n` says whether it takes the value of an intent. */
  for (k : 0 .. KEYS - 1) {
    n = writerOf(k);
    n = (n == 0 -> 0 : transactions[n - 1].hasRecord);
    assert(has(blocksReads, k) || valueOf(stamp[k] + n) == valueOf(truth[k]))
  }
  s = 0; t = 0; k = 0; touched = 0; proposal = 0
}

inline start() {
  writes[0] = WRITES0; reads[0] = READS0; writes[1] = WRITES1; reads[1] = READS1;
  for (t : 0 .. TRANSACTIONS - 1) {
    someKeys = writes[t] | reads[t];
    deciding[t] = someKeys & groupKeys((someKeys >= D -> 2 : 1));
    PRIMARY = (has(deciding[t], 2) -> 2 : (has(deciding[t], 3) -> 3 : 4));
    keysOf[2 * t] = someKeys & (A + B); keysOf[2 * t + 1] = someKeys & C & ~deciding[t]
  }
  t = 0
}

#define isValid(found) (valueOf(readLeast) <= valueOf(found) && valueOf(found) <= valueOf(truth[readKey]))

active proctype world() {
  byte t, s, k;
  byte touched; /* the keys that the step gives a new entry, or freezes */
  mtype proposal;
  d_step { start() }
  end: do :: atomic {
    if :: t = 0 :: TRANSACTIONS == 2 -> t = 1 fi;
    if
    /* The steps of a share. They use nothing of another group, except for the origin's word. */
    :: TX.origin != 0 ->
       if :: keysOf[2 * t] != 0 -> s = 2 * t :: keysOf[2 * t + 1] != 0 -> s = 2 * t + 1 fi;
       if
       /* G1 and J1 */
       :: SHARE.coordinator == 0 && hasFreeReplica(s) -> d_step { begin() }
       :: SHARE.held > 0 && hasFreeReplica(s) -> SHARE.held++
#ifdef SHARE_RESTART_FORGETS_HOLD
       :: SHARE.held > 1 -> SHARE.held--
#endif
#if LOSSES
       :: SHARE.held > 0 && losses < LOSSES -> SHARE.lost++; losses++
#endif
#if COPIES
       :: SHARE.held > 0 && losses == 0 -> SHARE.lost++; SHARE.onCopy++; losses++
       :: SHARE.onCopy > 0 -> SHARE.onCopy--
#endif
       /* G3. A proposal to abort can reach the register late. */
       :: SHARE.coordinator == WORKING && mayPropose && mayBeSure -> proposal = SURE
       :: SHARE.coordinator == WORKING && mayPropose -> SHARE.coordinator = ABORTING
       :: SHARE.coordinator == ABORTING && mayPropose -> proposal = ABORT
       :: SHARE.coordinator != PLACED && (isUnanimous || SHARE.inRegister == SURE || SHARE.verdict == INTENTS) ->
          SHARE.coordinator = PLACED
       /* G5 */
       :: SHARE.coordinator == PLACED && mayPropose && saysPlain -> proposal = PLAIN
       :: SHARE.coordinator == PLACED && mayPropose && saysAbort -> proposal = ABORT
       /* J4. Any two answers of the group give a holder its proposal. */
       :: SHARE.held > 0 && SHARE.held + SHARE.closed < 3 -> SHARE.closed++
       :: SHARE.held > SHARE.lost && SHARE.held >= 2 -> proposal = RECOVERED
       :: SHARE.held > SHARE.lost && hasRefusal -> proposal = ABORT
#if RESTARTS
       :: SHARE.held > 0 && SHARE.verdict != 0 -> d_step { finish() }
#endif
       :: else
       fi;
       /* Each proposal except SURE ends the hold. */
       if :: proposal != 0 -> d_step { wish = proposal; propose(); assert(proposal == SURE || SHARE.verdict != 0) } :: else fi

    /* The origin (G4). Its bases can be values of committed intents and shares. */
    :: TX.origin == 0 ->
       d_step { TX.origin = RUNNING; for (i : 0 .. KEYS - 1) { TX.base[i] = (has(writes[t] | reads[t], i) -> truth[i] : 0) } skip }
    :: TX.origin == RUNNING && isPlaced(2 * t) && isPlaced(2 * t + 1) && (!GUEST || guest != 0) ->
       TX.origin = WAITING; TX.isDeciding = true
    :: TX.isDeciding && (deciding[t] & blocksWrites) == 0 -> d_step { decide(); skip }
    :: TX.origin == WAITING && TX.isApplied -> TX.origin = COMMITTED
    :: TX.origin == RUNNING || (TX.origin == WAITING && (verdictOf(t) == ABORTED || !(TX.isDeciding || TX.isApplied))) ->
       TX.origin = LOST; refuse()
    :: TX.origin == WAITING && verdictOf(t) == OVER -> TX.origin = OVER

    /* Any node aborts (T7), also the origin and a guest's origin. */
    :: TX.origin != 0 && verdictOf(t) == UNDECIDED && !has(blocksWrites, PRIMARY) -> TX.isBarred = true; touched = BIT(PRIMARY)
    /* G6: the origin, or any other node. */
    :: TX.hasRecord && !has(blocksWrites, PRIMARY) &&
       ((TX.origin == COMMITTED && isDone(2 * t) && isDone(2 * t + 1) && guestKnows) ||
        (isResolved(shareWrites(t)) && (!GUEST || hasWitnessRisen))) -> TX.hasRecord = false; TX.resolved = 0; touched = BIT(PRIMARY)

#if GUEST
    /* H3 to H5. A refusal is the moment at which the guest's origin runs the call itself. */
    :: TX.origin != 0 && guest == 0 -> guest = CONFIRMED
    :: guest == CONFIRMED && TX.isApplied -> guest = ANSWERED
    :: guest == CONFIRMED && verdictOf(t) == OVER -> guest = OVER
    :: (guest == CONFIRMED && verdictOf(t) == ABORTED) || (guest == OVER && !hasWitnessRisen) -> guest = ANSWERED; refuse()
    :: hasWitnessRisen = true
#endif

    /* The steps of one key. */
    :: if
       :: has(USED, 0) -> k = 0 :: has(USED, 1) -> k = 1 :: has(USED, 2) -> k = 2 :: has(USED, 3) -> k = 3 :: has(USED, 4) -> k = 4
       fi;
       if
       :: TX.origin == OVER && provesAbort(k) -> TX.origin = LOST; refuse()
       /* T5 and T6. A node can act on a verdict long after it has read it. */
       :: has(intents[k], t) && !has(blocksWrites, k) && TX.isApplied -> resolve(true)
       :: has(intents[k], t) && !has(blocksWrites, k) && mayRemoveIntent -> resolve(false)
       :: TX.hasRecord && has(shareWrites(t), k) && !has(intents[k], t) && answersFinisher(k) -> TX.resolved = TX.resolved | BIT(k)
#if CHANGES
       :: changes < CHANGES && intents[k] == 0 && !has(blocksWrites, k) -> changes++; stamp[k]++; truth[k]++; touched = BIT(k)
#endif
#if FREEZES
       /* A move carries the entry. Any key may be absent, so that a collection or a move leaves only a higher stamp. */
       :: freezes < FREEZES && mayFreeze(k) ->
          freezes++; touched = BIT(k);
          if
          :: !isPinned(k) -> stamp[k] = stamp[k] + RAISE; truth[k] = truth[k] + RAISE; intents[k] = 0
          :: skip
          fi
#endif
#if READER
       :: readBehind == 0 && writerOf(k) != 0 && !has(blocksReads, k) ->
          readKey = k; readLeast = truth[k]; readFound = stamp[k]; readBehind = writerOf(k)
#endif
       :: else
       fi

#if READER
    /* T9. The read returns a value that was valid while it ran. */
    :: readBehind == t + 1 && readVerdict == 0 && !has(blocksReads, PRIMARY) ->
       readVerdict = verdictOf(t);
#ifdef SHARE_READ_NOT_REPEATED
       readVerdict = (readVerdict == OVER -> ABORTED : readVerdict);
#endif
       assert(readVerdict == OVER || isValid(readFound + (readVerdict == COMMITTED)));
       if :: readVerdict != OVER -> readKey = 0; readLeast = 0; readFound = 0; readBehind = 0; readVerdict = 0 :: else fi
    :: readVerdict == OVER && !has(blocksReads, readKey) ->
       assert(isValid(stamp[readKey]));
       readKey = 0; readLeast = 0; readFound = 0; readBehind = 0; readVerdict = 0
#endif
    fi;
    d_step { conclude() }
  } od
}
