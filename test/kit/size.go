package kit

import "testing"

// Size scales a randomized or exhaustive test: it returns short under -short, as in `make test`,
// and full otherwise. The flags must have been parsed.
func Size[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

// Large skips the test under -short. It marks a test that builds a program, starts many processes,
// or needs seconds even at its smallest size. CI runs it.
func Large(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("large test: run without -short") //nolint:forbidigo // make test-full runs it
	}
}
