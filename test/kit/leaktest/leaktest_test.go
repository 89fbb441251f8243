package leaktest

import (
	"testing"
	"time"
)

func TestMain(m *testing.M) { Main(m) }

// A goroutine that exits shortly after the test is not a leak.
func TestSlowEnd(*testing.T) {
	go time.Sleep(time.Second)
}
