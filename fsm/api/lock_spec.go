package api

// A LockSpec is one name of an acquire, with its mode. The three locks differ only in their specs:
//
//	a mutex, or a writer  KindLock, Exclusive
//	a reader              KindLock, Shared
//	a semaphore           KindSemaphore, Counted, with Permits and Limit
type LockSpec struct {
	Name    string
	Kind    Kind
	Mode    Mode
	Permits Permits // the weight: how many permits of a semaphore, from 1 to Limit; otherwise 0
	Limit   Permits // total permits of a semaphore; otherwise 0
}

// Kind is the kind of a name. The first acquire sets it, and it lasts until the name is idle.
type Kind uint8

const (
	_ Kind = iota
	KindLock
	KindSemaphore
)

// Mode is how a name is held.
type Mode uint8

const (
	_ Mode = iota
	Exclusive
	Shared
	Counted // n permits of a semaphore
)

// Validate checks one spec. The Result is zero if it is valid.
func (w *LockSpec) Validate() Result { return w.validate().result() }

func (w *LockSpec) validate() flaw {
	lock := w.Kind == KindLock && (w.Mode == Exclusive || w.Mode == Shared)
	semaphore := w.Kind == KindSemaphore && w.Mode == Counted
	switch {
	case !ValidName(w.Name):
		return invalid(LimitName)
	case !lock && !semaphore:
		return flaw{Status: StatusInvalid}
	case lock && (w.Permits != 0 || w.Limit != 0), semaphore && (w.Permits < 1 || w.Permits > w.Limit):
		return invalid(LimitPermits)
	}
	return flaw{}
}
