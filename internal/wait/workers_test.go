package wait

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"weak"
)

// Each function runs once, even alongside others that wait for it, and Wait leaves no goroutine.
func TestWorkers(t *testing.T) {
	w := Workers{Idle: 2}
	var ran atomic.Int64
	for range 100 {
		done := make(chan struct{})
		w.Go(func() {
			w.Go(func() { ran.Add(1); close(done) })
			<-done
			ran.Add(1)
		})
	}
	w.Wait()
	if ran.Load() != 200 || w.idle.Load() != 0 {
		t.Errorf("%d functions of 200 ran, %d goroutines are left", ran.Load(), w.idle.Load())
	}
	w.Go(func() { ran.Add(1) })
	w.Wait()
	if ran.Load() != 201 {
		t.Error("a late function did not run")
	}
}

// An idle goroutine does not retain what its last function captured, such as a Redis command and
// its connection.
func TestIdleWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Workers
		defer w.Wait()
		used := new([1 << 10]byte)
		kept := weak.Make(used)
		w.Go(func() { used[0]++ })
		synctest.Wait()
		runtime.GC()
		if kept.Value() != nil {
			t.Error("it is kept")
		}
	})
}
