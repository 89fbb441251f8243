package fsm

// sparesMax is how many objects are kept for reuse: enough for the commands of one entry.
const sparesMax = 1024

// spares is a free list of locks, grants or events, which are nearly all that the state allocates.
// Only objects of the current era may be reused; older ones might be in a View.
type spares[T any] []*T

// put keeps an object that was deleted from its trees. Its fields stay readable until the next
// take.
func (p *spares[T]) put(v *T) {
	if len(*p) < sparesMax {
		*p = append(*p, v)
	}
}

// take returns an object to be overwritten.
func (p *spares[T]) take() *T {
	n := len(*p)
	if n == 0 {
		return new(T)
	}
	v := (*p)[n-1]
	*p = (*p)[:n-1]
	return v
}
