package failure

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
)

// Errors that an operator can fix include advice.
func TestAdvice(t *testing.T) {
	for _, c := range []struct {
		err  error
		says string
	}{
		{syscall.ENOSPC, "free some space"},
		{syscall.EDQUOT, "free some space"},
		{syscall.EROFS, "mounted read-only"},
		{syscall.EACCES, "must own"},
		{fs.ErrPermission, "must own"},
		{syscall.EIO, "copy the whole directory"},
		{syscall.EMFILE, "ulimit -n"},
		{errors.New("else"), ""},
	} {
		wrapped := fmt.Errorf("writing: %w", &os.PathError{Op: "write", Path: "raft.db", Err: c.err})
		got := Advise(wrapped)
		if !errors.Is(got, c.err) || !strings.Contains(got.Error(), c.says) || c.says == "" && got != wrapped {
			t.Errorf("%v: got %v; want the cause with the advice %q", c.err, got, c.says)
		}
		if again := Advise(fmt.Errorf("opening: %w", got)).Error(); again != "opening: "+got.Error() {
			t.Errorf("advised twice: %s", again)
		}
	}
	if Advise(nil) != nil {
		t.Error("advice on nothing")
	}
}
