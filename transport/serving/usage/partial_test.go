package usage

import "testing"

func TestIncompleteRequestsAreCharged(t *testing.T) {
	const size = 1 << 20
	u := New().WithLimit(PartialBytes, 7*size) // one identity gets half
	c := u.Open("anna", nil)
	receive := func(bytes, want int) {
		t.Helper()
		if err := c.Received(bytes, size); err != nil || u.Total(PartialBytes) != want {
			t.Fatalf("%d bytes are charged instead of %d: %v", u.Total(PartialBytes), want, err)
		}
	}
	receive(100*size, 0) // the traffic of streams
	for range 10 {
		c.BeginRequest()
	}
	receive(3*size, 3*size)
	c.EndRequest(size)
	receive(0, 2*size)
	if c.Received(2*size, size) == nil {
		t.Error("the quota does not apply")
	}
	c.Close()
	if u.Total(PartialBytes) != 0 {
		t.Error("a closed connection is still charged")
	}
}

// A connection can be idle after its last request, so the refund must not wait for the next read.
func TestIdleConnectionIsNotCharged(t *testing.T) {
	const size = 1 << 20
	u := New()
	c := u.Open("anna", nil)
	for range 2 {
		c.BeginRequest()
		if err := c.Received(size, size); err != nil || u.Total(PartialBytes) != size {
			t.Fatalf("%d bytes are charged for the request: %v", u.Total(PartialBytes), err)
		}
		c.EndRequest(size)
		if left := u.Total(PartialBytes); left != 0 {
			t.Fatalf("%d bytes are charged after the request", left)
		}
	}
}
