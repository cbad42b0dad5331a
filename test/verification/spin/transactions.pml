/*
 * Transactions over two keys (docs/internals/transactions.md). A key is an atomic register, and its stamp stands for its value.
 * Transaction 1 has key 0 as its primary key. Transaction 2 has key PRIMARY2, and a third one key 1. A process that
 * stops is a dead node, and a step that is taken late is a late message.
 */
#ifndef TRANSACTIONS
#define TRANSACTIONS 2
#endif
#ifndef PRIMARY2
#define PRIMARY2 1
#endif
/* Changes outside transactions: plain writes, expiries, and collections of dead keys. */
#ifndef CHANGES
#define CHANGES 1
#endif

#define PRIMARY(t) (t == 1 -> 0 : (t == 2 -> PRIMARY2 : 1))
#define SECONDARY(t) (1 - PRIMARY(t))
#define BIT(t) (1 << t)

mtype = { UNDECIDED, COMMITTED, ABORTED, OVER };

/* The entries. Intents and records are sets of transactions. Positions count only aborts, the least that they rise. */
byte stamp[2], position[2] = 1, intents[2], records[2], barrierPosition[2], barrierStamp[2];
/* The transactions. */
byte basePrimary[4], basePosition[4], baseSecondary[4];
bool writes[4], isSent[4];
/* What clients may assume. No step of the protocol reads these. */
byte truth[2];
bool isApplied[4], isRefused[4];

#define WRITER(k) ((intents[k] & 2) && writes[1] -> 1 : ((intents[k] & 4) && writes[2] -> 2 : \
  ((intents[k] & 8) && writes[3] -> 3 : 0)))
#ifdef BARRIER_WITHOUT_STAMP
#define BARRED(t) (barrierPosition[PRIMARY(t)] >= basePosition[t])
#else
#define BARRED(t) (barrierPosition[PRIMARY(t)] >= basePosition[t] && barrierStamp[PRIMARY(t)] >= basePrimary[t])
#endif
#ifdef OTHER_STAMP_IS_OVER
#define PASSED(t) (stamp[PRIMARY(t)] != basePrimary[t])
#else
#define PASSED(t) (stamp[PRIMARY(t)] > basePrimary[t])
#endif
#define VERDICT(t) (records[PRIMARY(t)] & BIT(t) -> COMMITTED : (PASSED(t) -> OVER : (BARRED(t) -> ABORTED : UNDECIDED)))
#define MAX(a, b) (a > b -> a : b)

inline change(key) {
  stamp[key]++;
  if
#ifdef BARRIER_ENDS_AT_CHANGE
  :: true -> barrierStamp[key] = 0; barrierPosition[key] = 0
#endif
  :: stamp[key] > barrierStamp[key] -> barrierStamp[key] = 0; barrierPosition[key] = 0
  :: else
  fi
}

/* T2 */
#define MAY_PLACE(t) (stamp[SECONDARY(t)] == baseSecondary[t] && \
  (intents[SECONDARY(t)] == 0 || (!writes[t] && WRITER(SECONDARY(t)) == 0)))
inline place() {
#ifdef NO_READ_INTENT
  intents[SECONDARY(t)] = intents[SECONDARY(t)] | (writes[t] -> BIT(t) : 0)
#else
  intents[SECONDARY(t)] = intents[SECONDARY(t)] | BIT(t)
#endif
}

/* T5 */
inline resolve(isCommitted) {
  if
  :: intents[SECONDARY(t)] & BIT(t) ->
    intents[SECONDARY(t)] = intents[SECONDARY(t)] & ~BIT(t);
    if
    :: writes[t] && isCommitted -> change(SECONDARY(t))
    :: else
    fi;
    assert(stamp[SECONDARY(t)] == truth[SECONDARY(t)])
  :: else
  fi
}

/* T7 */
inline abort() {
  verdict = VERDICT(t);
  if
  :: verdict == UNDECIDED ->
    verdict = ABORTED;
#ifndef NO_BARRIER
    barrierPosition[PRIMARY(t)] = MAX(barrierPosition[PRIMARY(t)], basePosition[t]);
    barrierStamp[PRIMARY(t)] = MAX(barrierStamp[PRIMARY(t)], basePrimary[t]);
#endif
    position[PRIMARY(t)]++
  :: else
  fi
}

proctype coordinator(byte t) {
  /* The bases are past states, which can come from a committed intent. */
  atomic { basePrimary[t] = truth[PRIMARY(t)]; basePosition[t] = position[PRIMARY(t)] };
  atomic { baseSecondary[t] = truth[SECONDARY(t)]; if :: writes[t] = true :: skip fi };
  atomic { MAY_PLACE(t) -> place(); isSent[t] = true };
  /* T3. The write is applied at most once (P14). */
  atomic {
    if
    :: VERDICT(t) == UNDECIDED && stamp[PRIMARY(t)] == basePrimary[t] && intents[PRIMARY(t)] == 0 ->
      assert(truth[PRIMARY(t)] == basePrimary[t] && truth[SECONDARY(t)] == baseSecondary[t] && !isRefused[t]);
      isApplied[t] = true;
      change(PRIMARY(t));
      truth[PRIMARY(t)]++;
      truth[SECONDARY(t)] = truth[SECONDARY(t)] + writes[t];
      records[PRIMARY(t)] = records[PRIMARY(t)] | (writes[t] -> BIT(t) : 0)
    :: isRefused[t] = true
    fi
  };
  atomic { resolve(isApplied[t]) };
  /* The intent arrives again. */
  atomic { MAY_PLACE(t) -> place() }
}

/* Any node that ends the transaction: also its coordinator after an unknown outcome, who then answers the client. */
proctype resolver(byte t) {
  mtype verdict;
  do
  :: atomic {
      isSent[t] -> abort();
#ifdef OVER_PROVES_ABORT
      isRefused[t] = isRefused[t] || verdict == OVER;
#endif
      isRefused[t] = isRefused[t] || verdict == ABORTED;
      assert(!(isRefused[t] && isApplied[t]) && (verdict != COMMITTED || isApplied[t]))
    };
    assert(!(verdict == OVER && writes[t] && stamp[SECONDARY(t)] == baseSecondary[t] && isApplied[t]));
#ifndef RECORD_DROPPED_FIRST
    atomic { resolve(verdict == COMMITTED) };
#endif
    atomic {
      records[PRIMARY(t)] = records[PRIMARY(t)] & (verdict == COMMITTED -> ~BIT(t) : 255);
      verdict = 0
    }
  od
}

proctype outside() {
  byte left = CHANGES, k;
  do
  :: atomic {
      left > 0 -> left--;
      if :: k = 0 :: k = 1 fi;
      if
#ifdef WRITE_PASSES_INTENT
      :: true -> change(k); truth[k]++
#endif
#ifdef RECORD_FORGOTTEN
      :: intents[k] == 0 -> records[k] = 0; change(k); truth[k]++
#endif
      :: intents[k] == 0 -> change(k); truth[k]++
      /* A forgotten key loses its barrier, and gets a higher stamp (T15). */
      :: intents[k] == 0 && records[k] == 0 -> barrierStamp[k] = 0; change(k); truth[k]++
      :: else
      fi;
      k = 0
    }
  od
}

/* T9. Stamps rise by one, so a stamp between those at the start and at the end was valid during the read. */
proctype reader() {
  byte k, least, found, t;
  mtype verdict;
  atomic { if :: k = 0 :: k = 1 fi; least = truth[k]; found = stamp[k]; t = WRITER(k); assert(t > 0 || found == least) };
  atomic {
    t > 0 -> verdict = VERDICT(t);
    found = found + (verdict == COMMITTED);
#ifdef READ_NOT_REPEATED
    verdict = ABORTED;
#endif
    assert(verdict == OVER || (least <= found && found <= truth[k]))
  };
  atomic { verdict == OVER -> assert(least <= stamp[k] && stamp[k] <= truth[k]) }
}

init {
  atomic {
    run coordinator(1); run resolver(1);
    run coordinator(2); run resolver(2);
    run outside();
#if TRANSACTIONS > 2
    run coordinator(3); run resolver(3)
#else
    run reader()
#endif
  }
}
