package api

// FitsExternalStore reports whether a backend on an external store, such as Redis or etcd, can
// enforce the command: sessions, locks and semaphores, also on behalf of others. For anything else,
// its state would grant what other processes cannot see.
func (c *Command) FitsExternalStore() bool {
	if c.optional()&^(withVoid|withOwn|withOrphaned) != 0 {
		return false
	}
	switch c.Op {
	case OpOpen, OpAttach, OpRenew, OpClose, OpAcquire, OpRelease, OpExtend, OpAbandon, OpRead, OpTakeover:
		return true
	default:
		return false
	}
}
