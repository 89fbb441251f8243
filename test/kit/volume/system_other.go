//go:build !linux

package volume

import (
	"errors"
	"os"
	"time"
)

func setFrozen(*os.File, bool) error { return errors.ErrUnsupported }

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

// AccessTime returns when a file on a volume was last read, or the zero time if that is unknown.
func AccessTime(string) time.Time { return time.Time{} }
