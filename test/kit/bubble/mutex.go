package bubble

import "sync"

// A Mutex lets virtual time advance while a goroutine waits for it. A test uses one to stall a part
// of a node. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until the mutex is free, and locks it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees the mutex, which must be locked.
func (m *Mutex) Unlock() { <-m.held }
