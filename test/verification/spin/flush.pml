/*
 * A flush (docs/internals/flush.md) races with the writes of one key at three replicas. Processes die, a disk is lost, and
 * the key's slot may move. README.md says what is left out.
 */
#ifndef CRASHES
#define CRASHES 0
#endif
#ifndef LOSSES
#define LOSSES 0
#endif
#ifndef ATTEMPTS
#define ATTEMPTS 1
#endif
#ifndef MOVES
#define MOVES 0
#endif
#define POSITIONS 2
#define NONE 255
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define NEXT(r) (((r) + 1) % 3)
#define LAST(r) (((r) + 2) % 3)

/* The key before the flush. The entry at position 1 has an intent, which the one at position 2 ends. */
byte chosen;
byte votes;       /* for the position above, one bit for each replica */
bit isAfterFlush; /* the write at that position began after the flush */

byte top[3];      /* the highest position with a record */
byte horizon[3];
byte frozen[3];   /* the attempt, 0 = none */
bit isLost[3];
bit isClosed[3];  /* frozen for a move */
byte moved[3];    /* the horizon that it has reported for the move */
byte loss[3];
byte bound[9];    /* bound[3 * r + p]: the loss number of p that r has bound */

/* The register. */
byte attempts;
byte decided;

/* The coordinator. */
byte attempt = 1;
byte highest[3] = NONE;
byte seen[9];     /* the losses in each report */

byte crashes, losses;
bit hasMoved;

#ifdef FLUSH_FROZEN_ACCEPTS
#define OPEN(r) (!isLost[r] && !isClosed[r])
#else
#define OPEN(r) (!isLost[r] && !isClosed[r] && frozen[r] == 0)
#endif

#ifdef FLUSH_IGNORES_INTENT
#define QUIET(r) true
#else
#define QUIET(r) (top[r] != 1)
#endif

#ifdef FLUSH_COUNTS_VOID_REPORT
#define AGREE(a, b) true
#else
#define AGREE(a, b) (seen[3 * b + a] <= seen[4 * a] && seen[3 * a + b] <= seen[4 * b])
#endif

#ifdef FLUSH_BY_MINORITY
#define OTHER(r) r
#else
#define OTHER(r) NEXT(r)
#endif

#ifdef FLUSH_HORIZON_LOW
#define MARGIN 1
#else
#define MARGIN 2
#endif

#ifdef FLUSH_UNCONDITIONAL
#define IS_OPEN_ATTEMPT true
#else
#define IS_OPEN_ATTEMPT (attempts < attempt)
#endif

#ifdef FLUSH_THAWS_BY_TIME
#define HAS_ENDED(r) true
#else
#define HAS_ENDED(r) (attempts >= frozen[r])
#endif

#ifdef FLUSH_BESIDE_MOVE
#define MAY_CLOSE(r) true
#else
#define MAY_CLOSE(r) (frozen[r] == 0)
#endif

active [3] proctype Replica() {
  byte r = _pid;
end:
  do
  /* An Accept brings its base. Up to its horizon, a replica answers with the absent entry instead (F2). */
  :: d_step {
       OPEN(r) && chosen < POSITIONS && horizon[r] <= chosen && (votes & (1 << r)) == 0 ->
       if
       :: votes == 0 -> isAfterFlush = decided > 0
       :: else
       fi;
       top[r] = chosen + 1;
       assert(decided == 0 || top[r] < decided);
       if
       :: votes == 0 -> votes = 1 << r
       :: else ->
          assert(!isAfterFlush);
          chosen++;
          votes = 0;
          assert(decided == 0 || chosen != 1)
       fi
     }
  /* A strong read after the flush meets the horizon. */
  :: d_step { decided > 0 && OPEN(r) && OPEN(NEXT(r)) -> assert(MAX(horizon[r], horizon[NEXT(r)]) == decided) }
  /* E3. The order may be one of an attempt that has ended. */
  :: d_step {
       !isLost[r] && !isClosed[r] && QUIET(r) && highest[r] == NONE && decided == 0 ->
       frozen[r] = MAX(frozen[r], attempt);
       highest[r] = top[r];
       seen[4 * r] = loss[r];
       seen[3 * r + NEXT(r)] = bound[3 * r + NEXT(r)];
       seen[3 * r + LAST(r)] = bound[3 * r + LAST(r)]
     }
  /* E4: the coordinator decides, with the reports of this replica and the next. */
  :: d_step {
       decided == 0 && IS_OPEN_ATTEMPT && highest[r] != NONE && highest[OTHER(r)] != NONE && AGREE(r, OTHER(r)) ->
       attempts = attempt;
       decided = MAX(highest[r], highest[OTHER(r)]) + MARGIN;
       assert(chosen != 1 || highest[r] == 2 || highest[OTHER(r)] == 2);
       assert(!hasMoved && top[0] < decided && top[1] < decided && top[2] < decided)
     }
  /* E4: a replica ends the attempt. */
  :: d_step { frozen[r] > attempts -> attempts = frozen[r] }
  :: d_step {
       decided == 0 && attempts >= attempt && attempt < ATTEMPTS ->
       attempt++;
#ifndef FLUSH_KEEPS_REPORTS
       highest[0] = NONE; highest[1] = NONE; highest[2] = NONE
#endif
     }
  /* E5 */
  :: d_step { HAS_ENDED(r) -> horizon[r] = decided; frozen[r] = 0 }
  /* E8: a restart with a damaged note. Its horizon is lost too. */
  :: d_step {
       crashes < CRASHES ->
       crashes++;
       horizon[r] = 0;
#ifdef FLUSH_NOTE_FORGOTTEN
       frozen[r] = 0
#else
       frozen[r] = attempts + 1
#endif
     }
  :: d_step { losses < LOSSES -> losses++; loss[r]++; isLost[r] = 1; top[r] = 0; horizon[r] = 0; frozen[r] = 0 }
  /* E8: a peer confirms the loss, and reports its notes. Each peer does so at another time. */
#ifdef FLUSH_LOSS_FORGETS_FREEZE
#define FREEZE_OF(p) 0
#else
#define FREEZE_OF(p) frozen[p]
#endif
#ifdef FLUSH_LOSS_FORGETS_HORIZON
#define HORIZON_OF(p) 0
#else
#define HORIZON_OF(p) horizon[p]
#endif
#define TELLS(p) \
  d_step { \
    isLost[r] && bound[3 * p + r] < loss[r] -> \
    bound[3 * p + r] = loss[r]; \
    frozen[r] = MAX(frozen[r], FREEZE_OF(p)); \
    horizon[r] = MAX(horizon[r], HORIZON_OF(p)) \
  }
  :: TELLS(NEXT(r))
  :: TELLS(LAST(r))
  /* P31 voids its open vote, and restores the key. */
  :: d_step {
       isLost[r] && bound[3 * NEXT(r) + r] == loss[r] && bound[3 * LAST(r) + r] == loss[r] ->
       isLost[r] = 0;
       top[r] = chosen;
       votes = votes & ~(1 << r)
     }
  /* E7: the slot closes, and moves with the horizon of the reports. */
  :: d_step { MOVES && !isLost[r] && MAY_CLOSE(r) -> isClosed[r] = 1; moved[r] = horizon[r] }
  :: d_step { isClosed[r] && isClosed[NEXT(r)] -> hasMoved = 1; assert(MAX(moved[r], moved[NEXT(r)]) == decided) }
  od
}
