package resp

import (
	"strings"
	"time"
)

// python-redis-lock and its ports wait for lock:NAME with BLPOP lock-signal:NAME, to which the
// releasing client pushes. A native holder or waiter pushes nothing, so the node stands in for
// it, as it does on channels (channel.go). A signal only makes the client retry.

// signalTime is how long after a release its signal counts as lost. The list expires after a
// second, which a failover can outlast. The waiter would then sleep although the lock is available.
const signalTime = time.Second

// A signalWait is a blocking pop of such a list. It is zero for any other command.
type signalWait struct {
	lock      string    // the lock's name
	promised  bool      // the lock was last held by a Redis client, which sends its own signal
	freeSince time.Time // when the lock was found available, or zero
}

func (x *call) signalWait() signalWait {
	name, found := strings.CutPrefix(x.args[1], "lock-signal:")
	if !found || len(x.args) != 3 {
		return signalWait{}
	}
	lock := x.prefix() + "lock:" + name
	if !x.who.MayDo(actionRead, lock) {
		return signalWait{}
	}
	return signalWait{lock: lock}
}

// isDue reports whether the lock is available, and no client is going to signal that.
func (w *signalWait) isDue(s *server) bool {
	if w.lock == "" {
		return false
	}
	k := s.localKey(w.lock)
	if k.isTaken() {
		w.promised = k.Held && !k.Foreign
		w.freeSince = time.Time{}
		return false
	}
	if w.freeSince.IsZero() {
		w.freeSince = time.Now()
	}
	return !w.promised || time.Since(w.freeSince) >= signalTime
}

// isExpected reports whether isDue can become true without a change to the lock.
func (w *signalWait) isExpected() bool { return !w.freeSince.IsZero() }
